/** A wrong path may name a huge file, which a plug-in must not read whole. */

import assert from "node:assert/strict";
import { fileFindings } from "../../../lib/parts/plugins/kinds/haproxy/inspect.ts";
import {
  fileLine,
  hostsOfOthers,
} from "../../../lib/parts/plugins/kinds/nagios/config.ts";
import { settingFinding } from "../../../lib/parts/plugins/programs/inspect.ts";
import { readPid } from "../../../lib/parts/plugins/programs/pid_file.ts";
import { tempFolder } from "../../tools/folder.ts";

const MIB = 1_024 * 1_024;

Deno.test("the files of other programs are read with a limit", async (t) => {
  using folder = tempFolder();
  const file = folder.at("large");
  folder.write("large", "define host {\nhost_name a\n}\n#");
  await Deno.truncate(file, 16 * MIB + 1);

  await t.step("a pid file", async () => {
    await assert.rejects(readPid(file), /is longer than/);
    const missing = folder.at("none");
    await assert.rejects(readPid(missing), {
      message: `open ${missing}: no such file or directory`,
    });
  });
  await t.step("HAProxy's configuration", async () => {
    const [finding] = await fileFindings({
      file,
      socket: "",
      haproxy: ["haproxy"],
    });
    assert.match(finding?.text ?? "", /is longer than/);
  });
  await t.step("a file that may have a setting", async () => {
    assert.equal((await settingFinding("host_name", [file])).isGood, false);
  });
  await t.step("Nagios's objects, which may be larger", async () => {
    const hosts = async () => [...await hostsOfOthers([fileLine(file)], "own")];
    assert.deepEqual(await hosts(), ["a"]);
    await Deno.truncate(file, 256 * MIB + 1);
    assert.deepEqual(await hosts(), []);
  });
});
