/**
 * Shows a countdown on the terminal once a request has taken two seconds.
 *
 * The countdown assumes the worst case, in which some members do not answer, so
 * most requests end earlier. `Terminal.showTimeLeft` draws the line.
 */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import { oneLine } from "../../lib/kit/visible.ts";
import { monotonicMs, pause, wallMs } from "../../lib/system/clock.ts";
import type { RpcMember } from "../../lib/rpc/protocol.ts";
import type { Terminal } from "./terminal.ts";

/** The countdown appears only after this time. */
const COUNTDOWN_DELAY_MS = 2_000;
const STEP_MS = 1_000;

/**
 * The gossip interval times the query timeout multiplier, both of the profile
 * `lan`.
 */
const QUERY_STEP_MS = 200 * 16;

/** The limit that is shown until the real limit is known. */
const UNKNOWN_LIMIT_MS = 5_000;

/** Describes a wait, for its countdown. */
export interface Wait {
  /** The label. A function is called again for each update. */
  readonly what: string | (() => string);
  /**
   * The longest possible duration. A function is called only if the countdown
   * appears.
   */
  readonly limitMs: number | (() => Promise<number>);
  /** When the present step ends at the latest, on the wall clock, if that replaces `limitMs`. */
  readonly untilMs?: (() => number | undefined) | undefined;
  /** Says why the work cannot end yet. Each reason gets a line, because the label may be cut. */
  readonly reason?: () => string | undefined;
}

/**
 * Runs `work`, and shows a countdown while it runs if the output is a terminal.
 */
export async function countDown<Result>(
  terminal: Terminal,
  { what, limitMs, untilMs, reason }: Wait,
  work: () => Promise<Result>,
): Promise<Result> {
  if (!terminal.isTerminal) return await work();
  const startMs = monotonicMs();
  const over = new AbortController();
  const show = async () => {
    if (!await pause(COUNTDOWN_DELAY_MS, over.signal)) return;
    let knownMs = UNKNOWN_LIMIT_MS;
    if (typeof limitMs === "number") knownMs = limitMs;
    else {
      // Ignore errors: if the agent cannot answer this, the work also fails and
      // reports why.
      limitMs().then((ms) => knownMs = ms).catch(() => {});
    }
    const shown = new Set<string>();
    while (!over.signal.aborted) {
      const why = reason?.();
      if (why !== undefined && !shown.has(why)) {
        shown.add(why);
        terminal.err(`Waiting, because ${oneLine(why)}\n`);
      }
      const text = typeof what === "string" ? what : what();
      const endMs = untilMs?.();
      terminal.showTimeLeft(
        text,
        endMs === undefined
          ? startMs + knownMs - monotonicMs()
          : endMs - wallMs(),
      );
      await pause(STEP_MS, over.signal);
    }
  };
  // A closed terminal must not stop the work.
  show().catch(() => {});
  try {
    return await work();
  } finally {
    over.abort();
    terminal.hideTimeLeft();
  }
}

/**
 * Estimates the default timeout of a query with the `lan` profile. It grows
 * with the logarithm of the cluster size; see
 * `lib/serf/query/running_query.ts`.
 */
export async function queryLimitMs(
  client: Pick<RpcClient, "stats">,
): Promise<number> {
  const live = await liveCount(client) ?? 1;
  return QUERY_STEP_MS * Math.max(1, Math.ceil(Math.log10(live + 1)));
}

/**
 * Returns the agent's own member, or `undefined` if the request fails, as with
 * a restricted token.
 */
export async function ownMember(
  client: RpcClient,
): Promise<RpcMember | undefined> {
  try {
    const name = (await client.stats()).get("agent")?.get("name");
    return (await client.members()).find((each) => each.name === name);
  } catch {
    return undefined;
  }
}

/**
 * Returns the number of live members, or `undefined` if the request fails, as
 * with a restricted token.
 */
export async function liveCount(
  client: Pick<RpcClient, "stats">,
): Promise<number | undefined> {
  try {
    const serf = (await client.stats()).get("serf");
    const countOf = (name: string) => Number(serf?.get(name) ?? 0);
    return countOf("members") - countOf("failed") - countOf("left");
  } catch {
    // The command's own requests will report any other error.
    return undefined;
  }
}
