/**
 * Decides whether a view may publish its losses, or must hold them back because
 * too many members were lost together.
 *
 *              too many are lost together
 *        open ─────────────────────────────▶ holding
 *          ▲                                    │
 *          └────────────────────────────────────┘
 *            enough return, `hold` passed, or released
 *
 * A hold of failed members does not time out while no member of the view works,
 * or while the agent has lost all other members. The timeout would cause
 * exactly the damage that the hold prevents.
 *
 * During a hold, the window in which losses are counted stays fixed. Otherwise
 * the list could lose half of its members in each new window.
 *
 * Services with a common dependency fail their checks over several seconds,
 * while their members stay alive. So if too many checks fail, the members that
 * were already published as lost within the window come back too: a few servers
 * must not get the traffic of all.
 *
 * One guard watches the whole view, and one more watches each role, because the
 * view of a name server has many roles and each role is a separate list for its
 * clients. The guard of a role holds failed members back only while other
 * members of the role work. When all have failed, they are shown as failed, and
 * the floor (`traffic.ts`) keeps their traffic.
 */

import type { Census } from "./census.ts";
import { acceptsTraffic } from "./member.ts";
import type { Held } from "./published.ts";
import {
  isFailing,
  isLostByCheck,
  type ListItem,
  roleOf,
} from "./list_item.ts";

export class Guards {
  readonly #census: Census;
  readonly #whole: Guard;
  /** The guards of the roles that have a hold or a recent loss. */
  readonly #roles = new Map<string, Guard>();

  constructor(census: Census) {
    this.#census = census;
    this.#whole = new Guard(census);
  }

  /** When the next hold times out; `Infinity` if none will. */
  get endMs(): number {
    return Math.min(...this.#all().map(({ endMs }) => endMs));
  }

  /**
   * Whether the whole view is held without a timeout, so that only a change of
   * the members or an operator ends the hold.
   */
  get isHeldWithoutEnd(): boolean {
    return this.#whole.held !== undefined && this.#whole.endMs === Infinity;
  }

  release(nowMs: number): void {
    for (const guard of this.#all()) guard.release(nowMs);
  }

  /**
   * Starts, continues or ends the holds for the present state of the list.
   *
   * @returns why losses are held back, if any are
   */
  evaluate(items: readonly ListItem[], nowMs: number): Held | undefined {
    this.#whole.evaluate(items, nowMs);
    for (const item of items) {
      if (!isFailing(item)) continue;
      const role = roleOf(item);
      if (this.#roles.has(role)) continue;
      this.#roles.set(role, new Guard(this.#census, role));
    }
    if (this.#roles.size > 0) {
      const itemsByRole = Map.groupBy(items, roleOf);
      for (const [role, guard] of this.#roles) {
        guard.evaluate(itemsByRole.get(role) ?? [], nowMs);
        if (guard.isIdle(nowMs)) this.#roles.delete(role);
      }
    }
    return this.#all().find(({ held }) => held !== undefined)?.held;
  }

  /**
   * Why a lost member is still shown as it was; `undefined` if it is not held.
   * The guard of its role is asked first, because its reason is more specific.
   */
  heldFor(item: ListItem, nowMs: number): Held | undefined {
    const guards = [this.#roles.get(roleOf(item)), this.#whole];
    return guards.find((each) => each?.holdsBack(item, nowMs))?.held;
  }

  #all(): Guard[] {
    return [this.#whole, ...this.#roles.values()];
  }
}

class Guard {
  readonly #census: Census;
  readonly #role: string | undefined;
  /** Losses up to this time have been accepted, and are no longer counted. */
  #acceptedMs = -Infinity;
  #hold: {
    readonly sinceMs: number;
    readonly held: Held;
    /**
     * Whether failed checks caused the hold. Members whose checks failed
     * shortly before it then come back.
     */
    readonly isByCheck: boolean;
    /**
     * Whether it also holds back failed members, and not only members whose
     * checks fail.
     */
    readonly coversFailures: boolean;
  } | undefined;

  /**
   * Makes the guard of one role, or of the whole view if `role` is `undefined`.
   */
  constructor(census: Census, role?: string) {
    this.#census = census;
    this.#role = role;
  }

  get held(): Held | undefined {
    return this.#hold?.held;
  }

  get endMs(): number {
    if (this.#hold?.held.untilMs === undefined) return Infinity;
    return this.#hold.sinceMs + this.#census.rules.viewHoldMs;
  }

  isIdle(nowMs: number): boolean {
    const { viewShrinkWindowMs } = this.#census.rules;
    return this.#hold === undefined &&
      this.#acceptedMs <= nowMs - viewShrinkWindowMs;
  }

  /**
   * The start of the window in which losses are counted. During a hold, the
   * window ends where the hold began.
   */
  #countFromMs(nowMs: number, windowMs: number): number {
    const untilMs = this.#hold?.sinceMs ?? nowMs;
    return Math.max(this.#acceptedMs, untilMs - windowMs);
  }

  release(nowMs: number): void {
    this.#acceptedMs = nowMs;
    this.#hold = undefined;
  }

  holdsBack(item: ListItem, nowMs: number): boolean {
    if (this.#hold === undefined) return false;
    if (!this.#hold.coversFailures && !isLostByCheck(item)) return false;
    const { lostMs = -Infinity } = item;
    const { viewShrinkWindowMs } = this.#census.rules;
    return this.#isNew(item) || this.#hold.isByCheck &&
        isLostByCheck(item) && !item.isKeptOut &&
        lostMs > this.#countFromMs(nowMs, viewShrinkWindowMs);
  }

  /** Whether a member has a loss that was neither published nor accepted. */
  #isNew(item: ListItem): boolean {
    const { loss } = item.entry;
    return loss !== undefined && loss.atMs > this.#acceptedMs &&
      isFailing(item);
  }

  evaluate(items: readonly ListItem[], nowMs: number): void {
    const before = this.#hold;
    const { rules } = this.#census;
    const fromMs = this.#countFromMs(nowMs, rules.viewHoldMs);
    const failing = items.filter(isFailing);
    const isWhole = this.#role === undefined;
    const { lost, live } = failing.length === 0
      ? { lost: 0, live: 0 }
      : this.#tally(items, nowMs);
    // Members without a role cannot replace each other, so their guard ignores
    // failures.
    const coversFailures = isWhole || this.#role !== "" && live > 0;
    const covered = coversFailures ? failing : failing.filter(isLostByCheck);
    const newMs = covered.filter((item) => this.#isNew(item))
      .reduce(
        (ms, { entry }) => Math.min(ms, entry.loss?.atMs ?? ms),
        Infinity,
      );
    this.#hold = undefined;
    if (newMs === Infinity) return;
    // Only the whole cluster shows whether this agent is cut off.
    const cluster = isWhole
      ? this.#census.losses(fromMs, nowMs)
      : { lost: 0, total: 0 };
    const isAlone = 100 * cluster.lost > rules.viewAlonePercent * cluster.total;
    const hasLostAll = isAlone && cluster.total - cluster.lost <= 1;
    const areAllChecks = covered.every(isLostByCheck);
    const isEndless = isWhole && !areAllChecks && (live === 0 || hasLostAll);
    // Count from the first loss: another guard may have held it back until now.
    const startMs = before?.sinceMs ?? newMs;
    if (!isEndless && nowMs >= startMs + rules.viewHoldMs) {
      if (before !== undefined) this.release(nowMs);
      return;
    }
    const isShrinking = 100 * lost > rules.viewShrinkPercent * (live + lost);
    if (!isAlone && !isShrinking) return;
    const which = this.#role === undefined
      ? ""
      : this.#role === ""
      ? " without a role"
      : ` with role=${this.#role}`;
    const isByCheck = isWhole ? areAllChecks : covered.some(isLostByCheck);
    const what = areAllChecks ? "failed their checks" : "failed";
    const shrunk = `${lost} of ${live + lost} members${which} ${what}`;
    const text = isAlone
      ? `this agent lost ${cluster.lost} of ${cluster.total} members of the cluster, and may be cut off`
      : before !== undefined
      ? shrunk
      : `${shrunk} within ${rules.viewShrinkWindowMs / 1_000} s`;
    const sinceMs = before?.held.sinceMs ?? this.#census.wallMs(startMs);
    const untilMs = isEndless ? undefined : sinceMs + rules.viewHoldMs;
    const by = isAlone ? "alone" : "shrink";
    const isSame = before?.held.text === text &&
      before.held.untilMs === untilMs;
    const held = isSame ? before.held : { by, sinceMs, untilMs, text } as const;
    this.#hold = { sinceMs: startMs, held, isByCheck, coversFailures };
  }

  /**
   * Counts the members that accept traffic, and those that were lost within the
   * window.
   */
  #tally(
    items: readonly ListItem[],
    nowMs: number,
  ): { lost: number; live: number } {
    const { viewShrinkWindowMs } = this.#census.rules;
    const countFromMs = this.#countFromMs(nowMs, viewShrinkWindowMs);
    const tally = { lost: 0, live: 0 };
    for (const item of items) {
      const { entry: { view, loss }, lostMs = -Infinity, isKeptOut } = item;
      const isNew = this.#isNew(item);
      const isGone = loss !== undefined || isKeptOut === true;
      if (isNew || isGone && lostMs > countFromMs) tally.lost++;
      else if (acceptsTraffic(view) && !isKeptOut) tally.live++;
    }
    return tally;
  }
}
