/** Two groups meet, and one has higher Lamport clocks. New events and queries must reach everybody. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { EARLY_MS_MAX } from "../../lib/serf/old_events/own_events.ts";
import { CLOCK_EVENT } from "../../lib/serf/order/clock_event.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import type { SimNode } from "../../lib/sim/node.ts";
import {
  joinedNode,
  KNOWS_US,
  messagesIn,
  PEER,
  type PeerState,
  ScriptedNode,
  userEvent,
} from "./scripted_node.ts";

const BUFFER = 8;

class Groups {
  readonly sim: Cluster;
  /** The events and queries that have run, as `node: name`. */
  #ran: string[] = [];

  constructor(seed: number) {
    const settings = { eventBuffer: BUFFER, queryBuffer: BUFFER };
    this.sim = new Cluster({ seed, settings });
    this.sim.observers.push({
      onEvent: (node, event) => {
        if ("name" in event) this.#ran.push(`${node.name}: ${event.name}`);
      },
    });
  }

  start(prefix: string, count: number): [SimNode, ...SimNode[]] {
    const first = this.sim.addNode(`${prefix}0`);
    this.sim.start(first);
    const others = Array.from({ length: count - 1 }, (_, i) => {
      const node = this.sim.addNode(`${prefix}${i + 1}`);
      this.sim.start(node, [first]);
      return node;
    });
    this.run(2_000);
    return [first, ...others];
  }

  run(ms: number): void {
    this.sim.runUntil(this.sim.nowMs + ms);
  }

  /** Sends an event and a query. */
  send(node: SimNode, name: string): void {
    this.sim.call(node, (engine, nowMs) => {
      engine.userEvent(name, EMPTY_BYTES, { coalesce: false }, nowMs);
      engine.query({ name: `${name}?` }, nowMs);
    });
  }

  advanceClocks(node: SimNode, count: number): void {
    for (let i = 0; i < count; i++) this.send(node, "old");
    // A single node would send more recent events again when it joins.
    this.run(EARLY_MS_MAX + 1_000);
  }

  takeRan(): string[] {
    return this.#ran.splice(0).sort();
  }

  /** All senders send at one instant, so that none learns the clocks from another. */
  assertAllGet(senders: readonly SimNode[]): void {
    for (const sender of senders) this.send(sender, sender.name);
    this.run(900);
    const expected = this.sim.nodes.flatMap((node) =>
      senders.flatMap(({ name }) => [name, `${name}?`])
        .map((name) => `${node.name}: ${name}`)
    );
    const ran = this.takeRan().filter((line) => !line.endsWith(": old"));
    assert.deepEqual(ran, expected.sort());
  }
}

for (const joiner of ["ahead", "behind"]) {
  Deno.test(`new events and queries reach all members after the group that is ${joiner} has joined`, () => {
    const sizes = [[1, 6, 40], [6, 6, 40], [12, 3, 40], [6, 6, 3]] as const;
    for (const [seed, [aheadCount, behindCount, lead]] of sizes.entries()) {
      const groups = new Groups(seed);
      const ahead = groups.start("a", aheadCount);
      groups.advanceClocks(ahead[0], lead);
      const behind = groups.start("b", behindCount);
      groups.takeRan();
      const [[from], [{ address }]] = joiner === "ahead"
        ? [ahead, behind]
        : [behind, ahead];
      groups.sim.call(from, (engine, nowMs) => {
        engine.join([{ address }], { ignoreOld: true }, nowMs);
      });
      groups.run(3_000);
      assert.deepEqual(
        groups.takeRan(),
        [],
        "no past event or clock event runs",
      );
      groups.assertAllGet(behind);
    }
  });
}

Deno.test("new events and queries of the quiet side reach all members after a partition", () => {
  for (let seed = 1; seed <= 3; seed++) {
    const groups = new Groups(seed);
    const nodes = groups.start("n", 10);
    groups.sim.partition(nodes.map((_, i) => i < 3 ? 0 : 1));
    groups.run(90_000);
    groups.advanceClocks(nodes[0], 40);
    groups.takeRan();
    groups.sim.heal();
    const isWhole = (): boolean =>
      nodes.every(({ engine }) =>
        engine?.members().every(({ status }) => status === "alive")
      );
    assert.ok(groups.sim.runUntil(groups.sim.nowMs + 120_000, isWhole));
    groups.run(3_000);
    groups.assertAllGet(nodes.slice(3));
  }
});

/** The names of the events and queries that a node gossips after a peer's state. */
function sentAfter(node: ScriptedNode, state: PeerState): string[] {
  node.accept(state);
  node.run(5_000);
  const sent = node.take("packet").flatMap(({ bytes }) => messagesIn(bytes));
  const names = sent.flatMap((each) => "name" in each ? [each.name] : []);
  assert.deepEqual(node.takeDelivered(), []);
  return [...new Set(names)].sort();
}

const LOW = { eventLTime: 1n, queryLTime: 1n };
const HIGH = { eventLTime: 1_000n, queryLTime: 1_000n };
const GROUP = { alive: [PEER, "other"] };
const BOTH = ["_serf_clock", "_serf_ping"];

Deno.test("a node that is ahead sends its clocks for a group, but not for a single node or its own cluster", () => {
  for (
    const [state, expected] of [
      [{ ...LOW, ...GROUP }, BOTH],
      [{ ...HIGH, ...GROUP, eventLTime: 1n }, ["_serf_clock"]],
      [{ ...HIGH, ...GROUP, queryLTime: 1n }, ["_serf_ping"]],
      [{ ...HIGH, ...GROUP }, []],
      [LOW, []],
      [{ ...LOW, ...KNOWS_US }, []],
    ] as const
  ) {
    const node = new ScriptedNode();
    assert.deepEqual(sentAfter(node, HIGH), []);
    assert.deepEqual(sentAfter(node, state), expected);
  }
});

Deno.test("a member sends its clocks after a jump beyond the buffers, but not after a small one or to the peer alone", () => {
  const near = { ...KNOWS_US, eventLTime: 100n, queryLTime: 100n };
  const far = { ...KNOWS_US, ...HIGH };
  const node = joinedNode();
  node.meet("other");
  assert.deepEqual(sentAfter(node, near), []);
  assert.deepEqual(sentAfter(node, far), BOTH);
  assert.deepEqual(sentAfter(node, far), []);
  assert.deepEqual(sentAfter(joinedNode(), far), []);
});

Deno.test("a node passes a clock event on without delivering it, and refuses its name from a user", () => {
  const node = joinedNode();
  node.receive(userEvent(1_000n, CLOCK_EVENT));
  node.run(5_000);
  assert.equal(node.takeSent("userEvent")[0]?.name, CLOCK_EVENT.name);
  assert.deepEqual(node.takeDelivered(), []);
  assert.throws(
    () =>
      node.call((engine, nowMs) =>
        engine.userEvent(CLOCK_EVENT.name, EMPTY_BYTES, CLOCK_EVENT, nowMs)
      ),
    RangeError,
  );
});
