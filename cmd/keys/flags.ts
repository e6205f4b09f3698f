/** The flags of `serf keys`, which its actions share. */

import type { AgentCall } from "../cli/command.ts";
import { booleanFlag, durationFlag, textFlag } from "../cli/flags.ts";
import { formatFlag } from "../cli/format.ts";

const DAY_MS = 86_400_000;

export const FLAGS = {
  "encrypt": booleanFlag(`
    Turn on encryption in a running cluster. Each member
    needs the key in the keyring_file of its configuration.`),
  "rotate": booleanFlag("Replace the key of the cluster."),
  "new": textFlag(`new=<key>
    With -rotate: the new key, in base64, or - to read it
    from standard input. By default a random one, which is
    only in the keyring files.`),
  "keep-old": durationFlag(
    `keep-old=24h
    With -rotate: how long the old key remains while members
    are away, so that they can come back; 0 to remove it at
    once. Without this flag, a member that has left is waited
    for during one hour at most.`,
    DAY_MS,
  ),
  "dry-run": booleanFlag(`
    With -encrypt or -rotate: ask all members, but change
    nothing.`),
  "resume": booleanFlag(`
    With -rotate: continue a change that was interrupted,
    from any member.`),
  "abort": booleanFlag("With -rotate: go back to the old key."),
  "status": booleanFlag(`
    Show the keys of each member by fingerprint, and how to
    turn on encryption in a running cluster.`),
  "install": textFlag(`install=<key>
    Give all members one more key, in base64.`),
  "list": booleanFlag("Show all keys, and how many members have each."),
  "remove": textFlag(`remove=<key>
    Remove a key from all members, unless it is in use.`),
  "use": textFlag(`use=<key>
    Have all members encrypt with this key, which must be
    installed.`),
  "format": formatFlag(`
    Either 'text', shown as it goes, or 'json', shown at the
    end.`),
};

export type KeysCall = AgentCall<typeof FLAGS>;
