/**
 * Tells a person how long a request will still take, once it has taken two seconds.
 *
 * The time is that of the slowest case: members that do not answer. Most requests end
 * earlier. `Terminal.showTimeLeft` shows the line and takes it away.
 */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { monotonicMs, pause } from "../lib/net/clock.ts";
import type { RpcMember } from "../lib/control/protocol.ts";
import type { Terminal } from "./terminal.ts";

/** Shorter work needs no line. */
const PATIENCE_MS = 2_000;
const STEP_MS = 1_000;

/** Gossip interval and multiplier of a query's time in the profile lan. */
const QUERY_STEP_MS = 200 * 16;

const UNKNOWN_LIMIT_MS = 5_000;

/** What a person waits for. */
export interface Wait {
  /** A function is called each time that it is shown. */
  readonly what: string | (() => string);
  /** How long it takes at most, ms; a function is called only when that is shown. */
  readonly limitMs: number | (() => Promise<number>);
}

export async function countDown<Result>(
  terminal: Terminal,
  { what, limitMs }: Wait,
  work: () => Promise<Result>,
): Promise<Result> {
  if (!terminal.isTerminal) return await work();
  const startMs = monotonicMs();
  const over = new AbortController();
  const show = async () => {
    if (!await pause(PATIENCE_MS, over.signal)) return;
    let knownMs = UNKNOWN_LIMIT_MS;
    if (typeof limitMs === "number") knownMs = limitMs;
    else {
      // If the agent does not tell the limit, the work fails too, and says why.
      limitMs().then((ms) => knownMs = ms).catch(() => {});
    }
    while (!over.signal.aborted) {
      const text = typeof what === "string" ? what : what();
      terminal.showTimeLeft(text, startMs + knownMs - monotonicMs());
      await pause(STEP_MS, over.signal);
    }
  };
  // A terminal that is gone does not stop the work.
  show().catch(() => {});
  try {
    return await work();
  } finally {
    over.abort();
    terminal.hideTimeLeft();
  }
}

/**
 * How long a query takes that has no time of its own, ms, with the profile lan: the agent
 * waits longer the more members there are. See `lib/serf/query/running_query.ts`.
 */
export async function queryLimitMs(
  client: Pick<RpcClient, "stats">,
): Promise<number> {
  const live = await liveCount(client) ?? 1;
  return QUERY_STEP_MS * Math.max(1, Math.ceil(Math.log10(live + 1)));
}

/** The member that an agent is; `undefined` if the token may not ask. */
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

/** How many live members the agent knows; `undefined` if the token may not ask. */
export async function liveCount(
  client: Pick<RpcClient, "stats">,
): Promise<number | undefined> {
  try {
    const serf = (await client.stats()).get("serf");
    const countOf = (name: string) => Number(serf?.get(name) ?? 0);
    return countOf("members") - countOf("failed") - countOf("left");
  } catch {
    // The requests of the command itself report other errors.
    return undefined;
  }
}
