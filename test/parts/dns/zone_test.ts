/** A zone that reuses the zone before it has the same records as a new one, for less work. */

import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import { type Host, hostOf } from "../../../lib/parts/dns/names.ts";
import { DnsZone } from "../../../lib/parts/dns/zone.ts";
import { type ViewMember, viewMember } from "../../../lib/views/member.ts";
import { byName } from "../../../lib/views/published.ts";
import { TYPE } from "../../../lib/wire/dns/record.ts";
import { manyMembers, zoneOf } from "../../tools/dns/answers.ts";
import { memberNamed } from "../../tools/views/cluster.ts";

const QUESTIONS = [
  "role.serf",
  "b.role.serf",
  "x.node.serf",
  "_web._tcp.serf",
  "9.0.0.10.in-addr.arpa",
  "1.0.0.10.in-addr.arpa",
];

const changes = fc.array(
  fc.record({
    name: fc.constantFrom("a", "A", "b", "c.x", "d", "e"),
    isLastOfBatch: fc.boolean(),
    isForgotten: fc.constantFrom(false, false, true),
    tags: fc.record(
      {
        role: fc.constantFrom("web", "Web", "a.b"),
        port: fc.constant("80"),
        addr: fc.constant("10.0.0.9"),
      },
      { requiredKeys: [] },
    ),
  }),
  { maxLength: 20, size: "max" },
);

/** All record sets and some answers, in an order that does not depend on the zone's past. */
function contentOf(zone: DnsZone): string[] {
  const answers = QUESTIONS.flatMap((name): unknown[] => {
    const found = zone.find(name);
    return typeof found === "string" ? [[name, found]] : found(TYPE.PTR);
  });
  return [...zone.recordSets(), ...answers]
    .map((each) => JSON.stringify(each)).sort();
}

Deno.test("after any changes, a zone equals one that is built from scratch", async () => {
  await fc.assert(fc.property(changes, (changes) => {
    const known = new Map<string, ViewMember>();
    let zone = zoneOf([]);
    for (const { name, isForgotten, tags, isLastOfBatch } of changes) {
      if (isForgotten) known.delete(name);
      else known.set(name, viewMember(memberNamed(name, "alive", tags), 0));
      if (!isLastOfBatch) continue;
      const members = [...known.values()].sort(byName);
      zone = new DnsZone(members, zone.options, zone);
      assert.deepEqual(contentOf(zone), contentOf(zoneOf(members)));
    }
  }));
});

Deno.test("the same members get names in the domain of each zone", () => {
  const members = manyMembers(1);
  for (const domain of ["serf", "corp.example", "serf"]) {
    const zone = zoneOf(members, { domain });
    const names = JSON.stringify([...zone.recordSets()])
      .match(/web0\.node\.[a-z.]+/g);
    assert.deepEqual(new Set(names), new Set([`web0.node.${domain}`]));
  }
});

Deno.test("a change indexes the tags of the changed member only", () => {
  const indexed = new Set<string>();
  const watched = (member: ViewMember): ViewMember => ({
    ...member,
    get tags() {
      indexed.add(member.name);
      return member.tags;
    },
  });
  const members = manyMembers(100).map(watched).sort(byName);
  const addressesIn = (zone: DnsZone) => {
    const found = zone.find("web.role.serf");
    return typeof found === "string" ? found : found(TYPE.A).length;
  };
  const before = zoneOf(members);
  assert.equal(addressesIn(before), 100);
  indexed.clear();
  const after = new DnsZone(members.slice(1), before.options, before);
  assert.equal(addressesIn(after), 99);
  assert.deepEqual([...indexed], [members[0]?.name]);
});

Deno.test("a change finds its place in the zone without reading most hosts", () => {
  const members = manyMembers(1_000).sort(byName);
  const before = zoneOf(members);
  before.find("web.role.serf");
  const read = new Set<Host>();
  for (const view of members) {
    const host = hostOf(view, before.options.domain) as Host;
    Object.defineProperty(host, "view", {
      get: () => {
        read.add(host);
        return view;
      },
    });
  }
  const failed = { ...members[500] as ViewMember, status: "failed" } as const;
  const after = new DnsZone(members.with(500, failed), before.options, before);
  assert.ok(read.size < 30, `${read.size} hosts were read`);
  const found = after.find("web.role.serf");
  assert.equal(typeof found === "string" ? found : found(TYPE.A).length, 999);
});
