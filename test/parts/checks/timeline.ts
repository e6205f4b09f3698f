/** Checks in virtual time, with services that behave as a test says. */

import type {
  CheckResult,
  InitialLevel,
} from "../../../lib/parts/checks/check.ts";
import type { HealthLevel } from "../../../lib/parts/checks/report.ts";
import { CheckEngine } from "../../../lib/parts/checks/engine.ts";
import {
  type CheckSpec,
  type RawCheck,
  readCheck,
} from "../../../lib/parts/checks/entry.ts";
import { tagsOf } from "../../../lib/parts/checks/tags.ts";
import type { JsonRead } from "../../../lib/kit/json_reader.ts";
import { Random } from "../../../lib/kit/random.ts";

/** How a service is at a time, ms. */
export type Service = (nowMs: number) => HealthLevel;

export function rawCheck(fields: Readonly<Record<string, unknown>>): RawCheck {
  return new Map(
    Object.entries(fields).map(([key, value]) => [key, value as JsonRead]),
  );
}

/** A check that runs. */
export function specOf(fields: Readonly<Record<string, unknown>>): CheckSpec {
  return readCheck(rawCheck({ tcp: "127.0.0.1:1", ...fields }));
}

/** A check that takes reports. */
export function ttlOf(name: string, ttl: string, start = "0s"): CheckSpec {
  return readCheck(rawCheck({ name, ttl, start }));
}

export class Timeline {
  readonly engine: CheckEngine;
  /** What has happened, each with its time in seconds: `12.5 web critical`. */
  readonly states: string[] = [];
  /** What others were told: `12.5 check=critical:web`. */
  readonly told: string[] = [];
  /** When each check has run, s. */
  readonly runs: { readonly name: string; readonly atS: number }[] = [];
  readonly #services: Readonly<Record<string, Service>>;
  readonly #runMs: number;
  /** Runs that end later. */
  #running: { readonly spec: CheckSpec; readonly endMs: number }[] = [];
  #nowMs = 0;

  /** @param runMs how long each run takes */
  constructor(
    services: Readonly<Record<string, Service>>,
    runMs = 1,
    seed = 7,
  ) {
    this.engine = new CheckEngine(new Random(seed));
    this.#services = services;
    this.#runMs = runMs;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  replace(...specs: readonly CheckSpec[]): void {
    this.engine.replace(specs, this.#nowMs);
    this.#drain();
  }

  /** Starts as an agent does; see `initialChecks`. */
  start(
    specs: readonly CheckSpec[],
    levels = new Map<string, InitialLevel>(
      specs.map(({ name }) => [name, "unknown"]),
    ),
  ): void {
    this.engine.replace(specs, this.#nowMs, levels);
    this.#drain();
  }

  report(name: string, level: HealthLevel): void {
    this.engine.handleReport(name, { level, output: "" }, this.#nowMs);
    this.#drain();
  }

  /** Lets the time pass. */
  until(endS: number): void {
    while (true) {
      const ended = this.#running.toSorted((a, b) => a.endMs - b.endMs)[0];
      const dueMs = this.engine.nextDeadlineMs() ?? Infinity;
      const nextMs = Math.min(dueMs, ended?.endMs ?? Infinity);
      if (nextMs > endS * 1_000) break;
      this.#nowMs = Math.max(this.#nowMs, nextMs);
      if (ended?.endMs === nextMs) {
        this.#running = this.#running.filter((each) => each !== ended);
        this.engine.handleResult(
          ended.spec,
          this.#resultOf(ended.spec),
          this.#nowMs,
        );
      } else this.engine.handleTimeout(this.#nowMs);
      this.#drain();
    }
    this.#nowMs = endS * 1_000;
  }

  /** Lets the time pass without the agent. */
  sleepUntil(endS: number): void {
    this.#nowMs = endS * 1_000;
    this.engine.handleTimeout(this.#nowMs);
    this.#drain();
  }

  #resultOf({ name }: CheckSpec): CheckResult {
    const level = this.#services[name]?.(this.#nowMs) ?? "passing";
    return { level, output: `${name} is ${level}` };
  }

  #drain(): void {
    const atS = Math.round(this.#nowMs / 100) / 10;
    for (const output of this.engine.drain()) {
      if (output.kind === "run") {
        this.runs.push({ name: output.spec.name, atS: this.#nowMs / 1_000 });
        this.#running.push({
          spec: output.spec,
          endMs: this.#nowMs + this.#runMs,
        });
      } else if (output.kind === "stateChanged") {
        const { spec, state } = output.check;
        this.states.push(`${atS} ${spec.name} ${state}`);
      } else {
        const tags = [...tagsOf(output.failures)].map((pair) => pair.join("="));
        this.told.push(`${atS} ${tags.join(" ") || "all well"}`);
      }
    }
  }
}
