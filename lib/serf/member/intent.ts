/**
 * Intents about members that we have not met yet.
 *
 * Gossip may bring "b leaves" before "b is alive". The newest intent for each unknown name
 * waits here, and decides the status with which the member starts. It stays afterwards, for a
 * member that is erased and comes back.
 *
 * The names come from peers, so their number is limited. When the table is full, an intent
 * about a new name is refused, and not passed on. If we forgot an older one instead, it would
 * look new when it arrives again, and two members could keep each other's gossip alive forever.
 * The next push/pull carries the statuses anyway.
 *
 * Source: serf `serf.go` (recentIntents, upsertIntent, reapIntents).
 */

import { NAME_LENGTH_MAX } from "../../swim/config.ts";

/** "left" is not a message: it means that a peer's push/pull state lists the member as left. */
export type IntentType = "join" | "leave" | "left";

export interface RecentIntent {
  readonly type: IntentType;
  readonly ltime: bigint;
  readonly atMs: number;
  /** Whether it is a forced leave with `prune`. */
  readonly isPrune: boolean;
}

const RECENT_INTENTS_MAX = 4_096;

export class RecentIntents {
  readonly #byName = new Map<string, RecentIntent>();

  /** @param capacity most names remembered, at least 1 */
  constructor(readonly capacity = RECENT_INTENTS_MAX) {}

  get(name: string): RecentIntent | undefined {
    return this.#byName.get(name);
  }

  names(): Iterable<string> {
    return this.#byName.keys();
  }

  /**
   * Remembers an intent if it is newer than the known intent for that name, whatever its type.
   *
   * @returns whether the intent was stored, and so may be rebroadcast
   */
  upsert(
    name: string,
    type: IntentType,
    ltime: bigint,
    nowMs: number,
    isPrune = false,
  ): boolean {
    const known = this.#byName.get(name);
    if (known === undefined) {
      const isRefused = this.#byName.size >= this.capacity ||
        name.length > NAME_LENGTH_MAX;
      if (isRefused) return false;
    } else if (ltime <= known.ltime) {
      return false;
    }
    this.#byName.set(name, { type, ltime, atMs: nowMs, isPrune });
    return true;
  }

  clear(): void {
    this.#byName.clear();
  }

  expire(timeoutMs: number, nowMs: number): void {
    for (const [name, intent] of this.#byName) {
      if (nowMs - intent.atMs > timeoutMs) this.#byName.delete(name);
    }
  }
}
