/** The demonstrations print what their pages say, and no request fails. */

import assert from "node:assert/strict";
import { timesText } from "../../demo/haproxy/times.ts";
import { canLookUp } from "../../demo/hosts/look_up.ts";
import { lacks, lacksAbility, type ProgramName } from "../tools/programs.ts";
import { ROOT, run } from "../tools/run.ts";
import { testAtOnce } from "../tools/steps.ts";

/** By directory: the programs that each needs. */
const DEMOS: Readonly<Record<string, readonly ProgramName[]>> = {
  haproxy: ["haproxy", "serf"],
  nginx: ["nginx"],
  memcached: ["memcached", "nutcracker"],
  redis: ["redis-server", "nutcracker"],
  hosts: [],
  dnsmasq: ["dnsmasq", "dig"],
  bind: ["named", "rndc", "dig"],
  prometheus: ["prometheus"],
  nagios: ["nagios4"],
};

const lacksMounts = lacksAbility(
  "the right to mount a file in a namespace",
  await canLookUp(),
);

/** The text with the numbers that differ from run to run as "N". */
function narrationOf(text: string): string {
  return text.replace(/\b\d+(\.\d+ s|(?= requests| of them| are lost))/g, "N")
    .replace(/\b\d+ of \d+ keys are found/, "N are found")
    .replace(/^ +/gm, "");
}

testAtOnce(
  "each demonstration prints what its page says",
  Object.entries(DEMOS).map(([name, programs]) => ({
    name,
    ignore: lacks(...programs) || name === "hosts" && lacksMounts,
    async fn() {
      const folder = `${ROOT}/demo/${name}`;
      const page = await Deno.readTextFile(`${folder}/README.md`);
      const [, expected = ""] = /^```\n( *[\d.]+ s {2}[^`]*)```$/m.exec(page) ??
        assert.fail("no story");
      const { code, stdout, stderr } = await run([
        ...[Deno.execPath(), "run", "--quiet", "-A", `${folder}/main.ts`],
      ]);
      assert.equal(stderr, "");
      const narration = narrationOf(expected);
      assert.equal(narrationOf(stdout).slice(0, narration.length), narration);
      assert.equal(code, 0);
    },
  })),
);

Deno.test("without HashiCorp's agent, the HAProxy demonstration prints no empty rows", () => {
  const text = timesText({ ours: "2.5 s" });
  assert.equal(text.match(/^ {2}with /gm)?.length, 1);
  assert.match(text, /plug-in +2\.5 s\n[^]*apt install serf/);
});
