/** Packets compared with those of HashiCorp's agents, and discovery on loopback. */

import assert from "node:assert/strict";
import { read } from "../../../tools/dns/dns_packet.ts";
import {
  answerMdns,
  MdnsBudget,
} from "../../../../lib/parts/discovery/mdns/socket.ts";
import {
  answerTo,
  type DiscoveredService,
  encodeServiceQuestion,
  endpointsIn,
} from "../../../../lib/parts/discovery/mdns/message.ts";

const RECORDED = JSON.parse(
  Deno.readTextFileSync(new URL("../../../vectors/mdns.json", import.meta.url)),
) as { own_query_hex: string; queries: string[]; answers_hex: string[] };

const D1: DiscoveredService = {
  cluster: "vec",
  instance: "d1",
  hostName: "h0",
  ip: "127.0.0.1",
  port: 32946,
};

Deno.test("encodeServiceQuestion() sends the question of HashiCorp's agents", () => {
  assert.equal(
    encodeServiceQuestion("vec", 0x1234).toHex(),
    RECORDED.own_query_hex,
  );
  for (const query of RECORDED.queries) {
    const id = Number.parseInt(query.slice(0, 4), 16);
    assert.equal(encodeServiceQuestion("vec", id).toHex(), query);
  }
});

Deno.test("endpointsIn() reads the answers of HashiCorp's agents", () => {
  assert.deepEqual(
    RECORDED.answers_hex.map((hex) =>
      endpointsIn(Uint8Array.fromHex(hex), "vec")
    ),
    [["127.0.0.1:32946"], ["127.0.0.1:32947"]],
  );
  const [answer = ""] = RECORDED.answers_hex;
  const bytes = Uint8Array.fromHex(answer);
  assert.deepEqual(endpointsIn(bytes, "other"), []);
  for (let length = 0; length < bytes.length; length++) {
    // A record that was cut may still be understood, but nothing is made up.
    const found = endpointsIn(bytes.subarray(0, length), "vec");
    assert.ok(found.length === 0 || found.join() === "127.0.0.1:32946");
  }
});

Deno.test("answerTo() has the records of HashiCorp's agents, in their order", () => {
  const question = Uint8Array.fromHex(RECORDED.own_query_hex);
  const answer = answerTo(question, D1);
  assert.ok(answer !== undefined);
  // Theirs shortens repeated names, which ours does not.
  assert.equal(answer.subarray(0, 12).toHex(), "000084000000000400000000");
  assert.deepEqual(endpointsIn(answer, "vec"), ["127.0.0.1:32946"]);
  assert.equal(answerTo(question, { ...D1, cluster: "other" }), undefined);
  assert.equal(answerTo(answer, D1), undefined, "an answer is no question");
  assert.equal(answerTo(new Uint8Array(5), D1), undefined);
});

/** A packet in which each question points to the name of the one before. */
function chainOf(questions: number): Uint8Array {
  const first = encodeServiceQuestion(D1.cluster, 1);
  const bytes = new Uint8Array(first.length + 6 * (questions - 1));
  bytes.set(first);
  const view = new DataView(bytes.buffer);
  view.setUint16(4, questions);
  let name = 12;
  for (let at = first.length; at < bytes.length; at += 6) {
    view.setUint16(at, 0xc000 | name);
    bytes.set(first.subarray(-4), at + 2);
    name = at;
  }
  return bytes;
}

Deno.test("answerTo() does not read packets with too many names", () => {
  const answer = answerTo(chainOf(1), D1);
  assert.ok(answer);
  // It has each record once.
  assert.deepEqual(answerTo(chainOf(256), D1), answer);
  // Reading this one takes 40 ms.
  assert.equal(answerTo(chainOf(1_400), D1), undefined);
});

Deno.test("a client of ordinary DNS gets its number and question back", () => {
  const asked = encodeServiceQuestion(D1.cluster, 77);
  const heads = [40_000, 5_353].map((port) => {
    const answer = answerTo(asked, D1, port);
    assert.ok(answer);
    const { id, questions, answers } = read(answer);
    return [id, questions.length, answers[0]?.ttl];
  });
  assert.deepEqual(heads, [[77, 1, 10], [0, 0, 120]]);
});

Deno.test("MdnsBudget limits the questions of each host and of all hosts", () => {
  const budget = new MdnsBudget();
  const countOf = (hostOf: (i: number) => string, nowMs: number) => {
    let count = 0;
    while (budget.take(hostOf(count), nowMs)) count++;
    return count;
  };
  assert.equal(countOf(() => "10.0.0.1", 0), 64);
  assert.equal(countOf(() => "10.0.0.1", 1_000), 4);
  assert.equal(countOf((i) => `10.1.0.${i}`, 100_000), 1_024);
});

Deno.test("answerTo() and endpointsIn() support IPv6 addresses", () => {
  const question = encodeServiceQuestion("vec", 1);
  const answer = answerTo(question, { ...D1, ip: "fd00::2" });
  assert.deepEqual(endpointsIn(answer ?? new Uint8Array(), "vec"), [
    "[fd00::2]:32946",
  ]);
});

Deno.test("answerMdns() fails if no family works", async () => {
  await assert.rejects(
    answerMdns(D1, { iface: "nosuch", usesIpv4: true, usesIpv6: false }),
    /interface nosuch has no IPv4 address/,
  );
});
