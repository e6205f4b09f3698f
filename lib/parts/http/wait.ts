/** Durations in requests, and waiting for a change. */

import { parseDuration } from "../../kit/duration.ts";
import { monotonicMs } from "../../net/clock.ts";
import { takeTurn } from "../../net/turns.ts";
import type { LastingCall } from "./endpoint.ts";
import { Problem } from "./problem.ts";

/** Reads a duration such as `30s`, in ms and not negative. @throws {Problem} */
export function readDuration(text: string, name: string): number {
  try {
    const ms = parseDuration(text);
    if (ms >= 0) return ms;
  } catch {
    // Refused below.
  }
  throw new Problem(400, `${name} must be a duration such as 30s, not ${text}`);
}

/**
 * How many members a client that follows a list is sent at most, on average. If a list of 10,000
 * changes all the time, each client gets it every two seconds instead of with every change.
 * Consul asks its clients to limit themselves so. Source: Consul, "Blocking Queries".
 */
const MEMBERS_PER_MS = 5;

/**
 * Waits until there is news, the time is over, the client has gone, or the port closes.
 *
 * @throws {Problem} if too many requests wait
 */
export async function waitForChange(
  { request, reserveStream }: LastingCall,
  options: {
    readonly limitMs: number;
    /** How many members the answer lists. */
    readonly members: number;
    /** Whether the client already lacks something. */
    readonly hasChanged: boolean;
    /** @returns ends the subscription */
    subscribe(onChange: () => void): () => void;
  },
): Promise<void> {
  const { limitMs, members, hasChanged } = options;
  const { promise, resolve } = Promise.withResolvers<void>();
  const beganMs = monotonicMs();
  const earliestMs = Math.min(limitMs, Math.floor(members / MEMBERS_PER_MS));
  const release = reserveStream(() => resolve());
  let timer = setTimeout(resolve, limitMs);
  const onChange = () => {
    const leftMs = beganMs + earliestMs - monotonicMs();
    if (leftMs <= 0) return resolve();
    clearTimeout(timer);
    timer = setTimeout(resolve, leftMs);
  };
  const unsubscribe = options.subscribe(onChange);
  if (hasChanged) onChange();
  request.onGone(resolve);
  await promise;
  clearTimeout(timer);
  unsubscribe();
  release();
  // One change can end many waits.
  await takeTurn(request.peer.source);
}
