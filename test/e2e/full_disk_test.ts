/**
 * A member whose disk is full: nothing is called done that is only in its memory.
 *
 * Its keyring would lock it out at its next start if the others dropped the old key.
 */

import assert from "node:assert/strict";
import type { DoctorReport } from "../../lib/parts/why/check.ts";
import { lacksAbility } from "../tools/programs.ts";
import { SmallDisk } from "../tools/faults/small_disk.ts";
import { randomKey, testCluster } from "../tools/e2e/harness.ts";

const ignore = lacksAbility(
  "the right to mount a disk",
  SmallDisk.isPossible(),
);

testCluster("a key is not changed while a member cannot save it", async (
  cluster,
  step,
) => {
  using disk = SmallDisk.make();
  const ring = JSON.stringify([randomKey(32)]);
  const file = `${disk.path}/keys.json`;
  Deno.writeTextFileSync(file, ring, { mode: 0o600 });
  const kept = {
    "keyring-file": file,
    "bodies-dir": `${disk.path}/bodies`,
    snapshot: `${disk.path}/snapshot`,
    "event-log": `${disk.path}/log`,
  };
  const a = await cluster.start({
    kind: "ours",
    name: "a",
    extraArgs: [`-keyring-file=${cluster.writeFile("a.keys.json", ring)}`],
  });
  const b = await cluster.start({
    kind: "ours",
    name: "b",
    join: [a.gossip.text],
    extraArgs: [
      `-bodies-port=${cluster.takeAddress().port}`,
      ...Object.entries(kept).map(([flag, path]) => `-${flag}=${path}`),
    ],
  });
  const keys = (...args: readonly string[]) => a.command("ours", "keys", args);
  const FULL = /keys\.json: no space left on device/;

  await step("the change stops before the new key is used", async () => {
    disk.fill();
    const { code, stdout } = await keys("-rotate");
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^failed: {2}b {2}Failed to write keyring file: /m);
    assert.match(stdout, FULL);
    assert.doesNotMatch(stdout, /Using it/);
    const status = await keys("-status");
    assert.equal(status.code, 1);
    assert.match(status.stdout, /^a .* yes .*\nb .* no /m);
    assert.match(status.stdout, FULL);
    const health = await b.command("ours", "doctor", ["-format=json"]);
    const { checks } = JSON.parse(health.stdout) as DoctorReport;
    const { level, text = "" } = checks.find(({ name }) => name === "files") ??
      {};
    assert.equal(level, "fail");
    for (const path of Object.values(kept)) {
      assert.ok(text.includes(`${path}: no space left on device`), text);
    }
  });

  await step("the way back needs no room", async () => {
    const { code, stdout } = await keys("-rotate", "-abort");
    assert.equal(code, 0, stdout);
    assert.deepEqual(Deno.readTextFileSync(file), ring);
  });

  await step("with room, it keeps the new key beyond a restart", async () => {
    disk.free();
    const { code, stdout } = await keys("-rotate");
    assert.equal(code, 0, stdout);
    assert.match((await keys("-status")).stdout, /^a .* yes .*\nb .* yes /m);
    const again = await cluster.restart(b, { join: [a.gossip.text] });
    await cluster.eventually("b is back", async () => {
      const { stdout } = await again.command("ours", "members", []);
      return /^a .* alive/m.test(stdout);
    });
    // It would make its directories again when the disk is unmounted.
    await again.process.kill();
  });
}, { ignore });
