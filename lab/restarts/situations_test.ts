/**
 * Restarts that a twin cannot judge, or that random scenarios seldom reach.
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import type { Consumer, Observer } from "./observer.ts";
import { DAY_MS, MEMBERS, RestartSite } from "./site.ts";

const OTHERS = MEMBERS.filter((name) => name !== "subject");
const WEB = ["w1", "w2", "w3"];
const MINUTE_MS = 60_000;

function subjectOf(site: RestartSite): Observer {
  return site.observers.get("subject") as Observer;
}

/** Checks what the subject tells some consumers about a member; `undefined` for nothing. */
function assertKnows(
  site: RestartSite,
  name: string,
  expected: Partial<Record<Consumer, string | undefined>>,
): void {
  const { knowledge } = subjectOf(site);
  const actual = (Object.keys(expected) as Consumer[])
    .map((consumer) => [consumer, knowledge[consumer].get(name)]);
  assert.deepEqual(Object.fromEntries(actual), expected, name);
}

function served(site: RestartSite): string[] {
  return [...subjectOf(site).knowledge.traffic.keys()];
}

function cutOffSubject({ cluster }: RestartSite): void {
  cluster.partition(
    cluster.nodes.map(({ name }) => Number(name === "subject")),
  );
}

const FAILED = {
  members: "failed",
  http: "failed",
  discovery: "in",
  monitor: "failed",
  query: "asked",
  keys: "failed",
};

Deno.test("a member that crashes while the agent is down raises an alert after a minute", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  await site.crash("w1");
  await site.run(20_000);
  await site.start("subject");
  await site.run(50_000);
  assertKnows(site, "w1", { ...FAILED, monitor: "alive" });
  await site.run(15_000);
  assertKnows(site, "w1", FAILED);
});

Deno.test("the alert for a member that has just failed survives a restart", async () => {
  await using site = await RestartSite.formed();
  await site.crash("w1");
  await site.run(15_000);
  await site.leave("subject");
  await site.start("subject");
  await site.run(3_000);
  assertKnows(site, "w1", FAILED);
});

Deno.test("an upgrade from 0.2.2 sends no recovery for a member that is down", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  await site.crash("w1");
  await site.run(20_000);
  const [subject, { address }] = [site.node("subject"), site.node("w1")];
  const details = '# details: {"tags":{"role":"web"}}';
  subject.disk += `not-alive: w1\n# failed: w1 ${address}\n${details}\n`;
  await site.start("subject");
  await site.run(3_000);
  assertKnows(site, "w1", { monitor: "failed" });
});

Deno.test("a monitor that starts long before the others gives them a minute from then", async () => {
  await using site = await RestartSite.formed();
  await site.crash(...MEMBERS);
  await site.start("subject");
  await site.run(3 * MINUTE_MS);
  await site.start("seed");
  await site.run(40_000);
  assertKnows(site, "w1", { monitor: "alive" });
  await site.run(30_000);
  assertKnows(site, "w1", { monitor: "failed" });
});

Deno.test("a forced leave takes a restored server out of the lists", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  for (const name of WEB) site.cluster.crash(site.node(name));
  await site.run(20_000);
  await site.start("subject");
  await site.run(5_000);
  site.forceLeave("w1");
  await site.run(5_000);
  assert.deepEqual(served(site), ["w2", "w3"]);
});

Deno.test("an old snapshot that says left changes no peer, and is corrected", async () => {
  await using site = await RestartSite.formed();
  await site.leave("w1");
  await site.crash("subject");
  await site.start("w1");
  await site.run(20_000);
  await site.crash("w1");
  await site.run(20_000);
  await site.start("subject");
  await site.run(2 * MINUTE_MS);
  assert.equal(
    site.observers.get("twin")?.knowledge.members.get("w1"),
    "failed",
  );
  assertKnows(site, "w1", FAILED);
});

Deno.test("an agent that starts cut off keeps its lists closed, although a member had left", async () => {
  await using site = await RestartSite.formed();
  await site.leave("c1", "subject");
  cutOffSubject(site);
  await site.start("subject");
  await site.run(3 * MINUTE_MS);
  assert.ok(subjectOf(site).isCold);
  assertKnows(site, "w1", { members: "failed", monitor: undefined });
});

Deno.test("an agent that was off for a day, and starts cut off, keeps its way back", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  await site.run(DAY_MS + MINUTE_MS);
  cutOffSubject(site);
  await site.start("subject");
  await site.run(MINUTE_MS);
  await site.leave("subject");
  const { snapshot } = site.cluster.configOf(site.node("subject"));
  assert.equal(snapshot?.restored.members.size, MEMBERS.length);
});

for (const gapMs of [0, MINUTE_MS]) {
  Deno.test(`after a day without power, members that stay off are known (seed first by ${gapMs} ms)`, async () => {
    await using site = await RestartSite.formed();
    await site.crash(...MEMBERS);
    await site.run(DAY_MS + MINUTE_MS);
    await site.start("seed");
    await site.run(gapMs);
    await site.start("subject", "w2", "c2");
    await site.run(70_000);
    assertKnows(site, "w1", FAILED);
    assertKnows(site, "c1", { pool: "in" });
  });
}

Deno.test("a wall clock that is days ahead removes no member that peers list", async () => {
  await using site = await RestartSite.formed();
  await site.crash("w2", "c1");
  await site.run(20_000);
  await site.leave("subject");
  await site.crash("w1");
  await site.run(20_000);
  site.node("subject").wallErrorMs = 10 * DAY_MS;
  await site.start("subject");
  await site.run(70_000);
  assertKnows(site, "w1", FAILED);
  assertKnows(site, "w2", FAILED);
  assertKnows(site, "c1", { pool: "in" });
});

Deno.test("when all agents restart within 8 s, no host goes down and no server is dropped", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    await using site = await RestartSite.formed({ seed });
    await site.leave("subject");
    await site.crash("twin");
    for (const name of OTHERS) site.cluster.leave(site.node(name));
    await site.run(10_000);
    const order = OTHERS.toSpliced(seed % 2, 0, "subject");
    for (let second = 0; second < 30; second++) {
      await site.start(...order.slice(second, second + 1));
      await site.run(1_000);
      if (site.observers.get("subject")?.isCold !== false) continue;
      for (const name of WEB) assertKnows(site, name, { monitor: "alive" });
      assert.ok(served(site).length >= 2, `seed ${seed}, ${second} s`);
    }
    assert.deepEqual(served(site), WEB);
  }
});

Deno.test("only a restored member that went away meanwhile causes an event, once", async () => {
  await using site = await RestartSite.formed();
  await site.crash("w1", "w2");
  await site.run(20_000);
  await site.leave("subject", "w3");
  const named: string[] = [];
  site.cluster.observers.push({
    onEvent({ name }, event) {
      if (name !== "subject" || !("members" in event)) return;
      named.push(...event.members.map(({ name }) => name));
    },
  });
  await site.start("subject");
  await site.run(10_000);
  site.forceLeave("w1");
  await site.run(DAY_MS + MINUTE_MS);
  assert.ok(named.includes("c1"));
  assert.deepEqual(named.filter((name) => WEB.includes(name)), ["w3"]);
});

for (const snapshots of ["cleared", "none"] as const) {
  Deno.test(`a pool keeps its failed server (snapshots: ${snapshots})`, async () => {
    await using site = await RestartSite.formed({ snapshots });
    await site.crash("c1");
    await site.run(3 * MINUTE_MS);
    await site.leave("subject");
    await site.start("subject");
    await site.run(10_000);
    assertKnows(site, "c1", { members: undefined, pool: "in" });
  });
}

for (const snapshots of ["kept", "cleared"] as const) {
  Deno.test(`servers that were retired a day ago do not return (snapshots: ${snapshots})`, async () => {
    await using site = await RestartSite.formed({ snapshots });
    await site.leave("subject", "c2", "w1", "w2");
    await site.run(DAY_MS + MINUTE_MS);
    await site.start("subject");
    await site.run(3_000);
    assertKnows(site, "c2", { members: undefined, pool: undefined });
    assert.deepEqual(served(site), ["w3"]);
  });

  Deno.test(`servers that left while the agent was down get no traffic (snapshots: ${snapshots})`, async () => {
    await using site = await RestartSite.formed({ snapshots });
    await site.leave("subject", "w1", "w2");
    await site.start("subject");
    await site.run(3_000);
    assert.deepEqual(served(site), ["w3"]);
  });
}

Deno.test("a site that is switched off each night reaps a retired member", async () => {
  await using site = await RestartSite.formed();
  const staying = MEMBERS.filter((name) => name !== "w1");
  await site.crash(...MEMBERS);
  const statuses = [];
  for (let day = 1; day <= 4; day++) {
    await site.run(0.6 * DAY_MS);
    for (const name of staying) {
      await site.start(name);
      await site.run(2_000);
    }
    await site.run(0.3 * DAY_MS);
    statuses.push(subjectOf(site).knowledge.members.get("w1"));
    await site.crash(...staying);
  }
  assert.deepEqual(statuses, ["failed", undefined, undefined, undefined]);
});

Deno.test("a peer's own restored member does not renew a timeout", async () => {
  await using site = await RestartSite.formed();
  await site.crash("twin");
  await site.crash("w1");
  await site.run(20_000);
  await site.crash(...OTHERS, "subject");
  await site.run(0.5 * DAY_MS);
  await site.start("twin", "w2");
  await site.run(0.6 * DAY_MS);
  assert.equal(
    site.node("twin").engine?.members().find(({ name }) => name === "w1")
      ?.status,
    "failed",
  );
  await site.crash("w2");
  await site.start("subject");
  await site.run(MINUTE_MS);
  assertKnows(site, "twin", { members: "alive" });
  assertKnows(site, "w1", { members: undefined });
});

Deno.test("members of a snapshot without tags count for a query, and keep their traffic", async () => {
  await using site = await RestartSite.formed();
  await site.crash("c1");
  await site.run(20_000);
  await site.leave("subject");
  for (const name of WEB) site.cluster.crash(site.node(name));
  await site.run(20_000);
  const subject = site.node("subject");
  subject.disk = subject.disk.replaceAll(/^# (details|ran): .*\n/gm, "");
  for (let starts = 0; starts < 2; starts++) {
    await site.start("subject");
    await site.run(20_000);
    assertKnows(site, "w1", { members: "failed", query: "asked" });
    assertKnows(site, "c1", { query: "asked", pool: "in" });
    assert.deepEqual(served(site), WEB);
    await site.leave("subject");
  }
});

Deno.test("a member without tags counts for no tag filter", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  await site.crash("peer");
  await site.start("subject");
  await site.run(20_000);
  assertKnows(site, "peer", { members: "failed", query: undefined });
});

Deno.test("the lists open although most members stay off", async () => {
  await using site = await RestartSite.formed();
  await site.crash("subject", "seed", "peer", "twin", "c1", "c2");
  await site.run(MINUTE_MS);
  await site.start("subject");
  await site.run(15_000);
  assert.deepEqual(served(site), WEB);
});

Deno.test("the first list has no server that died while the agent was down", async () => {
  await using site = await RestartSite.formed();
  await site.leave("subject");
  await site.crash("w1", "w2");
  await site.run(MINUTE_MS);
  await site.start("subject");
  while (subjectOf(site).isCold) await site.run(1);
  assert.deepEqual(served(site), ["w3"]);
});

Deno.test("after a planned shutdown, the agent finds the members that left before it", async () => {
  await using site = await RestartSite.formed();
  await site.leave(...WEB, "c1", "c2", "twin", "peer", "subject", "seed");
  await site.start("w1");
  await site.run(3 * MINUTE_MS);
  await site.start("subject");
  await site.run(15_000);
  assert.equal(subjectOf(site).knowledge.members.get("w1"), "alive");
});

Deno.test("a member that returned and crashed while the agent was down has failed", async () => {
  await using site = await RestartSite.formed();
  await site.leave("w1");
  await site.run(5_000);
  await site.crash("subject");
  await site.start("w1");
  await site.run(5_000);
  await site.crash("w1");
  await site.run(30_000);
  await site.start("subject");
  await site.run(5_000);
  assertKnows(site, "w1", { members: "failed", monitor: "failed" });
});
