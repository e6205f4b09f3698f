/**
 * Keeps configs in their cluster: an agent offers a config only under the key under which it got it.
 *
 * The table on disk has a mark of the primary key, which follows each change at run time. "No key"
 * has a mark too. After a start whose keyring lacks the marked key, the agent *holds* its configs
 * back. Its own plug-ins still use them, but no member or client gets them. A held config keeps its
 * mark, until the cluster supplies that name, an operator adopts or discards it, or a start has
 * that key again.
 *
 * No other member can vouch for a mark. A staging cluster that began with the key of production
 * would otherwise get the secrets of each machine that moves there.
 */

import { createHash } from "node:crypto";
import { PushedTable, type PushedVersion } from "./pushed_table.ts";

export class HeldFiles {
  readonly table: PushedTable = new PushedTable();
  readonly #marks = new Map<string, unknown>();

  /** @param keys returns the agent's keys, the primary first */
  constructor(private readonly keys: () => readonly Uint8Array[]) {}

  /** The mark of the configs that the agent offers. */
  get keyMark(): string {
    return keyMarkOf(this.keys()[0]);
  }

  /** The fields for the extra entry of the table on disk. A table of 0.3.0 has neither. */
  get marks(): Record<"key_mark" | "held", unknown> {
    const held = this.table.all()
      .map(({ name }) => [name, this.#marks.get(name)]);
    return { key_mark: this.keyMark, held: Object.fromEntries(held) };
  }

  /** Holds a config from the disk back if the keyring lacks its key. Returns whether it does. */
  holdIfForeign(
    version: PushedVersion,
    stored: Partial<HeldFiles["marks"]>,
  ): boolean {
    const held = new Map(Object.entries(Object(stored.held)));
    const mark = held.get(version.name) ?? stored.key_mark ?? this.keyMark;
    const isOwn = mark === this.keyMark ||
      this.keys().some((key) => keyMarkOf(key) === mark);
    if (isOwn) return false;
    this.table.put(version);
    this.#marks.set(version.name, mark);
    return true;
  }

  /** Stops holding a config. Returns it, if it was held. */
  take(name: string): PushedVersion | undefined {
    const version = this.table.get(name);
    if (version !== undefined) this.table.remove(version);
    return version;
  }
}

function keyMarkOf(key: Uint8Array | undefined): string {
  if (key === undefined) return "";
  return createHash("sha256").update("serf configs").update(key).digest("hex")
    .slice(0, 16);
}
