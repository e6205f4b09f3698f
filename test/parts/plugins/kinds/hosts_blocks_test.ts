/** What the `hosts` plug-in says of other blocks in its file, in virtual time. */

import assert from "node:assert/strict";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
} from "../../../tools/virtual/cluster.ts";

const FILE = "/tmp/names";
const SHARED = { shared_name: "web", domain: "example" };

function withBlocks(blocks: readonly string[], more: Settings = {}): Settings {
  const entry = { use: "hosts", file: FILE, ...more };
  return {
    plugins: blocks.map((block, i) => ({ ...entry, name: `h${i}`, block })),
  };
}

/** The blocks of which the status of member `a` warns, once its plug-ins have run. */
async function warnedBlocks(cluster: VirtualCluster): Promise<string[]> {
  await cluster.pause(10_000);
  const { stdout } = await cluster.at("a").serf("plugin", "status");
  assert.match(stdout, /^h0 \(hosts\): written/);
  return stdout.match(/(?<=The block "serf )\w+/g) ?? [];
}

testVirtual(
  "hosts names its former block until that is deleted",
  async (cluster) => {
    const [a] = await cluster.start(["a"], withBlocks(["old"]));
    assert.deepEqual(await warnedBlocks(cluster), []);
    await a.reload(withBlocks(["new"]));
    assert.deepEqual(await warnedBlocks(cluster), ["old"]);
    const oldBlock = "# BEGIN serf old\n10.0.0.1 a\n# END serf old\n";
    const text = a.disk.readText(FILE) ?? "";
    assert.ok(text.includes(oldBlock));
    a.disk.writeText(FILE, text.replace(oldBlock, ""));
    await a.reload({});
    assert.deepEqual(await warnedBlocks(cluster), []);
    assert.equal(a.disk.readText(FILE), oldBlock.replaceAll("old", "new"));
  },
);

testVirtual(
  "a leftover block with the shared name makes the status and a drain warn, also after a restart",
  async (cluster) => {
    const [a] = await cluster.start(["a"], withBlocks(["old"], SHARED));
    assert.deepEqual(await warnedBlocks(cluster), []);
    await a.restart(withBlocks(["new"], SHARED));
    const [b] = await cluster.start(["b"]);
    assert.deepEqual(await warnedBlocks(cluster), ["old"]);
    const drained = await a.serf("drain", "-wait", "-temporary");
    assert.deepEqual(
      [drained.code, drained.stderr.match(/.*may still.*/)?.[0]],
      [
        0,
        `Warning: a may still get requests through the block "serf old" in ${FILE}. ` +
        "See 'serf plugin status' on a.",
      ],
    );
    const undone = await a.serf("drain", "-wait", "-undo");
    const notInBlock = await b.serf("drain", "-wait", "-temporary");
    for (const { code, stderr } of [undone, notInBlock]) {
      assert.equal(code, 0);
      assert.doesNotMatch(stderr, /may still/);
    }
  },
);

testVirtual(
  "hosts does not warn of the blocks of other plug-ins and agents",
  async (cluster) => {
    const [a] = await cluster.start(["a"]);
    a.disk.writeText(
      FILE,
      "# BEGIN serf z\n10.0.0.1 a.example\n# END serf z\n",
    );
    for (const blocks of [["x", "y"], ["y", "x"]]) {
      await a.reload(withBlocks(blocks, SHARED));
      assert.deepEqual(await warnedBlocks(cluster), []);
    }
  },
);
