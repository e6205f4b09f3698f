/**
 * Remembers the drains to which an agent's server lists have agreed. A command asks first, and
 * drains afterwards, so two commands could otherwise both rely on the other's server.
 *
 *     agreed ──the lists have the drain, or `RESERVED_MS` pass──▶ applied ──undone──▶ forgotten
 *
 * While a drain is agreed, its member counts as drained for every other command that wants to begin
 * one. Until it is forgotten, the agent knows in which lists the member was a server, and whether it
 * was down. The checks of a drained member cannot tell that, because a drain can change their results.
 */

import { putNewest } from "../../kit/bounded_map.ts";
import type { AgentPlugins } from "../plugins/agent_plugins.ts";
import {
  type Agreement,
  lastServerOf,
  listsServedBy,
  type NeededServer,
} from "./last_server.ts";
import type { Candidates } from "./questions.ts";

/**
 * How long an agreement counts if its drain does not arrive, ms. It is less than `OTHER_SERVER_MS`,
 * so a command that was killed cannot make another one fail.
 */
const RESERVED_MS = 8_000;
/** The most members that are remembered; beyond this, the oldest is forgotten. */
const MEMBERS_MAX = 4_096;

export class AgreedDrains {
  readonly #agreements = new Map<
    string,
    Agreement & { reservedUntilMs: number }
  >();

  /** Finds a list that cannot spare one of the members, or else reserves them if the command asks for it. */
  needed(
    plugins: Pick<AgentPlugins, "lists" | "downMembers">,
    candidates: Candidates,
    nowMs: number,
  ): NeededServer | undefined {
    const { nodes, reserves } = candidates;
    const down = plugins.downMembers();
    const lists = plugins.lists();
    const agreements = this.#agreements;
    const reserved = new Set(
      agreements.entries().filter(([, each]) => each.reservedUntilMs > nowMs)
        .map(([node]) => node),
    );
    const needed = lastServerOf(
      { lists, down, agreements, reserved },
      candidates,
    );
    if (needed !== undefined || !reserves) return needed;
    const served = listsServedBy(lists, new Set(nodes));
    for (const node of nodes) {
      const agreement = {
        reservedUntilMs: nowMs + RESERVED_MS,
        plugins: served.get(node) ?? [],
        wasDown: down.includes(node),
      };
      putNewest(this.#agreements, node, agreement, MEMBERS_MAX);
    }
    return undefined;
  }

  /** Notes that the lists show these members as drained. */
  noteApplied(nodes: readonly string[]): void {
    for (const node of nodes) {
      const agreement = this.#agreements.get(node);
      if (agreement !== undefined) agreement.reservedUntilMs = -Infinity;
    }
  }

  /** Notes that these drains have ended, or will not begin. */
  forget(nodes: readonly string[]): void {
    for (const node of nodes) this.#agreements.delete(node);
  }
}
