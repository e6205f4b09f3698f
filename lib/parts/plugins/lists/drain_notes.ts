import { acceptsTraffic, type ViewMember } from "../../../views/member.ts";

/** What a plug-in has found out about the present drain of each member of its list, by name. */
export class DrainNotes<Note> extends Map<string, Note> {
  /** Forgets the members that get traffic again, or are gone. Call it in each cycle. */
  keepDrained(members: readonly ViewMember[]): void {
    if (this.size === 0) return;
    const out = members.filter((each) => !acceptsTraffic(each));
    const names = new Set(out.map(({ name }) => name));
    for (const name of this.keys()) if (!names.has(name)) this.delete(name);
  }
}
