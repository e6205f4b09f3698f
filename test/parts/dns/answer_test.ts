/** Answers to questions about members, as dns-packet reads them. */

import assert from "node:assert/strict";
import { parseIp } from "../../../lib/kit/address.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import { ask, manyMembers, short, zoneOf } from "../../tools/dns/answers.ts";
import { line } from "../../tools/dns/dns_packet.ts";
import { RULES } from "../../tools/views/cluster.ts";

const WEB = { role: "web", port: "80", dc: "eu" };

const CLUSTER = zoneOf([
  viewMember("web1", { ...WEB, version: "1.2.3" }),
  viewMember("web2", { ...WEB, dc: "us", "port.admin": "9000", weight: "3" }),
  viewMember("web3", { ...WEB, drain: "yes" }),
  viewMember("web4", WEB, { status: "failed" }),
  viewMember("db5", { role: "db", addr: "192.168.0.5", port: "5432" }),
  viewMember("db6", { role: "db", addr: "db.example.com", port: "5432" }),
  viewMember("cache7", { role: "cache", port: "11211", backup: "yes" }),
  viewMember("cache8", { role: "cache", port: "11211" }),
  viewMember("old9", { role: "old" }, { status: "left" }),
  viewMember("host10.example.com"),
  viewMember("my node!"),
  viewMember("nas15.node.serf"),
  viewMember("web1.node.serf"),
  viewMember("ldap11", { role: "ldap", port: "389", check: "warning:disk" }),
  viewMember("ldap12", { role: "ldap", port: "389", check: "critical:ldap" }),
  viewMember("ldap13", {
    role: "ldap",
    port: "389",
    "port.console": "80",
    "check.console": "critical:http",
  }),
  viewMember("ldap14", { role: "ldap", port: "389", "port.console": "80" }),
]);

/** Questions, and what `short` says to them. */
const ANSWERS: readonly (readonly [string, string, string])[] = [
  // Nodes: as long as they are alive, with the address for gossip.
  ["web1.node.serf", "A", "A 10.0.0.1"],
  ["WEB1.Node.SERF", "A", "A 10.0.0.1"],
  // A member may be called as DNS calls its machine.
  ["nas15.node.serf", "A", "A 10.0.0.15"],
  ["nas15.node.serf.node.serf", "A", "A 10.0.0.15"],
  ["web1.node.serf", "AAAA", "no records"],
  ["web1.node.serf", "SRV", "SRV 0 0 7946 web1.node.serf"],
  [
    "web1.node.serf",
    "TXT",
    "TXT dc=eu, TXT port=80, TXT role=web, TXT version=1.2.3",
  ],
  ["web3.node.serf", "A", "A 10.0.0.3"],
  ["web4.node.serf", "A", "no records"],
  ["host10.example.com.node.serf", "A", "A 10.0.0.10"],
  ["example.com.node.serf", "A", "no records"],
  ["my-node-7c2910.node.serf", "A", "A 10.0.0.1"],
  ["web.node.serf", "A", "NXDOMAIN"],
  ["db5.node.serf", "A", "A 10.0.0.5"],
  ["db5.addr.serf", "A", "A 192.168.0.5"],
  ["db6.addr.serf", "A", "NXDOMAIN"],
  // Tags, in any order, without members that drain or failed.
  ["web.role.serf", "A", "A 10.0.0.1, A 10.0.0.2"],
  ["eu.dc.web.role.serf", "A", "A 10.0.0.1"],
  ["web.role.eu.dc.serf", "A", "A 10.0.0.1"],
  ["1.2.3.version.web.role.serf", "A", "A 10.0.0.1"],
  ["2.3.version.serf", "A", "no records"],
  ["eu.dc.db.role.serf", "A", "NXDOMAIN"],
  ["dc.web.role.serf", "A", "no records"],
  ["role.serf", "A", "no records"],
  ["old.role.serf", "A", "no records"],
  ["mail.role.serf", "A", "NXDOMAIN"],
  ["web.role.serf", "AAAA", "no records"],
  [
    "web.role.serf",
    "SRV",
    "SRV 0 256 80 web1.node.serf, SRV 0 768 80 web2.node.serf",
  ],
  ["db.role.serf", "A", "A 192.168.0.5"],
  [
    "db.role.serf",
    "SRV",
    "SRV 0 256 5432 db.example.com, SRV 0 256 5432 db5.addr.serf",
  ],
  // Nor those whose checks are critical, for the service that it concerns.
  ["ldap.role.serf", "A", "A 10.0.0.11, A 10.0.0.13, A 10.0.0.14"],
  ["ldap12.node.serf", "A", "A 10.0.0.12"],
  ["_console._tcp.serf", "SRV", "SRV 0 256 80 ldap14.node.serf"],
  // A backup gets traffic only if the others are gone.
  ["cache.role.serf", "A", "A 10.0.0.8"],
  [
    "cache.role.serf",
    "SRV",
    "SRV 0 256 11211 cache8.node.serf, SRV 1 256 11211 cache7.node.serf",
  ],
  // Services.
  [
    "_web._tcp.serf",
    "SRV",
    "SRV 0 256 80 web1.node.serf, SRV 0 768 80 web2.node.serf",
  ],
  ["_web._tcp.eu.dc.serf", "SRV", "SRV 0 256 80 web1.node.serf"],
  ["_admin._tcp.web.role.serf", "SRV", "SRV 0 768 9000 web2.node.serf"],
  ["_admin._tcp.serf", "SRV", "SRV 0 768 9000 web2.node.serf"],
  ["_web._tcp.serf", "A", "no records"],
  ["_old._tcp.serf", "SRV", "NXDOMAIN"],
  ["_tcp.serf", "A", "no records"],
  ["_tcp.web.role.serf", "A", "no records"],
  // Seeds: every member that is alive, also one that drains.
  [
    "_serf._udp.eu.dc.serf",
    "SRV",
    "SRV 0 0 7946 web1.node.serf, SRV 0 0 7946 web3.node.serf",
  ],
  // The zone itself.
  ["serf", "NS", "NS ns.serf"],
  ["serf", "SOA", "SOA ns.serf hostmaster.serf 100 1"],
  ["serf", "A", "no records"],
  ["ns.serf", "A", "A 127.0.0.1"],
  // Back from an address.
  ["2.0.0.10.in-addr.arpa", "PTR", "PTR web2.node.serf"],
  ["5.0.168.192.in-addr.arpa", "PTR", "PTR db5.addr.serf"],
  ["0.10.in-addr.arpa", "PTR", "no records"],
  ["99.0.0.10.in-addr.arpa", "PTR", "REFUSED"],
  // The rest of the world.
  ["example.com", "A", "REFUSED"],
  ["notserf", "A", "REFUSED"],
  [".", "NS", "REFUSED"],
];

Deno.test("names have the records of their members", () => {
  const wrong = ANSWERS.flatMap(([name, type, wanted]) => {
    const given = short(CLUSTER, name, type);
    return given === wanted ? [] : [`${name} ${type}: ${given}, not ${wanted}`];
  });
  assert.deepEqual(wrong, []);
});

Deno.test("a missing record or name comes with the time to remember that", () => {
  for (const name of ["web1.node.serf", "none.node.serf"]) {
    const { authorities, flag_aa } = ask(CLUSTER, name, "AAAA");
    assert.deepEqual(authorities.map(({ type, ttl }) => [type, ttl]), [
      ["SOA", 1],
    ]);
    assert.equal(flag_aa, true);
  }
  // Secondaries take the shorter one of this and the last number of the SOA.
  assert.equal(ask(CLUSTER, "serf", "SOA").answers[0]?.ttl, 1);
});

Deno.test("SRV records bring the addresses of their targets", () => {
  const { additionals } = ask(CLUSTER, "_web._tcp.serf", "SRV");
  assert.deepEqual(
    additionals.filter(({ type }) => type !== "OPT").map(line).sort(),
    ["web1.node.serf A 10.0.0.1", "web2.node.serf A 10.0.0.2"],
  );
});

Deno.test("a member with IPv6 has AAAA and PTR records", () => {
  const member = viewMember("v6", { role: "web" });
  const ip = "fd00::1:2";
  const addr = parseIp(ip) as Uint8Array;
  const service = { ...member.service, address: ip };
  const zone = zoneOf([{ ...member, addr, ip, service }]);
  assert.equal(short(zone, "web.role.serf", "AAAA"), "AAAA fd00::1:2");
  assert.equal(short(zone, "web.role.serf", "A"), "no records");
  const reverse = "2.0.0.0.1.0.0.0" + ".0".repeat(20) + ".0.0.d.f.ip6.arpa";
  assert.equal(short(zone, reverse, "PTR"), "PTR v6.node.serf");
});

Deno.test("an answer over UDP that lacks members says so", () => {
  const zone = zoneOf(
    Array.from({ length: 200 }, (_, i) => viewMember(`web${i + 1}`, WEB)),
  );
  const counts = { 0: 30, 512: 29, 1232: 74, 4096: 74 };
  for (const [edns, count] of Object.entries(counts)) {
    const { answers, flag_tc } = ask(zone, "web.role.serf", "A", {
      edns: Number(edns),
    });
    assert.deepEqual([answers.length, flag_tc], [count, true]);
  }
  const over = ask(zone, "web.role.serf", "A", { isTcp: true });
  assert.deepEqual([over.answers.length, over.flag_tc], [200, false]);
  const near = ask(zone, "web.role.serf", "A", { bytesMax: 4_096 });
  assert.equal(near.answers.length, 200);
});

Deno.test("addresses of targets are left out when they do not fit", () => {
  const zone = zoneOf(
    Array.from({ length: 30 }, (_, i) => viewMember(`web${i + 1}`, WEB)),
  );
  const { answers, additionals, flag_tc } = ask(zone, "_web._tcp.serf", "SRV");
  assert.deepEqual(
    [answers.length, additionals.length, flag_tc],
    [30, 1, false],
  );
});

Deno.test("answers are shuffled, and repeat the question as it was written", () => {
  const { questions, answers, flag_rd } = ask(CLUSTER, "wEb.RoLe.serf", "A");
  assert.deepEqual(questions[0]?.name, "wEb.RoLe.serf");
  assert.deepEqual(
    answers.map(({ name }) => name),
    Array(2).fill("wEb.RoLe.serf"),
  );
  assert.equal(flag_rd, true);
});

Deno.test("before it has met the cluster, an agent only names the members that it knows", () => {
  const cold = zoneOf([viewMember("n1", WEB)], { isCold: true });
  assert.equal(short(cold, "web.role.serf", "A"), "SERVFAIL");
  assert.equal(short(cold, "n2.node.serf", "A"), "SERVFAIL");
  assert.equal(short(cold, "serf", "SOA"), "SERVFAIL");
  assert.equal(short(cold, "n1.node.serf", "A"), "A 10.0.0.1");
  assert.equal(
    short(cold, "_serf._udp.serf", "SRV"),
    "SRV 0 0 7946 n1.node.serf",
  );
});

Deno.test("a long tag is one text in several pieces", () => {
  const note = "é".repeat(200);
  const zone = zoneOf([viewMember("n1", { note })]);
  assert.equal(short(zone, "n1.node.serf", "TXT"), `TXT note=${note}`);
});

Deno.test("a lost server that is kept only for a named port keeps its address", () => {
  const tags = { ...WEB, "port.api": "81" };
  const zone = zoneOf([
    viewMember("n1", tags),
    ...["n2", "n3"].map((name) => ({
      ...viewMember(name, tags, { status: "failed" }),
      outage: {
        atMs: 0,
        isExpired: false,
        port: "broken",
        otherPorts: new Map([[81, "answers"]] as const),
        rules: RULES,
      } as const,
    })),
  ]);
  assert.equal(short(zone, "web.role.serf", "A"), "A 10.0.0.1");
  assert.match(short(zone, "_api._tcp.serf", "SRV"), /81 n2\.node\.serf/);
  assert.equal(short(zone, "n2.node.serf", "A"), "A 10.0.0.2");
});

Deno.test("the answers of a zone are collected once, for many small roles too", () => {
  const zone = zoneOf(manyMembers(200));
  const find = zone.find.bind(zone);
  let lookups = 0;
  zone.find = (name) => (lookups++, find(name));
  const askAll = () =>
    Array.from(
      { length: 200 },
      (_, i) => short(zone, `web${i}.node.serf`, "A"),
    );
  assert.deepEqual(askAll(), askAll());
  assert.equal(lookups, 200);
});
