/**
 * Remembers which version of each config the plug-ins of this member have last installed. That is
 * not the current version if they have refused it.
 *
 * Members send this with their tables. So a member that has never installed a version, and refuses
 * the current one, can take the newest that another member uses: its *fallback*.
 */

import { shortDigest } from "./fetcher.ts";
import {
  type PeerTable,
  type Push,
  type PushedVersion,
  pushesOf,
} from "./pushed_table.ts";

export class UsedVersions {
  /** By the name of the config. Whole digests would not fit into the frame of the largest table. */
  readonly #digests = new Map<string, string>();

  /** @param stored the `used` of an earlier run. After 0.3.0, any version may be installed */
  load(versions: readonly PushedVersion[], stored: unknown): void {
    const digests = new Map(Object.entries(Object(stored)));
    for (const { name } of versions) {
      const digest = stored === undefined ? "unknown" : digests.get(name);
      if (digest !== undefined) this.#digests.set(name, String(digest));
    }
  }

  has(name: string): boolean {
    return this.#digests.has(name);
  }

  /** Notes that the plug-ins use a version. Returns whether that is a change. */
  note({ name, sha256 }: PushedVersion): boolean {
    const before = this.#digests.get(name);
    this.#digests.set(name, shortDigest(sha256));
    return before !== shortDigest(sha256);
  }

  /** The field `used` for the extra entry of a table with these configs. */
  fieldFor(versions: readonly PushedVersion[]): Record<string, unknown> {
    return Object.fromEntries(
      versions.map(({ name }) => [name, this.#digests.get(name)]),
    );
  }
}

/** The newest version of a config that one of these members uses, and the members that use it. */
export function newestInUse(
  current: PushedVersion,
  peers: readonly PeerTable[],
): { readonly push: Push; readonly users: readonly string[] } | undefined {
  return pushesOf(current).map((push) => ({
    push,
    users: peers
      .filter(({ used }) => used[current.name] === shortDigest(push.sha256))
      .map(({ from }) => from),
  })).find(({ users }) => users.length > 0);
}
