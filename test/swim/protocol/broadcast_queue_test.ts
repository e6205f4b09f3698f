/**
 * The queue against the recorded behaviour of memberlist's own queue
 * (`test/vectors/memberlist.json`, group `queue`), and its own promises.
 */

import assert from "node:assert/strict";
import {
  Backlog,
  BroadcastQueue,
  keyOfMessage,
  retransmitLimit,
  type TakeOptions,
} from "../../../lib/swim/protocol/broadcast_queue.ts";
import { ImplicitAcks } from "../../../lib/swim/eager_push/implicit_acks.ts";
import {
  BOTH_SIDES,
  LEGACY_PEERS,
  type RingSides,
} from "../../../lib/swim/ring/hash_ring.ts";
import { COMPOUND_PART_BYTES } from "../../../lib/wire/compound.ts";
import { vectorsOf } from "../vectors.ts";

/** A packet for one member. */
function takeOptions(roomBytes: number, members: number): TakeOptions {
  return { which: "any", roomBytes, copies: 1, members };
}

interface Operation {
  readonly op: "queue" | "get" | "prune";
  readonly id?: string;
  readonly kind?: "named" | "unique" | "plain";
  readonly name?: string;
  readonly invalidation_group?: string;
  readonly size?: number;
  readonly overhead?: number;
  readonly limit?: number;
  readonly retain?: number;
  readonly expect_ids?: readonly string[];
  readonly expect_finished: readonly string[];
  readonly expect_queued: number;
}

interface QueueVector {
  readonly name: string;
  readonly num_nodes: number;
  readonly retransmit_mult: number;
  readonly ops: readonly Operation[];
}

/** A defect of HashiCorp's Serf that we do not have. */
const DEFECT = "queue-id-reuse-loses-message";

for (const vector of vectorsOf<QueueVector>("queue")) {
  if (vector.name === DEFECT) continue;
  Deno.test(`BroadcastQueue follows ${vector.name}`, () => {
    const queue = new BroadcastQueue<number>({
      retransmitMult: vector.retransmit_mult,
      depthMax: 1_000,
    });
    const overheads = vector.ops.flatMap(({ overhead }) => overhead ?? []);
    const extraBytes = (overheads[0] ?? 0) - COMPOUND_PART_BYTES;
    assert.ok(overheads.every((bytes) => bytes === overheads[0]));
    const ids: string[] = [];
    const idOfBytes = new Map<Uint8Array, string>();
    for (const [step, operation] of vector.ops.entries()) {
      if (operation.op === "queue") {
        // What a message costs in a packet is fixed here; the rest makes it longer.
        const bytes = new Uint8Array((operation.size ?? 0) + extraBytes);
        const token = ids.push(operation.id ?? "") - 1;
        idOfBytes.set(bytes, operation.id ?? "");
        // Plain broadcasts of one group replace each other; nobody uses them on
        // the wire, and a name of their own says the same.
        const name = operation.name ??
          (operation.invalidation_group &&
            `group ${operation.invalidation_group}`);
        if (name === undefined) {
          queue.queue(bytes, "others", { token, key: `${token}` });
        } else queue.queueNamed(name, bytes, token);
      } else if (operation.op === "get") {
        const taken = queue.take(
          takeOptions(operation.limit ?? 0, vector.num_nodes),
        );
        assert.deepEqual(
          taken.map((bytes) => idOfBytes.get(bytes)),
          operation.expect_ids,
          `step ${step}`,
        );
      } else {
        queue.prune(operation.retain ?? 0);
      }
      const finished = queue.drainFinished().map((token) => ids[token]);
      assert.deepEqual(
        finished.sort(),
        [...operation.expect_finished].sort(),
        `step ${step}`,
      );
      assert.equal(queue.size, operation.expect_queued, `step ${step}`);
    }
  });
}

Deno.test("BroadcastQueue loses no message where HashiCorp's Serf reuses an id", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 3, depthMax: 10 });
  const [a, b] = [new Uint8Array(10), new Uint8Array(10).fill(1)];
  queue.queue(a, "own");
  assert.deepEqual(queue.take(takeOptions(12, 10)), [a]);
  queue.queue(b, "own");
  assert.deepEqual(queue.take(takeOptions(12, 10)), [b]);
  assert.equal(queue.size, 2);
});

Deno.test("queue() finishes at once what no packet can carry", () => {
  const queue = new BroadcastQueue<number>({
    retransmitMult: 4,
    depthMax: 2,
    messageBytesMax: 100,
  });
  queue.queueNamed("big", new Uint8Array(101), 7);
  assert.equal(queue.size, 0);
  assert.deepEqual(queue.drainFinished(), [7]);
});

Deno.test("retransmitLimit() equals memberlist's table", () => {
  const [vector] = vectorsOf<{
    name: string;
    params: { n: number; retransmit_mult: number; limit: number }[];
  }>("formula").filter(({ name }) => name === "formula-retransmit-limit");
  assert.ok(vector !== undefined && vector.params.length > 10);
  for (const { n, retransmit_mult, limit } of vector.params) {
    assert.equal(retransmitLimit(n, retransmit_mult), limit, `n=${n}`);
  }
});

Deno.test("take() gives what was never sent of one origin, or everything, our own first", () => {
  const backlog = new Backlog();
  const queue = new BroadcastQueue<number>({
    retransmitMult: 4,
    depthMax: 9,
    ownName: "self",
    backlog,
  });
  const [a, b, c, d] = [1, 2, 3, 4].map((mark) => Uint8Array.of(mark, 0));
  queue.queue(a as Uint8Array, "others");
  queue.queue(b as Uint8Array, "own");
  queue.queueNamed("x", c as Uint8Array);
  queue.queueNamed("self", d as Uint8Array);
  const take = (which: TakeOptions["which"]) =>
    queue.take({ ...takeOptions(100, 10), which }).map(([mark]) => mark);
  assert.deepEqual({ ...backlog }, { size: 4, own: 2, others: 2 });
  assert.deepEqual(take("sent"), []);
  assert.deepEqual(take("own"), [4, 2]);
  assert.deepEqual(take("own"), []);
  assert.deepEqual({ ...backlog }, { size: 4, own: 0, others: 2 });
  assert.equal(queue.hasFresh, true);
  assert.deepEqual(take("any"), [3, 1, 4, 2]);
  assert.equal(queue.hasFresh, false);
  queue.withdraw("x");
  queue.prune(1);
  assert.deepEqual({ ...backlog }, { size: 1, own: 0, others: 0 });
});

Deno.test("heard() counts a copy as a transmission, once a message was sent", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 4, depthMax: 9 });
  const message = Uint8Array.of(1);
  queue.queue(message, "others", { token: 7 });
  for (let copy = 0; copy < 100; copy++) queue.heard(keyOfMessage(message));
  assert.equal(queue.size, 1, "it has yet to be sent");
  // Four transmissions in a cluster of nine.
  assert.deepEqual(queue.take(takeOptions(100, 9)), [message]);
  queue.heard(keyOfMessage(Uint8Array.of(99)));
  for (let copy = 0; copy < 2; copy++) queue.heard(keyOfMessage(message));
  assert.equal(queue.size, 1);
  queue.heard(keyOfMessage(message));
  assert.equal(queue.size, 0);
  assert.deepEqual(queue.drainFinished(), [7]);
});

/** A queue of messages that come back, and how copies of them arrive. */
function echoedQueue() {
  const implicitAcks = new ImplicitAcks();
  const queue = new BroadcastQueue<number>({
    retransmitMult: 4,
    depthMax: 9,
    tracker: implicitAcks,
  });
  const hear = (message: Uint8Array, sides: RingSides) => {
    implicitAcks.heard(keyOfMessage(message), sides);
    queue.heard(keyOfMessage(message));
  };
  const silent = () => implicitAcks.unackedSides;
  return { queue, implicitAcks, hear, silent };
}

Deno.test("copies from both neighbours finish a message, once it was sent", () => {
  const { queue, implicitAcks, hear, silent } = echoedQueue();
  const [early, late, own] = [1, 2, 3].map((mark) => Uint8Array.of(mark)) as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  queue.queue(early, "others", { token: 1 });
  queue.queue(late, "others", { token: 2 });
  queue.queue(own, "own", { token: 3 });
  for (const side of [1, 2]) hear(early, side);
  hear(late, 2);
  assert.equal(queue.size, 3);
  assert.equal(silent(), 0, "none was sent");
  queue.take(takeOptions(100, 9));
  assert.deepEqual(queue.drainFinished(), [1]);
  assert.equal(silent(), BOTH_SIDES);
  hear(own, BOTH_SIDES);
  assert.equal(silent(), 1);
  queue.take(takeOptions(100, 9));
  assert.equal(silent(), 0, "it was sent a second time");
  hear(late, 1);
  assert.deepEqual(queue.drainFinished(), [3, 2]);
  assert.equal(queue.size, 0);
  assert.equal(
    implicitAcks.isAcked(keyOfMessage(late)),
    false,
    "nothing is kept of it",
  );
});

Deno.test("members that do not echo get a message twice before copies finish it", () => {
  const { queue, hear, silent } = echoedQueue();
  const message = Uint8Array.of(1);
  // Eight transmissions in a cluster of twenty.
  const forOthers = { ...takeOptions(100, 20), reachesLegacyPeers: true };
  queue.queue(message, "others", { token: 1 });
  queue.take(forOthers);
  hear(message, BOTH_SIDES);
  // A ping takes it along to some member.
  queue.take(takeOptions(100, 20));
  assert.equal(silent(), LEGACY_PEERS);
  assert.deepEqual(queue.take(forOthers), [message]);
  assert.deepEqual(queue.drainFinished(), [1]);
});

Deno.test("BroadcastQueue.take() puts the newest Lamport time first, whatever else differs", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 4, depthMax: 8 });
  const messageOf = (ltime: bigint) =>
    new Uint8Array(ltime === 2n ? 9 : 5).fill(Number(ltime));
  const take = () => queue.take(takeOptions(100, 2)).map(([ltime]) => ltime);
  queue.queue(messageOf(3n), "others", { ltime: 3n });
  assert.deepEqual(take(), [3]);
  // The others come late, and one of them is longer.
  for (const ltime of [4n, 2n, 1n]) {
    queue.queue(messageOf(ltime), "others", { ltime });
  }
  assert.deepEqual(take(), [4, 3, 2, 1]);
});

Deno.test("BroadcastQueue.queue() of a message that waits already changes nothing", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 1, depthMax: 8 });
  const message = Uint8Array.of(1);
  queue.queue(message, "others");
  queue.queue(message.slice(), "others");
  assert.deepEqual(queue.take(takeOptions(100, 2)), [message]);
  assert.equal(queue.size, 0);
  assert.equal(queue.hasFresh, false);
});

Deno.test("BroadcastQueue.expire() drops each message from its own instant on", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 4, depthMax: 8 });
  for (const expiresMs of [10, 20]) {
    const options = { token: expiresMs, expiresMs };
    queue.queue(Uint8Array.of(expiresMs), "others", options);
  }
  const dropped = [9, 10, 19, 20].map((nowMs) => {
    queue.expire(nowMs);
    return queue.drainFinished();
  });
  assert.deepEqual(dropped, [[], [10], [], [20]]);
});

Deno.test("BroadcastQueue.ownFreshCount counts our own messages until they are sent", () => {
  const queue = new BroadcastQueue<number>({ retransmitMult: 4, depthMax: 8 });
  queue.queue(Uint8Array.of(1), "own");
  queue.queue(Uint8Array.of(2), "others");
  assert.equal(queue.ownFreshCount, 1);
  queue.take(takeOptions(100, 9));
  assert.equal(queue.ownFreshCount, 0);
});
