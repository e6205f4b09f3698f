/**
 * Finds out whether load balancers treat some members as drained, or as working again.
 *
 * Agents with plug-ins look at their own ones (`lib/parts/rollout/rollout.ts`). So a check costs
 * one query to all, in which they are found, and further ones to those that are late, or
 * have plug-ins and were not asked for all names yet. HashiCorp's members have none. They
 * only acknowledge.
 */

import { groupsOf } from "../kit/name_groups.ts";
import type { RolloutCluster } from "./rollout_cluster.ts";

/** Bytes of names in the payload of one query. */
const NAMES_BYTES = 400;
/**
 * Requests that a member acknowledges without an answer until it counts as HashiCorp's.
 * More than for other requests, since a load balancer whose answers got lost must not.
 */
const ACKS_MAX = 5;

/** A server that the list of a plug-in cannot do without. */
export interface NeededServer {
  readonly node: string;
  readonly plugin: string;
  readonly agent: string;
}

/** The agents with plug-ins, as one command has found them. */
export class Balancers {
  /** How many requests a member has acknowledged without ever answering one. */
  readonly #acksOnly = new Map<string, number>();
  /** For each agent that has answered, whether it has plug-ins that follow members. */
  readonly #hasLists = new Map<string, boolean>();

  /** By agent, the members that its load balancers had down at its last answer. */
  readonly #down = new Map<string, readonly string[]>();

  /** @param isAwaited whether to wait for an agent with lists that has gone away */
  constructor(
    private readonly cluster: RolloutCluster,
    private readonly isAwaited: (agent: string) => boolean,
  ) {}

  /** Members that a load balancer has down by its own checks. */
  get down(): ReadonlySet<string> {
    return new Set([...this.#down.values()].flat());
  }

  /** Whether an agent has said that no plug-in of it follows members. */
  hasNoLists(agent: string): boolean {
    return this.#hasLists.get(agent) === false;
  }

  /**
   * @param isDraining whether members are to be drained, or to work again
   * @returns asks all live agents that were not ready the last time. It takes the members in
   * question; later calls may have fewer, and without any, it only finds the agents that have
   * plug-ins. It gives an agent that is not ready, and why; `undefined` if all are.
   */
  check(
    isDraining: boolean,
  ): (nodes: readonly string[]) => Promise<string | undefined> {
    const acksOnly = this.#acksOnly;
    /** Agents whose plug-ins have the change. */
    const ready = new Set<string>();
    return async (nodes) => {
      const alive = await this.cluster.alive();
      let asked = alive.filter((agent) =>
        !ready.has(agent) && (acksOnly.get(agent) ?? 0) < ACKS_MAX
      );
      // Its load balancer probably goes on, with the list that it had.
      const away = this.#withLists().find((agent) =>
        !ready.has(agent) && !alive.includes(agent) && this.isAwaited(agent)
      );
      let lateText = away && `${away} has plug-ins, and its agent is away`;
      const groups = nodes.length === 0 ? [[]] : groupsOf(nodes, NAMES_BYTES);
      for (const names of groups) {
        if (asked.length === 0) break;
        const { acks, answers } = await this.cluster.ask(
          { do: "check", nodes: names, isDraining },
          { of: asked, toAll: "ifMany" },
        );
        asked = asked.filter((agent) => {
          const answer = answers.get(agent);
          if (answer === undefined) {
            lateText ??= `${agent} does not answer`;
            if (acks.has(agent)) {
              acksOnly.set(agent, (acksOnly.get(agent) ?? 0) + 1);
            }
            return false;
          }
          acksOnly.set(agent, -Infinity);
          const { plugins, hasLists = plugins !== "none" } = answer;
          this.#hasLists.set(agent, hasLists);
          this.#down.set(agent, answer.down ?? []);
          if (plugins === "none") ready.add(agent);
          if (plugins === "late") {
            lateText = `${agent} has not passed the ` +
              `${isDraining ? "drain" : "end of the drain"} on` +
              (answer.text === undefined ? "" : ` (${answer.text})`);
          }
          return plugins === "ready";
        });
      }
      for (const agent of asked) ready.add(agent);
      return lateText;
    };
  }

  /**
   * Asks whether the drain of some members would leave the list of a plug-in without a server.
   * Agents of earlier releases do not tell. A wave with more names than fit into one query is
   * judged in parts.
   *
   * @param isDraining whether the rollout has drained them already
   */
  async neededServer(
    nodes: readonly string[],
    isDraining: boolean,
  ): Promise<NeededServer | undefined> {
    const alive = new Set(await this.cluster.alive());
    const agents = this.#withLists().filter((agent) => alive.has(agent));
    if (agents.length === 0 || nodes.length === 0) return undefined;
    for (const names of groupsOf(nodes, NAMES_BYTES)) {
      const { answers } = await this.cluster.ask(
        { do: "check", nodes: names, isDraining, asks: "needed" },
        { of: agents, toAll: "ifMany", rounds: 3 },
      );
      for (const [agent, { needed }] of answers) {
        if (needed && names.includes(needed.node)) return { ...needed, agent };
      }
    }
    return undefined;
  }

  #withLists(): string[] {
    return [...this.#hasLists].filter(([, has]) => has).map(([agent]) => agent);
  }
}
