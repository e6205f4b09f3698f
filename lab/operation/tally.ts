/** Counts what the runs of a sweep have done and tested. A sweep that tests nothing must not pass. */

import { isGoodChange } from "./guarantees/commands.ts";
import {
  type Findings,
  guaranteeOf,
  type Rule,
  RULES,
} from "./guarantees/findings.ts";
import type { History } from "./history.ts";
import { type Plan, RANDOM_KINDS } from "./plan.ts";

/** In a sweep of this many runs, each kind of step must have happened. */
const RUNS_FOR_ALL_KINDS = 200;
/** These steps count only if their command has succeeded. */
const COMMANDS = "drain undo rollout push rotate reload query".split(" ");

export class Tally {
  runs = 0;
  readonly brokenSeeds: number[] = [];
  readonly #startMs = performance.now();
  #playedMs = 0;
  readonly #goodChanges = { all: 0, refused: 0 };
  readonly #steps = new Map<string, number>(
    [...RANDOM_KINDS, "undo"].map((kind) => [kind, 0]),
  );
  readonly #rules = new Map(
    RULES.map((rule) => [rule, { tests: 0, seeds: new Set<number>() }]),
  );

  add(
    seed: number,
    plan: Plan,
    { commands, endMs }: History,
    findings: Findings,
  ): void {
    this.runs++;
    this.#playedMs += endMs;
    const kinds = [
      ...plan.filter(({ kind }) => !COMMANDS.includes(kind)),
      ...commands.filter(({ kind, code }) => COMMANDS.includes(kind) && !code),
    ];
    for (const { kind } of kinds) {
      this.#steps.set(kind, (this.#steps.get(kind) ?? 0) + 1);
    }
    for (const { code, isDisturbed } of commands.filter(isGoodChange)) {
      if (isDisturbed) continue;
      this.#goodChanges.all++;
      if (code !== 0) this.#goodChanges.refused++;
    }
    for (const [rule, counts] of this.#rules) {
      counts.tests += findings.tested.get(rule) ?? 0;
      const isBroken = findings.violations.some((each) => each.rule === rule);
      if (isBroken) counts.seeds.add(seed);
    }
    if (findings.violations.length > 0) this.brokenSeeds.push(seed);
  }

  text(): string {
    const steps = [...this.#steps].map(([kind, count]) => `${count} ${kind}`);
    const { all, refused } = this.#goodChanges;
    const speed = this.#playedMs / (performance.now() - this.#startMs);
    return [
      `Happened: ${steps.join(", ")}`,
      "",
      `${"Guarantee".padEnd(38)}${
        "Rule".padEnd(29)
      }Tested  Seeds that broke it`,
      ...RULES.map((rule) => this.#rowOf(rule)),
      "",
      `Good changes that failed, including those during faults: ${refused} of ${all}`,
      `Runs: ${this.runs}, at ${speed.toFixed(0)} times real time. ` +
      `Seeds that broke a guarantee: ${this.brokenSeeds.length}`,
    ].join("\n");
  }

  #rowOf(rule: Rule): string {
    const { tests = 0, seeds = [] } = this.#rules.get(rule) ?? {};
    const sorted = [...seeds].sort((a, b) => a - b);
    const more = sorted.length > 8 ? `, and ${sorted.length - 8} more` : "";
    return (guaranteeOf(rule).padEnd(38) + rule.padEnd(29) +
      `${tests}`.padStart(6) + `  ${sorted.slice(0, 8)}${more}`).trimEnd();
  }

  /** @throws {Error} if a long sweep has left out a kind of step */
  checkCoverage(): void {
    const missing = [...this.#steps.keys()]
      .filter((kind) => this.#steps.get(kind) === 0);
    if (this.runs >= RUNS_FOR_ALL_KINDS && missing.length > 0) {
      throw new Error(`These steps have never happened: ${missing.join(", ")}`);
    }
  }
}
