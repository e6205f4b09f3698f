/**
 * The table of configs: the newest version of each config that a member knows, and its history.
 *
 * Members may merge their tables in any order and any number of times, and still converge. Of two
 * versions of a config, the later push wins. If there are too many configs, the oldest are evicted.
 *
 * The time of a push comes from the clock of the member that makes it, but is always later than the
 * version that this member knows. So a push from a member with a slow clock still wins.
 */

import {
  decodeTraits,
  encodeTraits,
  isFileSize,
  isPushedName,
  isPushTime,
  isSha256,
  type PushTraits,
  traitsOf,
} from "./file_reference.ts";
import {
  PUSHED_BYTES_MAX,
  PUSHED_FILES_MAX,
  PUSHED_VERSIONS_MAX,
} from "./limits.ts";

/** One version of a config, without its name and history. */
export interface Push extends PushTraits {
  readonly sha256: string;
  readonly size: number;
  /** When it was pushed, ms since 1970. */
  readonly pushedMs: number;
}

export interface PushedVersion extends Push {
  readonly name: string;
  /** The earlier versions, the latest first. No two of them have the same content. */
  readonly before?: readonly Push[];
  /** Unknown fields that a later release wrote to disk. They are written back unchanged. */
  readonly more?: Readonly<Record<string, unknown>>;
}

/** What another member says about its configs. */
export interface PeerTable {
  readonly from: string;
  readonly versions: readonly PushedVersion[];
  /** See `used_versions.ts`. */
  readonly used: Readonly<Record<string, unknown>>;
}

/**
 * Whether `a` replaces `b`, or is evicted after it. Digests and names break a tie between equal
 * times, so that all members decide alike.
 */
export function isNewer(a: PushedVersion, b: PushedVersion): boolean {
  if (a.pushedMs !== b.pushedMs) return a.pushedMs > b.pushedMs;
  return a.sha256 === b.sha256 ? a.name > b.name : a.sha256 > b.sha256;
}

/** Whether a version was pushed after a staged one began, so that it ends the staging. */
export function replaces(
  pushed: Pick<Push, "pushedMs">,
  staged: Pick<Push, "pushedMs">,
): boolean {
  return pushed.pushedMs >= staged.pushedMs;
}

export class PushedTable {
  readonly #versions = new Map<string, PushedVersion>();

  get(name: string): PushedVersion | undefined {
    return this.#versions.get(name);
  }

  all(): PushedVersion[] {
    return [...this.#versions.values()].sort((a, b) =>
      a.name < b.name ? -1 : 1
    );
  }

  /**
   * Whether a file belongs to a version in the table, and must be kept. Files of earlier versions
   * count, the latest first, if they still fit into `PUSHED_BYTES_MAX`.
   */
  hasFile(sha256: string): boolean {
    const newest = [...this.#versions.values()];
    const earlier = newest.flatMap(({ before = [] }) => before)
      .sort((a, b) => b.pushedMs - a.pushedMs);
    let bytes = 0;
    for (const each of [...newest, ...earlier]) {
      if (bytes + each.size > PUSHED_BYTES_MAX) continue;
      bytes += each.size;
      if (each.sha256 === sha256) return true;
    }
    return false;
  }

  /**
   * Adds a version if it is newer than the known version, and evicts configs beyond the limits. The
   * histories of both versions are merged in any case.
   *
   * @returns whether the version is now the newest of its config, and was not before
   */
  put(version: PushedVersion): boolean {
    const { name } = version;
    const known = this.#versions.get(name);
    const isNewest = known === undefined || isNewer(version, known);
    const newest = isNewest ? version : known;
    const all = [
      ...pushesOf(version),
      ...(known === undefined ? [] : pushesOf(known)),
    ];
    this.#versions.set(name, {
      ...withTraits(newest, all),
      before: earlierThan(newest, all).map((push) => withTraits(push, all)),
    });
    if (!isNewest) return false;
    for (const gone of namesBeyondLimits(this.all())) {
      this.#versions.delete(gone);
    }
    return this.#versions.has(name);
  }

  /** Returns the names of the other configs that `put` would evict for this version. */
  displacedBy(version: PushedVersion): string[] {
    const others = this.all().filter(({ name }) => name !== version.name);
    return namesBeyondLimits([...others, version])
      .filter((name) => name !== version.name);
  }

  /** Removes a config, but only if this is its newest version. */
  remove({ name, sha256, pushedMs }: PushedVersion): void {
    const known = this.#versions.get(name);
    const isThere = known?.sha256 === sha256 && known.pushedMs === pushedMs;
    if (isThere) this.#versions.delete(name);
  }
}

/** Returns the names of the configs to evict. All releases must agree on this rule. */
function namesBeyondLimits(versions: readonly PushedVersion[]): string[] {
  let bytes = 0;
  return versions.toSorted((a, b) => isNewer(a, b) ? -1 : 1)
    .filter(({ size }, index) => {
      bytes += size;
      return index >= PUSHED_FILES_MAX || bytes > PUSHED_BYTES_MAX;
    })
    .map(({ name }) => name);
}

/** Returns a version and its history as one list, the newest first. */
export function pushesOf(
  { sha256, size, pushedMs, before = [], ...traits }: PushedVersion,
): readonly Push[] {
  return [{ sha256, size, pushedMs, ...traitsOf(traits) }, ...before];
}

/** A push has a trait if any report of it says so, because earlier releases drop some traits. */
function withTraits<P extends Push>(push: P, reports: readonly Push[]): P {
  const same = reports.filter((each) =>
    each.sha256 === push.sha256 && each.pushedMs === push.pushedMs
  );
  return Object.assign({}, push, ...same.map(traitsOf));
}

/** Builds the history of a version. If the same content was pushed twice, the later push stays. */
function earlierThan(
  newest: PushedVersion,
  pushes: readonly Push[],
): readonly Push[] {
  const seen = new Set([newest.sha256]);
  return pushes
    .filter(({ pushedMs }) => pushedMs <= newest.pushedMs)
    .sort((a, b) => b.pushedMs - a.pushedMs)
    .filter(({ sha256 }) => !seen.has(sha256) && seen.add(sha256))
    .slice(0, PUSHED_VERSIONS_MAX - 1);
}

/**
 * Encodes a table for other members.
 *
 * @param last an extra entry about the member; see `lastEntryIn`
 */
export function encodePushedTable(
  versions: readonly PushedVersion[],
  last?: Readonly<Record<string, unknown>>,
): string {
  return JSON.stringify([...versions.map(entryOf), ...last ? [last] : []]);
}

/**
 * Encodes a table for the disk.
 *
 * @param last an extra entry that states the format of the file
 */
export function encodeStoredTable(
  versions: readonly PushedVersion[],
  last: Readonly<Record<string, unknown>>,
): string {
  const entries = versions.map((each) => ({ ...each.more, ...entryOf(each) }));
  return JSON.stringify([...entries, last]);
}

function entryOf({ name, before = [], ...push }: PushedVersion) {
  return {
    name,
    ...encodePush(push),
    ...(before.length > 0 && { before: before.map(encodePush) }),
  };
}

function encodePush({ sha256, size, pushedMs, ...traits }: Push) {
  return { sha256, size, at: pushedMs, ...encodeTraits(traits) };
}

/** Returns a list with the push, or an empty list if the value is invalid. */
function decodePush(value: unknown): Push[] {
  const { sha256, size, at, ...fields } = Object(value);
  return isSha256(sha256) && isFileSize(size) && isPushTime(at)
    ? [{ sha256, size, pushedMs: at, ...decodeTraits(fields) }]
    : [];
}

/** Reads the extra entry of an encoded table. It is empty if there is none. */
export function lastEntryIn(text: string): Readonly<Record<string, unknown>> {
  try {
    const last = Object(JSON.parse(text).at(-1));
    return "name" in last ? {} : last;
  } catch {
    return {};
  }
}

/** Reads the table of another member. Invalid entries and unknown fields are dropped. */
export function decodePushedTable(text: string): PushedVersion[] {
  return (decodeStoredTable(text) ?? []).slice(0, PUSHED_FILES_MAX)
    .map(({ more: _, ...version }) => version);
}

/**
 * Reads the table on disk. Invalid entries are dropped, and unknown fields are kept.
 *
 * @returns `undefined` if the text is not a JSON array
 */
export function decodeStoredTable(text: string): PushedVersion[] | undefined {
  let entries: unknown;
  try {
    entries = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!Array.isArray(entries)) return undefined;
  return entries.flatMap((entry) => {
    const { name, before, ...more } = Object(entry);
    if (!isPushedName(name)) return [];
    const earlier = Array.isArray(before)
      ? before.slice(0, PUSHED_VERSIONS_MAX).flatMap(decodePush)
      : [];
    return decodePush(entry).map((push) => {
      for (const key in encodePush(push)) delete more[key];
      return { name, ...push, before: earlier, more };
    });
  });
}
