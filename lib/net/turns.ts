/**
 * Rests between the pieces of long work, in which the node answers others.
 *
 *     turn: at most 5 ms                  rest
 *     ├─ piece ─ piece ─ ... ─ piece ─┤   ├─ pings, gossip ─┤   ├─ piece ─ ...
 *
 * As long as any promise can go on, the runtime looks at no socket at all. So jobs that only gave
 * way to each other would keep a ping waiting until all of them are done. They share their turns
 * and rests instead.
 *
 * The node also rests whenever no piece is waiting, so a request waits only if there was too much
 * work before it.
 */

import { reportError } from "../platform/mod.ts";
import { monotonicMs, pause } from "./clock.ts";

const TURN_MS = 5;
/**
 * After so many steps of promises, a piece has done its work, or waits for something else.
 * The answer to a request takes about ten.
 */
const STEPS = 16;

/** Jobs that may go on, by their sources; the source that has waited for longest first. */
const waiting = new Map<string, (() => void)[]>();
let isWorking = false;
/** Resolves when the node has looked at its sockets since the turn began. */
let resting: Promise<void> | undefined;
let turnEndMs = 0;

/**
 * Resolves when the next piece may begin: at once as long as the turn lasts, or else after a
 * rest. Do its work right after that. A piece should take a few milliseconds at most.
 */
export async function yieldToSockets(): Promise<void> {
  if (resting !== undefined && monotonicMs() < turnEndMs) return;
  await (resting ??= lookAtSockets());
  await takeTurn("");
}

/**
 * Resolves when the answer to a request may begin: at once if the node has time. The runtime may
 * hand over a hundred requests at a time, so they begin one after another.
 *
 * @param source whose work it is; a flood from one client does not delay that for others
 */
export function takeTurn(source: string): Promise<void> {
  return new Promise((begin) => {
    const others = waiting.get(source);
    if (others !== undefined) others.push(begin);
    else waiting.set(source, [begin]);
    if (!isWorking) work().catch(reportError);
  });
}

async function work(): Promise<void> {
  isWorking = true;
  for (const [source, jobs] of waiting) {
    if (resting !== undefined && monotonicMs() >= turnEndMs) await resting;
    if (resting === undefined) {
      turnEndMs = monotonicMs() + TURN_MS;
      resting = lookAtSockets();
    }
    jobs.shift()?.();
    // Behind all others. This loop gets there, too.
    waiting.delete(source);
    if (jobs.length > 0) waiting.set(source, jobs);
    for (let step = 0; step < STEPS; step++) await undefined;
  }
  isWorking = false;
}

async function lookAtSockets(): Promise<void> {
  // What has arrived comes between two timers, but perhaps not before the first one.
  await pause(0);
  await pause(0);
  resting = undefined;
}
