/** Plans a key rotation: a new one, the remainder of an interrupted one, or its reversal. */

import { shortList } from "../../../kit/visible.ts";
import { wallMs } from "../../../system/clock.ts";
import {
  OLD_KEYS_MAX,
  type RotationRecord,
} from "../../../serf/query/key_record.ts";
import type { KeyRotator, KeySurvey } from "./keys.ts";

/** The size of a generated key, for AES-256. */
const NEW_KEY_BYTES = 32;

/** How long the old keys stay installed for members that are absent. */
export type KeyWaits = Pick<RotationRecord, "keepOldMs" | "keepLeftMs">;

export type KeyTask =
  | {
    readonly kind: "new";
    /** The new key in base64. The default is a random key. */
    readonly key: string | undefined;
    readonly waits: KeyWaits;
  }
  | {
    readonly kind: "resume" | "abort";
    /** The default is the waits with which the rotation began. */
    readonly waits: KeyWaits | undefined;
  };

/**
 * Returns the record of the rotation to carry out.
 *
 * @param survey the keys of all live members
 * @throws {Error} with a message for the user
 */
export async function planChange(
  rotator: KeyRotator,
  task: KeyTask,
  survey: KeySurvey,
): Promise<RotationRecord> {
  const known = survey.record;
  const running = known?.isDone === false ? known : undefined;
  if (task.kind === "new") {
    // If the running rotation only waits to remove old keys, the new one removes them, too.
    const isFree = running === undefined ||
      [...survey.keyrings.values()].every(([primary]) =>
        primary === running.to
      );
    if (isFree) return newChange(rotator, task, survey);
    throw new Error(
      `a change to key ${running.to} is under way. Continue it with -rotate ` +
        "-resume, or undo it with -rotate -abort",
    );
  }
  if (running === undefined) {
    throw new Error("no key rotation is in progress");
  }
  const revision = running.revision + 1;
  const changed = { ...running, ...task.waits, revision };
  const record = task.kind === "abort"
    ? undone(changed)
    : task.waits === undefined
    ? running
    : changed;
  if (rotator.knows(record.to)) return record;
  if (task.kind === "abort") {
    throw new Error(
      `the members have already removed key ${record.to}. Finish with -rotate -resume`,
    );
  }
  // Members take the old keys of an ended rotation for removed, so this one has none.
  await rotator.publishRecord({ ...running, revision, from: [], isDone: true });
  throw new Error(
    `no member has key ${record.to} yet, so nothing has changed. Begin ` +
      "again with -rotate",
  );
}

function newChange(
  rotator: KeyRotator,
  { key, waits }: Extract<KeyTask, { kind: "new" }>,
  { keyrings, capabilities, record: known }: KeySurvey,
): RotationRecord {
  const withoutFile = [...capabilities].filter(([, { savesKeys }]) =>
    !savesKeys
  )
    .map(([name]) => name).sort();
  if (key === undefined && withoutFile.length > 0) {
    const names = shortList(withoutFile);
    throw new Error(
      `without -keyring-file, these members lose a new key when they restart: ${names}. ` +
        "Give the key with -new, and write it into their configuration",
    );
  }
  const to = rotator.learn(
    key ?? crypto.getRandomValues(new Uint8Array(NEW_KEY_BYTES)).toBase64(),
  );
  const from = oldKeys(keyrings, to);
  if (from.length > OLD_KEYS_MAX) {
    throw new Error(
      `the members have ${from.length} keys, at most ${OLD_KEYS_MAX} can be ` +
        "replaced at a time",
    );
  }
  const revision = (known?.revision ?? 0) + 1;
  const startedMs = wallMs();
  return { revision, to, from, startedMs, ...waits, isDone: false };
}

/** Reverses a rotation: the previous primary key becomes its target. */
function undone(record: RotationRecord): RotationRecord {
  const [to = record.to, ...others] = record.from;
  const from = [record.to, ...others].filter((key) => key !== to);
  return { ...record, to, from };
}

/** Returns all keys except `to`. The key that most members use as their primary comes first. */
function oldKeys(keyrings: KeySurvey["keyrings"], to: string): string[] {
  const uses = new Map<string, number>();
  for (const [primary, ...others] of keyrings.values()) {
    if (primary !== undefined) uses.set(primary, (uses.get(primary) ?? 0) + 1);
    for (const key of others) uses.set(key, uses.get(key) ?? 0);
  }
  uses.delete(to);
  return [...uses].sort(([, a], [, b]) => b - a).map(([key]) => key);
}
