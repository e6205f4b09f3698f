/**
 * Finds the time zone in a container that mounts the zone file of its host:
 *
 *     docker run -v /etc/localtime:/etc/localtime
 *
 * In many images this path is a link to the file named UTC, so the mount replaces that file. The C
 * library reads the file's content, but the runtime only looks at its name and assumes UTC. So we
 * set `TZ` to the name that the file has on the host.
 *
 * Source: tzfile(5), tzset(3), proc_pid_mountinfo(5).
 */

import { readSystemFile } from "../platform/mod.ts";

const LOCAL_TIME = "/etc/localtime";
/** A zone file ends with its current rule, such as `JST-9`. This matches the rule of UTC. */
const UTC_RULE = /\n(UTC|GMT)0\n$/;

/**
 * Both winter and summer are tested, because a zone such as London equals UTC for half the year.
 */
const YEAR = 2026;
const JANUARY = 0;
const JULY = 6;

/** Sets `TZ` from the zone file, unless it is set. Call this before the first line is logged. */
export function followLocalTime(): void {
  try {
    // The file is checked first, because asking the runtime for its zone takes milliseconds.
    if (Deno.env.get("TZ") !== undefined) return;
    if (UTC_RULE.test(Deno.readTextFileSync(LOCAL_TIME))) return;
    const hasOffset = [JANUARY, JULY]
      .some((month) => new Date(YEAR, month).getTimezoneOffset() !== 0);
    if (hasOffset) return;
    const mounts = readSystemFile("/proc/self/mountinfo") ?? "";
    Deno.env.set("TZ", mountedZoneIn(mounts) ?? `:${LOCAL_TIME}`);
  } catch {
    // Without the file, the zone stays UTC.
  }
}

/** Finds in `mountinfo` the name of a zone whose file is mounted over another zone's file. */
export function mountedZoneIn(mounts: string): string | undefined {
  return / \S*\/zoneinfo\/(\S+) \S*\/zoneinfo\/\S+ /.exec(mounts)?.[1];
}
