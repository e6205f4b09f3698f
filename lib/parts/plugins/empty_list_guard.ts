/**
 * Keeps a plug-in that has just started from emptying the list of its program.
 *
 * An agent learns only of live members. If the servers restart together with it, or are cut off,
 * its view has none, while the file of the last run still has them. The views of an agent with a
 * snapshot remember them (`lib/views/servers_memory.ts`); this covers all other cases.
 *
 *     waiting ──the view has a member, nothing would be lost, or an operator releases it──▶ over
 */

import { wallMs } from "../../net/clock.ts";
import type { ViewMember } from "../../views/member.ts";
import type { Held } from "../../views/published.ts";
import { contentFor, type Plugin } from "./plugin.ts";
import { readTarget } from "./target_file.ts";

export class EmptyListGuard {
  #held: Held | undefined;
  readonly #plugin: Plugin;
  #isOver: boolean;

  /** @param plugin an instance that does not run, because some kinds remember what they render */
  constructor(plugin: Plugin) {
    this.#plugin = plugin;
    this.#isOver = plugin.mode === "pushedFile";
  }

  /** Why the guard blocks the cycles; `undefined` if it does not. */
  get held(): Held | undefined {
    return this.#held;
  }

  /** Whether a cycle with these members must not run. Never rejects. */
  async mustWait(members: readonly ViewMember[]): Promise<boolean> {
    if (this.#isOver) return false;
    const wouldLose = members.length === 0 && await this.#wouldLoseLines();
    if (!wouldLose || this.#isOver) {
      this.release();
      return false;
    }
    this.#held ??= {
      by: "cold",
      sinceMs: wallMs(),
      untilMs: undefined,
      text: "no member that it selects was seen since the start",
    };
    return true;
  }

  release(): void {
    this.#isOver = true;
    this.#held = undefined;
  }

  async #wouldLoseLines(): Promise<boolean> {
    const plugin = this.#plugin;
    if (plugin.mode === "noFile" || plugin.mode === "pushedFile") return false;
    try {
      const before = await readTarget(plugin.file);
      if (before === undefined) return false;
      const after = new Set(contentFor(plugin, [], before).split("\n"));
      return before.split("\n").some((line) =>
        line.trim() !== "" && !after.has(line)
      );
    } catch {
      // The cycle meets the same error, and reports it.
      return false;
    }
  }
}
