/**
 * The line `# owner: "NAME"` of a snapshot, which says whose history the file is.
 *
 * A machine that starts from an image has the snapshot of another member. That member's peers,
 * failures and events are not its own. So under another name, a snapshot gives only addresses to
 * join (`member/auto_join.ts`), and the node starts like one that has no snapshot.
 *
 * The file stays as it is until the node has met another member. So a second start still has the
 * addresses, and a machine that boots once without its network and its name loses nothing.
 *
 * HashiCorp's agent treats the line as a comment. It keeps the line when it appends, and drops it
 * when it compacts. A file without an owner belongs to its reader.
 */

export const OWNER_PREFIX = "# owner: ";

/** Formats the line. The quotes distinguish it from a comment that a person has added. */
export function ownerLine(name: string): string {
  return OWNER_PREFIX + JSON.stringify(name);
}

/** Parses a line that begins with `OWNER_PREFIX`; `undefined` if it is malformed. */
export function parseOwner(line: string): string | undefined {
  try {
    const name: unknown = JSON.parse(line.slice(OWNER_PREFIX.length));
    return typeof name === "string" ? name : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a snapshot is the history of the node with this name. */
export function belongsTo(
  { owner }: { readonly owner?: string },
  name: string,
): boolean {
  return owner === undefined || owner === name;
}
