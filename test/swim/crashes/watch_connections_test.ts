/**
 * Neighbours hold watch connections, which begin a crash check when a process ends, and only then.
 */

import assert from "node:assert/strict";
import { PROFILES, type SwimConfig } from "../../../lib/swim/config.ts";
import { SWIM_LIMITS } from "../../../lib/swim/limits.ts";
import {
  BACKOFF_MS_MAX,
  INBOUND_WATCHES_MAX,
} from "../../../lib/swim/crashes/watch_connections.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import type { Ping } from "../../../lib/wire/messages.ts";
import { encodeStreamMessage } from "../../../lib/wire/stream_frame.ts";
import { Arena, type Node } from "../arena.ts";

const HOUR_MS = 3_600_000;
/** Without push/pulls, all streams are watch connections. */
const LINES_ONLY = { profile: { ...PROFILES.lan, pushPullIntervalMs: 0 } };

type Nodes = [Node, Node, ...Node[]];

/** A cluster whose members hold their watch connections. */
function heldCluster(
  arena: Arena,
  count: number,
  options: Partial<SwimConfig> = {},
): Nodes {
  const names = Array.from({ length: count }, (_, i) => `n${i}`);
  const nodes = arena.cluster(names, options);
  arena.advance(20_000);
  return nodes as Nodes;
}

function watchCountOf({ engine, streams }: Node): number {
  return [...streams.keys()].filter((id) => engine.isLine(id)).length;
}

/** How many watch connections have closed without a goodbye. */
function closedWatches(nodes: readonly Node[]): number {
  return nodes.reduce(
    (sum, { engine }) => sum + engine.metrics.linesClosed.value,
    0,
  );
}

function ipOf({ address }: Node): string {
  return address.split(":")[0] as string;
}

function wasCalledDead(nodes: readonly Node[], name: string): boolean {
  return nodes.some(({ story }) => story.includes(`memberLeave ${name}`));
}

Deno.test("a crash is known to all members after 0.6 s, and new watch connections replace the lost ones", () => {
  for (const count of [3, 5, 12, 40]) {
    const arena = new Arena();
    const [victim, ...others] = heldCluster(arena, count);
    assert.deepEqual(new Set(others.map(watchCountOf)), new Set([4]));
    arena.crash(victim);
    const isKnown = () =>
      others.every((node) => node.stateOf(victim.name) === "dead");
    arena.runUntil(isKnown, 600);
    arena.advance(2_000);
    const left = Math.min(4, 2 * (others.length - 1));
    assert.deepEqual(new Set(others.map(watchCountOf)), new Set([left]));
  }
});

Deno.test("the crash of a member that joined 0.2 s ago is known as quickly", () => {
  const arena = new Arena();
  const others = heldCluster(arena, 5);
  const victim = arena.add("new");
  arena.join(victim, [others[0].address]);
  arena.advance(200);
  arena.crash(victim);
  const isKnown = () => others.every((node) => node.stateOf("new") === "dead");
  arena.runUntil(isKnown, 600);
});

Deno.test("no member sees a restart that takes less than half a second", () => {
  const arena = new Arena();
  const [victim, ...others] = heldCluster(arena, 12);
  arena.crash(victim);
  arena.advance(480);
  const back = arena.add(victim.name, { ip: ipOf(victim) });
  arena.join(back, [others[0].address]);
  arena.advance(30_000);
  assert.ok(!wasCalledDead(others, victim.name));
  assert.ok(others.every((node) => node.stateOf(victim.name) === "alive"));
});

Deno.test("a port that closes after the watch connection does not end the crash check", () => {
  const arena = new Arena();
  const [victim, ...others] = heldCluster(arena, 5);
  arena.crash(victim);
  // It accepts connections, but answers no ping for the victim.
  const port = arena.add("nobody", { ip: ipOf(victim) });
  arena.advance(50);
  arena.crash(port);
  const isKnown = () =>
    others.every((node) => node.stateOf(victim.name) === "dead");
  arena.runUntil(isKnown, 700);
});

Deno.test("no watch connection closes without a goodbye while members join, leave and shut down", () => {
  const arena = new Arena();
  const sealed = { label: "blue", keyring: new Keyring([new Uint8Array(32)]) };
  const [leaver, ender, ...others] = heldCluster(arena, 8, sealed);
  for (let i = 0; i < 8; i++) {
    const newcomer = arena.add(`new${i}`, sealed);
    arena.join(newcomer, [others[0]?.address as string]);
    others.push(newcomer);
    arena.advance(700);
  }
  leaver.engine.leave(5_000);
  arena.perform(leaver);
  arena.advance(500);
  for (const node of [leaver, ender]) {
    node.engine.shutdown();
    arena.perform(node);
    arena.crash(node);
    arena.advance(5);
  }
  assert.equal(closedWatches(others), 0);
  arena.advance(10_000);
  assert.equal(closedWatches(others), 0);
  assert.ok(others.every((node) => node.stateOf(leaver.name) === "left"));
  assert.ok(others.every((node) => node.stateOf(ender.name) === "dead"));
});

Deno.test("a firewall that ends idle connections causes fewer and fewer dials, and no suspicion", () => {
  const arena = new Arena();
  const nodes = heldCluster(arena, 8, LINES_ONLY);
  const dialsInAnHour = () => {
    const before = arena.dials.length;
    for (let minute = 0; minute < 60; minute++) {
      arena.resetStreams();
      arena.advance(60_000);
    }
    return arena.dials.length - before;
  };
  dialsInAnHour();
  assert.ok(dialsInAnHour() <= 2 * nodes.length * HOUR_MS / BACKOFF_MS_MAX);
  const suspicions = nodes.map(({ engine }) => engine.metrics.msgSuspect.value);
  assert.deepEqual(new Set(suspicions), new Set([0]));
});

Deno.test("a member that holds no watch connections is asked less and less often", () => {
  const arena = new Arena();
  const a = arena.add("a", LINES_ONLY);
  const older = arena.add("b", { ...LINES_ONLY, crashEvidence: false });
  arena.join(older, [a.address]);
  arena.advance(HOUR_MS);
  const dials = arena.dials.filter(({ to }) => to === older.address).length;
  assert.ok(dials > 1 && dials <= 12, `${dials}`);
  assert.equal(watchCountOf(a), 0);
});

/**
 * An unknown peer opens a watch connection in the name of a member.
 *
 * @returns a function that closes it
 */
function forgeWatch(node: Node, name: string): () => void {
  const { engine } = node;
  const id = engine.handleStreamOpened("10.9.9.9:50000");
  const ping: Ping = {
    kind: "ping",
    seqNo: 1,
    node: node.name,
    sourceAddr: new Uint8Array(0),
    sourcePort: 0,
    sourceNode: name,
    hold: true,
  };
  engine.handleStreamData(id, encodeStreamMessage(ping));
  return () => engine.handleStreamClosed(id);
}

Deno.test("a watch connection ends when it brings a long message", () => {
  const arena = new Arena();
  const [a, b] = heldCluster(arena, 3);
  forgeWatch(a, b.name);
  const ids = Array.from({ length: 100 }, (_, id) => id);
  const forged = Math.max(...ids.filter((id) => a.engine.isLine(id)));
  const body = new Uint8Array(1_000_000);
  const message = encodeStreamMessage({ kind: "user", body });
  const send = (start: number, end: number) =>
    a.engine.handleStreamData(forged, message.slice(start, end));
  send(0, 8_000);
  assert.ok(a.engine.isLine(forged));
  send(8_000, 9_000);
  assert.ok(!a.engine.isLine(forged));
});

Deno.test("unknown peers that forge watch connections take up few streams, and cause few pings", () => {
  const arena = new Arena();
  const [a, victim, ...others] = heldCluster(arena, 20);
  const ends = others.map(({ name }) => forgeWatch(a, name));
  const { engine } = a;
  const held = Array.from({ length: 200 }, (_, id) => id)
    .filter((id) => engine.isLine(id));
  // Two are our own.
  assert.equal(held.length, INBOUND_WATCHES_MAX + 2);
  for (const end of ends) end();

  arena.advance(60_000);
  let packets = 0;
  arena.block = ({ from, to }) => {
    if (from === a.address && to === victim.address) packets++;
    return false;
  };
  const seconds = 20;
  for (let i = 0; i < 10 * seconds; i++) {
    forgeWatch(a, victim.name)();
    arena.perform(a);
    arena.advance(100);
  }
  const { burst, perSecond } = SWIM_LIMITS.verifications.perDestination;
  const crashChecks = burst + perSecond * seconds;
  // As many probes and acks at most, and a few repeated broadcasts.
  assert.ok(packets >= burst && packets <= crashChecks + 2 * seconds);
  assert.ok(!wasCalledDead([a, ...others], victim.name));
});
