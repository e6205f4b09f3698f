/** Asking groups of members, with clients that answer as a test wants it. */

import assert from "node:assert/strict";
import { QueryReplies } from "../../lib/api/query_replies.ts";
import type { QueryOptions } from "../../lib/api/requests.ts";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import { queryMembers } from "../../lib/parts/query_members.ts";
import { HeldTime } from "../tools/held_time.ts";

const QUESTION = {
  name: "question",
  encode: utf8Bytes,
  decode: (payload: Uint8Array) => utf8Text(payload) || undefined,
  acks: true,
};
const ALL = Array.from({ length: 100 }, (_, i) => `member-${i}`);

/** A cluster in which each member answers from its n-th question on. */
class AnsweringCluster {
  readonly queries: QueryOptions[] = [];
  readonly #asked = new Map<string, number>();

  constructor(readonly answersFrom: (name: string) => number) {}

  query(_: string, options: QueryOptions = {}): Promise<QueryReplies> {
    this.queries.push(options);
    const replies = new QueryReplies(undefined, () => {});
    for (const from of options.nodes ?? ALL) {
      const count = (this.#asked.get(from) ?? 0) + 1;
      this.#asked.set(from, count);
      replies.add({ kind: "ack", from });
      if (count < this.answersFrom(from)) continue;
      replies.add({ kind: "response", from, payload: utf8Bytes("yes") });
    }
    // The query ends here, unless all have answered before.
    queueMicrotask(() => replies.end());
    return Promise.resolve(replies);
  }
}

Deno.test("queryMembers() divides the names among queries, and asks silent members again", async () => {
  const cluster = new AnsweringCluster((name) => name === "member-7" ? 3 : 1);
  const options = { targets: ALL, rounds: 3 };
  const { answers } = await queryMembers(cluster, QUESTION, "?", options);
  assert.equal(answers.size, 100);
  const asked = cluster.queries.map(({ nodes }) => nodes);
  assert.deepEqual(asked.slice(0, -2).flat(), ALL);
  assert.deepEqual(asked.slice(-2), [["member-7"], ["member-7"]]);
});

Deno.test("queryMembers() asks all at once if that saves queries", async () => {
  const cluster = new AnsweringCluster(() => 1);
  await queryMembers(cluster, QUESTION, "?", {
    targets: ALL,
    broadcast: "ifMany",
  });
  await queryMembers(cluster, QUESTION, "?", {
    targets: ["member-1"],
    broadcast: "ifMany",
  });
  const asked = cluster.queries.map(({ nodes }) => nodes);
  assert.deepEqual(asked, [undefined, ["member-1"]]);
});

Deno.test("queryMembers() tells members that do not know the question by their acks", async () => {
  const cluster = new AnsweringCluster((name) =>
    name === "member-1" ? Infinity : 1
  );
  const of = ["member-0", "member-1"];
  const { acks, answers } = await queryMembers(cluster, QUESTION, "?", {
    targets: of,
  });
  assert.deepEqual([...acks], of);
  assert.deepEqual([...answers], [["member-0", "yes"]]);
});

Deno.test("queryMembers() sends many groups over the time that their replies need", async () => {
  const cluster = new AnsweringCluster(() => 1);
  const targets = Array.from({ length: 500 }, (_, i) => `member-${i}`);
  const askedCount = () =>
    cluster.queries.flatMap(({ nodes }) => nodes ?? []).length;
  using time = new HeldTime();
  const asking = queryMembers(cluster, QUESTION, "?", { targets });
  const atOnce = askedCount();
  assert.ok(atOnce > 0 && 2 * atOnce <= 256, `${atOnce} members at once`);
  time.pass(300);
  await time.turn();
  assert.ok(askedCount() > atOnce && askedCount() < 500, `${askedCount()}`);
  time.pass(1_000);
  assert.equal((await asking).answers.size, 500);
});
