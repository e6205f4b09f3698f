/**
 * The members that were pruned by a forced leave, so that they stay removed. A part of the cluster
 * that was partitioned off still knows them, and its next push/pull would bring them back. So
 * `lib/swim/protocol/membership.ts` refuses old claims that they are alive, and `push_pull.ts` gossips the
 * missed intent again. Beyond `PRUNED_MAX` names, the oldest is dropped.
 */

import { putNewest } from "../../kit/bounded_map.ts";
import type { LeaveIntent } from "../../wire/serf_messages.ts";

/** Even in a large cluster, fewer members than this fail between two clean-ups. */
const PRUNED_MAX = 8_192;

interface Pruned {
  readonly ltime: bigint;
  readonly atMs: number;
}

export class PrunedNames {
  readonly #byName = new Map<string, Pruned>();

  get size(): number {
    return this.#byName.size;
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** Whether a leave intent is the one that has removed the member, or older. */
  isKnown(name: string, ltime: bigint): boolean {
    const pruned = this.#byName.get(name);
    return pruned !== undefined && ltime <= pruned.ltime;
  }

  /** @param ltime the time of the intent that has removed the member */
  add(name: string, ltime: bigint, nowMs: number): void {
    putNewest(this.#byName, name, { ltime, atMs: nowMs }, PRUNED_MAX);
  }

  delete(name: string): void {
    this.#byName.delete(name);
  }

  /** Removes all entries, because the clock has wrapped and their times have no meaning. */
  clear(): void {
    this.#byName.clear();
  }

  expire(timeoutMs: number, nowMs: number): void {
    for (const [name, { atMs }] of this.#byName) {
      if (nowMs - atMs <= timeoutMs) return;
      this.#byName.delete(name);
    }
  }

  /**
   * The intent that pruned a member, if a peer that lists it with the status Lamport time `ltime`
   * missed it.
   */
  missedIntent(node: string, ltime: bigint): LeaveIntent | undefined {
    const pruned = this.#byName.get(node);
    if (pruned === undefined || pruned.ltime <= ltime) return undefined;
    return { kind: "leave", node, ltime: pruned.ltime, prune: true };
  }
}
