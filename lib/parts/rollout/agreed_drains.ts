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
import type { AgentPlugins, ServerList } from "../plugins/agent_plugins.ts";
import {
  listsServedBy,
  listsWithoutServer,
  neededInLists,
  neededInUncheckedLists,
} from "./servers.ts";

/**
 * How long an agreement counts if its drain does not arrive, ms. It is less than `OTHER_SERVER_MS`,
 * so a command that was killed cannot make another one fail.
 */
const RESERVED_MS = 8_000;
/** The most members that are remembered; beyond this, the oldest is forgotten. */
const MEMBERS_MAX = 4_096;

interface Agreement {
  reservedUntilMs: number;
  /** The plug-ins in whose lists the member was a working server. */
  readonly plugins: readonly string[];
  /** Whether the member failed the health checks of any list. */
  readonly wasDown: boolean;
}

interface Question {
  readonly nodes: readonly string[];
  /** Whether the command has already drained these members, and could undo that. */
  readonly isDraining: boolean;
  /** Whether the command drains them next, unless one is needed. */
  readonly reserves?: boolean | undefined;
  /** Whether the command has reserved them. Otherwise their agreements are from earlier drains. */
  readonly hasReserved?: boolean | undefined;
}

export class AgreedDrains {
  readonly #agreements = new Map<string, Agreement>();

  /** Finds a list that cannot spare one of the members. */
  needed(
    plugins: Pick<AgentPlugins, "lists" | "downMembers">,
    { nodes, isDraining, reserves, hasReserved }: Question,
    nowMs: number,
  ): { readonly node: string; readonly plugin: string } | undefined {
    const names = new Set(nodes);
    const down = plugins.downMembers();
    const lists = plugins.lists();
    if (!reserves) {
      if (!hasReserved) return neededInLists(lists, down, names, isDraining);
      // A member that was down is needed only by the lists in which it worked, or may have worked.
      const wereDown = nodes
        .filter((node) => this.#agreements.get(node)?.wasDown);
      return neededInLists(lists, [...down, ...wereDown], names, isDraining) ??
        this.#lostServer(lists, names) ??
        (isDraining ? neededInUncheckedLists(lists, names) : undefined);
    }
    const rest = lists.map((list) => this.#withoutReserved(list, names, nowMs));
    const needed = neededInLists(rest, down, names, isDraining);
    if (needed !== undefined) return needed;
    const served = listsServedBy(lists, names);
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

  #withoutReserved(
    list: ServerList,
    own: ReadonlySet<string>,
    nowMs: number,
  ): ServerList {
    const members = list.members.map((member) => {
      const untilMs = this.#agreements.get(member.name)?.reservedUntilMs;
      return untilMs !== undefined && untilMs > nowMs && !own.has(member.name)
        ? { ...member, service: { ...member.service, isDraining: true } }
        : member;
    });
    return { ...list, members };
  }

  /** Finds a list that has no server now, and in which one of the members was a server. */
  #lostServer(
    lists: readonly ServerList[],
    drained: ReadonlySet<string>,
  ): { readonly node: string; readonly plugin: string } | undefined {
    for (const plugin of listsWithoutServer(lists, drained)) {
      const node = [...drained]
        .find((each) => this.#agreements.get(each)?.plugins.includes(plugin));
      if (node !== undefined) return { node, plugin };
    }
    return undefined;
  }
}
