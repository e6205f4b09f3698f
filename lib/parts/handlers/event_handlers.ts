/**
 * Runs the handler scripts of an agent's events.
 *
 *                  ┌─▶ shared lane ─▶ handler 1, handler 2, ... of one event,
 *                  │                  then of the next
 *     event ──────▶┼─▶ own lane of handler 3 ─▶ 1 event at a time
 *                  └─▶ own lane of handler 4 ─▶ up to 8 events at a time
 *
 * Handlers without options share a lane, so a script that hangs delays the others there. A
 * handler with any option has its own lane. Lanes do not wait for each other; `lane.ts` says
 * how many events may wait, and which are lost. A handler with the option `resume` gets its
 * events from the journal instead (`resumed_handlers.ts`).
 *
 * If the asker of a query wants results, it is also told of failures, with standard error apart
 * (`pending_result.ts`).
 *
 * `handle` never waits and never fails, so scripts cannot delay gossip or the control port.
 *
 * Source: serf, `cmd/serf/command/agent/event_handler.go` (HandleEvent) and
 * `invoke.go`.
 */

import { EMPTY_BYTES, utf8Text } from "../../kit/bytes.ts";
import type { LogLevel } from "../../kit/log.ts";
import {
  counter,
  type InstrumentsOf,
  type Metrics,
  MetricSet,
} from "../../kit/metrics.ts";
import { cutText } from "../../kit/short_text.ts";
import { monotonicMs, setPeerTimeout } from "../../net/clock.ts";
import { isEventWanted } from "../../control/event_filter.ts";
import { RESULT_OUTPUT_BYTES_MAX } from "../../wire/query_results.ts";
import type { Outcome } from "../../serf/engine.ts";
import type { QueryEvent, SerfEvent } from "../../serf/event.ts";
import {
  handlerEnvironment,
  handlerInput,
  type ScriptEvent,
  type SelfFacts,
} from "./input.ts";
import { HandlerLane } from "./lane.ts";
import { PendingResult } from "./pending_result.ts";
import { ResumedHandlers, type ResumingOptions } from "./resumed_handlers.ts";
import { scriptProblem } from "./script_problems.ts";
import { describeHandlers, type EventHandler } from "./spec.ts";
import { failureText, type ProgramEnd } from "../../net/program.ts";
import { Leftovers } from "../../net/program_io.ts";
import { runScript } from "./invoke.ts";

/** The exit codes of a shell that could not execute, or find, a command. */
const NOT_RUN_CODES = [126, 127];
/** Colours, and what else a terminal does not show as text. */
const TERMINAL_CONTROLS =
  // deno-lint-ignore no-control-regex
  /\x1b(\[[\x30-\x3f]*[\x20-\x2f]*[\x40-\x7e]|[^[])|[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]/g;
/** How long handlers may take after a leave, ms. */
const FINISH_MS_MAX = 3_000;
/** Longest line of a script in a message, in characters. */
const LINE_MAX = 200;

export const HANDLER_METRICS = new MetricSet({
  failed: counter(
    "agent.handlers.failed",
    "Runs of scripts that could not be started, did not end with 0 or took too long. The log says which",
  ),
  lost: counter(
    "agent.handlers.lost",
    "Events that scripts never saw, because too many were waiting for them. Any: a script is too slow for what happens, or hangs",
  ),
});

export interface EventHandlersOptions {
  readonly handlers: readonly EventHandler[];
  log(level: LogLevel, text: string): void;
  self(): SelfFacts;
  /** @throws {Error} with the reason if that is impossible */
  respond(query: QueryEvent, payload: Uint8Array): void;
  /** Tells an asker that wants results how its query goes. */
  report?(query: QueryEvent, progress: "running" | Outcome): void;
  /** Whether a program at one of the agent's ports may answer the query. */
  hasResponder?(query: QueryEvent): boolean;
  readonly metrics: Metrics;
  /**
   * The standard input of a script, `handlerInput` unless given.
   *
   * @param isLogged whether it is from the journal, so that its body may not be here yet
   * @returns `undefined` if it is lost, which is logged; the script does not run
   */
  inputOf?(
    event: ScriptEvent,
    isLogged: boolean,
  ): Promise<Uint8Array | undefined>;
  /** For handlers that resume. Without it, they run as others do. */
  readonly resuming?: Pick<ResumingOptions, "journal" | "folder">;
  /** For tests. */
  readonly run?: typeof runScript;
}

export interface HandlerResult {
  readonly output: Uint8Array;
  /** With the last line of the output, or a better reason. Absent if it was successful. */
  readonly failure?: string;
}

/** One run of a script. */
interface Run extends HandlerResult {
  readonly end: ProgramEnd;
  /** Only if it was kept apart from the output. */
  readonly stderr: Uint8Array | undefined;
}

interface RunOptions {
  /** The cursor of an event from the journal. */
  readonly id?: string;
  readonly killSignal?: AbortSignal | undefined;
  /** Whether the output is for a result: longer, and with standard error apart. */
  readonly isForResult?: boolean;
}

/** Handlers whose events wait together. */
interface Lane {
  handlers: readonly EventHandler[];
  readonly queue: HandlerLane<SerfEvent>;
}

export class EventHandlers {
  readonly #options: EventHandlersOptions;
  readonly #counts: InstrumentsOf<typeof HANDLER_METRICS>;
  readonly #stopping = new AbortController();
  readonly #leftovers = new Leftovers();
  readonly #loggedJobs = new Set<string>();
  readonly #pending = new WeakMap<SerfEvent, PendingResult>();
  readonly #shared = this.#newLane([], "the event handlers");
  /** Each has one handler. */
  #own: readonly Lane[] = [];
  readonly #resumed: ResumedHandlers | undefined;
  #handlers: readonly EventHandler[] = [];
  #haveFinished: Promise<unknown> | undefined;

  constructor(options: EventHandlersOptions) {
    this.#options = options;
    this.#counts = options.metrics.of(HANDLER_METRICS);
    const { resuming, log } = options;
    this.#resumed = resuming && new ResumedHandlers({
      ...resuming,
      log,
      run: async (handler, event, id) => {
        const result = await this.#run(handler, event, { id });
        return result !== undefined || !this.#stopping.signal.aborted;
      },
      onLost: (count) => this.#counts.lost.add(count),
    });
    this.replace(options.handlers);
  }

  /** Runs the handlers whose filters match the event, now or later. */
  handle(event: SerfEvent): void {
    const lanes = [this.#shared, ...this.#own]
      .filter(({ handlers }) => isWantedByAny(handlers, event));
    if (event.type === "query" && event.wantsResult) {
      this.#beginResult(event, lanes.length);
    }
    for (const { queue } of lanes) queue.push(event);
  }

  hasHandlerFor(event: Pick<QueryEvent, "type" | "name">): boolean {
    return isWantedByAny(this.#handlers, event);
  }

  /**
   * Runs the handlers that match the event until one fails, beside all lanes, so that a long
   * run does not delay the handlers of other events.
   *
   * @param killSignal kills the one that runs
   * @returns the output of the last one, and why it has failed if it has
   */
  async perform(
    event: SerfEvent,
    killSignal?: AbortSignal,
  ): Promise<HandlerResult> {
    let result: HandlerResult = { output: EMPTY_BYTES };
    for (const handler of this.#handlers) {
      if (!isEventWanted(handler.filters, event)) continue;
      const { output, failure } =
        await this.#run(handler, event, { killSignal }) ??
          { output: EMPTY_BYTES, failure: "the agent has ended" };
      result = { output, ...(failure !== undefined && { failure }) };
      if (result.failure !== undefined) break;
    }
    return result;
  }

  /**
   * Replaces the handlers from the next event on. Running scripts continue.
   *
   * Events that wait in the shared lane go to the new handlers, as in the original. A handler
   * that has not changed keeps its own lane.
   */
  replace(handlers: readonly EventHandler[]): void {
    this.#handlers = handlers;
    this.#loggedJobs.clear();
    this.#shared.handlers = handlers.filter(({ own }) => own === undefined);
    const isResumed = ({ own }: EventHandler) =>
      own?.resume !== undefined && this.#resumed !== undefined;
    this.#resumed?.replace(handlers.filter(isResumed));
    const former = new Set(this.#own);
    this.#own = handlers
      .filter((handler) => handler.own !== undefined && !isResumed(handler))
      .map((handler) => {
        const text = JSON.stringify([handler]);
        const same = former.values()
          .find(({ handlers }) => JSON.stringify(handlers) === text);
        if (same !== undefined) former.delete(same);
        return same ?? this.#newLane([handler], `script '${handler.script}'`);
      });
    for (const { queue } of former) queue.close();
  }

  stats(): ReadonlyMap<string, string> {
    return describeHandlers(this.#handlers);
  }

  /** Takes no more events, and waits until the scripts have handled the others. */
  async finish(): Promise<void> {
    await (this.#haveFinished ??= Promise.all([
      ...[this.#shared, ...this.#own].map(({ queue }) => queue.finish()),
      this.#resumed?.finish(),
    ]));
  }

  /**
   * The same for a moment, after a leave. Our own `member-leave` is among what waits for
   * handlers, and may take this machine out of a balancer.
   */
  async finishSoon(): Promise<void> {
    let cancelLimit = () => {};
    await Promise.race([
      this.finish(),
      new Promise<void>((end) =>
        cancelLimit = setPeerTimeout(FINISH_MS_MAX, end)
      ),
    ]);
    cancelLimit();
  }

  /**
   * Stops handling events. Running scripts continue, unread.
   *
   * @returns fulfilled when no handler reads the journal any more, after it was closed
   */
  async stop(): Promise<void> {
    for (const { queue } of [this.#shared, ...this.#own]) queue.close();
    const haveEnded = this.#resumed?.stop();
    this.#stopping.abort();
    this.#leftovers.close();
    await haveEnded;
  }

  // --- Inside ---------------------------------------------------------------

  /** @param lanes how many lanes get the query */
  #beginResult(query: QueryEvent, lanes: number): void {
    const { report, hasResponder } = this.#options;
    if (lanes === 0) {
      if (!hasResponder?.(query)) report?.(query, { state: "no-handler" });
      return;
    }
    const end = (outcome: Outcome) => {
      // Scripts that the agent has abandoned may still succeed, or fail.
      if (!this.#stopping.signal.aborted) report?.(query, outcome);
    };
    this.#pending.set(query, new PendingResult(lanes, end));
    report?.(query, "running");
  }

  /** @param label what the events wait for, as a log line says it */
  #newLane(handlers: readonly EventHandler[], label: string): Lane {
    const { concurrency = 1, onFull = "wait" } = handlers[0]?.own ?? {};
    const lane: Lane = {
      handlers,
      queue: new HandlerLane({
        concurrency,
        onFull,
        label,
        run: async (event) => {
          await this.#invokeAll(lane.handlers, event);
          this.#pending.get(event)?.endLane();
        },
        onSkipped: (event) => {
          const error = `it did not get its turn with ${label}`;
          this.#pending.get(event)?.add({ state: "failed", error });
          this.#pending.get(event)?.endLane();
        },
        warn: (text) => this.#warn(text),
        onLost: () => this.#counts.lost.add(),
        now: monotonicMs,
      }),
    };
    return lane;
  }

  async #invokeAll(
    handlers: readonly EventHandler[],
    event: SerfEvent,
  ): Promise<void> {
    for (const handler of handlers) {
      // A script runs once for each of its filters that matches.
      for (const filter of handler.filters) {
        if (this.#stopping.signal.aborted) return;
        if (!isEventWanted([filter], event)) continue;
        const pending = this.#pending.get(event);
        const isForResult = pending !== undefined;
        const run = await this.#run(handler, event, { isForResult });
        if (run === undefined || event.type !== "query") continue;
        if (pending !== undefined) pending.add(outcomeOf(run));
        else if (run.failure === undefined && run.output.length > 0) {
          this.#respond(event, run.output);
        }
      }
    }
  }

  /** @returns `undefined` if the agent ends before the script */
  async #run(
    { script, own }: EventHandler,
    event: ScriptEvent,
    { id, killSignal, isForResult }: RunOptions,
  ): Promise<Run | undefined> {
    const { log, self, metrics, run = runScript, inputOf } = this.#options;
    const input = inputOf === undefined
      ? handlerInput(event)
      : await inputOf(event, id !== undefined);
    if (input === undefined) return undefined;
    const timeoutMs = own?.timeoutMs;
    const startMs = monotonicMs();
    const { end, output, errorOutput: stderr, isHeld } = await run({
      script,
      env: {
        ...handlerEnvironment(event, self()),
        ...(id !== undefined && { SERF_EVENT_ID: id }),
      },
      input,
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(isForResult && {
        isErrorApart: true,
        // The additional byte shows that the output is too long, so it is marked as cut.
        outputBytesMax: RESULT_OUTPUT_BYTES_MAX + 1,
      }),
      signal: this.#stopping.signal,
      killSignal,
      onSlow: () =>
        this.#warn(`Script '${script}' slow, execution exceeding 1s`),
      leftovers: this.#leftovers,
      onLateKill: (killError) =>
        this.#warn(
          `Script '${script}': its background job ` +
            (killError === undefined
              ? "was killed after the timeout"
              : `could not be killed: ${killError}`),
        ),
    });
    if (end.kind === "abandoned") return undefined;
    if (isHeld) this.#logJob(script);
    metrics.sample(`agent.invoke.${script}`).record(monotonicMs() - startMs);
    if (end.kind !== "notStarted") {
      const text = utf8Text(output);
      log("DEBUG", `agent: Event '${event.type}' script output: ${text}`);
    }
    const status = failureText(end);
    if (status === undefined) return { end, output, stderr };
    this.#counts.failed.add();
    const isNotRun = end.kind === "exited" && NOT_RUN_CODES.includes(end.code);
    const problem = isNotRun ? await scriptProblem(script) : undefined;
    const reason = problem ??
      (lastLineOf(stderr ?? EMPTY_BYTES) || lastLineOf(output));
    const failure = reason === "" ? status : `${status}: ${reason}`;
    log("ERR", `agent: Error invoking script '${script}': ${failure}`);
    return { end, output, stderr, failure };
  }

  #respond(query: QueryEvent, output: Uint8Array): void {
    try {
      this.#options.respond(query, output);
    } catch (error) {
      const reason = (error as Error).message;
      this.#warn(
        `Failed to respond to query 'query: ${query.name}': ${reason}`,
      );
    }
  }

  /** Logs it once for each script. */
  #logJob(script: string): void {
    if (this.#loggedJobs.has(script)) return;
    this.#loggedJobs.add(script);
    this.#warn(
      `Script '${script}' has ended, but a process that it started holds its ` +
        "output open; further output is ignored",
    );
  }

  #warn(text: string): void {
    this.#options.log("WARN", `agent: ${text}`);
  }
}

/** The last line that a script has printed, as far as a message has room for it. */
export function lastLineOf(output: Uint8Array): string {
  const text = utf8Text(output).replace(TERMINAL_CONTROLS, "").trimEnd();
  // Programs that show their progress write over their line.
  return cutText(text.split(/[\r\n]/).at(-1) ?? "", LINE_MAX);
}

function outcomeOf({ end, output, stderr, failure }: Run): Outcome {
  const failed = end.kind === "timedOut" ? "timeout" : "failed";
  return {
    state: failure === undefined ? "ok" : failed,
    error: failure ?? "",
    output,
    stderr: stderr ?? EMPTY_BYTES,
    ...(end.kind === "exited" && { exitCode: end.code }),
  };
}

function isWantedByAny(
  handlers: readonly EventHandler[],
  event: Parameters<typeof isEventWanted>[1],
): boolean {
  return handlers.some(({ filters }) => isEventWanted(filters, event));
}
