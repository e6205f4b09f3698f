/** A drain follows the last order, be it a command, the settings or the tags file: whole agents in virtual time. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";

const SNAPSHOT = { snapshot_path: "/tmp/snapshot" };
const TAGS_FILE = "/tmp/tags";
const WEB = { role: "web" };
const DRAINED = { ...WEB, drain: "yes" };
const RETURNS =
  /^Warning: the drain will be back after a restart .* remove the tag drain /m;

/** Runs a command that must succeed, and returns what it has written to standard error. */
async function warningsOf(
  member: VirtualMember,
  ...args: string[]
): Promise<string> {
  const { code, stderr } = await member.serf(...args);
  assert.equal(code, 0, stderr);
  return stderr;
}

function countEndedDrains({ log }: VirtualMember): number {
  return log.split(`[WARN] agent: The drain in ${TAGS_FILE} has ended`).length -
    1;
}

for (const undo of [["drain", "-undo"], ["tags", "-set", "drain=no"]]) {
  testVirtual(
    `a new drain in the settings applies after serf ${undo.join(" ")}`,
    async (cluster) => {
      const [a] = await cluster.start(["a"], { ...SNAPSHOT, tags: WEB });
      await a.serf("drain", "-reason=old");
      await a.serf(...undo);
      await a.serf("tags", "-set", "zone=b");
      const tags = { ...DRAINED, "drain.reason": "new" };
      await a.reload({ tags });
      assert.deepEqual(await a.tags(), { ...tags, zone: "b" });
      await a.reload({ tags: WEB });
      assert.deepEqual(await a.tags(), { ...WEB, zone: "b" });
    },
  );
}

testVirtual("a drain by hand outlasts one in the settings", async (cluster) => {
  const [a] = await cluster.start(["a"], { ...SNAPSHOT, tags: WEB });
  await a.serf("drain");
  await a.reload({ tags: DRAINED });
  await a.reload({ tags: WEB });
  await a.restart();
  assert.deepEqual(await a.tags(), DRAINED);
  assert.equal(await warningsOf(a, "drain", "-undo"), "");
});

testVirtual(
  "an undo warns if the settings will bring the drain back",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b"], {
      ...SNAPSHOT,
      tags: DRAINED,
      allow_drain: true,
    });
    assert.match(await warningsOf(b, "drain", "-undo", "a"), RETURNS);
    assert.match((await a.serf("info")).stdout, /back after a restart/);
    await a.reload({ tags: { ...DRAINED, zone: "b" } });
    assert.deepEqual(await a.tags(), { ...WEB, zone: "b" });

    await a.restart({ tags: DRAINED });
    assert.deepEqual(await a.tags(), DRAINED);
    assert.match(await warningsOf(a, "drain", "-undo"), RETURNS);

    // The warning's advice works.
    await a.reload({ tags: WEB });
    assert.doesNotMatch((await a.serf("info")).stdout, /back after a restart/);
    await a.restart();
    assert.deepEqual(await a.tags(), WEB);
  },
);

testVirtual(
  "the log says if a rewritten tags file ends a drain",
  async (cluster) => {
    const [a] = await cluster.start(["a"], {
      ...SNAPSHOT,
      tags_file: TAGS_FILE,
    });
    const rewrite = (tags: object): void =>
      a.disk.writeText(TAGS_FILE, JSON.stringify(tags));
    const reload = async (): Promise<string> => (await a.serf("reload")).stdout;
    const notices: Record<string, () => Promise<unknown>> = {
      "a reload": async () => assert.match(await reload(), /Changed: tags\n/),
      "a change of tags": () => a.serf("tags", "-delete", "zone"),
      "a start": () => a.restart(),
    };
    for (const [i, [what, notice]] of Object.entries(notices).entries()) {
      await a.serf("drain");
      rewrite(WEB);
      await notice();
      assert.deepEqual(
        [await a.tags(), countEndedDrains(a)],
        [WEB, i + 1],
        what,
      );
    }

    // Neither an edit that keeps the drain, nor an undo, nor a later start is reported.
    await a.serf("drain");
    rewrite({ ...DRAINED, zone: "b" });
    assert.match(await reload(), /Changed: tags\n/);
    assert.equal(await warningsOf(a, "drain", "-undo"), "");
    assert.match(await reload(), /Nothing has changed/);
    await a.restart();
    assert.equal(countEndedDrains(a), 3);
  },
);
