/** The questions that other mechanisms and the application ask the member table. */

import assert from "node:assert/strict";
import {
  MemberEntry,
  MemberTable,
} from "../../../lib/serf/member/member_table.ts";
import { Snapshot } from "../../../lib/serf/snapshot/snapshot.ts";
import { nodeOf, Parts, SELF } from "../../tools/serf/parts.ts";
import { readText } from "../../tools/serf/snapshots.ts";
import { joinedNode, leaveIntent, PEER } from "../scripted_node.ts";

/** Each member is at 10.0.0.1, 10.0.0.2 and so on, after the local node. */
function start(...names: string[]): Parts {
  const parts = new Parts();
  for (const [i, name] of [SELF, ...names].entries()) {
    parts.memberTable.joined(nodeOf(name, i));
  }
  return parts;
}

Deno.test("MemberTable.entryAt() prefers the live member at an address", () => {
  const { memberTable } = start();
  for (const name of ["a", "b", "c"]) memberTable.joined(nodeOf(name, 7));
  for (const name of ["a", "c"]) memberTable.gone(name);
  assert.equal(memberTable.entryAt("10.0.0.7:7946")?.node.name, "b");
  memberTable.gone("b");
  assert.equal(memberTable.entryAt("10.0.0.7:7946")?.status, "failed");
});

Deno.test("MemberTable knows the address of a failed member, but does not count it as alive", () => {
  const { memberTable } = start("b");
  assert.equal(memberTable.hasOthersAlive(), true);
  memberTable.gone("b");
  assert.equal(memberTable.hasOthersAlive(), false);
  assert.deepEqual([...memberTable.addresses()].sort(), [
    "10.0.0.0:7946",
    "10.0.0.1:7946",
  ]);
});

Deno.test("MemberTable.pickRelays() spreads its choice over all other members", () => {
  const { memberTable } = start("a", "b", "c");
  const picked = Array.from({ length: 50 }, () => memberTable.pickRelays(1));
  assert.equal(new Set(picked.flat()).size, 3);
});

// A member that is leaving is sent with its time minus 1, which must not become negative.
Deno.test("MemberTable.statusLTimes() has no time before 0", () => {
  const { memberTable } = start();
  memberTable.leaveIntent({ node: "b", ltime: 0n, prune: false });
  memberTable.joined(nodeOf("b"));
  assert.equal(memberTable.statusLTimes().get("b"), 0n);
});

Deno.test("MemberTable.touch() reports a member as changed, and keeps the list", () => {
  const { memberTable } = start("b");
  const list = memberTable.members();
  memberTable.takeChanged();
  memberTable.touch("b");
  assert.deepEqual([...memberTable.takeChanged()], ["b"]);
  assert.equal(memberTable.members(), list);
});

Deno.test("another form of a member's address shows in the list, without an event", () => {
  const node = joinedNode({}, { alive: [PEER, "b"] });
  const addrOfB = (): Uint8Array | undefined =>
    node.engine.members().find(({ name }) => name === "b")?.addr;
  const mapped = Uint8Array.fromHex("00000000000000000000ffff0a00000a");
  assert.deepEqual(addrOfB(), mapped.slice(12));
  node.receiveSwim({
    kind: "alive",
    incarnation: 2,
    node: { ...node.nodeOf("b"), addr: mapped },
  });
  assert.deepEqual(addrOfB(), mapped);
  assert.deepEqual(node.takeEvents(), []);
});

Deno.test("the removal of a restored member counts as a change", () => {
  const restored = readText("alive: b 10.0.0.20:7946\n");
  const node = joinedNode({ snapshot: { restored } });
  const { engine } = node;
  const names = (): string[] => engine.members().map(({ name }) => name);
  assert.deepEqual(names(), [PEER, "b", SELF]);
  engine.takeChangedMembers();
  node.receive(leaveIntent("b", 10n));
  assert.deepEqual(names(), [PEER, SELF]);
  assert.deepEqual([...engine.takeChangedMembers()], ["b"]);
});

Deno.test("MemberTable.statusOf() knows restored members too", () => {
  const { core, memberTable, queries } = start();
  const restored = readText("alive: b 10.0.0.20:7946\n");
  new Snapshot(core, { restored }, queries);
  memberTable.restored?.listAlone();
  assert.equal(memberTable.statusOf("b"), "failed");
});

Deno.test("MemberTable counts the entries that simulated nodes share, and does not change them", () => {
  const { core, coordinates } = new Parts();
  const shared = new MemberEntry(nodeOf("b"));
  shared.status = "alive";
  Object.freeze(shared);
  const table = new MemberTable(core, coordinates, new Map([["b", shared]]));
  assert.equal(table.aliveCount, 1);
  table.gone("b");
  assert.deepEqual([table.statusOf("b"), shared.status], ["failed", "alive"]);
});
