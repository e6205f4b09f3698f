/**
 * What both engines share: the table of timers, the queue of outputs, and a rate-limited log.
 *
 * Log lines that a peer can cause are limited to ten a second. Further ones are only counted, and
 * one line reports their number, so that a flood of garbage does not become a flood of log lines.
 */

import { Deadlines } from "./deadlines.ts";
import { type LogLevel, logLevelRank } from "./log.ts";
import type { Counter } from "./metrics.ts";

/** Maximum number of rate-limited lines that are logged in one window. */
const LINES_MAX = 10;
const WINDOW_MS = 1_000;

/** A log line, which the outputs of every engine include. */
export interface LogOutput {
  readonly kind: "log";
  readonly level: LogLevel;
  readonly text: string;
}

/** The time of the current input, shared by both engines. All its effects happen at this time. */
export interface Moment {
  nowMs: number;
}

export class EngineCore<
  Output,
  Metrics extends { readonly refused: Counter },
> {
  readonly deadlines = new Deadlines();
  readonly metrics: Metrics;
  readonly moment: Moment;
  readonly #component: string;
  readonly #logRank: number;
  #outputs: (Output | LogOutput)[] = [];
  /** The number of rate-limited lines in this window, whether logged or not. */
  #windowLines = 0;

  /** @param component starts each log line, as in `serf: ...` */
  constructor(
    component: string,
    logLevel: LogLevel,
    metrics: Metrics,
    moment: Moment = { nowMs: 0 },
  ) {
    this.#component = component;
    this.#logRank = logLevelRank(logLevel);
    this.metrics = metrics;
    this.moment = moment;
  }

  get nowMs(): number {
    return this.moment.nowMs;
  }

  /** Runs the tasks of all timers that are due, earliest first. */
  handleDue(): void {
    const { nowMs } = this;
    for (let task; (task = this.deadlines.takeDue(nowMs)) !== undefined;) {
      task(nowMs);
    }
  }

  emit(output: Output): void {
    this.#outputs.push(output);
  }

  /** Returns and clears the outputs produced since the last call. */
  drain(): (Output | LogOutput)[] {
    const outputs = this.#outputs;
    if (outputs.length > 0) this.#outputs = [];
    return outputs;
  }

  /** Whether lines of a level are logged; check this before building an expensive message. */
  isLogged(level: LogLevel): boolean {
    return logLevelRank(level) >= this.#logRank;
  }

  /**
   * Emits a log line, unless its level is too low.
   *
   * @param component starts the line; the default is the component of this engine
   */
  log(level: LogLevel, text: string, component = this.#component): void {
    if (!this.isLogged(level)) return;
    this.#outputs.push({ kind: "log", level, text: `${component}: ${text}` });
  }

  /** Counts refused input and logs it within the limit. */
  logRejected(level: LogLevel, text: string): void {
    this.metrics.refused.add();
    this.logLimited(level, text);
  }

  /** Logs a line that peers can cause at any rate. */
  logLimited(level: LogLevel, text: string): void {
    if (this.#windowLines === 0) {
      this.deadlines.add(this.nowMs + WINDOW_MS, () => this.#endLogWindow());
    }
    this.#windowLines++;
    if (this.#windowLines <= LINES_MAX) this.log(level, text);
  }

  /** Ends a window and logs how many of its lines were left out. */
  #endLogWindow(): void {
    const omitted = this.#windowLines - LINES_MAX;
    this.#windowLines = 0;
    if (omitted <= 0) return;
    this.log(
      "WARN",
      `${omitted} more messages were refused in the last second`,
    );
  }
}
