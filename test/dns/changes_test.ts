/** A zone that reuses the zone before it has the same records as a new one, for less work. */

import assert from "node:assert/strict";
import fc from "../properties.ts";
import { Zone } from "../../lib/parts/dns/zone.ts";
import { type ViewMember, viewMember } from "../../lib/views/member.ts";
import { byName } from "../../lib/views/published.ts";
import { TYPE } from "../../lib/wire/dns/record.ts";
import { manyMembers, zoneOf } from "../tools/dns/answers.ts";
import { memberNamed } from "../tools/view/cluster.ts";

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
    isForgotten: fc.constantFrom(false, false, true),
    tags: fc.record({
      role: fc.constantFrom("web", "Web", "a.b"),
      port: fc.constant("80"),
      addr: fc.constant("10.0.0.9"),
    }, { requiredKeys: [] }),
  }),
  { maxLength: 20, size: "max" },
);

/** All records and some answers, in an order that does not depend on the zone's past. */
function contentOf(zone: Zone): string[] {
  const answers = QUESTIONS.flatMap((name): unknown[] => {
    const found = zone.find(name);
    return typeof found === "string" ? [[name, found]] : found(TYPE.PTR);
  });
  return [...[...zone.recordSets()].flat(), ...answers]
    .map((each) => JSON.stringify(each)).sort();
}

Deno.test("after any changes, a zone equals one that is built from scratch", () => {
  fc.assert(fc.property(changes, (changes) => {
    const known = new Map<string, ViewMember>();
    let zone = zoneOf([]);
    for (const { name, isForgotten, tags } of changes) {
      if (isForgotten) known.delete(name);
      else known.set(name, viewMember(memberNamed(name, "alive", tags), 0));
      const members = [...known.values()].sort(byName);
      zone = new Zone(members, zone.options, zone);
      assert.deepEqual(contentOf(zone), contentOf(zoneOf(members)));
    }
  }));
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
  const addressesIn = (zone: Zone) => {
    const found = zone.find("web.role.serf");
    return typeof found === "string" ? found : found(TYPE.A).length;
  };
  const before = zoneOf(members);
  assert.equal(addressesIn(before), 100);
  indexed.clear();
  const after = new Zone(members.slice(1), before.options, before);
  assert.equal(addressesIn(after), 99);
  assert.deepEqual([...indexed], [members[0]?.name]);
});
