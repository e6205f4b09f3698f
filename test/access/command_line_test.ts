import assert from "node:assert/strict";
import { shownCommandSeed, shownStats } from "../../lib/access/command_line.ts";
import {
  ALL_PERMISSIONS,
  type Permissions,
} from "../../lib/access/permissions.ts";
import { OPERATOR, TestAgent } from "../agent/test_agent.ts";

const READER: Permissions = { allows: (scope) => scope === "read" };

Deno.test("only 'admin' shows the arguments of command lines", () => {
  const cases: [commandLine: string, shown: string][] = [
    ["/etc/serf/deploy.sh", "/etc/serf/deploy.sh"],
    ["curl -d @- https://hooks.example.com/T0/k3y", "curl ..."],
    ["TOKEN=k3y notify", "..."],
    ["'/opt/k3y' x", "..."],
    ["notify;curl k3y", "..."],
    ["notify\nk3y", "notify ..."],
    ["", ""],
  ];
  for (const [commandLine, shown] of cases) {
    const stats = new Map([
      ["agent", new Map([["name", "n1"]])],
      ["event_handlers", new Map([["user:deploy", commandLine]])],
    ]);
    assert.deepEqual(shownStats(stats, ALL_PERMISSIONS), stats);
    assert.deepEqual(
      shownStats(stats, READER),
      new Map(stats).set("event_handlers", new Map([["user:deploy", shown]])),
    );
    assert.equal(
      shownCommandSeed(`exec:${commandLine}`, READER),
      `exec:${shown}`,
    );
  }
  assert.equal(shownCommandSeed("10.0.0.1 x", READER), "10.0.0.1 x");
});

Deno.test("serf doctor shows the arguments of seeds only to 'admin'", async () => {
  await using a = await TestAgent.start("a", {
    retryJoin: ["exec:printf notify/k3y; exit 1"],
  });
  const seenWith = async (permissions: Permissions) => {
    const caller = { ...OPERATOR, permissions };
    const seeds = await a.agent.rpcHandlers.seeds(undefined, caller);
    const report = await a.agent.rpcHandlers.doctor({ all: false }, caller);
    return JSON.stringify([seeds, report]).match(/exec:[^\s"']*|k3y/g);
  };
  assert.ok((await seenWith(ALL_PERMISSIONS))?.includes("k3y"));
  const seen = await seenWith(READER);
  assert.ok(seen && seen.length > 1);
  assert.ok(!seen.includes("k3y"));
});
