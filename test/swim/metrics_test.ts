/**
 * Checks that each metric of the SWIM layer counts what it says and nothing else.
 *
 * Each situation lists everything that it changes in the metrics of node `a`, in the
 * notation of `metric_changes.ts`.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { PROFILES, type SwimConfig } from "../../lib/swim/config.ts";
import { SWIM_LIMITS } from "../../lib/swim/limits.ts";
import { SWIM_METRICS } from "../../lib/swim/metrics.ts";
import { encodeCompound } from "../../lib/wire/compound.ts";
import { Keyring } from "../../lib/wire/keyring.ts";
import {
  type Alive,
  encodeMessage,
  type Message,
  MessageType,
  type Ping,
} from "../../lib/wire/messages.ts";
import { encodeStreamMessage } from "../../lib/wire/stream_body.ts";
import { ChangeWatch, unmentioned } from "../kit/metric_changes.ts";
import { aliveOf, Arena, feed, type Node } from "./arena.ts";

const PREFIX = "memberlist.";
const UNKNOWN_PEER = "10.9.9.9:7946";
const KEY = new Uint8Array(16);
const FULL_REPLIES = SWIM_LIMITS.fullReplies.perDestination.burst;

/** A claim that member `m${i}` is alive, which no node has. */
function member(i: number, incarnation = 1, ip = [10, 0, 1, i]): Alive {
  const claim = aliveOf(`m${i}`, incarnation, ip);
  const vsn = Uint8Array.of(1, 5, 2, 0, 0, 0);
  return { ...claim, node: { ...claim.node, vsn } };
}

function pingOf(seqNo: number): Ping {
  const source = { sourceAddr: EMPTY_BYTES, sourcePort: 0, sourceNode: "" };
  return { kind: "ping", seqNo, node: "", ...source };
}

/** Node `a`, and what happens to it. Methods that prepare it restart the watch. */
class Stage {
  readonly arena = new Arena();
  readonly a: Node;
  readonly watch: ChangeWatch;

  constructor(config: Partial<SwimConfig> = {}) {
    this.a = this.arena.add("a", config);
    this.watch = new ChangeWatch(this.a.metrics, PREFIX);
  }

  /** Tells `a` of members `m0`, `m1` and so on. */
  know(count: number): this {
    for (let i = 0; i < count; i++) this.hear(member(i));
    this.watch.restart();
    return this;
  }

  /** Adds nodes that join `a`, and waits until they are quiet. */
  joinedBy(...names: string[]): this {
    const { a, arena } = this;
    for (const name of names) this.join(arena.add(name), a.address);
    // Half a millisecond away from the instants at which something happens.
    arena.advance(10_000.5);
    this.watch.restart();
    return this;
  }

  /** Cuts `a` off and waits for the end of the probe that is running. */
  cutOff(): this {
    const { a, arena } = this;
    arena.block = ({ from, to }) => from === a.address || to === a.address;
    this.awaitProbe();
    this.watch.restart();
    return this;
  }

  awaitProbe(): void {
    const { probeNode } = this.a.engine.metrics;
    const { count } = probeNode;
    this.arena.runUntil(() => probeNode.count > count, 5_000);
  }

  awaitState(name: string, state: string): void {
    this.arena.runUntil(() => this.a.stateOf(name) === state, 120_000);
  }

  hear(message: Message): this {
    feed(this.arena, this.a, message);
    return this;
  }

  accuse(kind: "suspect" | "dead", node: string, from: string): this {
    return this.hear({ kind, node, from, incarnation: 1 });
  }

  /** Suspects a member for so long that its death will be believed. */
  doubt(node: string): this {
    this.accuse("suspect", node, "x").arena.advance(250);
    this.watch.restart();
    return this;
  }

  packet(bytes: Uint8Array): void {
    this.a.engine.handlePacket(UNKNOWN_PEER, bytes);
  }

  join(node: Node, address: string): void {
    node.engine.join([{ address }]);
    this.arena.perform(node);
  }
}

const IN = "packets.received udp.received+";
const OUT = "packets.sent udp.sent+";
const MANY_OUT = "packets.sent+ udp.sent+ gossip+";
const PROBING = `${MANY_OUT} probe.indirect+ probeNode+ probe.failed+
  degraded.probe+ health.score+`;
const EXCHANGE = "tcp.sent+ tcp.received+ size.local+ size.remote";

type Situation = readonly [
  what: string,
  changes: string,
  act: (stage: Stage) => void,
  config?: Partial<SwimConfig>,
];

const SITUATIONS: readonly Situation[] = [
  ["a new member", `${IN} msg.alive`, (s) => s.hear(member(0))],
  ["a suspicion", `${IN} msg.suspect verification.started`, (s) => {
    s.know(1).accuse("suspect", "m0", "x");
  }],
  [
    "a suspicion of a live member",
    `packets.received+ udp.received+ ${MANY_OUT} tcp.sent+ tcp.received+
      probe.rtt probeNode msg.suspect msg.alive suspicion.refuted verification.started
      verification.answered`,
    (s) => {
      // With an open watch connection, there would be nothing to verify.
      s.joinedBy("b").arena.resetStreams();
      s.arena.advance(1_000);
      s.watch.restart();
      s.accuse("suspect", "b", "x").arena.advance(4);
    },
  ],
  [
    "a suspicion of a member that does not answer a dial",
    `${IN} ${MANY_OUT} msg.suspect verification.started verification.unclear`,
    (s) => {
      s.arena.block = () => true;
      s.know(1).accuse("suspect", "m0", "x").arena.advance(1_000);
    },
    { profile: { ...PROFILES.lan, probeIntervalMs: 60_000 } },
  ],
  [
    "a suspicion of a member whose machine refuses dials",
    `${IN} ${MANY_OUT} msg.suspect verification.started
      verification.confirmed crash.evidence`,
    (s) => {
      // Without a closed watch connection, refusals confirm the suspicion, and no more.
      s.know(2).accuse("suspect", "m0", "m1").arena.advance(6_000);
    },
    // No probe and no suspicion ends before that.
    { profile: { ...PROFILES.lan, probeIntervalMs: 60_000 } },
  ],
  [
    "the crash of one member of three",
    `packets.received+ udp.received+ ${MANY_OUT} line.closed=2
      msg.suspect msg.dead crash.evidence crash.declared`,
    (s) => {
      const { arena } = s.joinedBy("b");
      const c = arena.add("c");
      s.join(c, s.a.address);
      arena.advance(11_300);
      s.watch.restart();
      arena.crash(c);
      s.awaitState("c", "dead");
    },
  ],
  ["a confirmed suspicion", `${IN} suspicion.confirmed`, (s) => {
    s.know(4).accuse("suspect", "m0", "x").watch.restart();
    s.accuse("suspect", "m0", "y");
  }],
  ["a refuted suspicion", `${IN} msg.alive suspicion.refuted`, (s) => {
    s.know(1).accuse("suspect", "m0", "x").watch.restart();
    s.hear(member(0, 2));
  }],
  ["a death", `${IN} msg.dead`, (s) => {
    s.know(1).doubt("m0").accuse("dead", "m0", "x");
  }],
  ["a suspicion of ourselves", `${IN} refuted health.score`, (s) => {
    s.accuse("suspect", "a", "x");
  }],
  ["a name at another address", `${IN} conflict refused`, (s) => {
    s.know(1).hear(member(0, 2, [10, 0, 1, 99]));
  }],
  [
    "several pings in one packet",
    `${IN} ${OUT} reply.refused=2 refused=2`,
    (s) => {
      const ping = encodeMessage(pingOf(1));
      s.packet(encodeCompound([ping, ping, ping]));
    },
  ],
  [
    "more pings than get a full reply",
    `packets.received=${FULL_REPLIES + 3} udp.received+
      packets.sent=${FULL_REPLIES + 3} udp.sent+ reply.shortened=3`,
    (s) => {
      for (let i = 0; i < FULL_REPLIES + 3; i++) s.hear(pingOf(i));
    },
  ],
  [
    "an unknown message type",
    "packets.received udp.received=3 refused",
    (s) => {
      s.packet(Uint8Array.of(200, 1, 2));
    },
  ],
  ["an impossible incarnation", `${IN} refused incarnation_refused`, (s) => {
    const incarnation = 2 ** 32 - 1;
    s.hear({ kind: "suspect", node: "a", from: "x", incarnation });
  }],
  [
    "plain packets to a node with a key",
    `packets.received=2 udp.received=120 packets.refused=2 decrypt.failed=2
      refused=2`,
    (s) => {
      for (const type of [MessageType.compound, MessageType.alive]) {
        s.packet(new Uint8Array(60).fill(type));
      }
    },
    { keyring: new Keyring([KEY]) },
  ],
  [
    "a plain stream to a node with a key, which answers with an error",
    "tcp.accept tcp.received=2 tcp.sent+ tcp.refused decrypt.failed refused",
    ({ a }) => {
      const id = a.engine.handleStreamOpened(UNKNOWN_PEER);
      const bytes = Uint8Array.of(MessageType.pushPull, 0x80);
      a.engine.handleStreamData(id, bytes);
    },
    { keyring: new Keyring([KEY]) },
  ],
  ["a silent stream", "tcp.accept tcp.refused refused", ({ a, arena }) => {
    a.engine.handleStreamOpened(UNKNOWN_PEER);
    arena.advance(30_000);
  }],
  [
    "a failed probe with one helper",
    `${MANY_OUT} degraded.probe probe.indirect probeNode probe.failed
      msg.suspect health.score=3 silence.found`,
    (s) => s.joinedBy("b", "c", "d").cutOff().awaitProbe(),
  ],
  [
    "a suspicion that expires with too few confirmations",
    // We also suspect it, but two more accusers are expected.
    `${PROBING} msg.suspect+ suspicion.confirmed suspicion.expired msg.dead
      degraded.timeout`,
    (s) => {
      s.know(4).a.engine.handleTimeout();
      s.accuse("suspect", "m0", "x").watch.restart();
      s.awaitState("m0", "dead");
    },
    { crashEvidence: false },
  ],
  [
    "a join of ours",
    // Both nodes also gossip their announcements, which had no receiver before.
    `${EXCHANGE} packets.received=2 udp.received+ packets.sent=2 udp.sent+ tcp.connect pushPullNode node.instances.alive
      msg.alive gossip=2`,
    (s) => {
      s.join(s.a, s.arena.add("b").address);
      s.arena.runUntil(() => s.a.stateOf("b") === "alive", 5);
    },
  ],
  [
    "a join to us, while we know members in every state",
    `${EXCHANGE} tcp.accept node.instances.alive=3 node.instances.suspect=2
      node.instances.dead node.instances.left=2 msg.alive gossip
      packets.sent+ udp.sent+`,
    (s) => {
      s.know(7).doubt("m0").accuse("dead", "m0", "x");
      s.accuse("dead", "m1", "m1").accuse("dead", "m2", "m2");
      s.accuse("suspect", "m3", "x").accuse("suspect", "m4", "x");
      s.watch.restart();
      s.join(s.arena.add("b"), s.a.address);
      s.arena.runUntil(() => s.a.stateOf("b") === "alive", 10);
    },
  ],
  [
    "more suspicions of one member than we may check",
    "packets.received+ udp.received+ packets.sent+ udp.sent+ msg.suspect=4 silence.refused verification.started",
    (s) => {
      s.know(4);
      s.a.engine.watchReachability();
      for (const incarnation of [1, 2, 3, 4]) {
        s.hear({ kind: "suspect", incarnation, node: "m0", from: "x" });
      }
    },
  ],
  [
    "a silent machine that we find",
    `${MANY_OUT} packets.received+ udp.received+ probe.indirect silence.found
      silence.unreachable msg.suspect probe.failed probe.rtt probeNode=2`,
    (s) => {
      const { a, arena } = s.joinedBy("b", "c");
      a.engine.watchReachability();
      const { address = "" } = a.engine.member("c") ?? {};
      arena.block = ({ from, to }) => from === address || to === address;
      arena.runUntil(() => a.engine.isUnreachable("c"), 3_000);
    },
  ],
  ["a failed join", "pushPull.failed pushPullNode", (s) => {
    s.join(s.a, "10.0.0.77:7946");
    s.arena.advance(100);
  }],
  [
    "a broadcast of the layer above",
    "gossip packets.sent udp.sent=7",
    (s) => {
      const { a, arena } = s.joinedBy("b");
      a.broadcasts.push(Uint8Array.of(MessageType.user, 42));
      a.engine.wakeGossip();
      arena.advance(0);
    },
  ],
  ["a sample of the queue", "queue.broadcasts", ({ a }) => {
    a.engine.sampleQueue();
  }],
];

for (const [what, changes, act, config] of SITUATIONS) {
  Deno.test(`SWIM_METRICS after ${what}`, () => {
    const stage = new Stage(config);
    act(stage);
    stage.watch.expect(changes);
  });
}

Deno.test("SWIM_METRICS are all in the table of situations", () => {
  const changes = SITUATIONS.map(([, changes]) => changes);
  const { definitions } = SWIM_METRICS;
  assert.deepEqual(unmentioned(definitions, PREFIX, changes), []);
});

Deno.test("SWIM_METRICS have the right values", () => {
  const arena = new Arena();
  const names = ["a", "b"];
  const nodes = arena.cluster(names, { crashEvidence: false });
  const [a, b] = nodes as [Node, Node];
  // Long enough for periodic push/pulls.
  arena.advance(90_000.5);
  const { metrics } = a.engine;
  // Two hops of one millisecond each.
  assert.deepEqual([metrics.probeRtt.min, metrics.probeRtt.max], [2, 2]);
  assert.deepEqual([metrics.probeNode.min, metrics.probeNode.max], [2, 2]);
  // Three hops: the dial, the state there, the state back.
  assert.equal(b.engine.metrics.pushPullNode.min, 3);
  // Without watch connections, the streams carried only states.
  assert.equal(metrics.sizeRemote.sum, metrics.tcpReceived.value);
  const state = encodeStreamMessage({
    kind: "pushPull",
    join: false,
    states: a.engine.members(),
    userState: EMPTY_BYTES,
  });
  assert.equal(metrics.sizeLocal.value, state.length);
  assert.equal(metrics.udpReceived.value, b.engine.metrics.udpSent.value);
  assert.equal(metrics.tcpReceived.value, b.engine.metrics.tcpSent.value);
  a.engine.sampleQueue();
  assert.equal(metrics.queueBroadcasts.last, a.engine.queueDepth);
  const packet = encodeMessage(member(0));
  const before = metrics.udpReceived.value;
  a.engine.handlePacket(UNKNOWN_PEER, packet);
  assert.equal(metrics.udpReceived.value - before, packet.length);
});

Deno.test("the metric of the health score follows the score", () => {
  const { a, arena } = new Stage().joinedBy("b", "c").cutOff();
  assert.equal(a.engine.metrics.healthScore.value, a.engine.healthScore);
  assert.ok(a.engine.healthScore > 0);
  arena.block = () => false;
  arena.runUntil(() => a.engine.healthScore === 0, 120_000);
  assert.equal(a.engine.metrics.healthScore.value, 0);
});
