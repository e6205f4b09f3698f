/** A reload between a move of the tags, into or out of a tags file, and the restart that it needs. */

import assert from "node:assert/strict";
import { testVirtual, type VirtualMember } from "../tools/virtual/cluster.ts";

const TAGS_FILE = "/etc/serf/tags.json";

/** Reloads twice, since the first reload must not make the second forget the pending move. */
async function assertMoveWaits(member: VirtualMember): Promise<void> {
  const before = await member.tags();
  member.configure({ log_level: "debug" });
  for (const changed of [["log_level"], []]) {
    const { code, stdout } = await member.serf("reload", "-format=json");
    assert.equal(code, 0, stdout);
    assert.deepEqual(await member.tags(), before);
    const report = JSON.parse(stdout);
    assert.deepEqual(report.changed, changed);
    assert.deepEqual(report.need_restart, ["tags", "tags_file"]);
  }
}

for (const settings of [{ tags: { role: "web" } }, { role: "web" }]) {
  const [name = ""] = Object.keys(settings);
  testVirtual(`a move from ${name} to tags_file waits`, async (cluster) => {
    const [a] = await cluster.start(["a"], settings);
    await a.serf("tags", "-set", "rack=1");
    a.disk.writeText(TAGS_FILE, '{"role": "api"}');
    a.configure({ [name]: undefined, tags_file: TAGS_FILE });
    await assertMoveWaits(a);
    await a.restart();
    assert.deepEqual(await a.tags(), { role: "api" });
  });
}

testVirtual("a move from tags_file to tags waits", async (cluster) => {
  const [a] = await cluster.start(["a"], { tags_file: TAGS_FILE });
  await a.serf("tags", "-set", "role=web");
  a.configure({ tags: { role: "api" }, tags_file: undefined });
  await assertMoveWaits(a);
  a.disk.writeText(TAGS_FILE, '{"role": "db"}');
  await a.reload({});
  assert.deepEqual(await a.tags(), { role: "db" }, "the file is still in use");
  await a.restart();
  assert.deepEqual(await a.tags(), { role: "api" });
});

testVirtual("tags apply again once a move is undone", async (cluster) => {
  const [a] = await cluster.start(["a"], { tags: { role: "web" } });
  await a.reload({ tags: undefined, tags_file: TAGS_FILE });
  await a.reload({ tags: { role: "api" }, tags_file: undefined });
  assert.deepEqual(await a.tags(), { role: "api" });
});
