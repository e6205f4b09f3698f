/**
 * Knows what HAProxy's health checks have really found. HAProxy does not check a server in
 * maintenance. Afterwards it assumes that the server is up, and still reports the last result from
 * before.
 *
 *     drained ──▶ paused ──the drain ends──▶ starts DOWN, or is assumed up ──a check──▶ known
 *
 * Source: `srv_update_status` and `set_server_check_status` in HAProxy.
 */

import { valueOf } from "./arguments.ts";
import type { HaproxyServer, RunningServer } from "./process.ts";

/** The defaults of `rise`, and of `inter` in seconds. */
const RISE = 2;
const INTER_SECONDS = 2;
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

  /** Takes in a report of HAProxy. It must get one before each change of a server, and one after it. */
  see(
    wanted: readonly HaproxyServer[],
    running: ReadonlyMap<string, RunningServer>,
  ): void {
    const checked = new Set<string>();
    const paused = new Map<string, boolean>();
    for (const { name, member, allArgs, isPaused } of wanted) {
      const actual = running.get(name);
      const isChecking = actual !== undefined && actual.mode !== "maint";
      if (
        isChecking && actual.lastCheck !== "none" &&
        (this.#checked.has(name) || hasNewResult(actual, allArgs))
      ) checked.add(name);
      if (member === undefined) continue;
      const before = this.#paused.get(member);
      const isBack = actual?.mode === "ready" &&
        (actual.check === "none" || checked.has(name));
      if (isPaused || before !== undefined && !isBack) {
        paused.set(member, isChecking ? actual.passesChecks : before ?? true);
      }
    }
    this.#checked = checked;
    this.#paused = paused;
  }
}

/**
 * A server leaves maintenance with the score `rise`, and its next result changes that score. Only
 * with `fall 1` does a passed check leave it as it is, so there the time must tell.
 */
function hasNewResult(
  { checkScore, isCheckRunning, unchangedSeconds }: RunningServer,
  args: readonly string[],
): boolean {
  if (checkScore !== Number(valueOf(args, "rise") ?? RISE)) return true;
  const [, count, unit = ""] =
    /^(\d+)(\w*)/.exec(valueOf(args, "inter") ?? "") ??
      [];
  const interSeconds = count === undefined
    ? INTER_SECONDS
    : Number(count) * (UNIT_SECONDS[unit] ?? 1e-3);
  // HAProxy counts whole seconds.
  return !isCheckRunning && unchangedSeconds >= interSeconds + 1;
}
