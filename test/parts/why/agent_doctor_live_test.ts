/** What the agent observes for `serf doctor`. */

import assert from "node:assert/strict";
import { ALL_PERMISSIONS } from "../../../lib/access/permissions.ts";
import {
  relativeToMedian,
  senderAt,
} from "../../../lib/parts/why/doctor_input.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import { rawCheck } from "../checks/timeline.ts";
import { serf } from "../../tools/command.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";
import { member } from "../../tools/fake_agent.ts";

Deno.test("relativeToMedian() finds the clock that is wrong, also if it is ours", () => {
  const compared = (ahead: Record<string, number>) =>
    Object.fromEntries(relativeToMedian(new Map(Object.entries(ahead))));
  assert.deepEqual(compared({ self: 0, b: 1, c: 9 }), { self: -1, b: 0, c: 8 });
  assert.deepEqual(compared({ self: 0, b: 9, c: 9 }), { self: -9, b: 0, c: 0 });
  assert.deepEqual(compared({ self: 0, b: 9 }), { self: 0, b: 9 });
  assert.deepEqual(compared({}), {});
});

Deno.test("clients that ask all members the same at once cause one query", async () => {
  await using a = await TestAgent.start("a");
  const { rpcHandlers: answers, node } = a.agent;
  const caller = {
    permissions: ALL_PERMISSIONS,
    pendingQuery: () => undefined,
    openQuery: () => {},
  };
  const why = () => answers.why({ node: "a", all: true }, caller);
  // The first question loads the part.
  await why();
  const before = node.engine.nextQueryTime;
  const reports = await Promise.all(Array.from({ length: 50 }, why));
  assert.ok(reports.every((report) => report.node === "a"));
  assert.equal(node.engine.nextQueryTime - before, 1n);
});

Deno.test("doctor -all names a member that has logged a full disk, without the line", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b");
  await b.agent.join([a.gossipAddress], false);
  b.agent.log("ERR", "serf: write /secret/path: no space left on device");
  await until("the disk of b is named", async () => {
    const { stdout } = await serf(["doctor", "-all"], { agent: a });
    assert.doesNotMatch(stdout, /secret/);
    return stdout.includes('b has logged "no space left on device"');
  });
});

Deno.test("serf why gives a restored member the status that serf members shows", async () => {
  using folder = tempFolder();
  const settings = { snapshotPath: folder.at("snapshot") };
  {
    await using b = await TestAgent.start("b");
    await using a = await TestAgent.start("a", settings);
    await a.agent.join([b.gossipAddress], false);
  }
  await using a = await TestAgent.start("a", settings);
  await until("b is listed", async () => {
    const { stdout } = await serf(["members", "-name=b"], { agent: a });
    return stdout.includes("failed");
  });
  const { stdout } = await serf(["why", "b"], { agent: a });
  assert.match(stdout, /b is listed as failed since/);
});

for (const hasLeft of [true, false]) {
  Deno.test(`a restarted agent that is alone gives no verdict on others (it had left: ${hasLeft})`, async () => {
    using folder = tempFolder();
    // The DNS port has a view, whose servers are stored beside the snapshot.
    const settings = {
      snapshotPath: folder.at("snap"),
      dnsAddr: "127.0.0.1:0",
    };
    const web = { tags: new Map([["role", "web"], ["port", "80"]]) };
    const roles = async ({ agent }: TestAgent) =>
      await agent.rpcHandlers.roles(undefined, {
        permissions: ALL_PERMISSIONS,
        pendingQuery: () => undefined,
        openQuery: () => {},
      });
    {
      await using b = await TestAgent.start("b", web);
      await using a = await TestAgent.start("a", settings);
      assert.equal((await roles(a)).doubt, undefined);
      await a.agent.join([b.gossipAddress], false);
      await until(
        "b is stored",
        async () =>
          (await Deno.readTextFile(folder.at("snap.servers")).catch(() => ""))
            .includes('"b"'),
      );
      if (hasLeft) await a.agent.leaveCluster();
    }
    await using a = await TestAgent.start("a", settings);
    await until(
      "b counts as failed",
      async () =>
        (await roles(a)).roles.some(({ role }) => role === "web") &&
        (hasLeft || a.agent.members().length === 2),
    );
    const { level, text, doubt } = await roles(a);
    assert.match(
      text,
      hasLeft ? /^This agent is alone/ : /^This agent has not met/,
    );
    assert.deepEqual([level, doubt], ["fail", text]);
    const { stdout, code } = await serf(["doctor"], { agent: a });
    assert.match(stdout, /FAIL +members +This agent is alone.*`serf join /s);
    assert.doesNotMatch(stdout, /\bb (has|is)|Repair/);
    assert.equal(code, 2);

    await using c = await TestAgent.start("c");
    await serf(["join", c.gossipAddress], { agent: a });
    await until("the doubt ends", async () => !(await roles(a)).doubt);
    assert.doesNotMatch((await serf(["doctor"], { agent: a })).stdout, /alone/);
  });
}

for (const dnsAddr of ["", "127.0.0.1:0"]) {
  const hasList = dnsAddr !== "";
  Deno.test(`serf why speaks of server lists only if the agent has one (DNS: ${hasList})`, async () => {
    await using a = await TestAgent.start("a", { dnsAddr });
    const why = async () => (await serf(["why", "b"], { agent: a })).stdout;
    {
      await using b = await TestAgent.start("b", {
        tags: new Map([["role", "web"]]),
      });
      await a.agent.join([b.gossipAddress], false);
      await until("b is healthy", async () => /b is healthy/.test(await why()));
    }
    await until("b has failed", async () => {
      const { stdout } = await serf(["members", "-name=b"], { agent: a });
      return stdout.includes("failed");
    });
    const { stdout } = await serf(["why", "-format=json", "b"], { agent: a });
    assert.equal(JSON.parse(stdout).work.gets_work, true);
    assert.equal(/would retain it/.test(await why()), hasList);
  });
}

Deno.test("senderAt() gives a sender one name, whatever port it uses", () => {
  const members = [
    member("self", { ip: "10.0.0.1", port: 7946 }),
    member("web", { ip: "10.0.0.2", port: 7946 }),
    member("db1", { ip: "10.0.0.3", port: 7946 }),
    member("db2", { ip: "10.0.0.3", port: 7947 }),
    member("v6", { ip: "fd00::4", port: 7946 }),
  ];
  const names = [
    ["10.0.0.2", "web"],
    ["10.0.0.2:7946", "web"],
    ["10.0.0.2:51234", "web"],
    ["10.0.0.3:7947", "db2"],
    ["10.0.0.3:51234", "10.0.0.3"],
    ["[fd00::4]:51234", "v6"],
    ["fd00::4", "v6"],
    // An unknown client on this machine.
    ["10.0.0.1:51234", "10.0.0.1"],
    ["192.0.2.9:7946", "192.0.2.9"],
  ] as const;
  for (const [address, name] of names) {
    assert.equal(senderAt(address, members, "self"), name, address);
  }
});

Deno.test("doctor tells a damped check from a failing one, and a deploy ends the damping", async () => {
  await using lb = await TestAgent.start("lb");
  await using web = await TestAgent.start("web", {
    tags: new Map([["role", "web"]]),
    checks: [rawCheck({ name: "app", ttl: "1h" })],
    eventHandlers: ['query:deploy=eval "$(cat)"'],
    allowDrain: true,
  });
  await web.agent.join([lb.gossipAddress], false);
  const doctorSays = (pattern: RegExp) =>
    until(`doctor says ${pattern}`, async () => {
      const { stdout } = await serf(["doctor"], { agent: lb });
      return pattern.test(stdout.replaceAll(/\s+/g, " "));
    });
  const report = (state: string) =>
    serf(["check", state, "app"], { agent: web });
  const deploy = (...args: string[]) =>
    serf(["rollout", "-where=role=web", "-settle=0s", "deploy", ...args], {
      agent: lb,
    });

  // Seven failures make the hold five minutes long.
  for (let i = 0; i < 7; i++) {
    await report("fail");
    await report("pass");
  }
  await doctorSays(
    /web passes its checks again but still counts as failed.* Nothing to repair now/,
  );
  await report("fail");
  await doctorSays(/web fails its check app.* Repair the servers/);
  await report("pass");

  assert.equal((await deploy("true")).code, 0);
  await until(
    "the check counts as passing",
    () => lb.agent.members().every(({ tags }) => !tags.has("check")),
  );

  const failed = await deploy("false", "-drain", "-drain-wait=0s", "-force");
  assert.equal(failed.code, 1);
  await doctorSays(/FAIL .*web is drained after a failed deploy/);
  await serf(["drain"], { agent: web });
  await doctorSays(/NOTE .*web is drained Nothing to do/);
});

Deno.test("the command that doctor advises shows all lines of three long outputs", async () => {
  const names = ["x", "y", "z"];
  const checks = names.map((name) => rawCheck({ name, ttl: "1h" }));
  await using a = await TestAgent.start("a", { checks });
  const output = `first\n${"a line\n".repeat(430)}last`;
  for (const name of names) {
    await serf(["check", "warn", name, output], { agent: a });
  }
  const doctor = await serf(["doctor"], { agent: a });
  const [, command = ""] = /`serf (check [^`]+)`/.exec(doctor.stdout) ?? [];
  const { stdout } = await serf(command.split(" "), { agent: a });
  assert.deepEqual(
    JSON.parse(stdout).checks.map((each: { output: string }) => each.output),
    names.map(() => output),
  );
});
