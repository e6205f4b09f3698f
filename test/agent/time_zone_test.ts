/** The log of an agent in a container that has the time zone of its host. */

import assert from "node:assert/strict";
import { mountedZoneIn } from "../../lib/agent/time_zone.ts";
import { lacksAbility } from "../tools/programs.ts";

const LIB = new URL("../../lib/", import.meta.url).href;

/** Runs a program with another file mounted where `/etc/localtime` leads. */
function runWithZone(zone: string, program: string): string {
  const mount = `unset TZ && mount --bind /usr/share/zoneinfo/${zone} ` +
    "$(readlink -f /etc/localtime) && ";
  const { stdout } = new Deno.Command("unshare", {
    args: ["-m", "sh", "-c", mount + program],
    env: { PROGRAM: PRINTING },
    stderr: "null",
  }).outputSync();
  return new TextDecoder().decode(stdout).trim();
}

const PRINTING = `
  import { followLocalTime } from "${LIB}agent/time_zone.ts";
  import { textLogLine } from "${LIB}log/line.ts";
  followLocalTime();
  console.log(textLogLine(new Date(Date.UTC(2026, 6, 1)), "INFO", "x"));
`;

function lacksMounts(): boolean {
  if (Deno.build.os !== "linux") return true;
  const canMount = runWithZone("Asia/Tokyo", "date +%Z") === "JST";
  return lacksAbility("the right to mount a time zone", canMount);
}

Deno.test("the log follows a time zone that is mounted over another one", {
  ignore: lacksMounts(),
}, () => {
  const deno = Deno.execPath();
  const lineIn = (zone: string) =>
    runWithZone(zone, `${deno} eval --no-check "$PROGRAM"`);
  assert.equal(lineIn("Asia/Tokyo"), "2026/07/01 09:00:00 [INFO] x");
  // In summer.
  assert.equal(lineIn("Europe/Berlin"), "2026/07/01 02:00:00 [INFO] x");
  assert.equal(lineIn("Etc/UTC"), "2026/07/01 00:00:00 [INFO] x");
});

Deno.test("mountedZoneIn() finds the zone of the host", () => {
  const line = (root: string, at: string) =>
    `21 1 254:0 / / rw - ext4 /dev/vda rw\n` +
    `74 46 254:0 ${root} ${at} rw,relatime - ext4 /dev/vda rw\n`;
  const utc = "/usr/share/zoneinfo/Etc/UTC";
  assert.equal(
    mountedZoneIn(line("/@/usr/share/zoneinfo/Asia/Tokyo", utc)),
    "Asia/Tokyo",
  );
  assert.equal(mountedZoneIn(line("/etc/localtime", utc)), undefined);
  assert.equal(mountedZoneIn(line("/", "/")), undefined);
});
