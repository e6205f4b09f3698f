/** Tells the operator what happens next after a plug-in has failed. */

import { formatDuration } from "../../kit/duration.ts";
import { monotonicMs, wallMs } from "../../net/clock.ts";
import { timeText } from "../../views/member_json.ts";
import type { CycleOutcome } from "./cycle_outcome.ts";
import { type Plugin, PluginError } from "./plugin.ts";
import { backoffMs } from "./schedule.ts";

/** Returns a sentence without a full stop. */
export function nextStepText(
  { error, retryAtMs, reloadAtMs }: CycleOutcome,
  { mode, applyEveryMs = 0 }: Plugin,
): string {
  const backoff = formatDuration(Math.max(backoffMs(Infinity), applyEveryMs));
  // The result of that reload may change the time of the next attempt.
  if (retryAtMs !== undefined && reloadAtMs !== undefined) {
    return `The old file is reloaded again within ${backoff}; 'serf reload' on this member tries the new one at once`;
  }
  if (retryAtMs === Infinity) {
    const change = mode === "pushedFile" ? "another push" : "the next change";
    return `It is tried again only after 'serf reload' on this member, or ${change}`;
  }
  if (retryAtMs !== undefined) {
    return `${
      retryText(retryAtMs)
    }, or at once after 'serf reload' on this member`;
  }
  if (error instanceof PluginError && error.next) return error.next;
  return `It is tried again within ${backoff}`;
}

/** @param atMs on the monotonic clock */
export function retryText(atMs: number): string {
  const time = timeText(wallMs() + atMs - monotonicMs());
  return `It is tried again at ${time.replace(/\.\d+Z$/, "Z")}`;
}
