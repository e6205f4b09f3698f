/**
 * The checks of one member as a value: a driver feeds it results and time, runs what it
 * asks for, and tells the others.
 *
 *     replace, handleResult, handleReport, handleTimeout
 *             │
 *             ▼
 *     drain(): run ──▶ the driver runs it once, and brings the result
 *              turn ─▶ a check has another state: for the log
 *              tell ─▶ what others should know: for the tags
 *
 * Telling is a broadcast to the whole cluster. So a check that keeps failing and passing is
 * damped (`alarm.ts`), and there is a budget for all of them. The log has one for each check.
 */

import { formatDuration } from "../../kit/duration.ts";
import type { Engine } from "../../kit/engine.ts";
import type { Random } from "../../kit/random.ts";
import { Check, type CheckResult } from "./check.ts";
import type { CheckSpec } from "./entry.ts";
import { type CheckState, LEVELS } from "./report.ts";
import { ThrottledState } from "./throttled_state.ts";

/** What is wrong with a service, or with the member: the worst level and the checks in it. */
export interface FailingChecks {
  readonly service: string | undefined;
  readonly level: "warning" | "critical";
  /** Names in the order of the configuration, at least one. */
  readonly checks: readonly string[];
}

export type CheckOutput =
  | { readonly kind: "run"; readonly spec: CheckSpec }
  | {
    readonly kind: "stateChanged";
    readonly check: Check;
    readonly before: CheckState;
  }
  | { readonly kind: "publish"; readonly failures: readonly FailingChecks[] };

export class CheckEngine implements Engine<CheckOutput> {
  /** Tells the other members, in JSON. */
  readonly #cluster = new ThrottledState<string>("[]");
  readonly #random: Random;
  #checks: readonly Check[] = [];
  #outputs: CheckOutput[] = [];
  /** When the others were last told what is new, ms. */
  #publishedMs = -Infinity;

  constructor(random: Random) {
    this.#random = random;
  }

  /** All checks, in the order of the configuration. */
  get checks(): readonly Check[] {
    return this.#checks;
  }

  /** Those that stay as they are keep their state. */
  replace(specs: readonly CheckSpec[], nowMs: number): void {
    this.#checks = specs.map((spec) => {
      const before = this.#checks.find((each) => each.spec.name === spec.name);
      const isSame = before !== undefined &&
        JSON.stringify(before.spec) === JSON.stringify(spec);
      return isSame ? before : new Check(spec, this.#random, nowMs, before);
    });
    this.handleTimeout(nowMs);
  }

  /**
   * Runs a check now, unless it runs already.
   *
   * @throws {RangeError} if the application reports by itself
   */
  run(check: Check, nowMs: number): void {
    const { name, target } = check.spec;
    if (target.kind === "ttl") {
      throw new RangeError(
        `The application reports the state of '${name}' by itself`,
      );
    }
    if (check.isRunning) return;
    check.begin(nowMs);
    this.#outputs.push({ kind: "run", spec: check.spec });
  }

  /** Takes the result of a run. One of a check that is gone has no effect. */
  handleResult(spec: CheckSpec, result: CheckResult, nowMs: number): void {
    const check = this.#checks.find((each) => each.spec === spec);
    if (check !== undefined) this.#observe(check, result, nowMs);
  }

  /**
   * Takes what an application says of itself.
   *
   * @throws {RangeError} if there is no such check, or if the agent runs it
   */
  handleReport(name: string, result: CheckResult, nowMs: number): void {
    const check = this.find(name);
    if (check.spec.target.kind !== "ttl") {
      throw new RangeError(
        `The agent runs the check '${name}' itself; only one with "ttl" takes reports`,
      );
    }
    this.#observe(check, result, nowMs);
  }

  /** @throws {RangeError} if there is no check with this name */
  find(name: string): Check {
    const found = this.#checks.find((each) => each.spec.name === name);
    if (found !== undefined) return found;
    throw new RangeError(`There is no check '${name}'`);
  }

  handleTimeout(nowMs: number): void {
    for (const check of this.#checks) {
      if (check.dueMs > nowMs) continue;
      const { target } = check.spec;
      if (target.kind !== "ttl") this.run(check, nowMs);
      else {
        const output = `No report within ${formatDuration(target.ttlMs)}`;
        check.expire(nowMs, output);
      }
    }
    this.#publish(nowMs);
  }

  nextDeadlineMs(): number | undefined {
    const deadlines = this.#checks.flatMap((check) => [
      check.dueMs,
      check.publishedUntilMs(this.#publishedMs),
      check.loggedState.dueMs,
    ]);
    const next = Math.min(...deadlines, this.#cluster.dueMs);
    return next === Infinity ? undefined : next;
  }

  drain(): CheckOutput[] {
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  #observe(check: Check, result: CheckResult, nowMs: number): void {
    check.observe(result, nowMs);
    this.#publish(nowMs);
  }

  #publish(nowMs: number): void {
    this.#publishedMs = nowMs;
    for (const check of this.#checks) {
      const before = check.loggedState.reported;
      if (check.loggedState.observe(check.state, nowMs)) {
        this.#outputs.push({ kind: "stateChanged", check, before });
      }
    }
    const failures = this.#failures(nowMs);
    if (this.#cluster.observe(JSON.stringify(failures), nowMs)) {
      this.#outputs.push({ kind: "publish", failures });
    }
  }

  #failures(nowMs: number): FailingChecks[] {
    const byService = Map.groupBy(this.#checks, ({ spec }) => spec.service);
    return [...byService].flatMap(([service, checks]) => {
      const levels = checks.map((check) => check.publishedLevel(nowMs));
      const level = LEVELS.findLast((each) => levels.includes(each));
      if (level === undefined || level === "passing") return [];
      const names = checks.filter((_, i) => levels[i] === level)
        .map(({ spec }) => spec.name);
      return [{ service, level, checks: names }];
    });
  }
}
