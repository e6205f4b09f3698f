/** `config-sync` installs a file only on the members that its `where` selects. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";
import { CHECKED, FILE, Fleet, syncWith } from "./fleet.ts";

const OWN = "own\n";

function syncWhere(where: Settings, role: string): Settings {
  return {
    ...syncWith({ where, reload: ["reload"], verify: ["verify"] }),
    tags: { role },
  };
}

/** Starts a member that has a file of its own, and the plug-in for the role `web`. */
async function startAs(
  cluster: VirtualCluster,
  name: string,
  role: string,
): Promise<VirtualMember> {
  const [member] = await cluster.start(
    [name],
    syncWhere({ role: "web" }, role),
  );
  member.disk.writeText(FILE, OWN);
  return member;
}

async function statusOf(
  member: VirtualMember,
): Promise<Record<string, unknown>> {
  const { stdout } = await member.serf("plugin", "status", "-format=json");
  return JSON.parse(stdout).plugins[0];
}

testVirtual(
  "a member that is not selected counts as having no plug-in",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    const web = await startAs(cluster, "web", "web");
    const db = await startAs(cluster, "db", "db");
    assert.equal((await statusOf(web)).in_step, false);
    assert.equal((await statusOf(db)).in_step, true);
    assert.match((await web.serf("doctor")).stdout, /FAIL +plugins/);
    assert.doesNotMatch((await db.serf("doctor")).stdout, /FAIL +plugins/);

    assert.equal((await fleet.push("one\n")).code, 0);
    const staged = await fleet.push("two\n", "-batch=1");
    assert.equal(staged.code, 0);
    assert.doesNotMatch(staged.stdout, /wave.*\bdb\b/i);
    assert.equal((await fleet.push("not web\n", "-batch=1")).code, 1);
    await db.restart();
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("web"), "two\n");
    assert.equal(fleet.fileOf("db"), OWN);
    assert.equal(fleet.loads("db"), "");

    const status = await fleet.config("status", "app");
    assert.equal(status.code, 0);
    assert.match(status.stdout, /web +in use/);
    assert.doesNotMatch(status.stdout, /db +in use/);
    assert.equal((await statusOf(web)).selected, undefined);
    assert.equal((await statusOf(db)).selected, false);
    assert.equal(
      (await db.serf("plugin", "status")).stdout,
      'config-sync: not used, because "where" does not select this member\n',
    );
    assert.doesNotMatch(db.log, /\[(WARN|ERR)\] agent: Plug-in/);
  },
);

testVirtual("a member follows the changes of its tags", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  const b = await startAs(cluster, "b", "db");
  await fleet.push("one\n");
  await b.serf("tags", "-set=role=web");
  await cluster.pause(5_000);
  assert.equal(fleet.loads("b"), "one\n");
  assert.match((await fleet.config("status", "app")).stdout, /b +in use/);

  await b.serf("tags", "-set=role=db");
  assert.equal((await fleet.push("two\n")).code, 0);
  assert.equal(fleet.fileOf("b"), "one\n");
  b.disk.writeText(FILE, OWN);
  await cluster.pause(120_000);
  assert.equal(fleet.fileOf("b"), OWN);

  await b.serf("tags", "-set=role=web");
  await cluster.pause(5_000);
  assert.equal(fleet.loads("b"), "one\ntwo\n");
});

for (const [text, code] of [["new\n", 0], ["not a\n", 1]] as const) {
  testVirtual(
    `a canary that loses its tag ends with its own file, after exit code ${code}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, "a");
      const b = await startAs(cluster, "b", "web");
      const push = fleet.startPush(text, "-canary=b", "-settle=10s");
      await cluster.until("the trial", () => fleet.loads("b") === text);
      await b.serf("tags", "-set=role=db");
      await cluster.pause(5_000);
      assert.equal(fleet.fileOf("b"), text);
      assert.equal((await outcomeOf(push)).code, code);
      assert.equal(fleet.loads("b"), text + OWN);
      assert.equal(fleet.fileOf("b"), OWN);
    },
  );
}

testVirtual(
  "a member that restarts without its tag takes a staged version back",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    const b = await startAs(cluster, "b", "web");
    const push = fleet.startPush("new\n", "-canary=b", "-settle=10s");
    await cluster.until("the trial", () => fleet.loads("b") === "new\n");
    await b.restart({ tags: { role: "db" } });
    await outcomeOf(push);
    assert.equal(fleet.loads("b"), `new\n${OWN}`);
  },
);

testVirtual(
  "neither a failed check nor a drain keeps a file from a member",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    const where = { status: "alive", "tag.check": "", "tag.drain!": "yes" };
    const [b] = await cluster.start(["b"], {
      ...syncWhere(where, "web"),
      ...CHECKED,
    });
    assert.match(b.log, /remove "tag\.check" from "where"/);
    await fleet.push("one\n");
    assert.equal((await fleet.push("fatal\n", "-canary=b")).code, 1);
    assert.equal(fleet.loads("b"), "one\nfatal\none\n");

    await fleet.push("fatal\n");
    await b.serf("tags", "-set=drain=yes");
    await cluster.pause(60_000);
    assert.match((await b.tags()).check ?? "", /^critical/);
    assert.equal((await fleet.push("two\n")).code, 0);
    assert.equal(fleet.fileOf("b"), "two\n");
  },
);
