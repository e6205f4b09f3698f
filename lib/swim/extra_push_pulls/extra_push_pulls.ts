/**
 * Starts extra push/pulls when needed, because the next periodic one may be up to a minute away.
 *
 * | Reason         | What has happened                                                          |
 * | -------------- | -------------------------------------------------------------------------- |
 * | `stranger`     | An unknown node pings or accuses us: it knows our previous process         |
 * | `introduction` | Two groups have just met, and the smaller one has to learn of the larger   |
 * | `move`         | Members list our name as dead at our old address                           |
 * | `addressForm`  | We have restarted among HashiCorp's agents, see `address_form.ts`          |
 * | `digest`       | A member's digest of recent user events differs from ours                  |
 * | `memberCount`  | A member knows more live members than we do                                |
 * | `gap`          | A user event that should have arrived is missing                           |
 * | `query`        | A query has come before any state, which would tell whether it is old      |
 *
 * All reasons share one timer and one budget. Each reason has at most one pending request, and the
 * requests are served in turn, so a peer that forges one reason cannot starve the others.
 *
 * **An introduction.** a0 has joined b0. If b is the larger group, most of a0's gossip about b goes
 * to members of b. They know it already and do not forward it, so a1 may never receive it. So a0
 * starts push/pulls with some of its own group, and those members do the same.
 *
 *        a1 ─ a0 ──join──▶ b0 ─ b1, b2, b3, b4
 *         ▲────┘ push/pull: a1 learns the members of b
 *
 * **A move.** Members refuse our new address until the name is free: our agents after
 * `deadNodeReclaimMs`, HashiCorp's after more than 30 seconds. So we repeat the push/pull until a
 * minute after the last peer has listed us at the old address.
 */

import { Budget } from "../../kit/budget.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { NodeState, PushPull } from "../../wire/messages.ts";
import { isUtf8 } from "../../wire/text.ts";
import { EXTRA_PUSH_PULLS } from "../limits.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { PushPullStreams } from "../protocol/push_pull_streams.ts";
import type { NamedAddress } from "../transport/replies.ts";

/** Minimum time between two requests, ms, because finding a partner may scan the whole table. */
const TURN_MS = 50;
/** Maximum number of members to which we introduce another group. They inform the rest. */
const INTRODUCED_MAX = 3;
/** How often, and for how long, we start push/pulls after our address has changed, ms. */
const MOVED_INTERVAL_MS = 5_000;
const MOVED_DURATION_MS = 60_000;

export type PushPullReason =
  | "stranger"
  | "introduction"
  | "move"
  | "addressForm"
  | "digest"
  | "memberCount"
  | "gap"
  | "query";

interface PendingRequest {
  /** The earliest instant for the push/pull, ms. */
  readonly fromMs: number;
  /** Called when the request is served. Returns `undefined` if no push/pull is needed any more. */
  findPartner(): NamedAddress | undefined;
}

export class ExtraPushPulls {
  readonly #core: SwimCore;
  readonly #pushPulls: PushPullStreams;
  readonly #isOn: (reason: PushPullReason) => boolean;
  readonly #budget = new Budget(EXTRA_PUSH_PULLS);
  readonly #timer: Timer;
  /** The pending requests, in the order in which they are served. */
  readonly #pending = new Map<PushPullReason, PendingRequest>();
  /** The earliest instant of the next turn, ms. */
  #nextTurnMs = Number.NEGATIVE_INFINITY;
  #movedUntilMs = 0;

  /** @param isOn false only for the reasons that the simulator has switched off */
  constructor(
    core: SwimCore,
    pushPulls: PushPullStreams,
    isOn: (reason: PushPullReason) => boolean,
  ) {
    this.#core = core;
    this.#pushPulls = pushPulls;
    this.#isOn = isOn;
    this.#timer = core.deadlines.add(Infinity, () => this.#takeTurn());
  }

  // --- The reasons ------------------------------------------------------------

  /** Asks for a push/pull with the live member at an address, or else with a random member. */
  wantPushPull(reason: PushPullReason, address?: string): void {
    this.#enqueue(
      reason,
      () =>
        address === undefined ? this.#randomMember() : this.#memberAt(address),
    );
  }

  /**
   * Handles a ping, or an accusation against us.
   *
   * @param name the sender's name in the message; empty for old versions, which do not send one
   * @param address the source of the packet; a known member there only forwards the message
   */
  heardFrom(name: string, address: string): void {
    const { members, isLeaving } = this.#core;
    const isUnknown = () => members.get(name) === undefined;
    // We refuse members whose names are not UTF-8, so a push/pull would not help.
    if (name === "" || isLeaving || !isUnknown() || !isUtf8(name)) return;
    this.#enqueue(
      "stranger",
      () =>
        isUnknown() && !this.#memberAt(address) ? { name, address } : undefined,
    );
  }

  /**
   * Introduces the peer's members to the members that the peer does not know, if these are fewer.
   *
   * @param learned how many live members were new to us in the peer's state
   */
  stateMerged({ states }: PushPull, learned: number): void {
    const { members, config } = this.#core;
    // A single new member is new to everybody, so gossip spreads it well.
    if (learned < 2 || learned === members.liveCount - 1) return;
    const known = new Set(
      states.filter(({ state }) => state === "alive" || state === "suspect")
        .map(({ node }) => node.name),
    );
    const group = members.all().filter(({ name, isLive }) =>
      isLive && name !== config.name && !known.has(name)
    );
    if (group.length <= learned) {
      this.#introduce(group.slice(0, INTRODUCED_MAX));
    }
  }

  #introduce([first, ...others]: readonly NamedAddress[]): void {
    if (first === undefined) return;
    this.#enqueue("introduction", () => {
      this.#introduce(others);
      return first;
    });
  }

  /** Checks whether the reply of a peer lists us as suspect or dead at another address. */
  checkOwnEntry({ node, state }: NodeState): void {
    const core = this.#core;
    const isElsewhere =
      core.self?.node.isAt(node.addr, core.portOf(node.port)) === false;
    if (isElsewhere && (state === "suspect" || state === "dead")) this.moved();
  }

  /** Starts or extends the repeated push/pulls that announce our new address. */
  moved(): void {
    this.#movedUntilMs = this.#core.nowMs + MOVED_DURATION_MS;
    if (!this.#pending.has("move")) this.#announceMove();
  }

  #announceMove(): void {
    this.#enqueue("move", () => {
      if (this.#core.nowMs < this.#movedUntilMs) this.#announceMove();
      return this.#randomMember();
    }, MOVED_INTERVAL_MS);
  }

  #randomMember(): SwimRecord | undefined {
    return this.#core.members.pick(1, ({ state }) => state === "alive")[0];
  }

  #memberAt(sought: string): SwimRecord | undefined {
    const core = this.#core;
    return core.members.all().find(({ name, address, isLive }) =>
      address === sought && isLive && !core.isSelf(name)
    );
  }

  // --- The timer and the budget -------------------------------------------------

  /** Queues a request. It replaces a pending request for the same reason, in the same position. */
  #enqueue(
    reason: PushPullReason,
    findPartner: PendingRequest["findPartner"],
    delayMs = 0,
  ): void {
    if (!this.#isOn(reason)) return;
    this.#pending.set(reason, {
      fromMs: this.#core.nowMs + delayMs,
      findPartner,
    });
    this.#planTurn();
  }

  #planTurn(): void {
    const times = [...this.#pending.values()].map(({ fromMs }) => fromMs);
    this.#timer.set(Math.max(Math.min(...times), this.#nextTurnMs));
  }

  #takeTurn(): void {
    const { nowMs } = this.#core;
    const due = [...this.#pending].find(([, { fromMs }]) => fromMs <= nowMs);
    if (due !== undefined) {
      const [reason, request] = due;
      this.#pending.delete(reason);
      const partner = request.findPartner();
      if (partner !== undefined) {
        this.#budget.take(1, nowMs);
        this.#pushPulls.start(partner);
      }
    }
    const missing = 1 - this.#budget.available(nowMs);
    const refillMs = Math.ceil(1_000 * missing / EXTRA_PUSH_PULLS.perSecond);
    this.#nextTurnMs = nowMs + Math.max(TURN_MS, refillMs);
    this.#planTurn();
  }
}
