/**
 * A node runs no event that was sent before it came, whoever begins the exchange of states, and
 * all that were sent later.
 */

import assert from "node:assert/strict";
import { readSnapshot } from "../../../lib/serf/snapshot/file.ts";
import { ownerLine } from "../../../lib/serf/snapshot/owner.ts";
import { encodePushPull } from "../../../lib/wire/serf_messages.ts";
import { EngineCluster, joined, type Node } from "../../tools/serf/cluster.ts";
import { mergeState, Parts, SELF } from "../../tools/serf/parts.ts";

const NO_BYTES = new Uint8Array(0);
/** Time in which each member exchanges its state with others, ms. */
const EXCHANGES_MS = 180_000;
const HOUR_MS = 3_600_000;

function say(cluster: EngineCluster, node: Node, name: string): void {
  cluster.call(node, (engine, nowMs) => {
    engine.userEvent(name, NO_BYTES, { coalesce: false }, nowMs);
  });
}

function namesHeard({ events }: Node): string[] {
  return events.flatMap((line) => line.match(/^user: (\w+)/)?.[1] ?? []);
}

/** Starts a crashed node again, at its address, without a memory. */
function restart(cluster: EngineCluster, old: Node, replaysPast = false): Node {
  const node = cluster.make(old.name, { replaysPast }, {}, old);
  cluster.call(node, (engine, nowMs) => engine.start(nowMs));
  return node;
}

/** A cluster that has got three events, a minute ago. */
function clusterWithPast(names: readonly string[]) {
  const { cluster, nodes } = joined(names);
  for (const name of ["one", "two", "three"]) {
    say(cluster, nodes.at(-1) as Node, name);
    cluster.run(100);
  }
  cluster.run(60_000);
  return { cluster, nodes };
}

function knowEachOther(cluster: EngineCluster, nodes: readonly Node[]): void {
  const count = nodes.length;
  const isTrue = () =>
    nodes.every(({ engine }) =>
      engine.members().filter(({ status }) => status === "alive").length ===
      count
    );
  cluster.runUntil(isTrue, EXCHANGES_MS, "know each other");
}

Deno.test("the first member hears nothing old after a restart, and what is new", () => {
  const { cluster, nodes: [a, ...others] } = clusterWithPast(["a", "b", "c"]);
  assert(a !== undefined);
  cluster.crash(a);
  const again = restart(cluster, a);
  knowEachOther(cluster, [again, ...others]);
  say(cluster, others[0] as Node, "new");
  cluster.run(EXCHANGES_MS);
  assert.deepEqual(namesHeard(again), ["new"]);
});

Deno.test("seeds that restart together hear nothing old from the members that they find later", () => {
  const names = ["a", "b", "c", "d", "e"];
  const { cluster, nodes } = clusterWithPast(names);
  const [a, b, ...others] = nodes as [Node, Node, ...Node[]];
  for (const seed of [a, b]) cluster.crash(seed);
  cluster.run(5_000);
  const [first, second] = [restart(cluster, a), restart(cluster, b)];
  cluster.finish(second, cluster.join(second, first, true));
  say(cluster, first, "between");
  knowEachOther(cluster, [first, second, ...others]);
  say(cluster, others[0] as Node, "new");
  cluster.run(EXCHANGES_MS);
  for (const seed of [first, second]) {
    assert.deepEqual(namesHeard(seed), ["between", "new"], seed.name);
  }
});

Deno.test("a new node that an old member joins hears nothing old", () => {
  const { cluster, nodes: [a] } = clusterWithPast(["a", "b"]);
  assert(a !== undefined);
  for (const way of ["join", "discovered"]) {
    const late = cluster.start(`late_${way}`);
    cluster.run(60_000);
    if (way === "join") cluster.finish(a, cluster.join(a, late, true));
    else {
      cluster.call(a, (engine, nowMs) => {
        engine.discovered(late.address, { ignoreOld: true }, nowMs);
      });
    }
    cluster.runUntil(() => late.engine.members().length > 1, 5_000, "found");
    say(cluster, a, way);
    cluster.run(EXCHANGES_MS);
    assert.deepEqual(namesHeard(late), [way]);
  }
});

Deno.test("a node that wants the past gets it, whoever begins the exchange", () => {
  const { cluster, nodes: [a, b] } = clusterWithPast(["a", "b"]);
  assert(a !== undefined && b !== undefined);
  cluster.crash(a);
  const again = restart(cluster, a, true);
  knowEachOther(cluster, [again, b]);
  cluster.run(EXCHANGES_MS);
  assert.deepEqual(namesHeard(again), ["one", "two", "three"]);
});

Deno.test("a node with a snapshot gets what it has missed, and a joining one, too", () => {
  for (const joins of [false, true]) {
    const { cluster, nodes } = clusterWithPast(["a", "b"]);
    const [b] = nodes.slice(1) as [Node];
    const a = cluster.start("keeper", {
      snapshot: { restored: restoredNothing() },
    });
    cluster.finish(a, cluster.join(a, b, true));
    cluster.crash(a);
    say(cluster, b, "missed");
    cluster.run(1_000);
    const again = cluster.revive(a);
    if (joins) cluster.finish(again, cluster.join(again, b, true));
    cluster.run(EXCHANGES_MS);
    assert.deepEqual(namesHeard(again), ["missed"], `joins: ${joins}`);
  }
});

Deno.test("a node that was there gets the first event of a cluster, even if gossip misses it", () => {
  const { cluster, nodes } = joined(["a", "b", "c", "d"]);
  const [first] = nodes as [Node, ...Node[]];
  first.partition = 1;
  say(cluster, nodes[2] as Node, "first");
  cluster.run(2_000);
  assert.deepEqual(namesHeard(first), []);
  first.partition = 0;
  cluster.run(EXCHANGES_MS);
  assert.deepEqual(namesHeard(first), ["first"]);
});

Deno.test("HashiCorp's members do not say how old an event is", () => {
  const start = (reconnectIntervalMs = 30_000) => {
    const parts = new Parts({ reconnectIntervalMs });
    parts.core.oldEventFilter.met();
    return parts;
  };
  const merge = (parts: Parts, ltimes: readonly bigint[], nowMs: number) => {
    const events = ltimes.map((ltime) => ({
      ltime,
      events: [{ name: "e", payload: NO_BYTES }],
    }));
    const eventLTime = (ltimes.at(-1) ?? 0n) + 1n;
    const state = { ltime: 1n, queryLTime: 1n, leftMembers: [], events };
    const statusLTimes = new Map<string, bigint>();
    const body = encodePushPull({ ...state, eventLTime, statusLTimes });
    parts.nowMs = nowMs;
    mergeState(parts, body, undefined);
    return parts.takeEvents();
  };

  const hearGossip = (parts: Parts, ltime: bigint) => {
    const event = { ltime, name: "g", payload: NO_BYTES, coalesce: false };
    parts.userEvents.handleGossip(event);
    parts.takeEvents();
  };

  const late = start();
  assert.deepEqual(merge(late, [7n, 8n], 1), []);
  assert.deepEqual(merge(late, [7n, 8n, 9n], 2), ["user: e@9="]);

  // The first state came from another new node.
  const early = start();
  assert.deepEqual(merge(early, [], 1), []);
  assert.deepEqual(merge(early, [1n, 2n], 2), []);
  assert.deepEqual(merge(early, [1n, 2n], 90_000), []);
  assert.deepEqual(merge(early, [1n, 2n, 3n], 90_000), ["user: e@3="]);

  // A member was cut off at once, and has sent the first event at the same time as another one.
  const cut = start(2_000);
  assert.deepEqual(merge(cut, [], 1), []);
  hearGossip(cut, 2n);
  assert.deepEqual(merge(cut, [1n], 3_999), []);
  const soon = start(2_000);
  assert.deepEqual(merge(soon, [], 1), []);
  hearGossip(soon, 2n);
  assert.deepEqual(merge(soon, [1n], 4_001), ["user: e@1="]);

  // The cluster is new. Gossip has brought its first event, but not the second.
  const hearFirst = (name: string) => {
    const parts = start();
    assert.deepEqual(merge(parts, [], 1), []);
    const first = { ltime: 1n, name, payload: NO_BYTES, coalesce: false };
    parts.userEvents.handleGossip(first);
    parts.takeEvents();
    return parts;
  };
  assert.deepEqual(merge(hearFirst("e"), [1n, 2n, 3n], 30_000), [
    "user: e@2=",
    "user: e@3=",
  ]);
  // These states have another past than ours, which they had before we came.
  assert.deepEqual(merge(hearFirst("g"), [1n, 2n, 3n], 30_000), []);
  assert.deepEqual(merge(hearFirst("e"), [600n, 601n], 30_000), []);

  // One that never tries, or seldom.
  for (const reconnectIntervalMs of [0, 600_000]) {
    for (
      const [nowMs, heard] of [[59_999, []], [60_001, ["user: e@1="]]] as const
    ) {
      const parts = start(reconnectIntervalMs);
      assert.deepEqual(merge(parts, [], 1), []);
      hearGossip(parts, 2n);
      assert.deepEqual(merge(parts, [1n], nowMs), heard);
    }
  }
});

Deno.test("an unknown peer cannot make the future old", () => {
  const parts = new Parts();
  const { oldEventFilter } = parts.core;
  oldEventFilter.met();
  oldEventFilter.stateArrived({
    eventLTime: 1n,
    ignoreOld: undefined,
    isMember: true,
  });
  const events = [{
    ltime: 1n << 40n,
    events: [{ name: "old", payload: NO_BYTES }],
  }];
  const state = { ltime: 1n, queryLTime: 1n, leftMembers: [], events };
  const statusLTimes = new Map<string, bigint>();
  const body = encodePushPull({ ...state, eventLTime: 1n, statusLTimes });
  parts.nowMs = 1;
  mergeState(parts, body, undefined);
  const { time: ltime } = parts.core.eventClock;
  const event = { ltime, name: "next", payload: NO_BYTES, coalesce: false };
  parts.nowMs = 2;
  parts.userEvents.handleGossip(event);
  assert.deepEqual(parts.takeEvents(), [`user: next@${ltime}=`]);
});

for (const way of ["joins", "restarts with its snapshot"]) {
  Deno.test(`a node that ${way} during a partition gets the later events of the other side`, () => {
    const { cluster, nodes } = joined(["a", "x"]);
    const [a, x] = nodes as [Node, Node];
    const snapshot = { restored: restoredNothing() };
    let node = cluster.start("node", { snapshot });
    if (way !== "joins") cluster.finish(node, cluster.join(node, a, true));
    cluster.settle();
    x.partition = 1;
    for (const name of ["one", "two"]) say(cluster, a, name);
    cluster.run(5_000);
    if (way !== "joins") {
      cluster.crash(node);
      node = cluster.revive(node);
    }
    cluster.finish(node, cluster.join(node, a, true));
    cluster.run(20_000);
    say(cluster, x, "deploy");
    cluster.run(5_000);
    x.partition = 0;
    cluster.run(EXCHANGES_MS);
    assert.deepEqual(namesHeard(node), ["deploy"]);
  });
}

/** A state with one event of Lamport time 1. */
/** @param leftMembers the only members that it lists */
function stateWith(
  name: string,
  ageMs: number | undefined,
  leftMembers: string[] = [],
): Uint8Array {
  const event = {
    name,
    payload: NO_BYTES,
    ...(ageMs !== undefined && { ageMs }),
  };
  return encodePushPull({
    ltime: 1n,
    eventLTime: 5n,
    queryLTime: 1n,
    leftMembers,
    statusLTimes: new Map(leftMembers.map((each) => [each, 0n])),
    events: [{ ltime: 1n, events: [event] }],
  });
}

Deno.test("an old event stays old, even if a member that got it late reports a small age", () => {
  const parts = new Parts();
  parts.core.oldEventFilter.met();
  mergeState(parts, stateWith("old", 0), true);
  parts.nowMs = 60_000;
  for (const name of ["old", "new"]) {
    mergeState(parts, stateWith(name, 1_000), undefined);
  }
  assert.deepEqual(parts.takeEvents(), ["user: new@1="]);
});

Deno.test("an age in a state that has waited through our pause makes no old event new", () => {
  const parts = new Parts();
  parts.core.oldEventFilter.met();
  mergeState(parts, stateWith("first", 0), true);
  parts.nowMs = 60_000;
  parts.inputWaitedMs = 55_000;
  for (const name of ["old", "new"]) {
    mergeState(parts, stateWith(name, 30_000), undefined);
  }
  assert.deepEqual(parts.takeEvents(), []);
  // The next states have not waited, and decide.
  parts.inputWaitedMs = 0;
  mergeState(parts, stateWith("old", 85_000), undefined);
  mergeState(parts, stateWith("new", 30_000), undefined);
  assert.deepEqual(parts.takeEvents(), ["user: new@1="]);
});

Deno.test("right after a restart, an age does not outweigh the snapshot", () => {
  const parts = new Parts({ replaysPast: true });
  parts.core.oldEventFilter.restored(5n);
  parts.core.oldEventFilter.started();
  parts.nowMs = 60_000;
  mergeState(parts, stateWith("ran", 51_000), undefined);
  mergeState(parts, stateWith("new", 49_000), undefined);
  assert.deepEqual(parts.takeEvents(), ["user: new@1="]);
});

Deno.test("a member invents no age for an event that came without one", () => {
  const parts = new Parts();
  mergeState(parts, stateWith("e", undefined), false);
  const told = parts.userEvents.groups().flatMap((group) =>
    group?.events ?? []
  );
  assert.deepEqual(told.map(({ ageMs }) => ageMs), [undefined]);
});

function restoredNothing() {
  return readSnapshot(NO_BYTES, { rejoinAfterLeave: false });
}

/** How a node comes back, and whether it has asked for all past events. */
const RETURNS: Readonly<
  Record<string, readonly [boolean, (all: Returning) => Node]>
> = {
  "rejoins by its snapshot": [false, ({ cluster, old }) => cluster.revive(old)],
  "is found by a member": [false, ({ cluster, old, peer }) => {
    const node = cluster.revive(old);
    cluster.join(peer, node, true);
    return node;
  }],
  "starts with replay": [
    true,
    ({ cluster, old }) => cluster.revive(old, { serf: { replaysPast: true } }),
  ],
  "joins with replay": [true, ({ cluster, old, peer }) => {
    const disk = new TextEncoder().encode("event-clock: 1\n");
    const node = cluster.revive(old, { disk });
    cluster.join(node, peer, false);
    return node;
  }],
};

interface Returning {
  readonly cluster: EngineCluster;
  readonly old: Node;
  readonly peer: Node;
}

for (const [way, [wantsAll, comeBack]] of Object.entries(RETURNS)) {
  const what = wantsAll ? "all missed events" : "no event older than a day";
  Deno.test(`a node that ${way} runs ${what}`, () => {
    const snapshot = { restored: restoredNothing() };
    const { cluster, nodes } = joined(["peer", "old"], { snapshot });
    const [peer, old] = nodes as [Node, Node];
    say(cluster, peer, "first");
    cluster.run(1_000);
    cluster.crash(old);
    cluster.run(60_000);
    say(cluster, peer, "reboot");
    cluster.run(2 * HOUR_MS);
    say(cluster, peer, "deploy");
    cluster.run(23 * HOUR_MS);
    const node = comeBack({ cluster, old, peer });
    cluster.run(EXCHANGES_MS);
    say(cluster, peer, "new");
    cluster.run(1_000);
    const missed = wantsAll ? ["reboot", "deploy"] : ["deploy"];
    assert.deepEqual(namesHeard(node), [...missed, "new"]);
    assert.equal(node.engine.lostEvents, 0);
  });
}

Deno.test("an event older than a day is logged once, and stays old without its age", () => {
  const restored = readSnapshot(new TextEncoder().encode("alive: a b\n"), {
    rejoinAfterLeave: false,
  });
  const parts = new Parts({ snapshot: { restored } });
  parts.core.oldEventFilter.met();
  // The largest age that a state can have, 49 days.
  for (const ageMs of [0xffff_ffff, 0xffff_ffff, undefined]) {
    mergeState(parts, stateWith("reboot", ageMs), undefined);
  }
  assert.deepEqual(parts.takeEvents(), []);
  assert.deepEqual(parts.takeLog(), [
    '[WARN] serf: Skipping the missed user event "reboot": it is older than a day',
  ]);
});

for (
  const [offMs, ageMs, count] of [
    [HOUR_MS, undefined, 1],
    [48 * HOUR_MS, HOUR_MS, 1],
    [48 * HOUR_MS, undefined, 0],
  ] as const
) {
  Deno.test(`a node that left ${offMs} ms ago runs ${count} missed events of the age ${ageMs}`, () => {
    const text = `${ownerLine(SELF)}\nalive: a b\n# ran: 1\nleave\n`;
    const restored = readSnapshot(new TextEncoder().encode(text), {
      rejoinAfterLeave: true,
    });
    const parts = new Parts({ snapshot: { restored } });
    Object.assign(parts.core.dependencies, { wallMs: () => offMs });
    parts.core.oldEventFilter.met();
    mergeState(parts, stateWith("deploy", ageMs, [SELF]), true);
    assert.equal(parts.takeEvents().length, count);
  });
}
