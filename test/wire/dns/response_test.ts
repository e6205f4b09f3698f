/** What our own client of name servers sends and reads. */

import assert from "node:assert/strict";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import {
  decodeResponse,
  encodeQuestion,
} from "../../../lib/wire/dns/response.ts";
import { answerQuery } from "../../../lib/parts/dns/answer.ts";
import { Random } from "../../../lib/kit/random.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { read } from "../../tools/dns/dns_packet.ts";

const ZONE = zoneOf(
  Array.from(
    { length: 40 },
    (_, i) => viewMember(`web${i + 1}`, { role: "web" }),
  ),
);

function answerAbout(name: string, type: number) {
  const query = decodeQuery(encodeQuestion(7, { name, type })) as DnsQuery;
  const limits = { bytesMax: 512, isTcp: false };
  return answerQuery(query, ZONE, limits, new Random(1));
}

Deno.test("encodeQuestion() asks what others understand", () => {
  const question = { name: "version.bind", type: 16, class: 3 };
  const { id, questions, flag_rd } = read(encodeQuestion(300, question));
  assert.deepEqual(
    [id, flag_rd, questions],
    [300, true, [
      { name: "version.bind", type: "TXT", class: "CH" },
    ]],
  );
});

Deno.test("decodeResponse() has addresses, texts, errors and truncation", () => {
  const inShort = (name: string, type: number) => {
    const response = decodeResponse(answerAbout(name, type));
    return response && [
      response.id,
      response.error,
      response.isTruncated,
      `${response.values}`,
    ];
  };
  assert.deepEqual(inShort("web3.node.serf", 1), [7, 0, false, "10.0.0.3"]);
  assert.deepEqual(inShort("web3.node.serf", 16), [7, 0, false, "role=web"]);
  assert.deepEqual(inShort("none.node.serf", 1), [7, 3, false, ""]);
  const part = decodeResponse(answerAbout("web.role.serf", 1));
  assert.deepEqual([part?.isTruncated, part?.values.length], [true, 30]);
});

Deno.test("decodeResponse() ignores questions and all parts of an answer", () => {
  const whole = answerAbout("web3.node.serf", 1);
  for (let length = 0; length < whole.length; length++) {
    assert.equal(decodeResponse(whole.subarray(0, length)), undefined);
  }
  const question = encodeQuestion(7, { name: "serf", type: 1 });
  assert.equal(decodeResponse(question), undefined);
});
