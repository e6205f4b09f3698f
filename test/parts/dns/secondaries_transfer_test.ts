/** Transfers of the whole zone, and the notifications for secondaries. */

import assert from "node:assert/strict";
import { ANY_CHARACTER, fc } from "../../properties.ts";
import { addressesIn } from "../../../lib/parts/dns/secondaries.ts";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import {
  encodeNotify,
  isNewer,
  transferZone,
} from "../../../lib/parts/dns/answer.ts";
import type { DnsZone } from "../../../lib/parts/dns/zone.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import { ask, zoneOf } from "../../tools/dns/answers.ts";
import {
  line,
  type OracleRecord,
  question,
  read,
} from "../../tools/dns/dns_packet.ts";

const WEB = { role: "web", port: "80" };

function transfer(
  zone: DnsZone,
  type = "AXFR",
  authorities: readonly OracleRecord[] = [],
): OracleRecord[] {
  const query = decodeQuery(question("serf", type, { authorities }));
  return [...transferZone(query as DnsQuery, zone)]
    .filter((packet) => packet !== undefined)
    .flatMap((packet) => read(packet).answers);
}

function soa(serial: number): OracleRecord {
  const data = { mname: "ns", rname: "x", serial, refresh: 1, retry: 1 };
  return {
    type: "SOA",
    name: "serf",
    data: { ...data, expire: 1, minimum: 1 },
  };
}

const anyText = fc.oneof(
  fc.string({ maxLength: 20 }),
  fc.string({ unit: ANY_CHARACTER, maxLength: 150 }),
  fc.stringMatching(/^[a-zA-Z0-9_.-]{1,12}$/),
);

const anyMember = fc.record({
  name: anyText,
  tags: fc.dictionary(
    fc.oneof(anyText, fc.constantFrom("role", "port", "port.http", "addr")),
    fc.oneof(anyText, fc.constantFrom("web", "80", "10.9.8.7", "db.example")),
    { maxKeys: 6 },
  ),
});

Deno.test("a secondary has the answers of the agent, whatever members call themselves", async () => {
  await fc.assert(
    fc.property(fc.array(anyMember, { maxLength: 5 }), (members) => {
      const zone = zoneOf(
        members.map(({ name, tags }) => viewMember(name, tags)),
      );
      const records = transfer(zone);
      const [first, last] = [records[0], records.pop()];
      assert.deepEqual(first, last);
      const sets = new Map<string, string[]>();
      for (const record of records) {
        const key = `${record.name} ${record.type}`;
        sets.set(key, [...sets.get(key) ?? [], line(record)]);
      }
      for (const [key, lines] of sets) {
        const [name = "", type = ""] = key.split(" ");
        const { answers } = ask(zone, name, type, { isTcp: true });
        assert.deepEqual(answers.map(line).sort(), lines.sort(), key);
      }
    }),
    { numRuns: 200 },
  );
});

Deno.test("transferZone() sends changes as the whole zone, and nothing new as its SOA", () => {
  const zone = zoneOf([viewMember("n1")], { serial: 100 });
  assert.equal(transfer(zone, "IXFR", [soa(100)]).length, 1);
  assert.equal(transfer(zone, "IXFR", [soa(101)]).length, 1);
  assert.deepEqual(transfer(zone, "IXFR", [soa(99)]), transfer(zone));
});

Deno.test("transferZone() divides a large zone into several packets", () => {
  const members = Array.from(
    { length: 600 },
    (_, i) => viewMember(`n${i}`, WEB),
  );
  const query = decodeQuery(question("serf", "AXFR")) as DnsQuery;
  const packets = [...transferZone(query, zoneOf(members))]
    .filter((packet) => packet !== undefined).map(read);
  assert.ok(packets.length > 5);
  assert.deepEqual(packets.map(({ questions }) => questions.length > 0), [
    true,
    ...Array(packets.length - 1).fill(false),
  ]);
  assert.ok(packets.every(({ id, rcode }) => id === 7 && rcode === "NOERROR"));
});

Deno.test("transferZone() refuses other domains, and waits for the cluster", () => {
  const rcodeOf = (name: string, isCold: boolean) => {
    const query = decodeQuery(question(name, "AXFR")) as DnsQuery;
    const [packet] = transferZone(query, zoneOf([], { isCold }));
    return read(packet as Uint8Array).rcode;
  };
  assert.equal(rcodeOf("example.com", false), "NOTAUTH");
  assert.equal(rcodeOf("serf", true), "SERVFAIL");
});

Deno.test("encodeNotify() names the zone and its serial number", () => {
  const { opcode, questions, answers } = read(encodeNotify(5, zoneOf([])));
  assert.deepEqual(
    [opcode, questions[0]?.name, questions[0]?.type],
    ["NOTIFY", "serf", "SOA"],
  );
  assert.equal(answers[0]?.data.serial, 100);
});

Deno.test("isNewer() compares serial numbers in a circle", () => {
  assert.equal(isNewer(2, 1), true);
  assert.equal(isNewer(1, 1), false);
  assert.equal(isNewer(1, 2), false);
  assert.equal(isNewer(1, 0xffff_ffff), true);
});

Deno.test("addressesIn() takes addresses and networks", () => {
  const isListed = addressesIn(["10.1.2.3", "10.64.0.0/10", "fd00::/8"]);
  const given = ["10.1.2.3", "10.1.2.4", "10.127.9.9", "10.128.0.0", "fd12::1"]
    .map(isListed);
  assert.deepEqual(given, [true, false, true, false, true]);
  assert.equal(addressesIn(["0.0.0.0/0"])("1.2.3.4"), true);
  for (
    const wrong of ["10.0.0.1/33", "example.com", "10.0.0.0/8/8", "::/x", ""]
  ) {
    assert.throws(() => addressesIn([wrong]), SyntaxError);
  }
});

Deno.test("transferZone() looks up a service only in the roles that offer it", () => {
  const roles = 50;
  const zone = zoneOf(Array.from(
    { length: roles },
    (_, i) => viewMember(`n${i}`, { role: `r${i}`, port: "80" }),
  ));
  const find = zone.find.bind(zone);
  let lookups = 0;
  zone.find = (name) => {
    lookups++;
    return find(name);
  };
  const names = transfer(zone).map(({ name }) => name);
  assert.ok(names.includes("_r7._tcp.r7.role.serf"));
  assert.ok(names.includes("_serf._udp.r7.role.serf"));
  assert.ok(lookups < 10 * roles, `${lookups} lookups`);
});
