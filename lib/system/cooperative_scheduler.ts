/**
 * Cooperative scheduling: long work runs in chunks, and yields so that the node can answer
 * pings.
 *
 *     turn: at most 5 ms                  socket poll
 *     ├─ chunk ─ chunk ─ ... ─ chunk ─┤   ├─ pings, gossip ─┤   ├─ chunk ─ ...
 *
 * The runtime polls no socket while a promise callback is ready to run. Jobs that yielded only
 * to each other would therefore keep a ping waiting until all of them are done. So all jobs
 * share one turn, after which the sockets are polled.
 *
 * The sockets are also polled whenever no chunk is waiting, so a request waits only if there
 * was too much work before it.
 */

import { reportError, watchNextPoll } from "../platform/mod.ts";
import { monotonicMs, pause } from "./clock.ts";

const TURN_MS = 5;
/**
 * After this many microtasks, a chunk has either finished or is waiting for I/O. The answer to
 * a request takes about ten.
 */
const MICROTASKS_PER_CHUNK = 16;
/** Even a busy Deno polls the sockets within this many timers. */
const TIMERS_PER_POLL_MAX = 64;

/** Functions that resume waiting jobs, by source. The source that has waited longest is first. */
const waiting = new Map<string, (() => void)[]>();
let isWorking = false;
/** Resolves when the runtime has polled the sockets since the current turn began. */
let polled: Promise<void> | undefined;
let turnEndMs = 0;

/**
 * Resolves when the next chunk may begin: at once as long as the turn lasts, or else after the
 * sockets have been polled. Do the chunk's work directly afterwards. A chunk should take a few
 * milliseconds at most.
 */
export async function yieldToSockets(): Promise<void> {
  if (polled !== undefined && monotonicMs() < turnEndMs) return;
  await socketsPolled();
  await takeTurn("");
}

/**
 * Like `items.map(convert)`, but yields whenever it has worked for a turn. Short work never yields.
 *
 * @param items must not change meanwhile
 */
export async function mapInChunks<T, U>(
  items: readonly T[],
  convert: (item: T) => U,
): Promise<U[]> {
  const results: U[] = [];
  let startMs = monotonicMs();
  for (const item of items) {
    results.push(convert(item));
    if (monotonicMs() < startMs + TURN_MS) continue;
    await yieldToSockets();
    startMs = monotonicMs();
  }
  return results;
}

/**
 * Resolves when the runtime has polled the sockets, even if the turn lasts. All callers wait for
 * the same timer. With a timer for each, one is always due on a slow machine. The runtime may then
 * call dozens of timers before it ends any read.
 */
export function socketsPolled(): Promise<void> {
  return polled ??= pollSockets();
}

/**
 * Resolves when a request may be handled: at once unless the node is busy. The runtime may
 * hand over a hundred requests at a time, so they begin one after another.
 *
 * @param source the requesting client; sources take turns, so a flood from one does not delay
 * others
 */
export function takeTurn(source: string): Promise<void> {
  return new Promise((begin) => {
    const others = waiting.get(source);
    if (others !== undefined) others.push(begin);
    else waiting.set(source, [begin]);
    if (!isWorking) work().catch(reportError);
  });
}

/** Resumes waiting jobs one at a time, round robin by source. */
async function work(): Promise<void> {
  isWorking = true;
  for (const [source, jobs] of waiting) {
    if (polled !== undefined && monotonicMs() >= turnEndMs) await polled;
    if (polled === undefined) {
      turnEndMs = monotonicMs() + TURN_MS;
      polled = pollSockets();
    }
    jobs.shift()?.();
    // Move the source to the end of the map. This loop also visits entries that are added.
    waiting.delete(source);
    if (jobs.length > 0) waiting.set(source, jobs);
    for (let step = 0; step < MICROTASKS_PER_CHUNK; step++) await undefined;
  }
  isWorking = false;
}

async function pollSockets(): Promise<void> {
  const hasPolled = watchNextPoll();
  // An idle runtime polls the sockets between two timers, but not always before the first.
  await pause(0);
  await pause(0);
  for (let timers = 0; !hasPolled() && timers < TIMERS_PER_POLL_MAX; timers++) {
    await pause(0);
    // Timers run before the reads that the poll has completed.
    if (hasPolled()) await pause(0);
  }
  polled = undefined;
}
