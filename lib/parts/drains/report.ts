/** What a member answers about its own drain, and the changes of its tags that begin and end one. */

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
import type { DrainStep } from "../../agent/tags/rollout_drain.ts";
import { cutText } from "../../kit/short_text.ts";
import type { RpcTagChanges } from "../../rpc/requests.ts";
import { DRAIN_TAG } from "../../views/member.ts";

/** The answer on success. Any other answer is an error message. */
export const DRAIN_DONE = "ok";

/** What a rollout needs from the tags of its agent; see `lib/agent/tags/own_tags.ts`. */
export interface DrainableTags {
  /** The `drain` section of `serf info`, which `drainReportOf` reads. */
  readonly drainReport: ReadonlyMap<string, string>;
  stepRollout(step: DrainStep, name: string): Promise<void>;
}

/** The longest text in a report, characters. The whole report must fit into 1 KiB. */
const TEXT_MAX = 250;

const REPORT = openObject({
  isByOperator: flag("Whether an operator has drained the member"),
  rollout: optional(text("The name of a rollout that drains it now")),
  failedRollout: optional(text("The name of a rollout that left it drained")),
  hold: optional(text("Why it stays drained until it has caught up")),
  warning: optional(text("Why a restart of the agent may change the drain")),
  storage: optional(text(
    "`none` if the agent can store no drain, and `failed` if it could not store this one",
  )),
  isAllowed: optional(flag("False if other members may not change the drain")),
  refused: optional(text("Why the reason for the drain was not taken")),
});

/** Who has drained a member, and what the operator should know about the drain. */
export type DrainReport = ValueOf<typeof REPORT>;

/**
 * Returns the changes of our tags that drain this member, or end its drain.
 *
 * @param reason why it is drained; if this is empty, an earlier reason stays
 */
export function drainChanges(isDraining: boolean, reason = ""): RpcTagChanges {
  if (!isDraining) return { set: new Map(), delete: [DRAIN_TAG] };
  const set = new Map([[DRAIN_TAG, "yes"]]);
  if (reason !== "") set.set(DRAIN_REASON_TAG, reason);
  return { set, delete: [] };
}

/**
 * Reads the state of a drain from an agent's statistics.
 *
 * @param section the `drain` section of `serf info`; see `lib/agent/tags/own_drain.ts`
 */
export function drainReportOf(
  section: ReadonlyMap<string, string>,
): DrainReport {
  const rollout = section.get("rollout");
  const failedRollout = section.get("failed_rollout");
  const hold = section.get("hold");
  const warning = section.get("warning");
  const storage = section.get("storage");
  return {
    isByOperator: section.has("operator"),
    ...(rollout !== undefined && { rollout }),
    ...(failedRollout !== undefined && { failedRollout }),
    ...(hold !== undefined && { hold }),
    ...(warning !== undefined && { warning }),
    ...(storage !== undefined && { storage }),
  };
}

export function encodeDrainReport(report: DrainReport): Uint8Array {
  return utf8Bytes(JSON.stringify(
    report,
    (_, value) => typeof value === "string" ? cutText(value, TEXT_MAX) : value,
  ));
}

/** Returns `undefined` if the bytes are not a report, such as the answer of a user's handler. */
export function decodeDrainReport(bytes: Uint8Array): DrainReport | undefined {
  return decodeJson(REPORT, bytes);
}
