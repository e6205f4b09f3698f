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

/** The ways in which an agent notices that its tags file has changed. */
const NOTICES: Readonly<
  Record<string, (member: VirtualMember) => Promise<unknown>>
> = {
  "a reload": (member) => member.serf("reload"),
  "a change of tags": (member) => member.serf("tags", "-delete", "none"),
  "a start": (member) => member.restart(),
};

function rewrite({ disk }: VirtualMember, tags: object): void {
  disk.writeText(TAGS_FILE, JSON.stringify(tags));
}

for (const settings of [SNAPSHOT, { snapshot_path: "" }]) {
  const where = settings === SNAPSHOT ? "with" : "without";
  testVirtual(
    `a rewritten tags file does not end a command's drain, ${where} a snapshot`,
    async (cluster) => {
      const [a] = await cluster.start(["a"], {
        ...settings,
        tags_file: TAGS_FILE,
      });
      for (const [what, notice] of Object.entries(NOTICES)) {
        for (const more of [{}, { drain: "no" }]) {
          const edited = { ...WEB, zone: what };
          const warnings = await warningsOf(a, "drain", "-reason=disk");
          assert.doesNotMatch(warnings, /the drain/);
          rewrite(a, { ...edited, ...more });
          await notice(a);
          const drained = { ...edited, drain: "yes", "drain.reason": "disk" };
          assert.deepEqual(await a.tags(), drained, what);
          await a.restart();
          assert.deepEqual(await a.tags(), drained, `${what}, and a start`);
          assert.equal(await warningsOf(a, "drain", "-undo"), "");
          await a.restart();
          assert.deepEqual(await a.tags(), edited, `${what}, and an undo`);
        }
      }
      assert.equal(countEndedDrains(a), 0);
    },
  );
}

testVirtual(
  "a drain that came from the tags file ends there, or by an undo",
  async (cluster) => {
    const [a] = await cluster.start(["a"], {
      ...SNAPSHOT,
      tags_file: TAGS_FILE,
    });
    const drainByFile = async (): Promise<void> => {
      rewrite(a, DRAINED);
      // The second start reads what the first has stored.
      await a.restart();
      await a.restart();
      assert.deepEqual(await a.tags(), DRAINED);
    };
    for (const [i, [what, notice]] of Object.entries(NOTICES).entries()) {
      await drainByFile();
      rewrite(a, WEB);
      await notice(a);
      assert.deepEqual(
        [await a.tags(), countEndedDrains(a)],
        [WEB, i + 1],
        what,
      );
    }

    await drainByFile();
    assert.equal(await warningsOf(a, "drain", "-undo"), "");
    await a.restart();
    assert.deepEqual([await a.tags(), countEndedDrains(a)], [WEB, 3]);

    // A command makes it the operator's own.
    await drainByFile();
    await a.serf("drain");
    rewrite(a, WEB);
    await a.restart();
    assert.deepEqual(await a.tags(), DRAINED);
  },
);
