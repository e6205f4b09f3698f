/**
 * Tracks what our keyring file contains, and the queries that wait for a save.
 *
 *     the keys change, or ──▶ saveKeyring ──▶ keyringSaved ──▶ answer the query
 *     a member queries them        ▲               │
 *                                  └──── 30 s ─────┘ failed
 *
 * A member whose file lacks the cluster's key is locked out at its next start. So we tell other
 * members which keys the file contains, not only that it exists. The driver reads the file for each
 * key capabilities query.
 */

import { equalBytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import {
  type KeyFile,
  OLD_KEYS_MAX,
  type RotationRecord,
} from "./key_record.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";

const SAVES_MAX = 64;
/** The time until a failed save is retried, ms. The usual cause, a full disk, needs an operator. */
const RETRY_MS = 30_000;
export const NOT_SAVED = "Failed to write keyring file";

type Keys = readonly Uint8Array[];

interface Save {
  readonly keys: Keys;
  /** The query that waits for the save; `undefined` for a retry. */
  readonly query: QueryEvent | undefined;
}

export interface NewSave {
  readonly keys: Keys;
  /** The keys before they changed; absent if they have not. */
  readonly before?: Keys;
  readonly record: RotationRecord | undefined;
  readonly query?: QueryEvent;
}

export class KeySaves {
  readonly #core: SerfCore;
  /** When a save that has failed is repeated. */
  readonly #retry: Timer;
  /** The saves that the driver has not finished, by `saveId`. */
  readonly #waiting = new Map<number, Save>();
  #lastId = 0;
  /** The keys of the file, as far as we know; absent before the first save. */
  #saved: Keys | undefined;
  /** Why the last save has failed; empty if it has not. */
  #saveError = "";

  /** @param saveAgain repeats a save that has failed */
  constructor(core: SerfCore, saveAgain: () => void) {
    this.#core = core;
    this.#retry = core.deadlines.add(Infinity, saveAgain);
  }

  get isFull(): boolean {
    return this.#waiting.size >= SAVES_MAX;
  }

  begin({ before, keys, record, query }: NewSave): void {
    const saveId = ++this.#lastId;
    // Before the first save, the file holds the keys that the node started with.
    this.#saved ??= before ?? keys;
    this.#waiting.set(saveId, { keys, query });
    this.#core.emit({
      kind: "saveKeyring",
      saveId,
      keys: [...keys],
      isRepeated: before === undefined,
      ...(record && { record }),
    });
  }

  /**
   * Notes the result of a save, and schedules a retry if it failed.
   *
   * @param error why the save failed; `undefined` on success
   * @returns the query to answer, if there is one
   */
  end(saveId: number, error: string | undefined): QueryEvent | undefined {
    const save = this.#waiting.get(saveId);
    if (save === undefined) return undefined;
    this.#waiting.delete(saveId);
    const { keys, query } = save;
    if (error === undefined) {
      if (this.#saveError !== "") {
        this.#core.log("INFO", "The keyring file has all keys again");
      }
      this.#saved = keys;
    } else {
      // If a save of unchanged keys fails, another process has changed the file, so we no longer
      // know its keys.
      if (isSame(keys, this.#saved ?? [])) this.#saved = [];
      if (!this.#retry.isSet) {
        this.#retry.set(this.#core.nowMs + RETRY_MS);
      }
    }
    this.#saveError = error ?? "";
    return query;
  }

  /** Whether the save that failed must be repeated now. */
  get mustRepeat(): boolean {
    return this.#saveError !== "" && !this.isFull;
  }

  /** Which of the given keys the file contains, by index, and why the last save failed. */
  fileFor(keys: Keys): KeyFile {
    const has = (this.#saved ?? keys).map((saved) =>
      keys.findIndex((key) => equalBytes(key, saved))
    ).filter((at) => at >= 0);
    return { has: has.slice(0, OLD_KEYS_MAX + 1), trouble: this.#saveError };
  }

  abandon(): void {
    this.#waiting.clear();
  }
}

function isSame(a: Keys, b: Keys): boolean {
  return a.length === b.length &&
    a.every((key, i) => equalBytes(key, b[i] as Uint8Array));
}
