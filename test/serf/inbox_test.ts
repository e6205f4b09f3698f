import assert from "node:assert/strict";
import { Inbox } from "../../lib/serf/inbox.ts";
import type { SwimEngine } from "../../lib/swim/engine.ts";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  type SerfMessage,
} from "../../lib/wire/serf_messages.ts";
import {
  bodyOf,
  nodeOf,
  Parts,
  SELF,
  takeOptions,
} from "../tools/serf/parts.ts";

const NO_BYTES = new Uint8Array(0);

/** An inbox, and what it asked the SWIM layer to send. */
class Bench extends Parts {
  readonly sent: [string, Uint8Array][] = [];
  /** Whose state was asked for, since what it said cannot be right. */
  readonly doubted: string[] = [];
  readonly inbox: Inbox;

  /** @param others the members that it knows */
  constructor(others: readonly string[] = ["other"]) {
    super();
    const swim: Pick<
      SwimEngine,
      | "sendUserMessage"
      | "mayReply"
      | "wantPushPull"
      | "sidesOf"
      | "hasGossipTargets"
    > = {
      hasGossipTargets: others.length > 0,
      sidesOf: () => 0,
      mayReply: (kind) => !this.refusedReplies.has(kind),
      wantPushPull: (_, address = "") => this.doubted.push(address),
      sendUserMessage: (address, body) => this.sent.push([address, body]),
    };
    const { core, queries, intents } = this;
    Object.assign(core, { swim });
    this.inbox = new Inbox(core, queries, intents);
    for (const name of [SELF, ...others]) this.memberTable.joined(nodeOf(name));
    this.takeEvents();
    this.takeLog();
  }

  handle(message: SerfMessage): Uint8Array {
    const body = encodeSerfMessage(message);
    this.inbox.handle(body);
    return body;
  }

  queued(): Uint8Array[] {
    const { queues } = this;
    return [
      ...queues.takeUrgent(takeOptions(10_000)),
      ...queues.take(takeOptions(10_000)),
    ]
      .map(bodyOf);
  }
}

const JOIN: SerfMessage = { kind: "join", ltime: 5n, node: "b" };
const LEAVE: SerfMessage = {
  kind: "leave",
  ltime: 5n,
  node: "b",
  prune: false,
};
const EVENT: SerfMessage = {
  kind: "userEvent",
  ltime: 5n,
  name: "deploy",
  payload: Uint8Array.of(1),
  coalesce: true,
};

Deno.test("Inbox passes on a copy of a new message, but not a known one", () => {
  for (const message of [JOIN, LEAVE, EVENT]) {
    const bench = new Bench();
    const body = bench.handle(message);
    const original = body.slice();
    body.fill(0);
    assert.deepEqual(bench.queued(), [original]);
    bench.inbox.handle(original);
    assert.equal(bench.queued().length, 1, "it is still the first one");
    assert.equal(bench.queues.depth("Intent") + bench.queues.depth("Event"), 1);
  }
});

Deno.test("Inbox keeps nothing for members that come later, while it knows none", () => {
  const bench = new Bench([]);
  for (const message of [JOIN, EVENT]) bench.handle(message);
  assert.deepEqual(bench.queued(), []);
  assert.deepEqual(bench.takeEvents().length, 1, "it has heard the event");
});

Deno.test("Inbox passes on a leave before everything else", () => {
  const bench = new Bench();
  const leave = { ...LEAVE, ltime: 6n } as SerfMessage;
  for (const message of [EVENT, JOIN, leave]) bench.handle(message);
  const urgent = bench.queues.takeUrgent(takeOptions(1_000));
  assert.deepEqual(
    urgent.map((bytes) => decodeSerfMessage(bodyOf(bytes))),
    [leave],
  );
});

Deno.test("Inbox refutes a leave intent about ourselves and does not pass it on", () => {
  const bench = new Bench();
  bench.handle({ kind: "leave", ltime: 40n, node: SELF, prune: false });
  const refutation = encodeSerfMessage({
    kind: "join",
    ltime: 41n,
    node: SELF,
  });
  assert.deepEqual(bench.queued(), [], "a signal may be on its way");
  assert.deepEqual(bench.core.deadlines.nextMs(), 100);
  bench.nowMs = 100;
  bench.core.handleDue();
  assert.deepEqual(bench.queued(), [refutation]);
});

Deno.test("Inbox relays only answers, and no more than the budgets allow", () => {
  const bench = new Bench();
  const relay = (first: number) =>
    bench.handle({
      kind: "relay",
      dest: { addr: Uint8Array.of(10, 0, 0, 9), port: 7946, zone: "" },
      destName: "asker",
      body: Uint8Array.of(first, 0x80),
    });
  // A user event, a relayed message, and an answer.
  for (const type of [3, 9, 5]) relay(type);
  assert.equal(bench.sent.length, 1);
  bench.refusedReplies.add("forwards");
  relay(5);
  assert.equal(bench.sent.length, 1);
  const start = "[WARN] serf: Not forwarding message to 10.0.0.9:7946: ";
  assert.deepEqual(
    bench.takeLog().filter((line) => line.startsWith("[WARN]")),
    [
      `${start}not a query response`,
      `${start}not a query response`,
      `${start}rate limit exceeded`,
    ],
  );
});

Deno.test("Inbox drops what it cannot decode, and logs it at the right level", () => {
  const bench = new Bench();
  bench.inbox.handle(NO_BYTES);
  assert.deepEqual(bench.takeLog(), []);
  for (const body of [[2, 0x80], [6], [200, 1], [0, 0xc1], [3], [9, 0xa1]]) {
    bench.inbox.handle(Uint8Array.from(body));
  }
  const log = bench.takeLog().map((line) =>
    line.replace(/message: .*/, "message")
  );
  assert.deepEqual(log.slice(0, 5), [
    "[WARN] serf: Received message of unknown type: 2",
    "[WARN] serf: Received message of unknown type: 6",
    "[WARN] serf: Received message of unknown type: 200",
    "[ERR] serf: Error decoding leave message",
    "[ERR] serf: Error decoding user event message",
  ]);
  assert.match(log[5] ?? "", /^\[ERR\] serf: Error decoding relay header: /);
  assert.deepEqual(bench.queued(), []);
  assert.equal(bench.core.metrics.refused.value, 6);
});
