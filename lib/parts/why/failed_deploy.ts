/**
 * Finds a member's failed deploy. Its checks may pass at the moment, as in a crash loop. Every agent
 * sees the results of a rollout (`rollout/client/progress_events.ts`), so no member is asked.
 */

import { oneLine } from "../../kit/visible.ts";
import type { Journal } from "../journal/journal.ts";
import { pushedNameOf } from "../pushed_files/file_reference.ts";
import { rolloutRequestIn } from "../query_definitions.ts";

export interface FailedDeploy {
  /** The name of the rollout, and the reason if there is one. */
  readonly text: string;
  readonly agoMs: number;
}

/**
 * Returns the member's last deploy if it has failed, and the records in memory go back that far. A
 * staged push does not count, because it is reverted.
 *
 * @param nowMs the wall clock
 */
export function failedDeployOf(
  journal: Pick<Journal, "recent">,
  node: string,
  nowMs: number,
): FailedDeploy | undefined {
  const { records } = journal.recent(0, Infinity);
  for (const { atMs, event } of records.toReversed()) {
    if (event?.type !== "query") continue;
    const request = rolloutRequestIn(event);
    if (request === undefined || !("results" in request)) continue;
    const { name = "", results } = request;
    const result = results?.findLast((each) => each.node === node);
    if (result === undefined || pushedNameOf(name) !== undefined) continue;
    if (result.state !== "failed") return undefined;
    const text = oneLine(
      `rollout ${name}${result.text ? `: ${result.text}` : ""}`,
    );
    return { text, agoMs: Math.max(0, nowMs - atMs) };
  }
  return undefined;
}
