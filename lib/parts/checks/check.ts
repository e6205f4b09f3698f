/**
 * One check: when it runs, and what its results mean.
 *
 *     pending ──first result──▶ passing ◀──────▶ warning ◀──────▶ critical
 *        └── it fails within `start` ──▶ starting ──▶ passing, or critical after that time
 *
 * The first result counts at once, so nobody uses a member that starts beside a dead service.
 * Later, only several results in a row change the state.
 *
 * Two alarms make the state: "at least a warning" and "critical". A critical result speaks
 * for both.
 *
 * Source: `rise`, `fall` and the first result as HAProxy has them, and its `fastinter`; the
 * three states are those of Consul and Nagios; `start` is the start period of Docker.
 */

import type { Random } from "../../kit/random.ts";
import { Alarm } from "./alarm.ts";
import { ThrottledState } from "./throttled_state.ts";
import type { CheckSpec } from "./entry.ts";
import { type CheckState, type Level, LEVELS } from "./report.ts";

export interface CheckResult {
  readonly level: Level;
  /** For people: printable, and of limited length. */
  readonly output: string;
}

/** A timer that fires later than this was held up, ms. */
const LATE_MS = 1_000;
/** How soon a surprising result is confirmed: as a share of the interval, and at least, ms. */
const CONFIRM_SHARE = 0.1;
const CONFIRM_MS_MIN = 1_000;
const AT_ONCE = { rise: 1, fall: 1 };

export class Check {
  /** Limits its lines in the log. */
  readonly loggedState = new ThrottledState<CheckState>("pending");
  #state: CheckState = "pending";
  #sinceMs: number;
  #last: CheckResult | undefined;
  #lastMs: number;
  readonly #random: Random;
  readonly #beganMs: number;
  readonly #warning = new Alarm();
  readonly #critical = new Alarm();
  /** What others are told until the first result. */
  readonly #before: Level;
  #dueMs: number;
  /** When the present run began; absent if none is in progress. */
  #runMs: number | undefined;
  #hasPassed = false;
  #hasExtraTime = false;

  constructor(
    readonly spec: CheckSpec,
    random: Random,
    beganMs: number,
    before?: Check,
  ) {
    this.#random = random;
    this.#beganMs = beganMs;
    this.#sinceMs = this.#lastMs = beganMs;
    this.#before = before?.publishedLevel(beganMs) ?? "passing";
    const { target, startMs } = spec;
    this.#dueMs = target.kind === "ttl"
      ? beganMs + Math.max(target.ttlMs, startMs)
      : beganMs;
  }

  get state(): CheckState {
    return this.#state;
  }

  /** When the check entered its present state. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** The latest result; `undefined` before the first run or report. */
  get last(): CheckResult | undefined {
    return this.#last;
  }

  /** When the latest result arrived. Before the first result, when the check was created. */
  get lastMs(): number {
    return this.#lastMs;
  }

  get isRunning(): boolean {
    return this.#runMs !== undefined;
  }

  /** When it should run, or when the application has been silent for too long. */
  get dueMs(): number {
    return this.isRunning ? Infinity : this.#dueMs;
  }

  begin(nowMs: number): void {
    this.#runMs = nowMs;
  }

  observe(result: CheckResult, nowMs: number): void {
    const { target } = this.spec;
    const isFirst = this.#last === undefined;
    const limits = isFirst || this.#isStarting(nowMs) ? AT_ONCE : this.spec;
    const severity = LEVELS.indexOf(result.level);
    this.#warning.observe(severity >= 1, limits, nowMs);
    this.#critical.observe(severity >= 2, limits, nowMs);
    this.#last = result;
    this.#lastMs = nowMs;
    this.#hasPassed ||= severity < 2;
    this.#hasExtraTime = false;
    this.#dueMs = target.kind === "ttl"
      ? nowMs + target.ttlMs
      : this.#nextRunMs(isFirst, nowMs);
    this.#runMs = undefined;
    const state = this.#stateAt(nowMs);
    if (state !== this.#state) this.#sinceMs = nowMs;
    this.#state = state;
  }

  /**
   * The application has reported nothing for too long. If this process did not run either,
   * as on a machine that was suspended, it gets its time once more.
   */
  expire(nowMs: number, output: string): void {
    const { intervalMs } = this.spec;
    if (nowMs - this.#dueMs > LATE_MS && !this.#hasExtraTime) {
      this.#hasExtraTime = true;
      this.#dueMs = nowMs + intervalMs;
      return;
    }
    this.observe({ level: "critical", output }, nowMs);
    this.#dueMs = Infinity;
  }

  publishedLevel(nowMs: number): Level {
    if (this.#last === undefined) return this.#before;
    if (nowMs < this.#critical.publishedUntilMs) return "critical";
    return nowMs < this.#warning.publishedUntilMs ? "warning" : "passing";
  }

  /** Until when others are told worse than it is, because it keeps failing. */
  heldUntilMs(nowMs: number): number | undefined {
    const isHeld = this.#last !== undefined && !this.#critical.isOn &&
      LEVELS.indexOf(this.publishedLevel(nowMs)) > (this.#warning.isOn ? 1 : 0);
    return isHeld ? this.publishedUntilMs(nowMs) : undefined;
  }

  /** When that changes without a new result; `Infinity` if it does not. */
  publishedUntilMs(nowMs: number): number {
    const ends = [this.#critical, this.#warning]
      .map((alarm) => alarm.publishedUntilMs).filter((endMs) => endMs > nowMs);
    return Math.min(...ends, Infinity);
  }

  /**
   * The second run comes after a random part of the interval, so that checks which began
   * together do not stay in step. A surprising result is confirmed sooner.
   */
  #nextRunMs(isFirst: boolean, nowMs: number): number {
    const { intervalMs } = this.spec;
    const runMs = this.#runMs ?? nowMs;
    if (isFirst) return nowMs + intervalMs * this.#random.fraction();
    // A run that took longer than the interval leaves others out.
    const missed = Math.floor((nowMs - runMs) / intervalMs);
    const regularMs = runMs + intervalMs * (missed + 1);
    if (!this.#warning.isUnconfirmed && !this.#critical.isUnconfirmed) {
      return regularMs;
    }
    const soonMs = Math.max(intervalMs * CONFIRM_SHARE, CONFIRM_MS_MIN);
    return Math.min(regularMs, nowMs + soonMs);
  }

  /** Whether the service may still need time, because it has not passed yet. */
  #isStarting(nowMs: number): boolean {
    return !this.#hasPassed && nowMs < this.#beganMs + this.spec.startMs;
  }

  #stateAt(nowMs: number): CheckState {
    if (this.#critical.isOn) {
      return this.#isStarting(nowMs) ? "starting" : "critical";
    }
    return this.#warning.isOn ? "warning" : "passing";
  }
}
