/**
 * The rules of push/pull, the full exchange of state between two members: how often it happens,
 * with whom, what we send, and how we merge the peer's state. `push_pull_streams.ts` runs it.
 *
 * Push/pull repairs what gossip has missed, and tells a joining node everything at once. Besides
 * the periodic ones and those of a join, we start one in five cases, in which we would otherwise
 * wait up to a minute:
 *
 * - **A resync.** A member's message only makes sense if we have missed many updates.
 * - **An unknown node pings or accuses us.** We have probably restarted, and it still knows our
 *   previous process.
 * - **An introduction.** Two groups have just met, because a0 has joined b0. If b is the larger
 *   group, most of a0's gossip about b goes to members of b. They know it already and do not
 *   forward it, so a1 may never hear it. So a0 starts push/pulls with some of its own group, and
 *   those members do the same. The larger group needs no such help.
 *
 *        a1 ─ a0 ──join──▶ b0 ─ b1, b2, b3, b4
 *         ▲────┘ push/pull: a1 learns the members of b
 *
 * - **We have a new address.** After a crash or a long partition, other members list our name as
 *   dead at the old address. They refuse the new address until the name is free: our agents after
 *   `deadNodeReclaimMs`, HashiCorp's after more than 30 seconds. So we start a push/pull every 5
 *   seconds, until a minute after the last peer has listed us at the old address.
 * - **We have restarted among HashiCorp's agents**, see `address_form.ts`.
 *
 * Source: memberlist `state.go` (pushPullTrigger, mergeState), `util.go` (pushPullScale).
 */

import { Budget, type BudgetRate } from "../../kit/budget.ts";
import { type Chore, KNOWN_MEMBER, NEW_MEMBER } from "../../kit/chores.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { NodeState, PushPull } from "../../wire/messages.ts";
import { isUtf8 } from "../../wire/text.ts";
import { stateProblem } from "./acceptance.ts";
import { AddressForm } from "../refutation/address_form.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { promptRefutation } from "../refutation/restarted_members.ts";
import type { KnownMember } from "./member.ts";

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
 * Limits resyncs. One is enough to heal a split cluster, and the second is a spare. This rate at
 * most doubles the number of push/pulls.
 */
const RESYNCS: BudgetRate = { perSecond: 1 / 60, burst: 2 };
/** Limits searches for a member by its address, because each scans the whole table. */
const SEARCHES: BudgetRate = { perSecond: 20, burst: 40 };
/** Most members to which we introduce another group. They introduce it to the remaining ones. */
const INTRODUCED_MAX = 3;
/**
 * Limits introductions, because any peer can list unknown members, and many do while a cluster
 * starts.
 */
const INTRODUCTIONS: BudgetRate = { perSecond: 0.2, burst: 6 };
/**
 * Limits push/pulls with unknown nodes, because anyone can ping us under a new name. One push/pull
 * brings the whole cluster, and the second is a spare.
 */
const STRANGERS: BudgetRate = { perSecond: 0.1, burst: 2 };
/**
 * Outside of a join, we check the cluster name of only this many of a peer's members. Peers list
 * their members in random order, so the first ones are a fair sample.
 */
const SAMPLE_MAX = 64;
/** How often, and for how long, we start push/pulls after our address has changed, ms. */
const MOVED_INTERVAL_MS = 5_000;
const MOVED_DURATION_MS = 60_000;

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
  readonly #startPushPull: (partner?: KnownMember) => void;
  readonly #addressForm: AddressForm;
  readonly #resyncs = new Budget(RESYNCS);
  readonly #searches = new Budget(SEARCHES);
  readonly #introductions = new Budget(INTRODUCTIONS);
  readonly #strangers = new Budget(STRANGERS);
  /**
   * The timer of the next push/pull after a change of our address, and when these push/pulls end.
   */
  #movedTimer: Timer | undefined;
  #movedUntilMs = 0;

  /** @param startPushPull starts a push/pull with the given member, or else with a random one */
  constructor(
    core: SwimCore,
    claims: Claims,
    startPushPull: (partner?: KnownMember) => void,
  ) {
    this.#core = core;
    this.#claims = claims;
    this.#startPushPull = startPushPull;
    this.#addressForm = new AddressForm(core, claims, startPushPull);
  }

  // --- Choosing a partner---------------------------------------------------

  /** Returns a random alive member for a push/pull, or `undefined` if there is none. */
  pickPartner(): KnownMember | undefined {
    return this.#core.members.pick(1, ({ state }) => state === "alive")[0];
  }

  /** Returns the live member at this address and charges one resync, if the budget allows it. */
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
   * Returns whether to start a push/pull with a node because we do not know it, and charges the
   * budget if so.
   *
   * @param name the name in its message; empty for old versions, which do not send one
   * @param address the source of the packet; a known member there only forwards another node's
   * message
   */
  isStranger(name: string, address: string): boolean {
    const { members, isLeaving, nowMs } = this.#core;
    if (name === "" || isLeaving || members.get(name) !== undefined) {
      return false;
    }
    // We refuse members with such names, so a push/pull would not help.
    if (!isUtf8(name)) return false;
    if (!this.#strangers.has(1, nowMs)) return false;
    if (!this.#searches.take(1, nowMs)) return false;
    const isKnown = members.all().some((member) =>
      member.isLive && member.address === address
    );
    return !isKnown && this.#strangers.take(1, nowMs);
  }

  // --- What we send---------------------------------------------------------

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

  // --- What we receive------------------------------------------------------

  /**
   * Returns why the peer belongs to another cluster, or `undefined` if it does not or our cluster
   * has no name. Periodic push/pulls are checked too, because either side may have dialed the
   * address of a dead member that now belongs to another cluster.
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
    // Nodes without a cluster name may join on purpose, but must not be merged by accident.
    const isKnown = states.some(({ node }) => members.get(node.name));
    return isKnown ? undefined : "the peer knows no member of our cluster";
  }

  /**
   * Merges the state of a peer into ours. This is a chore, which may pause after each member.
   *
   * @param reply given if we started the push/pull: the address that we dialed, and whether the peer
   * was a join's only target
   * @returns why the whole state was refused, in which case nothing has changed
   */
  *merge(
    remote: PushPull,
    reply?: { readonly address: string; readonly isSingleJoin: boolean },
  ): Chore<string | undefined> {
    const core = this.#core;
    const { states } = remote;
    const isReply = reply !== undefined;
    const problem = stateProblem(core, remote);
    if (problem !== undefined) return problem;

    const asksForm = this.#addressForm.beforeMerge(states, reply?.address);
    const isFirstContact = reply?.isSingleJoin && core.members.liveCount === 1;
    const spreadShare = isFirstContact
      ? FIRST_CONTACT_SPREAD / states.length
      : 1;
    let learned = 0;
    let shared = 0;
    for (const state of states) {
      const liveBefore = core.members.liveCount;
      const spread = spreadShare >= 1 || core.random.chance(spreadShare);
      if (remote.join && !isReply) this.#addressForm.promptIfChanged(state);
      this.#mergeMember(state, { isReply, spread });
      const isNew = core.members.liveCount > liveBefore;
      if (isNew) learned++;
      if (this.#isShared(state)) shared++;
      yield isNew ? NEW_MEMBER : KNOWN_MEMBER;
    }
    if (asksForm) this.#addressForm.ask();
    // Usually the peer already knows all our other members, and no introduction is needed.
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
    if (isReply && core.isSelf(name)) this.#heardOfSelf(remote);
    if (!isReply && claims.refusesIncarnation(name, incarnation)) return;
    switch (state) {
      case "alive": {
        const known = core.members.forgottenIncarnation(name);
        claims.alive({ kind: "alive", incarnation, node }, spread);
        // The member has returned after we forgot it, but others may still list it as gone. We
        // check this only in a push/pull: if gossip did it too, every member would send a prompt.
        const isBack = known > 0 && incarnation <= known &&
          core.members.get(name) !== undefined;
        if (isBack) promptRefutation(core, node, known);
        return;
      }
      case "left": {
        const wasLive = core.members.get(name)?.isLive;
        const claim = { node: name, from: name, incarnation };
        claims.dead({ kind: "dead", ...claim });
        // The leave may be that of a previous process of a member that has just rejoined.
        const isGone = wasLive && core.members.get(name)?.state === "left";
        if (isGone) promptRefutation(core, node, incarnation);
        return;
      }
      case "dead":
      case "suspect":
        claims.suspect(core.claim("suspect", { name, incarnation }));
    }
  }

  /** Whether this is another member that both we and the peer list as live. */
  #isShared(remote: NodeState): boolean {
    const { members, config } = this.#core;
    const { name } = remote.node;
    return isLive(remote) && name !== config.name &&
      members.get(name)?.isLive === true;
  }

  /**
   * Schedules push/pulls with members that the peer does not know, if they are the smaller group.
   *
   * @param learned how many live members were new to us in the peer's state
   */
  #introduce({ states }: PushPull, learned: number): void {
    // A single new member is new to everybody, so gossip spreads it well.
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

  /** Checks whether a peer's reply lists us as suspect or dead at another address. */
  #heardOfSelf({ node, state }: NodeState): void {
    const core = this.#core;
    const { self } = core;
    const isAccused = state === "suspect" || state === "dead";
    if (!isAccused || self === undefined) return;
    if (self.node.isAt(node.addr, core.portOf(node.port))) return;
    this.noteMoved();
  }

  /** Starts or extends the repeated push/pulls that announce our new address. */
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
