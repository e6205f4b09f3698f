import assert from "node:assert/strict";
import { concatBytes, utf8Text } from "../../../lib/kit/bytes.ts";
import { Random } from "../../../lib/kit/random.ts";
import type { AdmittedConnection } from "../../../lib/parts/http/admission.ts";
import { HTTP_LIMITS } from "../../../lib/parts/http/limits.ts";
import { MemberLists } from "../../../lib/parts/http/member_lists.ts";
import type { ViewMember } from "../../../lib/views/member.ts";
import { FakeTarget, viewMember } from "../../tools/fake_agent.ts";
import { FakeViews } from "../../tools/fake_views.ts";
import { servePort } from "../../tools/http_port.ts";
import { openAdmission } from "./open_admission.ts";

function manyMembers(count: number): ViewMember[] {
  return Array.from({ length: count }, (_, i) => viewMember(`member-${i}`));
}

Deno.test("MemberLists encodes every list as JSON.stringify would", async () => {
  const random = new Random(1);
  // Some members have no record, and some have two.
  const recordsOf = ({ name, port }: ViewMember) =>
    Array.from({ length: port % 3 }, () => ({ name, port }));
  const lists = new MemberLists((member) =>
    recordsOf(member).map((each) => JSON.stringify(each)).join()
  );
  let members: readonly ViewMember[] = [];
  for (let step = 0; step < 300; step++) {
    const at = random.below(members.length + 1);
    members = members.toSpliced(
      at,
      random.below(3),
      ...manyMembers(random.below(9)).map((each) => ({
        ...each,
        name: `${step}-${each.name}`,
        port: random.below(9),
      })),
    );
    assert.equal(
      utf8Text(concatBytes(await lists.encode(members))),
      JSON.stringify(members.flatMap(recordsOf)),
    );
  }
});

Deno.test("a change encodes few members again, and lists share the rest", async () => {
  let encoded = 0;
  const lists = new MemberLists(({ name }) => {
    encoded++;
    return JSON.stringify(name);
  });
  const members = manyMembers(10_000);
  const buffersOf = async (list: readonly ViewMember[]) =>
    new Set((await lists.encode(list)).map(({ buffer }) => buffer));
  const before = await buffersOf(members);
  assert.equal(encoded, 10_000);
  for (
    const next of [
      members.with(5_000, viewMember("member-5000")),
      members.toSpliced(5_000, 1),
      members.toSpliced(5_000, 0, viewMember("member-5000b")),
    ]
  ) {
    encoded = 0;
    const after = await buffersOf(next);
    assert.ok(encoded <= 512, `${encoded} were encoded`);
    // Besides the piece, the brackets.
    assert.ok(after.difference(before).size <= 4);
    // All who wait for a list get one encoding.
    assert.equal(lists.encode(next), lists.encode(next));
  }
});

Deno.test("what several answers share takes memory once", async () => {
  await using admission = openAdmission();
  const [first, second] = [{}, {}] as AdmittedConnection[];
  assert.ok(first !== undefined && second !== undefined);
  const [a, b, c] = [new Uint8Array(1), new Uint8Array(2), new Uint8Array(4)];
  admission.setAnswer(first, [a, b]);
  admission.setAnswer(second, [b.subarray(1), c]);
  assert.equal(admission.answerBytes, 7);
  admission.setAnswer(first, []);
  assert.equal(admission.answerBytes, 6);
  admission.setAnswer(second, []);
  assert.equal(admission.answerBytes, 0);
});

Deno.test("slow readers of one list do not cost each other their connections", async () => {
  const views = new FakeViews(manyMembers(5_000));
  const limits = { ...HTTP_LIMITS, sendingBytesMax: 3_000_000 };
  await using port = await servePort(new FakeTarget({ views }), { limits });
  const answers = await Promise.all(
    Array.from({ length: 20 }, () => fetch(`${port.url}/v1/members`)),
  );
  const texts = await Promise.all(answers.map((answer) => answer.text()));
  assert.equal(port.metrics.timeouts.value, 0);
  assert.equal(new Set(texts).size, 1);
  assert.ok(texts[0] !== undefined && texts[0].length > 1_000_000);
  assert.equal(JSON.parse(texts[0]).members.length, 5_000);
});
