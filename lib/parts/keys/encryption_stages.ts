/**
 * The stages through which a running cluster goes from plaintext to encryption.
 *
 *     plain ──▶ prepared ──▶ sending ──▶ encrypted
 *
 * | Stage     | All members                                                     |
 * | --------- | --------------------------------------------------------------- |
 * | plain     | have no key                                                     |
 * | prepared  | have the key, send plaintext, and accept both                   |
 * | sending   | encrypt what they send, and accept both                         |
 * | encrypted | refuse plaintext                                                |
 *
 * Members at adjacent stages understand each other. So a member may move to the next stage, by a
 * step or by a restart with other settings, once all members have reached the current stage.
 */

import type { KeyCapabilities } from "../../serf/query/key_record.ts";

export const STAGES = ["plain", "prepared", "sending", "encrypted"] as const;

export type EncryptionStage = typeof STAGES[number];

export function stageOf(
  capabilities: Pick<KeyCapabilities, "isEncrypting" | "acceptsPlaintext">,
  hasKey: boolean,
): EncryptionStage {
  if (!hasKey) return "plain";
  if (!capabilities.acceptsPlaintext) return "encrypted";
  return capabilities.isEncrypting ? "sending" : "prepared";
}

export interface EncryptionProgress {
  /** The stage that all members have reached. */
  readonly stage: EncryptionStage;
  /** The stage after it, or `undefined` if it is the last. */
  readonly next: EncryptionStage | undefined;
  /** Names of the members that are still at `stage`. */
  readonly behind: readonly string[];
  /** Names of the members that are two or more stages ahead, and cannot talk to those behind. */
  readonly apart: readonly string[];
}

/**
 * Summarises the progress of a cluster.
 *
 * @param stages the stage of each member by name; there must be at least one
 */
export function progressOf(
  stages: ReadonlyMap<string, EncryptionStage>,
): EncryptionProgress {
  const ranks = [...stages].map(([name, stage]) =>
    [name, STAGES.indexOf(stage)] as const
  );
  const lowest = Math.min(...ranks.map(([, rank]) => rank));
  const namesOf = (test: (rank: number) => boolean) =>
    ranks.filter(([, rank]) => test(rank)).map(([name]) => name);
  return {
    stage: STAGES[lowest] as EncryptionStage,
    next: STAGES[lowest + 1],
    behind: namesOf((rank) => rank === lowest),
    apart: namesOf((rank) => rank > lowest + 1),
  };
}
