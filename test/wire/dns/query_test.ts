/** Packets of clients, and what becomes of broken ones. */

import assert from "node:assert/strict";
import { answerQuery } from "../../../lib/parts/dns/answer.ts";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import { Random } from "../../../lib/kit/random.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { question, read } from "../../tools/dns/dns_packet.ts";

function rcodeOf(bytes: Uint8Array): string | undefined {
  const query = decodeQuery(bytes);
  const limits = { bytesMax: 1_232, isTcp: false };
  return query &&
    read(answerQuery(query, zoneOf([]), limits, new Random(1))).rcode;
}

function changed(at: number, value: number): Uint8Array {
  const bytes = question("serf", "SOA");
  bytes[at] = value;
  return bytes;
}

Deno.test("decodeQuery() reads the question and EDNS", () => {
  const { name, type, edns } = decodeQuery(
    question("Web.Role.Serf", "SRV", { edns: 4_096 }),
  ) as DnsQuery;
  assert.deepEqual([name, type, edns?.bytesMax], ["web.role.serf", 33, 4_096]);
});

Deno.test("every part of a question is malformed, and gets an error", () => {
  const whole = question("serf", "SOA");
  for (let length = 0; length < whole.length; length++) {
    const rcode = rcodeOf(whole.subarray(0, length));
    assert.equal(rcode, length < 12 ? undefined : "FORMERR", `${length} bytes`);
  }
  assert.equal(rcodeOf(whole), "NOERROR");
});

Deno.test("answers are ignored, and what we lack is refused", () => {
  assert.equal(rcodeOf(changed(2, 0x80)), undefined);
  assert.equal(rcodeOf(changed(2, 5 << 3)), "NOTIMP");
  // A pointer where the question should be.
  assert.equal(rcodeOf(changed(12, 0xc0)), "FORMERR");
  // Another class than IN.
  assert.equal(rcodeOf(changed(21, 3)), "REFUSED");
  // Version 1 of EDNS: the error has more than four bits, and dns-packet shows those.
  assert.equal(rcodeOf(changed(22 + 6, 1)), "NOERROR");
});

Deno.test("a dot inside of a label is not the border of two", () => {
  const bytes = question("abcd.serf", "A");
  bytes[14] = 0x2e;
  assert.notEqual((decodeQuery(bytes) as DnsQuery).name, "a.cd.serf");
});
