/** Roles with more members than a packet has room for: each client gets a part of them. */

import assert from "node:assert/strict";
import { subsetOffsetOf } from "../../../lib/parts/dns/record_ring.ts";
import { ask, manyMembers, zoneOf } from "../../tools/dns/answers.ts";
import { line } from "../../tools/dns/dns_packet.ts";

const MEMBERS = manyMembers(10_000);
const ZONE = zoneOf(MEMBERS);

/** What the client with this offset gets over TCP, in any order. */
function subsetOf(
  zone: typeof ZONE,
  type: string,
  subsetOffset: number,
): Set<string> {
  const options = { isTcp: true, subsetOffset };
  const { answers, flag_tc } = ask(zone, "web.role.serf", type, options);
  // Programs in Go would drop the whole answer.
  assert.equal(flag_tc, false);
  return new Set(answers.map(line));
}

Deno.test("each member of a large role gets the same share of clients", () => {
  const clients = 50;
  for (const [type, least] of [["A", 4_000], ["SRV", 1_400]] as const) {
    const shares = new Map<string, number>();
    for (let client = 0; client < clients; client++) {
      const part = subsetOf(ZONE, type, client / clients);
      assert.ok(part.size >= least, `${part.size} ${type}`);
      for (const each of part) shares.set(each, (shares.get(each) ?? 0) + 1);
    }
    assert.equal(shares.size, MEMBERS.length);
    const counts = [...shares.values()];
    assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, type);
  }
});

Deno.test("a client keeps its part when a member leaves", () => {
  for (const type of ["A", "SRV"]) {
    for (const subsetOffset of [0, 0.3, 0.999]) {
      const before = subsetOf(ZONE, type, subsetOffset);
      const after = subsetOf(
        zoneOf(MEMBERS.toSpliced(777, 1)),
        type,
        subsetOffset,
      );
      const gone = before.difference(after);
      assert.ok(gone.size <= 2, `${gone.size} ${type}`);
    }
  }
});

Deno.test("backups are in a part only if there is room for them", () => {
  const zone = zoneOf(MEMBERS.map((member, i) => ({
    ...member,
    service: { ...member.service, isBackup: i >= 100 },
  })));
  const part = [...subsetOf(zone, "SRV", 0.5)];
  assert.equal(part.filter((each) => each.includes(" SRV 0 ")).length, 100);
  assert.ok(part.length > 1_400);
});

Deno.test("subsetOffsetOf() keeps similar clients apart, and moves them once around in a week", () => {
  const places = Array.from(
    { length: 100 },
    (_, i) => subsetOffsetOf(`10.0.0.${i}`, 0),
  );
  const tenths = new Set(
    places.map((subsetOffset) => Math.floor(10 * subsetOffset)),
  );
  assert.equal(tenths.size, 10);
  const [own = 0] = places;
  assert.equal(subsetOffsetOf("10.0.0.0", 7 * 86_400_000), own);
  const minute = (subsetOffsetOf("10.0.0.0", 60_000) - own + 1) % 1;
  assert.ok(Math.abs(minute - 1 / 10_080) < 1e-9);
});
