/** Views of real agents on loopback. */

import assert from "node:assert/strict";
import type { LiveView, Published } from "../../lib/views/published.ts";
import {
  REFRESH_INTERVAL_MS,
  ViewDriver,
} from "../../lib/views/view_driver.ts";
import { viewRules } from "../../lib/views/agent_views.ts";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { monotonicMs } from "../../lib/system/clock.ts";
import { socketsPolled } from "../../lib/system/cooperative_scheduler.ts";
import type { Member, MemberStatus } from "../../lib/serf/member/member.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { HeldTime } from "../tools/held_time.ts";
import { until } from "../tools/until.ts";
import { member } from "../tools/fake_agent.ts";
import {
  acceptProbe,
  memberNamed,
  memberTableOf,
} from "../tools/views/cluster.ts";
import { readSettings } from "../agent/read_settings.ts";
import { TestAgent } from "../agent/test_agent.ts";

const SETTINGS = await readSettings([{}], { hostname: () => "a" });

/** Views of made-up members, and what they log. */
function viewsOf(
  members: () => readonly Member[],
  { startedMs = monotonicMs(), rules = viewRules(SETTINGS, undefined) } = {},
): { readonly views: ViewDriver; readonly lines: readonly string[] } {
  const lines: string[] = [];
  const views = new ViewDriver({
    rules,
    startedMs,
    metrics: new Metrics(),
    engine: memberTableOf(members, startedMs),
    probe: acceptProbe,
    log: (_, text) => lines.push(text),
  });
  return { views, lines };
}

/** Each member with its status, and why the view is held. */
function shown({ published: { members, held } }: LiveView): string {
  return [
    ...members.map(({ name, status }) => `${name}:${status}`),
    ...(held === undefined ? [] : [held.by]),
  ].join(" ");
}

Deno.test("views follow the members of an agent", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b", {
    tags: new Map([["port", "80"]]),
  });
  const view = await a.agent.views.open({ name: "b|c" });
  const all = await a.agent.views.open({});
  assert.equal(shown(view), "");
  assert.equal(shown(all), "a:alive");
  const seen: Published[] = [];
  const unsubscribe = view.subscribe((published) => seen.push(published));
  await b.agent.join([a.gossipAddress], false);
  await until("b", () => shown(view) === "b:alive");
  assert.equal(view.published, seen.at(-1));
  assert.equal(view.published.members[0]?.service.port, 80);

  await b.agent.tags.change({ set: new Map([["drain", "yes"]]), delete: [] });
  await until(
    "drain",
    () => view.published.members[0]?.service.isDraining === true,
  );
  unsubscribe();
  const { length } = seen;
  await b.agent.leaveCluster();
  await until("the leave", () => shown(view) === "b:left");
  assert.equal(seen.length, length);
  assert.equal(shown(all), "a:alive b:left");
});

Deno.test("equal selections share a view, which outlives its readers", async () => {
  await using a = await TestAgent.start("a");
  const first = await a.agent.views.open({ name: "a" });
  const { index } = first.published;
  assert.match(index, /^[0-9a-f]{8}-1$/);
  first.close();
  first.close();
  const second = await a.agent.views.open({ name: "a", tags: new Map() });
  assert.equal(second.published.index, index);
  const other = await a.agent.views.open({ name: "a.*" });
  assert.notEqual(other.published.index, index);
  await assert.rejects(a.agent.views.open({ name: "[" }), SyntaxError);
  assert.equal(a.agent.metrics.gauge("agent.view.open").value, 2);
});

Deno.test("a view probes only the ports of its current subscribers, and a new subscriber gets the results", async () => {
  const tags = { port: "80", "port.api": "81" };
  let members = [memberNamed("a"), memberNamed("b", "alive", tags)];
  const probed: (number | undefined)[] = [];
  const views = new ViewDriver({
    rules: viewRules(SETTINGS, undefined),
    startedMs: monotonicMs(),
    metrics: new Metrics(),
    engine: memberTableOf(() => members),
    probe: ({ port }) => (probed.push(port), acceptProbe()),
    portLingerMs: 0,
    log: () => {},
  });
  try {
    // As `serf doctor` does. Its port is not probed afterwards.
    const view = await views.open({ name: "b" });
    view.close();
    const critical = { ...tags, check: "critical:http" };
    members = [memberNamed("a"), memberNamed("b", "alive", critical)];
    views.membersChanged(new Set(["b"]));
    await until("the hold", () => view.published.held !== undefined);
    await views.open({ name: "b" }, { ports: ["api"] });
    assert.deepEqual(new Set(probed), new Set([81]));
    assert.match(view.published.retainedText, /\(check critical\)/);
    await views.open({ name: "b" });
    await until(
      "the result",
      () => /port answers/.test(view.published.retainedText),
    );
  } finally {
    await views.close();
  }
});

Deno.test("a view whose only member dies is held, logged and counted, until it is released", async () => {
  await using a = await TestAgent.start("a", { expect: 3 });
  const { metrics, views } = a.agent;
  const b = await TestAgent.start("b");
  await b.agent.join([a.gossipAddress], false);
  const view = await views.open({ name: "b" });
  const all = await views.open({});
  const held = metrics.gauge("agent.view.held");
  assert.equal(shown(all), "cold");
  // As a reload does, also for views that are open.
  views.setRules({ ...DEFAULT_SETTINGS, expect: 2 });
  await until("b", () => shown(all) === "a:alive b:alive");
  await b.agent.shutdown();
  await until("the failure", () => shown(all) === "a:alive b:failed");
  assert.equal(shown(view), "b:alive shrink");
  assert.equal(view.published.members[0]?.isHeld, true);
  await a.logged(
    '[WARN] agent: View of members with "name=b" retains "b" because no server is healthy ' +
      "(agent down), until enough are healthy",
  );
  assert.equal(held.value, 1);
  view.release();
  assert.equal(shown(view), "b:failed");
  assert.equal(held.value, 0);
  await a.logged(
    '[INFO] agent: Released "b": removed from all server lists of this agent until healthy again',
  );
  await a.logged(
    '[INFO] agent: View of members with "name=b" shows the current members again',
  );
});

Deno.test("a hold is logged only once a program has read the list", async () => {
  const web = { tags: new Map([["role", "web"]]) };
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b", web);
  await b.agent.join([a.gossipAddress], false);
  await a.hasJoined(2);
  const { metrics, views } = a.agent;
  for (const command of [["why", "b"], ["doctor"]]) {
    await serf(command, { agent: a });
  }
  const set = new Map([["check", "critical:http"]]);
  await b.agent.tags.change({ set, delete: [] });
  await until("the hold", () => metrics.gauge("agent.view.held").value === 1);
  const warnings = () =>
    a.agent.recentProblems("WARN").filter(({ line }) => /View of/.test(line));
  assert.deepEqual(warnings(), []);
  await views.open({});
  await views.open({});
  assert.deepEqual(warnings().map(({ count }) => count), [1]);
});

Deno.test("the first view of an agent knows what has happened before", async () => {
  await using a = await TestAgent.start("a");
  const web = { tags: new Map([["role", "web"]]) };
  await using b = await TestAgent.start("b", web);
  await using c = await TestAgent.start("c", web);
  for (const { agent } of [b, c]) await agent.join([a.gossipAddress], false);
  await a.hasJoined(3);
  const failing = () =>
    a.agent.members().filter(({ tags }) => tags.has("check")).length;
  const set = new Map([["check", "critical:http"]]);
  for (const { agent } of [b, c]) await agent.tags.change({ set, delete: [] });
  await until("both", () => failing() === 2);
  const { published } = await a.agent.views.open({});
  assert.match(
    published.held?.text ?? "",
    /^retains "b", "c" because no server is healthy/,
  );
  assert.deepEqual(published.members.map(({ isHeld }) => isHeld), [
    undefined,
    true,
    true,
  ]);
});

Deno.test("why, info and force-leave know a server that only the lists remember", async () => {
  const stored = {
    name: "web1",
    addr: "127.0.0.1",
    port: 1,
    tags: [["role", "web"]],
  };
  const saved = Date.now();
  const members = [{ ...stored, stopped: saved, broken: true }];
  using folder = tempFolder({
    "snap.servers": JSON.stringify({ members, saved, format: 1 }),
  });
  await using a = await TestAgent.start("a", {
    snapshotPath: folder.at("snap"),
  });
  const view = await a.agent.views.open({ name: "web1" });
  const run = (...args: string[]) => serf(args, { agent: a });
  assert.match(
    (await run("why", "web1")).stdout,
    /^web1 is not in contact with this agent.*\n.*\n.*would retain it because no server/,
  );
  assert.match((await run("info")).stdout, /^remembered:\n\tweb1 = left$/m);
  assert.equal((await run("force-leave", "web1")).stderr, "");
  assert.equal(shown(view), "");
});

Deno.test("a release covers failures that the views have not seen yet", async () => {
  let status: MemberStatus = "alive";
  const { views } = viewsOf(() =>
    ["b", "c"].map((name) => member(name, { status }))
  );
  const view = await views.open({});
  assert.equal(shown(view), "b:alive c:alive");
  status = "failed";
  views.membersChanged(new Set(["b", "c"]));
  view.release();
  assert.equal(shown(view), "b:failed c:failed");
  views.close();
});

Deno.test("a member that flaps is logged, and stays out until it is released", async () => {
  let status: MemberStatus = "alive";
  const { views, lines } = viewsOf(() => [
    member("b", { status }),
    ...["c", "d", "e"].map((name) => member(name)),
  ]);
  const view = await views.open({});
  const others = "c:alive d:alive e:alive";
  for (let failures = 1; failures <= 3; failures++) {
    for (const next of ["failed", "alive"] as const) {
      status = next;
      views.membersChanged(new Set(["b"]));
      await until(next, () => view.published.current[0]?.status === next);
    }
  }
  assert.equal(shown(view), `b:failed ${others}`);
  assert.deepEqual(lines, [
    'agent: "b" failed 3 times within 10 min, and stays out until it has been healthy for 1 min',
  ]);
  view.release();
  assert.equal(shown(view), `b:alive ${others}`);
  views.close();
});

Deno.test("the first view of a large cluster has what changes while it is made", async () => {
  const names = Array.from({ length: 1_000 }, (_, i) => `${1_000 + i}`);
  let status: MemberStatus = "alive";
  let reads = 0;
  const { views } = viewsOf(() => {
    reads++;
    return names.map((name) => member(name, { status }));
  });
  // No turn of the scheduler is running now, so the first slice ends with a wait for timers.
  await socketsPolled();
  let readsBeforeTimer = Infinity;
  setTimeout(() => {
    readsBeforeTimer = reads;
    status = "left";
    views.membersChanged(new Set(names));
  });
  const opened = await Promise.all([
    views.open({}),
    views.open({ name: "1.*" }),
  ]);
  assert.ok(
    readsBeforeTimer > 1 && readsBeforeTimer < names.length,
    `the agent did other work after ${readsBeforeTimer} reads`,
  );
  for (const { published: { members } } of opened) {
    assert.equal(members.length, names.length);
    assert.ok(members.every((member) => member.status === "left"));
  }
  views.close();
});

Deno.test("members that fail almost together change a list once", async () => {
  using time = new HeldTime();
  const failed = new Set<string>();
  const { views } = viewsOf(
    () =>
      ["a", "b", "c"].map((name, port) =>
        member(name, { port, status: failed.has(name) ? "failed" : "alive" })
      ),
    {
      // Failures are published at once.
      rules: {
        ...viewRules(SETTINGS, undefined),
        viewShrinkPercent: 100,
        viewAlonePercent: 100,
      },
    },
  );
  const fail = (name: string) => {
    failed.add(name);
    views.membersChanged(new Set([name]));
  };
  const view = await views.open({});
  await time.turn();
  time.pass(2 * REFRESH_INTERVAL_MS);
  await time.turn();
  let changes = 0;
  view.subscribe(() => changes++);
  fail("b");
  time.pass(4);
  await time.turn();
  fail("c");
  time.pass(2 * REFRESH_INTERVAL_MS);
  await time.until("both", () => shown(view) === "a:alive b:failed c:failed");
  assert.equal(changes, 1);
  views.close();
});

Deno.test("the time of a status does not depend on when somebody asks first", async () => {
  const startedMs = monotonicMs() - 60_000;
  const { views } = viewsOf(() => [member("b")], { startedMs });
  const { published } = await views.open({});
  const sinceMs = published.members[0]?.sinceMs ?? Infinity;
  assert.ok(sinceMs <= Date.now() - 60_000, `${sinceMs}`);
  views.close();
});

Deno.test("the times of statuses follow the clock of the machine", async () => {
  const { views } = viewsOf(() => [member("b")]);
  const { now } = Date;
  try {
    const startMs = Date.now();
    Date.now = () => 0;
    await views.open({});
    Date.now = now;
    const view = await views.open({});
    await until(
      "the new time",
      () => (view.published.members[0]?.sinceMs ?? 0) > startMs - 1_000,
    );
  } finally {
    Date.now = now;
    views.close();
  }
});

Deno.test("viewRules() waits for one other member if it knows of any", () => {
  const expected = (members: string, failed = "", given = 0) => {
    const named = (names: string) =>
      new Map(names.split(" ").filter(Boolean).map((name) => [name, ""]));
    const known = { members: named(members), failed: named(failed) };
    return viewRules({ ...SETTINGS, expect: given }, known).expect;
  };
  const seeds = { ...SETTINGS, retryJoin: ["10.0.0.1"] };
  assert.equal(viewRules(seeds, undefined).expect, 2);
  assert.equal(viewRules(SETTINGS, undefined).expect, 1);
  assert.equal(expected(""), 1);
  assert.equal(expected("a"), 1);
  assert.equal(expected("a b"), 2);
  assert.equal(expected("a b c d e f g"), 2);
  assert.equal(expected("a", "b"), 2);
  assert.equal(expected("a b c d e f g", "", 3), 3);
});

Deno.test("only plug-ins get a list for a status that no member has", async () => {
  const { views } = viewsOf(() => [member("a")]);
  try {
    await assert.rejects(views.open({ status: "up" }), SyntaxError);
    await views.open({ status: "up" }, { takesAnyStatus: true });
  } finally {
    await views.close();
  }
});
