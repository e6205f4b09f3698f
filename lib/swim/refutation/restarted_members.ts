/**
 * Helps a restarted member to get back into the cluster.
 *
 * A restarted process begins again with a low incarnation. Members that saw its previous process
 * die or leave consider its alive message outdated, and ignore it. A member that notices this
 * sends the restarted member a *refutation request*, which is a suspect message with the last known
 * incarnation. The restarted member refutes with a higher incarnation, which all members accept:
 *
 *     alive(1) ──▶ we know that it left with incarnation 1 ──▶ suspect(1) to the member itself
 *     alive(2) from the member ──▶ it is back
 *
 * A refutation request is one packet, and a budget limits their rate. Dead members also get one
 * regularly, because they may be running again without knowing any peer, as happens when all seeds
 * restart together. The request makes the member start a push/pull with us.
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import { Budget } from "../../kit/budget.ts";
import { putNewest } from "../../kit/bounded_map.ts";
import type { Alive, NodeDescriptor, NodeState } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import { isNewer, type SwimRecord } from "../protocol/member.ts";

/** Limits refutation requests. If one is skipped, a later push/pull causes another. */
const REFUTATION_REQUESTS = { perSecond: 32, burst: 64 };
/** Maximum number of forgotten members whose incarnation we keep; the oldest is dropped first. */
const FORGOTTEN_MAX = 8_192;
/**
 * Alive messages that arrive this soon after a departure were still in flight, ms. No process
 * restarts that fast.
 */
const IN_FLIGHT_MS = 100;

export interface RestartsHost {
  /** Whether an operator has pruned a member, so that old gossip must not bring it back. */
  isPruned(name: string): boolean;
}

export class RestartedMembers {
  readonly #core: SwimCore;
  readonly #host: RestartsHost;
  readonly #budget = new Budget(REFUTATION_REQUESTS);
  /**
   * The last incarnation of each member that was removed from the table. Other members may still
   * remember the departure of a member that rejoins through us. And an alive message about a pruned
   * member may be very old, from a part of the cluster that was cut off.
   */
  readonly #forgotten = new Map<string, number>();

  constructor(core: SwimCore, host: RestartsHost) {
    this.#core = core;
    this.#host = host;
  }

  forgotten({ name, incarnation }: SwimRecord): void {
    putNewest(this.#forgotten, name, incarnation, FORGOTTEN_MAX);
  }

  /**
   * Sometimes sends a refutation request to a random dead member. Call this once per probe
   * interval. The probability is chosen so that each dead member gets about one request per
   * interval from the whole cluster.
   */
  contactDeadMember(): void {
    const { members, random } = this.#core;
    const { liveCount } = members;
    const departedCount = members.size - liveCount;
    if (departedCount === 0 || !random.chance(departedCount / liveCount)) {
      return;
    }
    const [member] = members.pick(1, ({ state }) => state === "dead");
    if (member !== undefined) {
      this.requestRefutation(member.node, member.incarnation);
    }
  }

  /** Handles an outdated alive message: if the member is dead or has left, it may have restarted. */
  staleAlive(member: SwimRecord): void {
    const isInFlight = this.#core.nowMs - member.stateChangedMs < IN_FLIGHT_MS;
    if (member.isLive || isInFlight) return;
    this.requestRefutation(member.node, member.incarnation);
  }

  /**
   * Handles one member of a peer's state, after the merge. We check these cases only in a
   * push/pull: if gossip did it too, every member would send a refutation request.
   */
  merged(
    { node, state, incarnation }: NodeState,
    stateBefore: SwimRecord["state"] | undefined,
  ): void {
    const { members } = this.#core;
    if (state === "alive" && stateBefore === undefined) {
      // The member has returned after we forgot it, but others may still list it as gone.
      const known = this.#forgotten.get(node.name) ?? 0;
      const isBack = incarnation <= known &&
        members.get(node.name) !== undefined;
      if (isBack) this.requestRefutation(node, known);
    } else if (
      state === "left" && (stateBefore === "alive" || stateBefore === "suspect")
    ) {
      // The leave may be that of a previous process of a member that has just rejoined.
      if (members.get(node.name)?.state === "left") {
        this.requestRefutation(node, incarnation);
      }
    }
  }

  /**
   * Returns whether an alive message must be ignored because an operator has pruned the member and
   * the message is no newer than that. If so, sends a refutation request, in case the member really
   * is running.
   */
  isPruned({ node, incarnation }: Alive): boolean {
    const known = this.#forgotten.get(node.name) ?? 0;
    if (isNewer(incarnation, known) || !this.#host.isPruned(node.name)) {
      return false;
    }
    this.requestRefutation(node, known);
    return true;
  }

  /** Sends a node a suspect message about itself, so that it refutes with a higher incarnation. */
  requestRefutation(node: NodeDescriptor, incarnation: number): void {
    const core = this.#core;
    if (!this.#budget.take(1, core.nowMs)) return;
    const address = formatEndpoint(formatIp(node.addr), core.portOf(node.port));
    const { name } = node;
    core.sendAlone(address, core.claim("suspect", { name, incarnation }));
  }
}
