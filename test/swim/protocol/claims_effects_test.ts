/**
 * What one node gossips, and tells the layer above, after each claim. See sections 4.5 to 4.9 of
 * `docs/internals/protocol/memberlist.md`.
 */

import assert from "node:assert/strict";
import { mappedIp } from "../../../lib/kit/address.ts";
import { Claims } from "../../../lib/swim/protocol/claims.ts";
import { PLAIN_SWIM } from "../../../lib/swim/protocol/hooks.ts";
import type { Dead, Message } from "../../../lib/wire/messages.ts";
import { coreOf } from "../arena.ts";
import {
  addressOf,
  alive,
  dead,
  left,
  LoneEngine,
  suspect,
  versionsUpTo,
} from "./lone_engine.ts";

const ELSEWHERE = { addr: Uint8Array.of(10, 0, 0, 99) };

Deno.test("a false claim about us is refuted with the next incarnation, and a true one is not", () => {
  const rows: [Message, number][] = [
    [alive("a", 1), 1],
    [alive("a", 5), 6],
    [alive("a", 1, { meta: Uint8Array.of(1) }), 2],
    [alive("a", 1, { vsn: versionsUpTo(4) }), 2],
    [suspect("a", 3), 4],
    [dead("a", 1), 2],
    [left("a", 7), 8],
  ];
  for (const [claim, incarnation] of rows) {
    const a = new LoneEngine("b");
    a.receive(claim);
    assert.equal(a.stateOf("a"), "alive");
    assert.equal(a.engine.healthScore, incarnation === 1 ? 0 : 1);
    a.advance(200);
    const own = a.sent("alive").find(({ node }) => node.name === "a");
    assert.equal(own?.incarnation, incarnation);
  }
});

Deno.test("a node that leaves does not refute an alive message about itself", () => {
  const a = new LoneEngine("b");
  a.engine.leave(5_000);
  a.receive(alive("a", 9));
  assert.deepEqual([a.stateOf("a"), a.engine.local?.incarnation], ["left", 1]);
});

Deno.test("only a real change of a member is an event", () => {
  const mapped = { addr: mappedIp(Uint8Array.of(10, 0, 0, 2)) };
  const kinds = ["memberJoin", "memberUpdate", "memberAddressForm"] as const;
  const rows: [Message[], string[]][] = [
    [[alive("b", 2)], []],
    [[suspect("b", 1), alive("b", 2)], []],
    [[alive("b", 2, { meta: Uint8Array.of(1) })], ["memberUpdate"]],
    [[alive("b", 2, mapped)], ["memberAddressForm"]],
    [[dead("b", 1), alive("b", 2)], ["memberJoin"]],
  ];
  for (const [claims, expected] of rows) {
    const a = new LoneEngine("b");
    a.receive(claims);
    const events = kinds.flatMap((kind) => a.outputs(kind));
    assert.deepEqual(events.map(({ kind }) => kind), expected);
    for (const { member } of events) assert.equal(member.ip, "10.0.0.2");
  }
});

Deno.test("a live member's name at another port is a conflict", () => {
  const a = new LoneEngine("b");
  a.receive(alive("b", 2, { port: 7947 }));
  assert.equal(a.outputs("conflict").length, 1);
  assert.equal(a.engine.member("b")?.address, addressOf("b"));
});

Deno.test("the name of a dead member is free for another address only after deadNodeReclaimMs", () => {
  const a = new LoneEngine("b", { deadNodeReclaimMs: 1_000 });
  a.receive(dead("b", 1));
  a.advance(999);
  a.receive(alive("b", 1, ELSEWHERE));
  assert.deepEqual([a.stateOf("b"), a.outputs("conflict").length], ["dead", 1]);
  a.advance(2);
  a.receive(alive("b", 1, ELSEWHERE));
  assert.equal(a.engine.member("b")?.address, "10.0.0.99:7946");
});

Deno.test("port 0 means our bind port, as does every port in protocol 1, and is gossiped so", () => {
  const rows = [[2, 0, 8000], [2, 9000, 9000], [1, 9000, 8000]] as const;
  for (const [protocolVersion, port, expected] of rows) {
    const a = new LoneEngine("", { protocolVersion, bindPort: 8000 });
    a.receive(alive("b", 1, { port }));
    a.advance(200);
    const gossip = a.sent("alive").find(({ node }) => node.name === "b");
    assert.equal(gossip?.to, `10.0.0.2:${expected}`);
    assert.equal(gossip.node.port, expected);
  }
});

Deno.test("Claims.alive() gossips a new member, unless the whole cluster knows it", () => {
  const { core } = coreOf("a");
  const claims = new Claims(core);
  claims.alive(alive("b", 1), false);
  assert.deepEqual([core.members.size, core.broadcasts.size], [1, 0]);
  claims.alive(alive("c", 1));
  assert.deepEqual([core.members.size, core.broadcasts.size], [2, 1]);
});

Deno.test("an accusation is gossiped on if it begins or shortens a suspicion", () => {
  const a = new LoneEngine("bcde", { profile: { probeIntervalMs: 60_000 } });
  const gossiped = ["c", "c", "d", "e", "f"].map((from) => {
    a.advance(2_000);
    a.clear();
    a.receive(suspect("b", 1, from));
    a.advance(200);
    return a.sent("suspect")[0]?.from;
  });
  assert.deepEqual(gossiped, ["c", undefined, "d", "e", undefined]);
});

Deno.test("Claims.suspect() returns true only when it begins the suspicion of another member", () => {
  const claims = new Claims(coreOf("a").core);
  claims.announce();
  claims.alive(alive("b", 2));
  const accusations = [
    suspect("unknown", 1),
    suspect("a", 1),
    suspect("b", 1),
    suspect("b", 2),
    suspect("b", 2, "y"),
  ];
  assert.deepEqual(
    accusations.map((claim) => claims.suspect(claim)),
    [false, false, false, true, false],
  );
});

Deno.test("a leave is a late departure if the member is dead here, or has returned since it left", () => {
  const rows: [held: Message, Dead, isLate: boolean][] = [
    [dead("b", 5), left("b", 4), false],
    [dead("b", 5), left("b", 5), true],
    [dead("b", 5), left("b", 6), true],
    [dead("b", 5), dead("b", 6), false],
    [left("b", 5), left("b", 5), false],
    [left("b", 5), left("b", 6), true],
    [alive("b", 5), left("b", 4), false],
  ];
  for (const [held, claim, isLate] of rows) {
    const a = new LoneEngine("b");
    a.receive([held, claim]);
    const { incarnation } = claim;
    assert.deepEqual(
      a.outputs("lateDeparture"),
      isLate ? [{ kind: "lateDeparture", name: "b", incarnation }] : [],
    );
  }
});

Deno.test("Claims.dead() sees no late departure in a push/pull", () => {
  const { core } = coreOf("a");
  const claims = new Claims(core);
  claims.alive(alive("b", 1));
  claims.dead(dead("b", 1));
  core.drain();
  claims.dead(left("b", 1));
  assert.deepEqual(core.drain(), []);
});

Deno.test("a member that gossips a refuted suspicion of us gets our alive message at once", () => {
  const a = new LoneEngine("bc", { hasExtensions: true });
  a.receive(suspect("a", 1));
  a.advance(5_000);
  a.clear();
  a.receive(suspect("a", 1), addressOf("c"));
  assert.deepEqual(
    a.sent("alive").map(({ to, incarnation }) => [to, incarnation]),
    [[addressOf("c"), 2]],
  );
});

Deno.test("old gossip does not bring back a member that was pruned and forgotten", () => {
  const a = new LoneEngine("bc", { hasExtensions: true });
  a.receive(left("b", 3));
  a.host.isPruned = () => true;
  a.until(() => a.stateOf("b") === undefined);
  a.receive(alive("b", 3));
  assert.equal(a.stateOf("b"), undefined);
  a.receive(alive("b", 4));
  assert.equal(a.stateOf("b"), "alive");
});

Deno.test("a very high incarnation counts if it is close to the one that we know of the member", () => {
  const a = new LoneEngine("b");
  a.receive(alive("b", 2 ** 31));
  assert.equal(a.engine.member("b")?.incarnation, 1);
  a.receive([alive("b", 2 ** 31 - 1), alive("b", 2 ** 31 + 5)]);
  assert.equal(a.engine.member("b")?.incarnation, 2 ** 31 + 5);
});

Deno.test("a member's return ends the gossip of its death", () => {
  const a = new LoneEngine("bc");
  a.receive([dead("b", 1), alive("b", 2)]);
  a.advance(2_000);
  assert.deepEqual(a.sent("dead"), []);
});

Deno.test("Claims.dead() lets an extension postpone only a death that came in a packet", () => {
  const { core } = coreOf("a");
  core.hooks = { ...PLAIN_SWIM, postponesDeath: () => true };
  const claims = new Claims(core);
  claims.alive(alive("b", 1));
  claims.dead(dead("b", 1), addressOf("c"));
  assert.equal(core.members.get("b")?.state, "alive");
  claims.dead(dead("b", 1));
  assert.equal(core.members.get("b")?.state, "dead");
});
