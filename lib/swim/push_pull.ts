/**
 * The full exchange of state: how often it happens, with whom, and how to merge the peer's
 * state. `push_pull_streams.ts` carries it out.
 *
 * Push/pull repairs what gossip missed. Besides the periodic exchanges, there is one when a node
 * joins, when a member says something that is only possible if we have missed a lot, and in
 * three more cases, in which we would otherwise wait up to a minute:
 *
 * - **A member pings or accuses us that we do not know.** We have started again, and it knows us
 *   from our earlier life.
 * - **We have met another group of members.** Most of those to whom a0 gossips the members of b
 *   belong to b, so they do not pass the news on to a1. So a0 exchanges state with some of its
 *   own group, and those do the same. In a larger group, the news is new to most.
 *
 *       a1 ─ a0 ──join──▶ b0 ─ b1, b2, b3, b4
 *        ▲────┘ exchange of state: the group of b
 *
 * - **We are at a new address.** After a crash or a long cut, others hold our name for dead, at
 *   the old address. They refuse us until the name is free: ours after `deadNodeReclaimMs`,
 *   HashiCorp's agents after over 30 seconds. So we exchange state every 5 seconds until a
 *   minute after the last peer has answered that we are dead.
 *
 * Source: memberlist `state.go` (pushPullTrigger, mergeState), `util.go` (pushPullScale).
 */

import { Budget, type BudgetRate } from "../kit/budget.ts";
import { type Chore, KNOWN_MEMBER, NEW_MEMBER } from "../kit/chores.ts";
import type { Timer } from "../kit/deadlines.ts";
import type { NodeState, PushPull } from "../wire/messages.ts";
import { isUtf8 } from "../wire/text.ts";
import { stateProblem } from "./acceptance.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { promptRefutation } from "./restarted_members.ts";
import type { KnownMember } from "./member.ts";

/** Above this cluster size, the interval grows. */
const SCALE_THRESHOLD = 32;
/**
 * Average number of members learned at our first contact that we gossip on. If we were alone and
 * joined through one member, its cluster knows them all, and a few repair what gossip missed.
 * A join at several addresses may link clusters, so we then pass everything on.
 */
const FIRST_CONTACT_SPREAD = 32;
/**
 * Exchanges because a member said something impossible. One heals a split cluster, the second
 * is a spare. This at most doubles the number of exchanges.
 */
const RESYNCS: BudgetRate = { perSecond: 1 / 60, burst: 2 };
/** Searches for a member by its address; each scans the whole table. */
const SEARCHES: BudgetRate = { perSecond: 20, burst: 40 };
/** Members that we tell of another group; with more, they tell each other. */
const INTRODUCED_MAX = 3;
/** Anyone can claim to know a group. While a whole cluster starts, one exchange finds many. */
const INTRODUCTIONS: BudgetRate = { perSecond: 0.2, burst: 6 };
/** Anyone can write to us under a new name. One exchange brings the whole cluster. */
const STRANGERS: BudgetRate = { perSecond: 0.1, burst: 2 };
/** Members whose tags show the cluster in a periodic exchange. They come in random order. */
const SAMPLE_MAX = 64;
/** How often, and for how long, we tell others that we have moved, ms. */
const MOVED_INTERVAL_MS = 5_000;
const MOVED_DURATION_MS = 60_000;

/** Time between our push/pulls, ms. It grows with the cluster, as the exchanges do. */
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
  readonly #startPushPull: (partner?: KnownMember) => void;
  readonly #resyncs = new Budget(RESYNCS);
  readonly #searches = new Budget(SEARCHES);
  readonly #introductions = new Budget(INTRODUCTIONS);
  readonly #strangers = new Budget(STRANGERS);
  /** The next exchange because we have moved, and when these end. */
  #movedTimer: Timer | undefined;
  #movedUntilMs = 0;

  /** @param exchange exchanges state with a member, a random one unless given */
  constructor(
    core: SwimCore,
    claims: Claims,
    startPushPull: (partner?: KnownMember) => void,
  ) {
    this.#core = core;
    this.#claims = claims;
    this.#startPushPull = startPushPull;
  }

  // --- Whom to ask ----------------------------------------------------------

  /** A random member to exchange state with; `undefined` if we are alone. */
  pickPartner(): KnownMember | undefined {
    return this.#core.members.pick(1, ({ state }) => state === "alive")[0];
  }

  /** The live member at an address that has said something doubtful, within the budget. */
  resyncPartner(address: string): KnownMember | undefined {
    const { members, config, nowMs } = this.#core;
    if (!this.#resyncs.has(1, nowMs)) return undefined;
    if (!this.#searches.take(1, nowMs)) return undefined;
    const partner = members.all().find((member) =>
      member.address === address && member.isLive && member.name !== config.name
    );
    if (partner !== undefined) this.#resyncs.take(1, nowMs);
    return partner;
  }

  /**
   * Whether to ask a member for its state because we do not know it.
   *
   * @param name empty if it has not said its name, as members of old versions
   * @param address where it writes from; it may pass on what a stranger says
   */
  isStranger(name: string, address: string): boolean {
    const { members, isLeaving, nowMs } = this.#core;
    if (name === "" || isLeaving || members.get(name) !== undefined) {
      return false;
    }
    // No exchange would make a member with such a name known.
    if (!isUtf8(name)) return false;
    if (!this.#strangers.has(1, nowMs)) return false;
    if (!this.#searches.take(1, nowMs)) return false;
    const isKnown = members.all().some((member) =>
      member.isLive && member.address === address
    );
    return !isKnown && this.#strangers.take(1, nowMs);
  }

  // --- What to say ----------------------------------------------------------

  /**
   * Our state for the peer. Its rows change with the members until they are encoded.
   *
   * @param request the state of the peer, if it has begun the exchange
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

  /** Counts when we send the states, which costs much more. */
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
   * A state that only says who we are. The answer shows whether the peer belongs to our cluster,
   * before it learns our members. All ignore the departure of an unknown or older member.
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

  // --- What we hear ---------------------------------------------------------

  /**
   * Why a named cluster must not exchange state with a peer. Not only a join can lead to another
   * cluster: one of the two sides may have dialed the address of a member that has just died.
   */
  clusterProblem({ join, states }: PushPull): string | undefined {
    const { host, members } = this.#core;
    if (host.clusterMark === undefined) return undefined;
    const live = states.filter(({ state, incarnation }) =>
      state === "alive" || incarnation === 0
    );
    const asked = join ? live : live.slice(0, SAMPLE_MAX);
    const problem = host.refuseCluster(asked.map(({ node }) => node));
    if (problem !== undefined || join) return problem;
    // Members without a name are welcome if they join, but not by accident.
    const isKnown = states.some(({ node }) => members.get(node.name));
    return isKnown ? undefined : "the peer knows no member of our cluster";
  }

  /**
   * Merges the state of a peer into ours.
   *
   * @param reply if we asked this peer for its state: whether it was the only address of a join
   * @returns why the whole exchange was refused; then nothing has changed
   */
  *merge(
    remote: PushPull,
    reply?: { readonly isSingleJoin: boolean },
  ): Chore<string | undefined> {
    const core = this.#core;
    const { states } = remote;
    const isReply = reply !== undefined;
    const problem = stateProblem(core, remote);
    if (problem !== undefined) return problem;

    const isFirstContact = reply?.isSingleJoin && core.members.liveCount === 1;
    const spreadShare = isFirstContact
      ? FIRST_CONTACT_SPREAD / states.length
      : 1;
    let learned = 0;
    let shared = 0;
    for (const state of states) {
      const liveBefore = core.members.liveCount;
      const spread = spreadShare >= 1 || core.random.chance(spreadShare);
      this.#mergeMember(state, { isReply, spread });
      const isNew = core.members.liveCount > liveBefore;
      if (isNew) learned++;
      if (this.#isShared(state)) shared++;
      yield isNew ? NEW_MEMBER : KNOWN_MEMBER;
    }
    // Mostly the peer knows all members but us.
    if (shared < core.members.liveCount - 1) {
      this.#introduce(remote, learned);
    }
    if (remote.userState.length === 0) return undefined;
    yield states.length * KNOWN_MEMBER;
    core.emit({
      kind: "remoteState",
      body: remote.userState,
      isJoin: remote.join,
      isReply,
      states,
    });
    return undefined;
  }

  /** We only suspect a member that the peer holds for dead. Leaves are announced by the member. */
  #mergeMember(
    remote: NodeState,
    { isReply, spread }: { isReply: boolean; spread: boolean },
  ): void {
    const core = this.#core;
    const claims = this.#claims;
    const { node, incarnation, state } = remote;
    const { name } = node;
    if (isReply && core.isSelf(name)) this.#heardOfSelf(remote);
    if (!isReply && claims.refusesIncarnation(name, incarnation)) return;
    switch (state) {
      case "alive": {
        const known = core.members.forgotten.incarnationOf(name);
        claims.alive({ kind: "alive", incarnation, node }, spread);
        // It has returned after we forgot it, but others may still know that it had gone.
        // News by gossip does not lead here, or all members would ask it.
        const isBack = known > 0 && incarnation <= known &&
          core.members.get(name) !== undefined;
        if (isBack) promptRefutation(core, node, known);
        return;
      }
      case "left": {
        const wasLive = core.members.get(name)?.isLive;
        const claim = { node: name, from: name, incarnation };
        claims.dead({ kind: "dead", ...claim });
        // That may have been an earlier life of a member that has just joined us.
        const isGone = wasLive && core.members.get(name)?.state === "left";
        if (isGone) promptRefutation(core, node, incarnation);
        return;
      }
      case "dead":
      case "suspect":
        claims.suspect(core.claim("suspect", { name, incarnation }));
    }
  }

  /** Whether it is another member that lives for both of us. */
  #isShared(remote: NodeState): boolean {
    const { members, config } = this.#core;
    const { name } = remote.node;
    return isLive(remote) && name !== config.name &&
      members.get(name)?.isLive === true;
  }

  /** Plans exchanges with members that might miss those that a peer has brought. */
  #introduce({ states }: PushPull, learned: number): void {
    // A single newcomer is news to all, and they pass it on.
    if (learned < 2) return;
    const { members, config, deadlines, nowMs } = this.#core;
    const known = new Set(states.filter(isLive).map(({ node }) => node.name));
    const group = members.all().filter(({ name, isLive }) =>
      isLive && name !== config.name && !known.has(name)
    );
    if (group.length > learned) return;
    for (const member of group.slice(0, INTRODUCED_MAX)) {
      if (!this.#introductions.take(1, nowMs)) continue;
      deadlines.add(nowMs, () => this.#startPushPull(member));
    }
  }

  /** A peer that we asked tells what it knows of us. */
  #heardOfSelf({ node, state }: NodeState): void {
    const core = this.#core;
    const { self } = core;
    const isAccused = state === "suspect" || state === "dead";
    if (!isAccused || self === undefined) return;
    if (self.node.isAt(node.addr, core.portOf(node.port))) return;
    this.noteMoved();
  }

  /** We are at an address that others may not believe yet. */
  noteMoved(): void {
    this.#movedUntilMs = this.#core.nowMs + MOVED_DURATION_MS;
    if (this.#movedTimer === undefined) this.#planMoved();
  }

  #planMoved(): void {
    const { nowMs } = this.#core;
    const atMs = nowMs + MOVED_INTERVAL_MS;
    this.#movedTimer = this.#core.deadlines.add(atMs, () => {
      this.#movedTimer = undefined;
      if (this.#core.nowMs < this.#movedUntilMs) this.#planMoved();
      this.#startPushPull();
    });
  }
}

function isLive({ state }: NodeState): boolean {
  return state === "alive" || state === "suspect";
}
