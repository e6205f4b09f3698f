/**
 * Decides the next step of a change of the cluster's key.
 *
 *     ask ──▶ install ──▶ use ──▶ settle ──▶ (keep) ──▶ remove ──▶ done
 *
 * Each step follows from what the members have in their keyrings at this moment, never
 * from what was done before. So a change can stop anywhere and be continued by anyone, and
 * repeating a step does no harm. Two rules keep every member in the cluster:
 *
 * - A key is used once all live members have it, and another is removed once all live
 *   members encrypt with the new one. Both must be so in their files, too: a restart would
 *   lock out a member with the old key. One that does not answer holds up everything.
 * - As long as a member is away, the old keys stay installed, so that it can come back with
 *   them (`lib/swim/other_keys.ts`). It then lacks the new key, and the steps begin again for
 *   it. A member is away if it has failed, or has left lately: a service leaves at every
 *   restart. `keepOldMs` ends the wait.
 *
 * At the end the members have no other key than the new one, even if the record does not name
 * it: the other side of a network cut may have made a key of its own.
 *
 * To undo a change is to change back: the same steps with the old key as the new one.
 */

import type { RotationRecord } from "../../serf/query/key_record.ts";

/**
 * How long all members must have encrypted with the new key before the old one goes, ms.
 * An exchange of state that began with the old key lasts no longer.
 */
export const SETTLE_MS = 10_000;

/**
 * How long a member that has left counts as away by default, ms. That is enough for a reboot or
 * an upgrade, and a cluster that has scaled down does not wait for a whole day.
 */
export const KEEP_LEFT_MS = 3_600_000;

/** What a keyring file has, by fingerprint, the primary first. */
export interface SavedKeyring {
  readonly keyring: readonly string[];
  readonly why: string;
}

/** The keys of the cluster, by fingerprint. */
export interface ClusterKeys {
  /** By name of each live member that has answered: its keys, the primary first. */
  readonly keyrings: ReadonlyMap<string, readonly string[]>;
  /**
   * By name of those whose keyring files have other keys: what they would have after a
   * restart, and why. Absent if nobody has looked.
   */
  readonly files?: ReadonlyMap<string, SavedKeyring>;
  /** By name of each other live member, why its keys are unknown. */
  readonly unknown: ReadonlyMap<string, string>;
  /** Names of the members that are failed and may come back. */
  readonly failed: readonly string[];
  /** By name, when members have left that may come back, by the clock of the record. */
  readonly left?: ReadonlyMap<string, number>;
}

/** What to do next, and the members that it is for. */
export type RotationStep =
  | { readonly kind: "ask"; readonly members: readonly string[] }
  | { readonly kind: "install"; readonly members: readonly string[] }
  | { readonly kind: "use"; readonly members: readonly string[] }
  | { readonly kind: "settle"; readonly untilMs: number }
  | {
    readonly kind: "keep";
    readonly members: readonly string[];
    readonly untilMs: number;
  }
  | {
    readonly kind: "remove";
    /** The fingerprint of one of the old keys. */
    readonly key: string;
    readonly members: readonly string[];
  }
  | { readonly kind: "done" };

/**
 * @param nowMs by the clock of the record
 * @param usedSinceMs since when we know that all live members use the new key
 */
export function nextStep(
  record: RotationRecord,
  keys: ClusterKeys,
  nowMs: number,
  usedSinceMs = nowMs,
): RotationStep {
  const { to, from } = record;
  const { keyrings, files, unknown } = keys;
  if (unknown.size > 0 || keyrings.size === 0) {
    return { kind: "ask", members: [...unknown.keys()] };
  }
  const membersWhere = (test: (keyring: readonly string[]) => boolean) =>
    [...keyrings].filter(([name, keyring]) =>
      test(keyring) || test(files?.get(name)?.keyring ?? keyring)
    ).map(([name]) => name);
  const lacking = membersWhere((keyring) => !keyring.includes(to));
  if (lacking.length > 0) return { kind: "install", members: lacking };
  const others = membersWhere((keyring) => keyring[0] !== to);
  if (others.length > 0) return { kind: "use", members: others };
  const oldKeys = new Set([...from, ...[...keyrings.values()].flat()]);
  oldKeys.delete(to);
  for (const key of oldKeys) {
    const members = membersWhere((keyring) => keyring.includes(key));
    if (members.length === 0) continue;
    if (nowMs < usedSinceMs + SETTLE_MS) {
      return { kind: "settle", untilMs: usedSinceMs + SETTLE_MS };
    }
    return keepStep(record, keys, nowMs) ?? { kind: "remove", key, members };
  }
  return { kind: "done" };
}

/** The members for which the old keys must stay, and how long; `undefined` if there are none. */
export function keepStep(
  { startedMs, keepOldMs, keepLeftMs = KEEP_LEFT_MS }: RotationRecord,
  { failed, left = new Map() }: Pick<ClusterKeys, "failed" | "left">,
  nowMs: number,
): Extract<RotationStep, { kind: "keep" }> | undefined {
  const members = [...failed];
  let awayUntilMs = failed.length > 0 ? Infinity : -Infinity;
  for (const [name, leftMs] of left) {
    if (nowMs >= leftMs + keepLeftMs) continue;
    members.push(name);
    awayUntilMs = Math.max(awayUntilMs, leftMs + keepLeftMs);
  }
  const untilMs = Math.min(startedMs + keepOldMs, awayUntilMs);
  return nowMs < untilMs ? { kind: "keep", members, untilMs } : undefined;
}
