/**
 * Knows what HAProxy's health checks have really found. HAProxy does not check a server in
 * maintenance. Afterwards it assumes that the server is up, and still reports the last result from
 * before.
 *
 *     drained ──▶ paused ──the drain ends──▶ returning ──first results──▶ known
 *
 * As long as another server is up, a returning one is held in `drain`, where its checks run. Sticky
 * clients could reach it there, so after a maintenance it is also marked down, until a check
 * passes. That may outlast the hold. Commands wait for both, as long as `checkTimesOf` says.
 *
 * Source: `srv_update_status` and `set_server_check_status` in HAProxy.
 */

import type { CheckTimes } from "../../plugin.ts";
import { hasFlag, valueOf } from "./arguments.ts";
import type { HaproxyServer, RunningServer } from "./process.ts";

/** The defaults of `rise`, and of `inter` and `agent-inter` in seconds. */
const RISE = 2;
const INTER_SECONDS = 2;
/** The longest hold for the first result of a health check. */
const RETURN_MS_MAX = 7_000;
const LOCALHOST = ["127.0.0.1", "::1"];
/** A rarer check says nothing about a deploy, or each wave would take minutes. */
const AWAITED_INTER_SECONDS_MAX = 30;
const UNIT_SECONDS: Readonly<Record<string, number>> = {
  us: 1e-6,
  s: 1,
  m: 60,
  h: 3_600,
  d: 86_400,
};

export class CheckHistory {
  #checked: ReadonlySet<string> = new Set();
  #paused: ReadonlyMap<string, boolean> = new Map();
  /** When each returning member began to return, on the monotonic clock. */
  #returning: ReadonlyMap<string, number> = new Map();
  /** The members whose servers are marked down, and have had no result. */
  #unchecked: readonly string[] = [];
  #held: ReadonlySet<string> = new Set();
  /** The servers that were marked down, and have neither failed a check nor come up since. */
  #marked: ReadonlySet<string> = new Set();
  #hasReport = false;

  /** The names of the servers that HAProxy has checked since their last maintenance. */
  get checked(): ReadonlySet<string> {
    return this.#checked;
  }

  /**
   * The members whose checks a drain has paused, and that have had no result since. The value is
   * whether the member passed them before.
   */
  get paused(): ReadonlyMap<string, boolean> {
    return this.#paused;
  }

  /** The members whose drain has ended, and whose first results are awaited. */
  get returning(): string[] {
    return [...this.#returning.keys(), ...this.#unchecked];
  }

  /** The names of their servers that stay in `drain` meanwhile. */
  get held(): ReadonlySet<string> {
    return this.#held;
  }

  /**
   * Takes in a report of HAProxy. It must get one before each change of a server, and one after it.
   *
   * @returns the changes that end holds, each as the arguments of `set server` after the backend
   */
  see(
    wanted: readonly HaproxyServer[],
    running: ReadonlyMap<string, RunningServer>,
    nowMs: number,
  ): string[] {
    if (!this.#hasReport) {
      this.#marked = markedEarlier(wanted, running);
      this.#paused = heldEarlier(wanted, running);
    }
    this.#hasReport ||= wanted.length > 0;
    const checked = new Set<string>();
    const paused = new Map<string, boolean>();
    const returning = new Map<string, number>();
    const held = new Set<string>();
    const released: string[] = [];
    const unchecked: string[] = [];
    const marked = new Set<string>();
    const isAnyUp = this.#paused.size + this.#marked.size > 0 &&
      hasWorkingServer(wanted, running);
    for (const { name, member, mode, allArgs, isPaused } of wanted) {
      const actual = running.get(name);
      const isChecking = actual !== undefined && actual.mode !== "maint";
      if (
        isChecking && actual.lastCheck !== "none" &&
        (this.#marked.has(name)
          ? actual.checkScore > 0
          : this.#checked.has(name) || hasNewResult(actual, allArgs))
      ) checked.add(name);
      if (member === undefined) continue;
      const before = this.#paused.get(member);
      const wasMarked = this.#marked.has(name);
      if (!isPaused && before === undefined && !wasMarked) continue;
      const sinceMs = this.#returning.get(member) ?? nowMs;
      const isReturning = before !== undefined && mode === "ready" &&
        actual !== undefined &&
        nowMs - sinceMs < returnMs(actual, allArgs, checked.has(name));
      const isHeld = isReturning && isAnyUp && actual.mode !== "ready";
      if (isReturning) returning.set(member, sinceMs);
      if (isHeld) held.add(name);
      if (isHeld && startsDown(actual)) {
        marked.add(name);
      } else if (wasMarked && mode === "ready" && actual !== undefined) {
        const { lastCheck, agentCheck } = actual;
        const hasResult = checked.has(name) ||
          lastCheck === "failed" && !isReturning;
        // "health up" saves the other `rise` checks, but would override an agent check. If no
        // server is up, this one is the clients' only chance.
        const isUp = hasResult
          ? lastCheck === "passed" && (agentCheck === "none" || !isAnyUp)
          : !isAnyUp;
        if (isUp) released.push(`${name} health up`);
        else if (!hasResult || isRising(actual, allArgs)) marked.add(name);
        if (!isUp && !hasResult) unchecked.push(member);
      }
      if (!isHeld && mode === "ready" && this.#held.has(name)) {
        released.push(`${name} state ready`);
      }
      if (isPaused || isReturning || mode === "maint") {
        paused.set(member, isChecking ? actual.passesChecks : before ?? true);
      }
    }
    this.#checked = checked;
    this.#paused = paused;
    this.#returning = returning;
    this.#held = held;
    this.#marked = marked;
    this.#unchecked = unchecked;
    return released;
  }
}

/** Whether a server is marked down when its hold begins. */
export function startsDown({ mode, check }: RunningServer): boolean {
  return mode === "maint" && check === "on";
}

/** Finds the servers that an earlier run of the plug-in has marked down: no check has failed them. */
function markedEarlier(
  wanted: readonly HaproxyServer[],
  running: ReadonlyMap<string, RunningServer>,
): Set<string> {
  return new Set(
    wanted.filter(({ name, allArgs }) => {
      const actual = running.get(name);
      return actual?.check === "on" && actual.mode !== "maint" &&
        !actual.passesChecks && actual.checkScore === 0 &&
        actual.lastCheck !== "failed" && !allArgs.includes("init-state");
    }).map(({ name }) => name),
  );
}

/** Finds the members that an earlier run of the plug-in has left waiting for their agent checks. */
function heldEarlier(
  wanted: readonly HaproxyServer[],
  running: ReadonlyMap<string, RunningServer>,
): Map<string, boolean> {
  return new Map(wanted.flatMap(({ name, member, mode }) => {
    const actual = running.get(name);
    const isHeld = mode === "ready" && actual?.mode === "drain" &&
      actual.agentCheck !== "none";
    return isHeld && member !== undefined
      ? [[member, actual.passesChecks]]
      : [];
  }));
}

/**
 * Whether a server is up, and stays so. A hand-written one may be an error page, so it counts only if
 * it is checked, and is not at localhost.
 */
function hasWorkingServer(
  wanted: readonly HaproxyServer[],
  running: ReadonlyMap<string, RunningServer>,
): boolean {
  const modes = new Map(wanted.map(({ name, mode }) => [name, mode]));
  return running.entries().some(([name, { isUp, ip, check }]) =>
    isUp &&
    (modes.has(name)
      ? modes.get(name) === "ready"
      : check === "on" && !LOCALHOST.includes(ip))
  );
}

/** Whether a server is down, and passes its health checks, but has not passed `rise` of them. */
export function isRising(
  { passesChecks, lastCheck, checkScore }: RunningServer,
  args: readonly string[],
): boolean {
  return !passesChecks && lastCheck === "passed" && checkScore < riseOf(args);
}

/**
 * Whether the next check of a server with these arguments is too far off to judge a deploy.
 *
 * @param isChecked whether it has been checked since its last maintenance
 */
export function isRarelyChecked(
  args: readonly string[],
  isChecked: boolean,
): boolean {
  const seconds = isChecked
    ? secondsOf(args, "inter")
    : firstCheckSeconds(args);
  return seconds > AWAITED_INTER_SECONDS_MAX;
}

/** The times of a server with these arguments. Each is 0 if it has no check that counts. */
export function checkTimesOf(args: readonly string[]): CheckTimes {
  const agentMs = hasFlag(args, "agent-check") ? agentAnswerMs(args) : 0;
  if (!hasFlag(args, "check")) return { staleMs: 0, riseMs: agentMs };
  const inter = secondsOf(args, "inter");
  const riseSeconds = firstCheckSeconds(args) + (riseOf(args) - 1) * inter;
  return {
    // A check that gets no answer fails after another `inter`.
    staleMs: isRarelyChecked(args, true) ? 0 : Math.ceil(2 * inter * 1_000),
    riseMs: Math.max(agentMs, Math.ceil(riseSeconds * 1_000)),
  };
}

function riseOf(args: readonly string[]): number {
  return Number(valueOf(args, "rise") ?? RISE);
}

/** How long after the end of its drain a server's results are still awaited. */
function returnMs(
  { check, agentCheck }: RunningServer,
  args: readonly string[],
  isChecked: boolean,
): number {
  return Math.max(
    check !== "none" && !isChecked ? RETURN_MS_MAX : 0,
    agentCheck === "none" ? 0 : agentAnswerMs(args),
  );
}

/** HAProxy does not tell a new answer of an agent check from an old one, so the time must. */
function agentAnswerMs(args: readonly string[]): number {
  return Math.ceil((secondsOf(args, "agent-inter") + 1) * 1_000);
}

/**
 * A server leaves maintenance with the score `rise`, and its next result changes that score. Only
 * with `fall 1` does a passed check leave it as it is, so there the time must tell.
 */
function hasNewResult(
  { checkScore, isCheckRunning, unchangedSeconds }: RunningServer,
  args: readonly string[],
): boolean {
  if (checkScore !== riseOf(args)) return true;
  // HAProxy counts whole seconds.
  return !isCheckRunning && unchangedSeconds >= firstCheckSeconds(args) + 1;
}

/** The longest time until the first check. During maintenance, HAProxy plans it by `downinter`. */
function firstCheckSeconds(args: readonly string[]): number {
  const down = args.includes("downinter") ? secondsOf(args, "downinter") : 0;
  return Math.max(secondsOf(args, "inter"), down);
}

function secondsOf(
  args: readonly string[],
  name: "inter" | "downinter" | "agent-inter",
): number {
  const [, count, unit = ""] = /^(\d+)(\w*)/.exec(valueOf(args, name) ?? "") ??
    [];
  return count === undefined
    ? INTER_SECONDS
    : Number(count) * (UNIT_SECONDS[unit] ?? 1e-3);
}
