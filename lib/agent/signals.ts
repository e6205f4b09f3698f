/**
 * Turns signals into reloads and the end of the agent.
 *
 *     waiting ──SIGINT──▶ leaving ──left──▶ handlers finish ──▶ exit 0
 *      ▲ │ │ │               │                  └──3 s, or any further signal──▶ exit 0
 *      │ │ │ │               ├──no member confirmed it: says so──┐
 *      │ │ │ │               └──3 s, or any further signal───────┴──▶ exit 1
 *      │ │ │ └──SIGTERM──▶ exit 1
 *      │ │ ├──went down by itself, after a leave by command──▶ exit 0
 *      │ │ │                     └──because its name is another's──▶ exit 1
 *      │ │ └──gave up (nobody to join)──▶ exit 1
 *      └─SIGHUP──▶ reload
 *
 * Settings can make SIGTERM leave the cluster too, or SIGINT end the agent
 * without a leave. These two wait only a moment for a reload, which may change
 * what they do. A SIGHUP during a reload leads to one more reload.
 *
 * Source: serf `command.go` (handleSignals).
 */

import { monotonicMs, pause, setPeerTimeout } from "../net/clock.ts";
import { reportError } from "../platform/mod.ts";
import type { Agent } from "./agent.ts";

/** Longest graceful leave, with the handlers that finish after it, ms. */
const GRACEFUL_LIMIT_MS = 3_000;
/** How long the end waits for a running reload, ms. */
const RELOAD_GRACE_MS = 250;
/** Signals that may wait to be handled; further ones are dropped. */
const SIGNALS_WAITING_MAX = 4;
/** A second SIGINT within this time may come from the same Ctrl-C, ms. */
const REPEAT_WINDOW_MS = 500;

/** The signals that the agent handles, as Go names them. */
export type AgentSignal = "interrupt" | "terminated" | "hangup";

type SignalTable = readonly (readonly [Deno.Signal, AgentSignal])[];

const UNIX_SIGNALS: SignalTable = [
  ["SIGINT", "interrupt"],
  ["SIGTERM", "terminated"],
  ["SIGHUP", "hangup"],
];

/** As in Go. Ctrl-Break and the end of the session have signals, but a reload has none. */
const WINDOWS_SIGNALS: SignalTable = [
  ["SIGINT", "interrupt"],
  ["SIGBREAK", "interrupt"],
  ["SIGTERM", "terminated"],
  ["SIGHUP", "terminated"],
];

/**
 * Programs in Go ignore these, which would end this process. The most important is SIGXFSZ: a
 * file that may not grow should only make the write fail.
 */
const IGNORED_SIGNALS: readonly Deno.Signal[] = [
  "SIGALRM",
  "SIGVTALRM",
  "SIGPROF",
  "SIGIO",
  "SIGXCPU",
  "SIGXFSZ",
];

export function ignoredSignalsOf(
  os: typeof Deno.build.os,
): readonly Deno.Signal[] {
  if (os === "windows") return [];
  return os === "linux" ? [...IGNORED_SIGNALS, "SIGPWR"] : IGNORED_SIGNALS;
}

export function signalTableOf(os: typeof Deno.build.os): SignalTable {
  return os === "windows" ? WINDOWS_SIGNALS : UNIX_SIGNALS;
}

/**
 * Recognizes a Ctrl-C that arrives twice: from the terminal, and from the process that has
 * started this one (`deno task`, `npx`). The second would abort the leave.
 */
export class RepeatedInterruptFilter {
  #interruptAtMs = -Infinity;

  /** @param nowMs monotonic */
  isRepeat(signal: AgentSignal, nowMs: number): boolean {
    if (signal !== "interrupt") return false;
    if (nowMs - this.#interruptAtMs < REPEAT_WINDOW_MS) return true;
    this.#interruptAtMs = nowMs;
    return false;
  }
}

/** This process's signals; until disposed of, they have no default effect. */
export class ProcessSignals implements Disposable {
  readonly #repeats = new RepeatedInterruptFilter();
  readonly #waiting: AgentSignal[] = [];
  readonly #listeners = new DisposableStack();
  #wake: ((signal: AgentSignal) => void) | undefined;

  /** @param wanted the others keep their default effect until `add` */
  constructor(wanted: readonly AgentSignal[]) {
    this.add(wanted);
  }

  add(wanted: readonly AgentSignal[]): void {
    for (const [name, signal] of signalTableOf(Deno.build.os)) {
      if (!wanted.includes(signal)) continue;
      this.#listeners.use(onSignals([name], () => this.#onSignal(signal)));
    }
  }

  /** The next signal; it may have come before the call. For one caller. */
  next(): Promise<AgentSignal> {
    const signal = this.#waiting.shift();
    if (signal !== undefined) return Promise.resolve(signal);
    return new Promise((resolve) => this.#wake = resolve);
  }

  [Symbol.dispose](): void {
    this.#listeners.dispose();
  }

  #onSignal(signal: AgentSignal): void {
    if (this.#repeats.isRepeat(signal, monotonicMs())) return;
    const wake = this.#wake;
    this.#wake = undefined;
    if (wake !== undefined) wake(signal);
    else if (this.#waiting.length < SIGNALS_WAITING_MAX) {
      this.#waiting.push(signal);
    }
  }
}

/** Ignores the signals that have no effect on an agent, until disposed of. */
export function ignoreSignals(): Disposable {
  return onSignals(ignoredSignalsOf(Deno.build.os), () => {});
}

/** The same for SIGHUP, between two agents of a process: the next one reads its settings. */
export function ignoreReloads(): Disposable {
  const names = signalTableOf(Deno.build.os)
    .filter(([, signal]) => signal === "hangup").map(([name]) => name);
  return onSignals(names, () => {});
}

/**
 * Calls `listener` when a dump of the metrics is asked for, until disposed of. The original
 * uses SIGUSR1, which makes Deno open its debugger. Windows has neither signal.
 */
export function onDumpSignal(listener: () => void): Disposable {
  return onSignals(Deno.build.os === "windows" ? [] : ["SIGUSR2"], listener);
}

function onSignals(
  names: readonly Deno.Signal[],
  listener: () => void,
): Disposable {
  const cleanup = new DisposableStack();
  for (const name of names) {
    Deno.addSignalListener(name, listener);
    cleanup.defer(() => Deno.removeSignalListener(name, listener));
  }
  return cleanup;
}

export interface EndOptions {
  /** Prints one message. */
  say(message: string): void;
  /** Whether a signal leaves the cluster; called when it comes. */
  leavesOn(signal: "interrupt" | "terminated"): boolean;
  /** Reads the settings again. */
  reload(): Promise<void>;
  /** Fulfilled when the agent has given up joining. */
  readonly gaveUp?: Promise<void>;
  /** Longest graceful leave, with the handlers, ms; 3 s unless given. */
  readonly gracefulLimitMs?: number;
}

export interface EndingAgent
  extends Pick<Agent, "down" | "leaveCluster" | "shutdown"> {
  readonly handlers: Pick<Agent["handlers"], "finishSoon">;
}

/**
 * Waits until the agent has to end, and leaves the cluster if a signal asks for
 * it. The caller waits for the agent's shutdown.
 *
 * @returns the exit code
 */
export async function awaitEnd(
  agent: EndingAgent,
  signals: Pick<ProcessSignals, "next">,
  options: EndOptions,
): Promise<number> {
  const reloads = new Reloads(() => options.reload());
  const ends: Promise<number>[] = [
    // With a failure if it lost its name, so that a supervisor restarts it.
    agent.down.then((reason) => reason === "shutdown" ? 0 : 1),
    reloads.failure,
  ];
  if (options.gaveUp) ends.push(options.gaveUp.then(() => 1));
  while (true) {
    const signal = await Promise.race([signals.next(), ...ends]);
    if (typeof signal === "number") return signal;
    options.say(`Caught signal: ${signal}`);
    if (signal === "hangup") {
      reloads.start();
      continue;
    }
    await reloads.settle(RELOAD_GRACE_MS);
    if (options.leavesOn(signal)) break;
    // Before anything else is closed: whoever ends us may be telling others that we leave.
    agent.shutdown().catch(reportError);
    return 1;
  }
  options.say("Gracefully shutting down agent...");
  return await leaveGracefully(agent, signals, options);
}

/** Runs reloads one at a time. */
class Reloads {
  /** Rejected with the error of a reload. */
  readonly failure: Promise<never>;
  readonly #reload: () => Promise<void>;
  readonly #fail: (error: unknown) => void;
  #running: Promise<void> | undefined;
  #isWantedAgain = false;

  constructor(reload: () => Promise<void>) {
    this.#reload = reload;
    const { promise, reject } = Promise.withResolvers<never>();
    this.failure = promise;
    this.#fail = reject;
  }

  /** Starts a reload, now or after the running one. */
  start(): void {
    if (this.#running !== undefined) this.#isWantedAgain = true;
    else this.#running = this.#run();
  }

  /** Waits for running reloads, for at most `limitMs`. */
  async settle(limitMs: number): Promise<void> {
    const isSettled = new AbortController();
    await Promise.race([this.#running, pause(limitMs, isSettled.signal)]);
    isSettled.abort();
  }

  async #run(): Promise<void> {
    try {
      do {
        this.#isWantedAgain = false;
        await this.#reload();
      } while (this.#isWantedAgain);
    } catch (error) {
      this.#fail(error);
    }
    this.#running = undefined;
  }
}

async function leaveGracefully(
  agent: EndingAgent,
  signals: Pick<ProcessSignals, "next">,
  { say, gracefulLimitMs = GRACEFUL_LIMIT_MS }: EndOptions,
): Promise<number> {
  let isOver = false;
  let code = 1;
  let cancelLimit = () => {};
  await new Promise<void>((end) => {
    cancelLimit = setPeerTimeout(gracefulLimitMs, end);
    signals.next().then(() => end()).catch(reportError);
    agent.leaveCluster().then(() => {
      code = 0;
      agent.handlers.finishSoon().then(end).catch(reportError);
    }).catch((error) => {
      // Wait for the time limit: members may still hear of the leave.
      if (!isOver) say(`Error: ${(error as Error).message}`);
    });
  });
  isOver = true;
  cancelLimit();
  return code;
}
