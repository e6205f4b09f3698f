/**
 * Resolves names with the system resolver, using a separate hosts file.
 *
 * During a lookup, the file is mounted over /etc/hosts, in a namespace that no other process sees.
 * Linux allows this to ordinary users, unless it was switched off.
 */

import { pathOf } from "../sandbox.ts";

/** @returns the address; empty if the name is unknown */
export async function lookUp(file: string, name: string): Promise<string> {
  const { stdout } = await new Deno.Command(pathOf("unshare"), {
    args: [
      ...["--map-root-user", "--mount", "sh", "-c"],
      'mount --bind "$0" /etc/hosts && getent hosts "$1"',
      ...[file, name],
    ],
    stderr: "null",
  }).output();
  return new TextDecoder().decode(stdout).split(/\s/)[0] ?? "";
}

/**
 * Whether this system allows it.
 *
 * @param file a hosts file that has localhost
 */
export async function canLookUp(file = "/etc/hosts"): Promise<boolean> {
  return await lookUp(file, "localhost").catch(() => "") !== "";
}
