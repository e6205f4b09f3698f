/**
 * How one member asks another one to drain itself (`serf drain NODE`).
 *
 * It sends a query to that member alone. If `allow_drain` is set, the agent there sets or
 * deletes its own tag `drain` (`rollout.ts`). The setting is off by default, because every
 * program that may send queries can send this one. A second query brings the reason, and asks
 * whether the drain will last.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { DRAIN_REASON_TAG } from "../../kit/drain_tags.ts";
import {
  decodeJson,
  flag,
  openObject,
  optional,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";
import type { TagChanges } from "../../control/requests.ts";
import { DRAIN_TAG } from "../../views/member.ts";

/** The answer on success. Any other answer is the reason of a failure. */
export const DRAIN_DONE = "ok";

/** What a rollout does to its drain of a member; see `lib/agent/tags/rollout_drain.ts`. */
export type DrainStep = "drain" | "deploy" | "giveBack" | "fail" | "succeed";

/** What rollouts need of the tags of their agent; see `lib/agent/tags/own_tags.ts`. */
export interface DrainableTags {
  /** See `drainReportOf`. */
  readonly drainReport: ReadonlyMap<string, string>;
  stepRollout(step: DrainStep, name: string): Promise<void>;
}

/** Characters of each text in an answer, which must fit into a kilobyte. */
const TEXT_MAX = 250;

const REPORT = openObject({
  isByOperator: flag("Whether an operator has drained the member"),
  rollout: optional(text("The name of a rollout that drains it now")),
  failedRollout: optional(text("The name of a rollout that left it drained")),
  warning: optional(text("Why a restart of the agent may change the drain")),
  refused: optional(text("Why the reason for the drain was not taken")),
});

/** How the drain of a member stands. */
export type DrainReport = ValueOf<typeof REPORT>;

/**
 * The change of our tags that drains this member, or ends that.
 *
 * @param reason if it is empty, an earlier reason stays
 */
export function drainChanges(isDraining: boolean, reason = ""): TagChanges {
  if (!isDraining) return { set: new Map(), delete: [DRAIN_TAG] };
  const set = new Map([[DRAIN_TAG, "yes"]]);
  if (reason !== "") set.set(DRAIN_REASON_TAG, reason);
  return { set, delete: [] };
}

/** @param section `drain` of `serf info`; see `lib/agent/tags/own_drain.ts` */
export function drainReportOf(
  section: ReadonlyMap<string, string>,
): DrainReport {
  const rollout = section.get("rollout");
  const failedRollout = section.get("failed_rollout");
  const warning = section.get("warning");
  return {
    isByOperator: section.has("operator"),
    ...(rollout !== undefined && { rollout }),
    ...(failedRollout !== undefined && { failedRollout }),
    ...(warning !== undefined && { warning }),
  };
}

export function encodeDrainReport(report: DrainReport): Uint8Array {
  return utf8Bytes(JSON.stringify(
    report,
    (_, value) => typeof value === "string" ? cutText(value, TEXT_MAX) : value,
  ));
}

/** @returns `undefined` for anything that is not a report, such as a handler's answer */
export function decodeDrainReport(bytes: Uint8Array): DrainReport | undefined {
  return decodeJson(REPORT, bytes);
}
