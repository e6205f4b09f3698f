/** A crash is noticed by evidence, and nothing else is taken for one. */

import assert from "node:assert/strict";
import { aliveOf, Arena, feed, type Node } from "../arena.ts";

type Nodes = [Node, Node, ...Node[]];

/** A quiet cluster whose members have measured their round trips. */
function quietCluster(arena: Arena, count: number): Nodes {
  const names = Array.from({ length: count }, (_, i) => `n${i}`);
  const nodes = arena.cluster(names);
  arena.advance(20_000);
  return nodes as Nodes;
}

/** Whether any of them ever called the member dead. */
function wasCalledDead(nodes: readonly Node[], name: string): boolean {
  return nodes.some(({ story }) => story.includes(`memberLeave ${name}`));
}

/** Whether any of them ever suspected somebody. */
function suspicions(nodes: readonly Node[]): number {
  return nodes.reduce(
    (n, { engine }) => n + engine.metrics.msgSuspect.value,
    0,
  );
}

for (const count of [2, 3, 5, 12]) {
  Deno.test(`a crashed process among ${count} is called dead by all within 5 s`, () => {
    const arena = new Arena();
    const [victim, ...others] = quietCluster(arena, count);
    arena.crash(victim);
    const isKnown = () =>
      others.every((node) => node.stateOf(victim.name) === "dead");
    arena.runUntil(isKnown, 5_000);
  });
}

Deno.test("a crashed machine, which refuses nothing, has the time that Lifeguard gives it", () => {
  const arena = new Arena();
  const [victim, ...others] = quietCluster(arena, 5);
  arena.block = ({ from, to }) =>
    from === victim.address || to === victim.address;
  // The shortest suspicion of five members.
  arena.advance(4_000);
  assert.ok(!wasCalledDead(others, victim.name));
  assert.ok(
    others.every(({ engine }) => engine.metrics.crashEvidence.value === 0),
  );
  arena.runUntil(
    () => others.every((node) => node.stateOf(victim.name) === "dead"),
    30_000,
  );
});

Deno.test("refused connections alone cast no suspicion on a member that answers pings", () => {
  const arena = new Arena();
  const nodes = quietCluster(arena, 5);
  const before = suspicions(nodes);
  arena.refuse = () => true;
  arena.advance(60_000);
  assert.equal(suspicions(nodes), before);
});

Deno.test("a member that one other cannot reach is not called dead, though its firewall refuses", () => {
  const arena = new Arena();
  const nodes = quietCluster(arena, 5);
  const [a, b] = nodes;
  const isBetween = (link: { from: string; to: string }) =>
    [a.address, b.address].includes(link.from) &&
    [a.address, b.address].includes(link.to);
  arena.refuse = isBetween;
  arena.block = (link) => link.kind === "packet" && isBetween(link);
  arena.advance(120_000);
  for (const { name } of [a, b]) assert.ok(!wasCalledDead(nodes, name));
});

Deno.test("firewalls that refuse everything everywhere for 2 s cause no death", () => {
  for (const count of [2, 3, 5, 12]) {
    const arena = new Arena();
    const nodes = quietCluster(arena, count);
    arena.refuse = () => true;
    arena.block = ({ kind }) => kind === "packet";
    arena.advance(2_000);
    arena.refuse = arena.block = () => false;
    arena.advance(30_000);
    for (const { name } of nodes) assert.ok(!wasCalledDead(nodes, name));
  }
});

/** The firewall of a member rejects all that comes in for 3 s. */
function rejectFor3s(arena: Arena, { address }: Node): void {
  arena.refuse = ({ to }) => to === address;
  arena.block = ({ to, kind }) => to === address && kind === "packet";
  arena.advance(3_000);
  arena.refuse = arena.block = () => false;
  arena.advance(10_000);
}

/** Ends the watch connections of a member, or only those to one other member, as a firewall may. */
function resetWatches(arena: Arena, node: Node, other?: Node): void {
  for (const [id, end] of [...node.streams]) {
    if (other !== undefined && end.node !== other) continue;
    node.streams.delete(id);
    end.node.streams.delete(end.id);
    end.node.engine.handleStreamClosed(end.id);
    node.engine.handleStreamClosed(id);
  }
  if (other !== undefined) arena.perform(other);
}

for (const count of [2, 3, 4, 12]) {
  Deno.test(`a member of ${count} lives behind a firewall that refuses every observer`, () => {
    const arena = new Arena();
    const nodes = quietCluster(arena, count);
    for (const node of nodes.slice(0, 4)) rejectFor3s(arena, node);
    for (const { name } of nodes) assert.ok(!wasCalledDead(nodes, name));
  });
}

Deno.test("an observer whose watch connection has closed believes a neighbour whose watch connection is open", () => {
  for (const count of [4, 12]) {
    const arena = new Arena();
    const nodes = quietCluster(arena, count);
    const [victim] = nodes;
    const [end] = victim.streams.values();
    const isCut = ({ from, to }: { from: string; to: string }) =>
      from === victim.address || to === victim.address;
    arena.refuse = isCut;
    arena.block = (link) => link.kind === "packet" && isCut(link);
    resetWatches(arena, victim, end?.node);
    arena.advance(3_000);
    arena.refuse = arena.block = () => false;
    arena.advance(10_000);
    assert.ok(!wasCalledDead(nodes, victim.name));
  }
});

Deno.test("a member whose watch connections are all reset lives if its own pings get out", () => {
  const arena = new Arena();
  const nodes = quietCluster(arena, 5);
  resetWatches(arena, nodes[0]);
  rejectFor3s(arena, nodes[0]);
  assert.ok(!wasCalledDead(nodes, nodes[0].name));
});

Deno.test("watch connections from before a reboot do not hide the next crash", () => {
  const arena = new Arena();
  const [victim, ...others] = quietCluster(arena, 4);
  // Its machine loses power, so nothing closes.
  for (const { node, id } of victim.streams.values()) node.streams.delete(id);
  victim.streams.clear();
  arena.crash(victim);
  arena.runUntil(() => others[0].stateOf(victim.name) === "suspect", 5_000);
  const ip = victim.address.split(":")[0] as string;
  const back = arena.add(victim.name, { ip });
  arena.join(back, [others[0].address]);
  arena.advance(5_000);
  assert.ok(!wasCalledDead(others, victim.name));
  arena.crash(back);
  arena.runUntil(() => wasCalledDead(others, victim.name), 600);
});

Deno.test("an agent that shuts down without a leave is called dead within 1.5 s", () => {
  const arena = new Arena();
  const [victim, ...others] = quietCluster(arena, 12);
  victim.engine.shutdown();
  arena.perform(victim);
  arena.crash(victim);
  arena.runUntil(() => wasCalledDead(others, victim.name), 1_500);
});

Deno.test("a suspicion that nobody could hear is refuted when the network is back", () => {
  const arena = new Arena();
  const nodes = quietCluster(arena, 6);
  const [{ address, engine }] = nodes;
  arena.block = ({ from, to }) => from === address || to === address;
  arena.advance(3_000);
  assert.ok(engine.suspectCount > 0);
  arena.block = () => false;
  arena.runUntil(() => engine.suspectCount === 0, 1_000);
});

Deno.test("a member whose port another process has taken is left to the suspicion", () => {
  const arena = new Arena();
  const [victim, ...others] = quietCluster(arena, 5);
  arena.crash(victim);
  arena.add("stranger", { ip: victim.address.split(":")[0] as string });
  arena.advance(4_000);
  assert.ok(!wasCalledDead(others, victim.name));
});

Deno.test("a member that is back before its death is called stays alive", () => {
  const arena = new Arena();
  const [victim, ...others] = quietCluster(arena, 5);
  const [witness] = others;
  arena.crash(victim);
  arena.runUntil(
    () => others.some((node) => node.stateOf(victim.name) === "suspect"),
    5_000,
  );
  arena.advance(150);
  const back = arena.add(victim.name, {
    ip: victim.address.split(":")[0] as string,
  });
  back.engine.join([{ address: witness.address }]);
  arena.perform(back);
  arena.advance(60_000);
  assert.ok(!wasCalledDead(others, victim.name));
  assert.ok(others.every((node) => node.stateOf(victim.name) === "alive"));
});

Deno.test("a member that never was there is not knocked at without end", () => {
  const arena = new Arena();
  const nodes = quietCluster(arena, 5);
  for (const node of nodes) {
    feed(arena, node, aliveOf("ghost", 1, [10, 0, 9, 9]));
  }
  arena.runUntil(
    () => nodes.every((node) => node.stateOf("ghost") === "dead"),
    10_000,
  );
  // A probe that has begun still ends.
  arena.advance(1_000);
  const before = arena.dials.length;
  arena.advance(60_000);
  const late = arena.dials.slice(before).filter(({ to }) =>
    to.startsWith("10.0.9.9")
  );
  assert.equal(late.length, 0);
});

Deno.test("a node behind a firewall that rejects new connections hears nobody until it is alone", () => {
  const arena = new Arena();
  const [node, ...others] = quietCluster(arena, 5);
  const isCut = ({ from, to }: { from: string; to: string }) =>
    from === node.address || to === node.address;
  arena.refuse = isCut;
  arena.block = (link) => link.kind === "packet" && isCut(link);
  arena.advance(3_500);
  // The others give it up, and close their watch connections. That is no crash.
  arena.runUntil(() => {
    if (others.every(({ name }) => node.stateOf(name) === "dead")) return true;
    assert.ok(node.engine.hearsNobody(arena.nowMs));
    return false;
  }, 300_000);
});
