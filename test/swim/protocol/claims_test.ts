/** What becomes of claims about members, each shown on a few engines in virtual time. */

import assert from "node:assert/strict";
import { encodeCompound } from "../../../lib/wire/compound.ts";
import {
  type Alive,
  encodeMessage,
  MessageType,
} from "../../../lib/wire/messages.ts";
import { Claims } from "../../../lib/swim/protocol/claims.ts";
import { PushPullRules } from "../../../lib/swim/protocol/push_pull.ts";
import { suspicionTimeoutMs } from "../../../lib/swim/protocol/suspicion.ts";
import { aliveOf, Arena, coreOf, feed, type Node } from "../arena.ts";

Deno.test("confirmations by others shorten a suspicion", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b", "c", "d", "e", "f"]) as [Node];
  arena.block = () => true;
  const startedMs = arena.nowMs;
  for (const from of ["x", "y", "z"]) {
    feed(arena, a, { kind: "suspect", incarnation: 1, node: "b", from });
  }
  arena.runUntil(() => a.stateOf("b") === "dead", 60_000);
  const shortestMs = suspicionTimeoutMs(4, 6, 1_000);
  assert.equal(arena.nowMs - startedMs, shortestMs);
});

Deno.test("a suspicion of a newer incarnation starts anew", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b", "c", "d", "e", "f"]) as [Node];
  arena.block = () => true;
  const suspect = (incarnation: number, from: string) =>
    feed(arena, a, { kind: "suspect", incarnation, node: "b", from });
  suspect(1, "c");
  arena.advance(suspicionTimeoutMs(4, 6, 1_000) + 500);
  suspect(2, "d");
  suspect(2, "e");
  suspect(2, "f");
  assert.equal(a.stateOf("b"), "suspect", "old accusers do not count");
  arena.advance(suspicionTimeoutMs(4, 6, 1_000) - 1);
  assert.equal(a.stateOf("b"), "suspect");
  arena.advance(2);
  assert.equal(a.stateOf("b"), "dead");
});

Deno.test("a member that passes on a refuted accusation is shown the proof", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  feed(arena, b, { kind: "suspect", incarnation: 1, node: "b", from: "x" });
  arena.runUntil(() => a.engine.member("b")?.incarnation === 2, 5_000);
  arena.runUntil(() => b.engine.queueDepth === 0, 5_000);
  const answersTo = (from: string) => {
    const accusation = encodeMessage({
      kind: "dead",
      incarnation: 1,
      node: "b",
      from: "x",
    });
    const both = encodeCompound([accusation, accusation]);
    b.engine.handlePacket(from, both);
    return b.engine.drain().filter((output) => output.kind === "packet");
  };
  const [packet, ...more] = answersTo(a.address);
  assert.equal(packet?.to, a.address);
  assert.equal(packet.bytes[0], MessageType.alive);
  assert.deepEqual(more, [], "once for each packet");
  assert.deepEqual(answersTo("10.9.9.9:7946"), [], "a stranger");
});

/** Time after which a suspect may be called dead by others, ms. */
const REFUTATION_MS = 250;

Deno.test("a member that others call dead has time to refute before we believe it", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b", "c"]) as [Node];
  feed(arena, a, { kind: "dead", incarnation: 1, node: "b", from: "x" });
  assert.equal(a.stateOf("b"), "suspect");
  arena.runUntil(() => a.stateOf("b") === "alive", REFUTATION_MS);
  arena.advance(10_000);
  assert.ok(!a.story.includes("memberLeave b"));
});

Deno.test("a member that does not refute is dead as soon as others say so, and joins again later", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b", "c"]) as [Node, Node];
  arena.block = ({ from, to }) => from === b.address || to === b.address;
  const dead = { kind: "dead", incarnation: 1, node: "b", from: "x" } as const;
  feed(arena, a, dead);
  arena.advance(REFUTATION_MS - 1);
  feed(arena, a, dead);
  assert.equal(a.stateOf("b"), "suspect");
  arena.advance(1);
  assert.equal(a.stateOf("b"), "dead");
  arena.block = () => false;
  arena.runUntil(() => a.stateOf("b") === "alive", 5_000);
  assert.deepEqual(a.story.filter((line) => line.endsWith("b")), [
    "memberJoin b",
    "memberLeave b",
    "memberJoin b",
  ]);
});

Deno.test("an incarnation far ahead is refused, and nothing changes", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  for (const node of ["a", "b"]) {
    for (const incarnation of [2 ** 31 + 1_026, 2 ** 32 - 1]) {
      feed(arena, a, { kind: "suspect", incarnation, node, from: "x" });
      feed(arena, a, { kind: "dead", incarnation, node, from: "x" });
    }
  }
  feed(arena, a, aliveOf("b", 2 ** 31 + 1_026, [10, 0, 0, 2]));
  feed(arena, a, aliveOf("new", 2 ** 32 - 1, [10, 0, 0, 99]));
  assert.equal(a.engine.metrics.incarnationsRefused.value, 10);
  assert.equal(a.engine.local?.incarnation, 1);
  assert.equal(a.engine.member("b")?.incarnation, 1);
  assert.equal(a.engine.member("new"), undefined);
  // Below that, and a little above what is known, it is believed.
  feed(arena, b, {
    kind: "suspect",
    incarnation: 2 ** 31 - 1,
    node: "b",
    from: "x",
  });
  feed(arena, b, {
    kind: "suspect",
    incarnation: 2 ** 31 + 1_024,
    node: "b",
    from: "x",
  });
  assert.equal(b.engine.local?.incarnation, 2 ** 31 + 1_025);
});

Deno.test("Claims.suspect() and the last incarnation: nothing is newer", () => {
  const { core } = coreOf("host");
  const claims = new Claims(core);
  const last = 2 ** 32 - 1;
  const accuse = (incarnation: number) =>
    claims.suspect({ kind: "suspect", incarnation, node: "host", from: "x" });
  claims.announce();
  accuse(6);
  assert.equal(core.incarnation, 7);
  accuse(last);
  assert.equal(
    core.incarnation,
    7,
    "those who do not believe it know us by ours",
  );
  accuse(last - 1);
  assert.equal(core.incarnation, last);
  accuse(last);
  assert.equal(core.incarnation, 1, "never 0, of which nobody is made");
  assert.equal(core.self?.incarnation, 1);
  core.raiseIncarnation(last - 1);
  claims.announce();
  assert.equal(core.incarnation, 1);
});

Deno.test("a push/pull that we began is believed, whatever its incarnations", () => {
  const { core } = coreOf("a");
  const claims = new Claims(core);
  claims.announce();
  const node = {
    ...aliveOf("b", 1, [10, 0, 0, 2]).node,
    vsn: core.describeSelf().vsn,
  };
  const state = { node, incarnation: 2 ** 31 + 5_000, state: "alive" } as const;
  const exchange = {
    kind: "pushPull",
    join: false,
    states: [state],
    userState: new Uint8Array(0),
  } as const;
  const pushPulls = new PushPullRules(core, claims);
  core.tasks.start(pushPulls.merge(exchange));
  assert.equal(core.members.get("b"), undefined);
  core.tasks.start(
    pushPulls.merge(exchange, {
      address: "10.9.9.9:7946",
      isSingleJoin: false,
    }),
  );
  assert.equal(core.members.get("b")?.incarnation, state.incarnation);
});

Deno.test("a name at another address is a conflict while its owner lives", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node];
  feed(arena, a, aliveOf("b", 9, [10, 0, 0, 99]));
  assert.equal(a.engine.member("b")?.address, "10.0.0.2:7946");
  assert.equal(a.story.at(-1), "conflict");
});

Deno.test("a name may be taken over from a member that left, at any incarnation", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  b.engine.leave(5_000);
  arena.perform(b);
  arena.runUntil(() => a.stateOf("b") === "left", 5_000);
  arena.crash(b);
  feed(arena, a, aliveOf("b", 1, [10, 0, 0, 99]));
  assert.equal(a.engine.member("b")?.address, "10.0.0.99:7946");
  assert.equal(a.stateOf("b"), "alive");
});

Deno.test("both spellings of an IPv4 address are one address", () => {
  const arena = new Arena();
  const a = arena.add("a");
  feed(arena, a, aliveOf("b", 1, [10, 0, 0, 2]));
  feed(
    arena,
    a,
    aliveOf("b", 2, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 2]),
  );
  assert.equal(a.engine.member("b")?.incarnation, 2);
  assert.ok(!a.story.includes("conflict"));
});

Deno.test("alive messages that make no sense change nothing", () => {
  const arena = new Arena();
  const a = arena.add("a");
  const good = aliveOf("b", 1, [10, 0, 0, 2]);
  const bad: Partial<Alive["node"]>[] = [
    { addr: new Uint8Array(3) },
    { addr: new Uint8Array(0) },
    { vsn: Uint8Array.of(1, 5, 2) },
    { vsn: Uint8Array.of(0, 5, 2, 2, 5, 5) },
    { vsn: Uint8Array.of(5, 1, 2, 2, 5, 5) },
    { meta: new Uint8Array(513) },
    { name: "n".repeat(513) },
  ];
  for (const change of bad) {
    feed(arena, a, { ...good, node: { ...good.node, ...change } });
  }
  feed(arena, a, { ...good, incarnation: 0 });
  assert.equal(a.engine.members().length, 1);
  assert.equal(a.engine.metrics.refused.value, bad.length);
  feed(arena, a, good);
  assert.equal(a.engine.members().length, 2);
});

Deno.test("the member table stops at membersMax", () => {
  const arena = new Arena();
  const a = arena.add("a", { membersMax: 3 });
  for (let i = 0; i < 10; i++) {
    feed(arena, a, aliveOf(`n${i}`, 1, [10, 0, 1, i]));
  }
  assert.equal(a.engine.members().length, 3);
  assert.ok(
    a.logs.some((line) => line.includes("the member table is full (3)")),
  );
});

Deno.test("the long dead are forgotten within one probe interval per member", () => {
  const count = 40;
  const arena = new Arena();
  const nodes = arena.cluster(Array.from({ length: count }, (_, i) => `n${i}`));
  const [crashed, ...others] = nodes as [Node, ...Node[]];
  const { gossipToTheDeadMs, probeIntervalMs } = crashed.config.profile;
  // So that the member is not dead for long enough when the first round ends.
  arena.advance(25_000);
  arena.crash(crashed);
  arena.runUntil(
    () => others.every((node) => node.stateOf("n0") === "dead"),
    60_000,
  );
  arena.advance(gossipToTheDeadMs + count * probeIntervalMs);
  const unaware = others.filter((node) => node.stateOf("n0") !== undefined);
  assert.deepEqual(unaware.map(({ name }) => name), []);
});

Deno.test("a flood of accusations is no flood of log lines", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node];
  a.logs.length = 0;
  const { node } = aliveOf("a", 1, [10, 0, 0, 1]);
  for (let i = 1; i <= 300; i++) {
    const about = { incarnation: 3 * i, node: "a", from: "x" };
    feed(arena, a, { kind: "suspect", ...about });
    feed(arena, a, { kind: "dead", ...about, incarnation: 3 * i + 1 });
    const incarnation = 3 * i + 2;
    const meta = Uint8Array.of(i);
    feed(arena, a, { kind: "alive", incarnation, node: { ...node, meta } });
  }
  assert.equal(a.engine.local?.incarnation, 903, "each is refuted");
  const lines = a.logs.filter((line) => line.includes("Refuting"));
  assert.equal(lines.length, 10);
  assert.equal(a.engine.metrics.refused.value, 0);
});

Deno.test("a member that returns through a newcomer is soon believed by all", () => {
  for (const how of ["left", "dead"] as const) {
    const arena = new Arena();
    const nodes = arena.cluster(["a", "b", "c", "d"]);
    const [a, b, ...others] = nodes as [Node, Node, ...Node[]];
    if (how === "left") {
      b.engine.leave(5_000);
      arena.perform(b);
      arena.advance(1_000);
    }
    arena.crash(b);
    arena.runUntil(() => a.stateOf("b") === how, 60_000);
    const newcomer = arena.add("e", { ip: "10.0.0.5" });
    newcomer.engine.join([{ address: a.address }]);
    arena.perform(newcomer);
    arena.advance(100);
    const again = arena.add("b", { ip: "10.0.0.2" });
    again.engine.join([{ address: newcomer.address }]);
    arena.perform(again);
    const all = [a, newcomer, ...others];
    arena.runUntil(
      () => all.every((node) => node.stateOf("b") === "alive"),
      1_000,
    );
  }
});

Deno.test("a member that returns at the same time as another is not taken for gone", () => {
  const arena = new Arena();
  const nodes = arena.cluster(["a", "b", "c", "d", "e"]);
  const [a, b, c, ...others] = nodes as [Node, Node, Node, ...Node[]];
  for (const node of [b, c]) {
    node.engine.leave(5_000);
    arena.perform(node);
    arena.advance(1_000);
    arena.crash(node);
  }
  const [d, e] = [b, c].map(({ name, address }) =>
    arena.add(name, { ip: address.replace(/:.*/, "") })
  ) as [Node, Node];
  // The first one hears that the second has left just after that one has joined it.
  for (const [node, { address }] of [[d, a], [e, d]] as const) {
    node.engine.join([{ address }]);
    arena.perform(node);
  }
  const all = [a, d, e, ...others];
  arena.runUntil(
    () => all.every((node) => node.engine.liveCount === all.length),
    1_000,
  );
});
