/**
 * Chooses the members of the next wave, so that every role keeps a server.
 *
 * Members without traffic go first: they cost nothing, and a deploy may repair them. A server
 * whose turn would leave its role without one waits for a later wave. Members of the role count
 * whether or not the rollout is about them. Members without a role count as one role if the
 * rollout is about them.
 */

import { neededServer, serversOf } from "../parts/rollout/servers.ts";
import { roleOfMember, type ViewMember } from "../views/member.ts";

/** The cluster at one moment. */
export interface Census {
  /** Members that are alive, or expected back. */
  readonly members: readonly ViewMember[];
  /** The names of those that the tags of the rollout match. */
  readonly matching: ReadonlySet<string>;
}

export interface WaveRules {
  /** Most members in the wave. */
  readonly size: number;
  /** Whether a wave may leave a role without a server. */
  readonly mayTakeLast: boolean;
  /** Servers that must stay for another reason. */
  readonly kept?: ReadonlySet<string>;
  /** Members that a load balancer has down by its own checks. They go first, too. */
  readonly down?: ReadonlySet<string>;
}

export interface Wave {
  /** Sorted. Empty if only last servers are waiting. */
  readonly nodes: readonly string[];
  /** Servers that must wait, because no other one would be left. */
  readonly deferred: readonly string[];
  /** For each role that the wave leaves without a server, the member that does so. */
  readonly last: readonly string[];
}

export class Roles {
  readonly #census: Census;
  readonly #alive: ReadonlySet<string>;
  /** By name of a member, the members that can replace it, itself included. */
  readonly #peers = new Map<string, readonly ViewMember[]>();

  constructor(census: Census) {
    this.#census = census;
    const { members, matching } = census;
    this.#alive = new Set(
      members.filter(({ status }) => status === "alive").map(({ name }) =>
        name
      ),
    );
    const counted = members.filter((member) =>
      roleOfMember(member) !== "" || matching.has(member.name)
    );
    for (const peers of Map.groupBy(counted, roleOfMember).values()) {
      for (const { name } of peers) this.#peers.set(name, peers);
    }
  }

  /** Empty if the member has no role. */
  roleOf(node: string): string {
    const [peer] = this.#peersOf(node);
    return peer === undefined ? "" : roleOfMember(peer);
  }

  /**
   * Whether a member is alone in its role, or the only one that the operator has asked for.
   * Waiting would not help it, so its wave only causes a warning.
   */
  isSingle(node: string): boolean {
    return this.#census.matching.size === 1 || this.#peersOf(node).length === 1;
  }

  nextWave(
    waiting: readonly string[],
    { size, mayTakeLast, kept, down }: WaveRules,
  ): Wave {
    /** The servers of each role that the wave has left so far. */
    const remaining = new Map<readonly ViewMember[], Set<string>>();
    const serversLeft = (node: string) => {
      const peers = this.#peersOf(node);
      const servers = remaining.get(peers) ?? new Set(serversOf(peers));
      remaining.set(peers, servers);
      return servers;
    };
    const { idle = [], busy = [], away = [] } = Object.groupBy(
      [...waiting].sort(),
      (node) =>
        !this.#alive.has(node)
          ? "away"
          : serversLeft(node).has(node) && !down?.has(node)
          ? "busy"
          : "idle",
    );
    const nodes = new Set<string>();
    const deferred: string[] = [];
    const last: string[] = [];
    // A member that has gone away since the beginning may be back by its turn.
    for (const node of [...idle, ...busy, ...away]) {
      if (nodes.size === size) break;
      const peers = this.#peersOf(node);
      const servers = serversLeft(node);
      // Backups may take over from the last regular server.
      const successors = servers.size === 1 && servers.has(node)
        ? serversOf(peers, new Set(nodes).add(node))
        : undefined;
      const isLast = successors?.length === 0;
      if (kept?.has(node) || isLast && !mayTakeLast && !this.isSingle(node)) {
        deferred.push(node);
        continue;
      }
      nodes.add(node);
      servers.delete(node);
      if (successors !== undefined) remaining.set(peers, new Set(successors));
      if (isLast) last.push(node);
    }
    return { nodes: [...nodes].sort(), deferred, last };
  }

  /**
   * A member whose role has no server, but would have one without the drain of a wave.
   *
   * @param drained the members that would get traffic again if the wave gave its drain back
   */
  missedServer(drained: readonly string[]): string | undefined {
    const names = new Set(drained);
    const roles = new Set(
      drained.filter((node) => !this.isSingle(node))
        .map((node) => this.#peersOf(node)),
    );
    for (const peers of roles) {
      const server = neededServer(peers, names, true);
      if (server !== undefined) return server;
    }
    return undefined;
  }

  #peersOf(node: string): readonly ViewMember[] {
    return this.#peers.get(node) ?? [];
  }
}
