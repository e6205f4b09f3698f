/**
 * The rollouts that the cluster remembers, for members that have missed them (`catch_up.ts`).
 *
 * Each name has one pushed file, with the newest rollout for each `-where`, the oldest first. Only
 * the holder of a rollout's lease has it rewritten, so the order needs no clock.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { RECORD_PREFIX } from "../../kit/file_payload.ts";
import {
  amount,
  decodeJson,
  list,
  openObject,
  optional,
  record,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import type { FileExchange } from "../pushed_files/exchange.ts";
import type { PushedFileKeeper } from "../pushed_files/pushed_files.ts";
import type { MemberRollout } from "./state_machine.ts";

/** The maximum number of rollouts of one name. Beyond this, the oldest is forgotten. */
export const RECORDED_MAX = 64;

const RECORDED = openObject({
  id: text("Of the rollout"),
  payload: text("For the handlers"),
  where: record(text("RE2"), "Conditions on members; see `planConditions`"),
  drainMs: optional(amount("From the drain of a member to its handlers")),
  timeoutMs: amount("Longest time for the handlers"),
});
const FILE = openObject({ rollouts: list(RECORDED, "The oldest first") });

export type RecordedRollout = ValueOf<typeof RECORDED>;

export function recordNameOf(rollout: string): string {
  return RECORD_PREFIX + rollout;
}

/**
 * Reads the recorded rollouts of a name. A held file may be another cluster's, and does not count.
 *
 * @returns `undefined` if the file is known, but cannot be read now
 */
export async function readRecorded(
  files: PushedFileKeeper,
  rollout: string,
): Promise<readonly RecordedRollout[] | undefined> {
  const name = recordNameOf(rollout);
  if (files.versionsOf(name).length === 0) return [];
  const file = files.heldNames.includes(name)
    ? undefined
    : await files.read(name);
  return file && (decodeJson(FILE, file.content)?.rollouts ?? []);
}

/**
 * Adds a rollout to the record of its name, and pushes that to all members.
 *
 * @throws {Error} with a message for the user
 */
export async function recordRollout(
  exchange: FileExchange,
  { id, plan }: MemberRollout,
): Promise<void> {
  const { name, payload, where, drainMs, timeoutMs } = plan;
  if (await exchange.refresh([recordNameOf(name)]) === "failed") {
    throw new Error(
      "it cannot fetch files from other members. Is their port for pushed files open?",
    );
  }
  const earlier = await readRecorded(exchange.pushedFiles, name);
  if (earlier === undefined) throw new Error("it cannot read its record");
  const keyOf = (conditions: RecordedRollout["where"]) =>
    JSON.stringify(Object.entries(conditions).sort());
  const rollouts = [
    ...earlier.filter((each) => keyOf(each.where) !== keyOf(where)),
    { id, payload, where, drainMs, timeoutMs },
  ].slice(-RECORDED_MAX);
  const content = utf8Bytes(JSON.stringify({ rollouts }));
  await exchange.pushOwn(recordNameOf(name), content);
}
