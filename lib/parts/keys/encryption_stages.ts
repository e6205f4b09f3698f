/**
 * How far a running cluster is on its way from plaintext to encryption.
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
 * Neighbouring stages understand each other. So each member may be restarted with the
 * settings of the next stage once all are at the present one.
 */

import type { KeyHabits } from "../../serf/query/key_record.ts";

export const STAGES = ["plain", "prepared", "sending", "encrypted"] as const;

export type Stage = typeof STAGES[number];

export function stageOf(
  habits: Pick<KeyHabits, "isEncrypting" | "acceptsPlaintext">,
  hasKey: boolean,
): Stage {
  if (!hasKey) return "plain";
  if (!habits.acceptsPlaintext) return "encrypted";
  return habits.isEncrypting ? "sending" : "prepared";
}

export interface Progress {
  /** The stage that all members have reached. */
  readonly stage: Stage;
  /** The next one; `undefined` at the end. */
  readonly next: Stage | undefined;
  /** Names of the members that are still at `stage`. */
  readonly behind: readonly string[];
  /** Names of the members that are too far ahead to understand those. */
  readonly apart: readonly string[];
}

/** @param stages of all members, by name; at least one */
export function progressOf(stages: ReadonlyMap<string, Stage>): Progress {
  const ranks = [...stages].map(([name, stage]) =>
    [name, STAGES.indexOf(stage)] as const
  );
  const lowest = Math.min(...ranks.map(([, rank]) => rank));
  const namesOf = (test: (rank: number) => boolean) =>
    ranks.filter(([, rank]) => test(rank)).map(([name]) => name);
  return {
    stage: STAGES[lowest] as Stage,
    next: STAGES[lowest + 1],
    behind: namesOf((rank) => rank === lowest),
    apart: namesOf((rank) => rank > lowest + 1),
  };
}
