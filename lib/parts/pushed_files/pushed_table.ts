/**
 * The newest version of each config that a member knows, and the ones before it.
 *
 * Members exchange their tables, in any order and as often as they like, and end with
 * the same one: of two versions the later push wins, and when there are too many, those
 * pushed longest ago go.
 *
 * The time of a push is the clock of the member that it was made at, but later than the
 * version that this member knows. So a clock that is slow cannot make a push without
 * effect.
 */

import {
  isFileSize,
  isPushedName,
  isPushTime,
  isSha256,
} from "./file_reference.ts";
import {
  PUSHED_BYTES_MAX,
  PUSHED_FILES_MAX,
  PUSHED_VERSIONS_MAX,
} from "./limits.ts";

export interface Push {
  readonly sha256: string;
  readonly size: number;
  /** ms since 1970. */
  readonly pushedMs: number;
}

export interface PushedVersion extends Push {
  readonly name: string;
  /** The pushes before it, the latest first, each with other content. */
  readonly before?: readonly Push[];
  /** Further fields of the file on disk, for a later release that wrote them. */
  readonly more?: Readonly<Record<string, unknown>>;
}

/**
 * Whether `a` replaces `b`, or outlives it when there are too many. Digests and names
 * decide between equal times, so that all members decide alike.
 */
export function isNewer(a: PushedVersion, b: PushedVersion): boolean {
  if (a.pushedMs !== b.pushedMs) return a.pushedMs > b.pushedMs;
  return a.sha256 === b.sha256 ? a.name > b.name : a.sha256 > b.sha256;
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
   * Whether a file must be kept. Those of earlier versions are, the latest first, as long
   * as all together are within the limit.
   */
  hasFile(sha256: string): boolean {
    const newest = [...this.#versions.values()];
    const earlier = newest.flatMap(({ before = [] }) => before)
      .sort((a, b) => b.pushedMs - a.pushedMs);
    let bytes = 0;
    for (const each of [...newest, ...earlier]) {
      bytes += each.size;
      if (bytes > PUSHED_BYTES_MAX) return false;
      if (each.sha256 === sha256) return true;
    }
    return false;
  }

  /**
   * Enters a version if it is newer than the known one, and if there is room for it. Its
   * earlier versions are entered in any case.
   *
   * @returns whether the table has another newest version
   */
  put(version: PushedVersion): boolean {
    const { name } = version;
    const known = this.#versions.get(name);
    const isNewest = known === undefined || isNewer(version, known);
    const newest = isNewest ? version : known;
    const before = earlierThan(newest, [
      ...pushesOf(version),
      ...(known === undefined ? [] : pushesOf(known)),
    ]);
    this.#versions.set(name, { ...newest, before });
    if (!isNewest) return false;
    for (const gone of namesBeyondLimits(this.all())) {
      this.#versions.delete(gone);
    }
    return this.#versions.has(name);
  }

  /** The names of the other configs that `put` would forget to make room for a version. */
  displacedBy(version: PushedVersion): string[] {
    const others = this.all().filter(({ name }) => name !== version.name);
    return namesBeyondLimits([...others, version])
      .filter((name) => name !== version.name);
  }

  /** Forgets a version, if it is the one in the table. */
  remove({ name, sha256, pushedMs }: PushedVersion): void {
    const known = this.#versions.get(name);
    const isThere = known?.sha256 === sha256 && known.pushedMs === pushedMs;
    if (isThere) this.#versions.delete(name);
  }

  /** The time for a push that is made now. */
  pushTime(name: string, nowMs: number): number {
    return Math.max(nowMs, (this.#versions.get(name)?.pushedMs ?? 0) + 1);
  }
}

/** The names of the configs that are beyond the limits. All releases must agree on this. */
function namesBeyondLimits(versions: readonly PushedVersion[]): string[] {
  let bytes = 0;
  return versions.toSorted((a, b) => isNewer(a, b) ? -1 : 1)
    .filter(({ size }, index) => {
      bytes += size;
      return index >= PUSHED_FILES_MAX || bytes > PUSHED_BYTES_MAX;
    })
    .map(({ name }) => name);
}

/** All versions of a config, the newest first. */
export function pushesOf(
  { sha256, size, pushedMs, before = [] }: PushedVersion,
): readonly Push[] {
  return [{ sha256, size, pushedMs }, ...before];
}

/** Of pushes with the same content, the last one counts. */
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

/** A table as members send it. */
export function encodePushedTable(versions: readonly PushedVersion[]): string {
  return JSON.stringify(versions.map(entryOf));
}

/** A table as it is kept on disk. @param last an entry about the file itself */
export function encodeKeptTable(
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
    // Earlier releases pass over it.
    ...(before.length > 0 && { before: before.map(encodePush) }),
  };
}

function encodePush({ sha256, size, pushedMs }: Push) {
  return { sha256, size, at: pushedMs };
}

/** @returns none if it is not valid, else one */
function decodePush(value: unknown): Push[] {
  const { sha256, size, at } = Object(value);
  return isSha256(sha256) && isFileSize(size) && isPushTime(at)
    ? [{ sha256, size, pushedMs: at }]
    : [];
}

/** Reads a table of another member, without the entries that are not valid. */
export function decodePushedTable(text: string): PushedVersion[] {
  return (decodeKeptTable(text) ?? []).map(({ more: _, ...version }) =>
    version
  );
}

/** The same for the table on disk. @returns `undefined` if it is no list */
export function decodeKeptTable(text: string): PushedVersion[] | undefined {
  let entries: unknown;
  try {
    entries = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!Array.isArray(entries)) return undefined;
  return entries.slice(0, PUSHED_FILES_MAX).flatMap((entry) => {
    const { name, sha256, size, at, before, ...more } = Object(entry);
    if (!isPushedName(name)) return [];
    const earlier = Array.isArray(before)
      ? before.slice(0, PUSHED_VERSIONS_MAX).flatMap(decodePush)
      : [];
    return decodePush({ sha256, size, at }).map((push) => ({
      name,
      ...push,
      before: earlier,
      more,
    }));
  });
}
