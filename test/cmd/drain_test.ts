/** `serf drain` with real agents. */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { tempFolder } from "../tools/folder.ts";
import { until, untilTrue } from "../tools/until.ts";

async function drain(
  agent: TestAgent,
  ...args: string[]
): Promise<[number, string]> {
  const { code, stdout } = await serf(["drain", ...args], { agent });
  return [code, stdout];
}

/** What an agent knows about the tag of a member. */
function drainTag({ agent }: TestAgent, name: string): string | undefined {
  return agent.members().find((member) => member.name === name)
    ?.tags.get("drain");
}

Deno.test("serf drain of the last server of a role is done, with a warning", async () => {
  const layer = {
    allowDrain: true,
    tags: new Map([["role", "web"], ["port", "80"]]),
  };
  await using a = await TestAgent.start("a", layer);
  await using b = await TestAgent.start("b", layer);
  await b.agent.join([a.gossipAddress], false);
  const warning =
    /^Warning: a was the last server of role web that got traffic/;
  assert.doesNotMatch(
    (await serf(["drain", "b"], { agent: a })).stderr,
    /last/,
  );
  await until("the tag", () => drainTag(a, "b") === "yes");
  for (const args of [["drain"], ["tags", "-set", "drain=yes"]]) {
    const { code, stderr } = await serf(args, { agent: a });
    assert.equal(code, 0);
    assert.match(stderr, warning);
    assert.equal(drainTag(a, "a"), "yes");
    await drain(a, "-undo");
  }
});

Deno.test("serf drain warns of the last server even if its check is critical", async () => {
  const tags = new Map([
    ["role", "web"],
    ["port", "80"],
    ["check", "critical:web"],
  ]);
  await using a = await TestAgent.start("a", { tags });
  await using b = await TestAgent.start("b", { tags });
  await b.agent.join([a.gossipAddress], false);
  assert.doesNotMatch((await serf(["drain"], { agent: b })).stderr, /last/);
  await until("the tag", () => drainTag(a, "b") === "yes");
  assert.match((await serf(["drain"], { agent: a })).stderr, /a was the last/);
  assert.doesNotMatch((await serf(["drain"], { agent: a })).stderr, /last/);
});

Deno.test("serf drain -undo promises no traffic while a check is critical", async () => {
  const tags = new Map([["check", "critical:web"]]);
  await using a = await TestAgent.start("a", { tags });
  await drain(a);
  const { code, stdout, stderr } = await serf(["drain", "-undo"], { agent: a });
  assert.deepEqual([code, stdout], [0, "a is no longer drained\n"]);
  assert.equal(stderr, "Warning: a has a critical health check: web.\n");
  assert.equal(drainTag(a, "a"), undefined);
});

Deno.test("serf drain says that a name is not that of a member", async () => {
  await using a = await TestAgent.start("a");
  for (const args of [["nosuch"], ["-undo", "nosuch"]]) {
    assert.deepEqual(await drain(a, ...args), [
      1,
      "Error draining: There is no member nosuch\n",
    ]);
  }
});

Deno.test("serf drain marks the agent itself, and another one if it consents", async () => {
  await using a = await TestAgent.start("a");
  assert.deepEqual(await drain(a), [
    0,
    "a is drained until its agent stops\n",
  ]);
  assert.equal(drainTag(a, "a"), "yes");
  assert.deepEqual(await drain(a, "-undo", "-format=json", "a"), [
    0,
    '{\n  "node": "a",\n  "draining": false,\n  "changed": true\n}\n',
  ]);
  assert.equal(drainTag(a, "a"), undefined);

  await using willing = await TestAgent.start("willing", {
    allowDrain: true,
    eventHandlers: ["echo a handler must not answer"],
  });
  await using unwilling = await TestAgent.start("un\nwilling");
  for (const other of [willing, unwilling]) {
    await other.agent.join([a.gossipAddress], false);
  }
  assert.deepEqual(await drain(a, "willing"), [
    0,
    "willing is drained until its agent stops\n",
  ]);
  await until("the tag", () => drainTag(a, "willing") === "yes");
  const explained = await serf(["drain", "-reason=new disk", "willing"], {
    agent: a,
  });
  assert.match(explained.stderr, /^Warning: the drain ends with the agent, /);
  const shown = async (...args: string[]) =>
    (await serf(args, { agent: a })).stdout;
  await until(
    "the reason",
    async () => (await shown("members")).includes("drain.reason=new disk"),
  );
  assert.match(await shown("why", "willing"), /\(new\s+disk\)/);
  for (const reason of ["x".repeat(101), "two\nlines"]) {
    const [code, text] = await drain(a, `-reason=${reason}`);
    assert.equal(code, 1);
    assert.match(text, /^Error: The reason for a drain /);
    assert.equal(drainTag(a, "a"), undefined);
  }
  assert.equal((await drain(a, "-undo", "willing"))[0], 0);
  await until("its end", () => drainTag(a, "willing") === undefined);
  assert.doesNotMatch(await shown("members"), /reason/);

  assert.deepEqual(await drain(a, "un\nwilling"), [
    1,
    "Error draining: un\\nwilling: its agent does not allow it; see " +
    "allow_drain. Run 'serf drain' there, or add \"allow_drain\": true to its " +
    "configuration, and reload or restart it\n",
  ]);
  assert.equal(drainTag(unwilling, "un\nwilling"), undefined);
  await unwilling.logged(
    '[WARN] agent: Refused "a", which asks to drain this member',
  );
  // A reload changes that.
  await unwilling.reload({ allowDrain: true });
  assert.equal((await drain(a, "un\nwilling"))[0], 0);
  await willing.reload({});
  assert.match((await drain(a, "willing"))[1], /does not allow it/);
});

Deno.test("serf drain of a dead member names the next step", async () => {
  for (const status of ["failed", "alive"] as const) {
    const agent = new FakeTarget({ memberList: [member("b", { status })] });
    const { code, stdout, stderr } = await serf(["drain", "b"], { agent });
    assert.deepEqual([code, stdout], [1, "Error draining: b did not answer\n"]);
    assert.equal(stderr.includes("serf force-leave b"), status === "failed");
  }
  const memberList = [member("b 1", { status: "failed" })];
  const agent = new FakeTarget({ memberList });
  const { stderr } = await serf(["drain", "b 1"], { agent });
  assert.match(stderr, /serf force-leave ['"]b 1['"]/);
});

Deno.test("serf drain speaks of traffic only if it has waited for the load balancers", async () => {
  using folder = tempFolder({});
  await using a = await TestAgent.start("a", {
    snapshotPath: folder.at("snap"),
  });
  const lines: string[] = [];
  for (const args of [[], ["-undo"], ["-wait", "-force"], ["-wait", "-undo"]]) {
    lines.push((await drain(a, ...args))[1]);
  }
  assert.deepEqual(lines, [
    "a is drained\n",
    "a is no longer drained\n",
    "a is drained, and no plug-in has it in a list\n",
    "a gets traffic again\n",
  ]);
});

Deno.test("serf drain says whether it has changed anything", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b", { allowDrain: true });
  await b.agent.join([a.gossipAddress], false);
  const steps = [
    [["-undo"], false],
    [[], true],
    [[], false],
    [["-reason=disk"], true],
    [["-reason=disk"], false],
    [[], false],
    [["-undo"], true],
    [["-undo"], false],
  ] as const;
  const tagsAt = async (agent: TestAgent, name: string): Promise<string> =>
    (await serf(["members", `-name=${name}`], { agent })).stdout;
  for (const [name, member] of [["a", a], ["b", b]] as const) {
    for (const [args, changed] of steps) {
      const [, text] = await drain(a, "-format=json", ...args, name);
      assert.equal(JSON.parse(text).changed, changed, `${name} ${args}`);
      await untilTrue(
        "the tags arrive",
        async () => await tagsAt(a, name) === await tagsAt(member, name),
      );
    }
  }
});
