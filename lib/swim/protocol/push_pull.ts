/**
 * The rules of push/pull, the full exchange of state between two members: how often it happens,
 * with whom, what we send, and how we merge the peer's state. `push_pull_streams.ts` runs it.
 *
 * Gossip is fast, but may miss a member. Push/pull is slow and complete: it repairs what gossip has
 * missed, and tells a joining node everything at once.
 *
 * Source: memberlist `state.go` (pushPullTrigger, mergeState), `util.go` (pushPullScale).
 */

import {
  type IncrementalTask,
  KNOWN_MEMBER_COST,
  NEW_MEMBER_COST,
} from "../../kit/incremental_tasks.ts";
import type { NodeState, PushPull } from "../../wire/messages.ts";
import { stateProblem } from "./acceptance.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import type { SwimRecord } from "./member.ts";

/** Above this cluster size, the interval grows. */
const SCALE_THRESHOLD = 32;
/**
 * How many of the members that we learn in our first join are gossiped on, on average. If we were
 * alone and joined through one member, its cluster already knows them all, and a few random ones
 * are enough to repair what gossip has missed. A join with several addresses may link clusters that
 * do not know each other, so in that case we gossip all members.
 */
const FIRST_CONTACT_SPREAD = 32;

/**
 * Returns the time between our periodic push/pulls, ms. Each doubling of the cluster above 32
 * members adds one interval, because the states also get larger:
 *
 *     intervalMs * (1 + ceil(log2(members / 32)))
 */
export function pushPullIntervalMs(
  intervalMs: number,
  members: number,
): number {
  if (members <= SCALE_THRESHOLD) return intervalMs;
  const doublings = Math.ceil(Math.log2(members) - Math.log2(SCALE_THRESHOLD));
  return intervalMs * (doublings + 1);
}

export class PushPullRules {
  readonly #core: SwimCore;
  readonly #claims: Claims;

  constructor(core: SwimCore, claims: Claims) {
    this.#core = core;
    this.#claims = claims;
  }

  /** Returns a random alive member for a push/pull, or `undefined` if there is none. */
  pickPartner(): SwimRecord | undefined {
    return this.#core.members.pick(1, ({ state }) => state === "alive")[0];
  }

  // --- What we send --------------------------------------------------------

  /**
   * Returns our state for a peer. It refers to the live member records, so it reflects changes
   * until it is encoded.
   *
   * @param request the state of the peer, if the peer has started the push/pull
   */
  state(isJoin: boolean, request?: PushPull): PushPull {
    const { members, host } = this.#core;
    this.#countStates();
    return {
      kind: "pushPull",
      join: isJoin,
      states: [...members.all()],
      userState: host.localState(request?.states),
    };
  }

  /** Updates the gauges of members by state. The scan is cheap compared with sending the state. */
  #countStates(): void {
    const { members, metrics } = this.#core;
    const counts = { alive: 0, suspect: 0, dead: 0, left: 0 };
    for (const { state } of members.all()) counts[state]++;
    metrics.nodesAlive.set(counts.alive);
    metrics.nodesSuspect.set(counts.suspect);
    metrics.nodesDead.set(counts.dead);
    metrics.nodesLeft.set(counts.left);
  }

  /**
   * Returns the state for a handshake, which reveals only who we are. The answer shows whether the
   * peer belongs to our cluster, before the peer learns our members.
   *
   * We list only ourselves, as left with incarnation 0. No implementation acts on that, because all
   * ignore the departure of an unknown member or of an older incarnation.
   */
  handshake(): PushPull {
    const node = this.#core.describeSelf();
    return {
      kind: "pushPull",
      join: true,
      states: [{ node, incarnation: 0, state: "left" }],
      userState: new Uint8Array(0),
    };
  }

  // --- What we receive -----------------------------------------------------

  /**
   * Merges the state of a peer into ours. This is an incremental task, which may yield after each
   * member.
   *
   * @param reply given if we started the push/pull: the address that we dialed, and whether the peer
   * was a join's only target
   * @returns why the whole state was refused, in which case nothing has changed
   */
  *merge(
    remote: PushPull,
    reply?: { readonly address: string; readonly isSingleJoin: boolean },
  ): IncrementalTask<string | undefined> {
    const core = this.#core;
    const { states } = remote;
    const isReply = reply !== undefined;
    const problem = stateProblem(core, remote);
    if (problem !== undefined) return problem;

    core.hooks.onStateArrived(remote, reply?.address);
    const isFirstContact = reply?.isSingleJoin && core.members.liveCount === 1;
    const spreadShare = isFirstContact
      ? FIRST_CONTACT_SPREAD / states.length
      : 1;
    let learned = 0;
    for (const state of states) {
      const liveBefore = core.members.liveCount;
      const spread = spreadShare >= 1 || core.random.chance(spreadShare);
      this.#mergeMember(state, { isReply, spread });
      const isNew = core.members.liveCount > liveBefore;
      if (isNew) learned++;
      yield isNew ? NEW_MEMBER_COST : KNOWN_MEMBER_COST;
    }
    core.hooks.onStateMerged(remote, learned);
    if (remote.userState.length === 0) return undefined;
    yield states.length * KNOWN_MEMBER_COST;
    core.emit({
      kind: "remoteState",
      body: remote.userState,
      isJoin: remote.join,
      isReply,
      states,
    });
    return undefined;
  }

  /**
   * Merges one member of a peer's state. If the peer lists it as dead, we only suspect it, so that
   * it can refute. A leave is accepted at once, because only the member itself announces it.
   */
  #mergeMember(
    remote: NodeState,
    { isReply, spread }: { isReply: boolean; spread: boolean },
  ): void {
    const core = this.#core;
    const claims = this.#claims;
    const { node, incarnation, state } = remote;
    const { name } = node;
    if (!isReply && claims.refusesIncarnation(name, incarnation)) return;
    const stateBefore = core.members.get(name)?.state;
    switch (state) {
      case "alive":
        claims.alive({ kind: "alive", incarnation, node }, spread);
        break;
      case "left":
        claims.dead({ kind: "dead", node: name, from: name, incarnation });
        break;
      case "dead":
      case "suspect":
        // As in memberlist, the claim is in our own name, so it counts as one accuser at most.
        claims.suspect(core.claim("suspect", { name, incarnation }));
    }
    core.hooks.onMemberMerged(remote, stateBefore, isReply);
  }
}
