/**
 * Recognises a handler that has failed because systemd refused its `systemctl`, as it does for the
 * user of the packaged service. The last line of such output names neither cause nor remedy.
 *
 * Source: systemd, `src/systemctl/systemctl-start-unit.c`.
 */

import { utf8Text } from "../../kit/bytes.ts";

/**
 * Matches the refusal with polkit, without it, and without D-Bus, at the end of an output. Newer
 * versions of systemd explain "Access denied" in two sentences, and name the bus.
 */
const REFUSAL =
  /(?:^|\n)(Failed to (?:(?:start|stop|[a-z-]*restart|reload) [\w@:.\\-]+: (?:Access denied|Interactive authentication required)|connect to (?:bus|system scope bus via local transport): [A-Za-z ]+))(?: as the requested operation .*|\.)?\n(?:See system logs .*\n)?$/;
/** How much of the output's end is searched: enough for both lines with a typical unit name. */
const END_BYTES = 512;
const GUIDE_PATH = "/usr/share/doc/serf/docs/guides/deploys.md";

/**
 * Returns the refusal and the path of the relevant guide, or `undefined` if the output ends
 * otherwise.
 */
export function systemdRefusal(output: Uint8Array): string | undefined {
  const [, refusal] = REFUSAL.exec(utf8Text(output.subarray(-END_BYTES))) ?? [];
  return refusal && `${refusal}. See ${GUIDE_PATH}`;
}
