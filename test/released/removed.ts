/**
 * The exports of the last release that are gone. Its manual shows none of them, and the changelog
 * has the upgrade steps. Empty the list when you record the next release.
 */

/** The names of each entry point, separated by spaces. `A.b` is the member `b` of `A`. */
const REMOVED: Readonly<Record<string, string>> = {};

/** @param name such as `RpcClient` or `RpcClient.query` */
export function isRemoved(entry: string, name: string): boolean {
  return REMOVED[entry]?.split(/\s+/).includes(name) ?? false;
}
