/** How many queries it takes to learn what failing checks say. */

import assert from "node:assert/strict";
import { FailedChecks } from "../../../lib/parts/why/ask_checks.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import type { NodeDriver, QueryListener } from "../../../lib/net/driver.ts";

/** A cluster of members with these tags, and the queries that it has not answered. */
function cluster(tags: Readonly<Record<string, readonly string[]>>) {
  const queries: { nodes: readonly string[]; listener: QueryListener }[] = [];
  const members = new Map(
    Object.entries(tags).map(([name, [status, tag = "role"]]) => [
      name,
      { name, status, tags: new Map([[tag, "critical:web"]]) },
    ]),
  );
  const driver = {
    engine: { member: (name: string) => members.get(name) },
    query(
      { filterNodes: nodes }: { filterNodes: readonly string[] },
      listener: QueryListener,
    ) {
      if (nodes.includes("refused")) throw new Error("Too many queries");
      queries.push({ nodes, listener });
    },
  };
  return {
    queries,
    checks: new FailedChecks(driver as unknown as NodeDriver),
    /** Replaces a member with an equal one, as a change of its tags and back does. */
    change: (name: string) =>
      members.set(name, structuredClone(members.get(name)!)),
    /** Waits until no promise has anything to do. */
    settle: () => new Promise((resolve) => setTimeout(resolve)),
  };
}

/** Lets members answer, all with the same check. */
function answer(
  { nodes, listener }: { nodes: readonly string[]; listener: QueryListener },
): void {
  const since = "2026-12-21T14:02:00.000Z";
  const check = { name: "web", state: "critical", since, output: "503" };
  const payload = utf8Bytes(JSON.stringify([check]));
  for (const from of nodes) {
    listener.onReply({ kind: "response", from, payload });
  }
  listener.onDone();
}

Deno.test("only live members with a failing check are asked for it", async () => {
  const { checks, queries, settle } = cluster({
    a: ["alive", "check"],
    b: ["alive", "check.admin"],
    well: ["alive"],
    dead: ["failed", "check"],
  });
  const found = checks.of(["a", "well", "dead", "b", "nobody"]);
  await settle();
  assert.deepEqual(queries.map(({ nodes }) => nodes), [["a", "b"]]);
  queries.forEach(answer);
  const outputs = [...await found]
    .map(([name, checks]) => [name, ...checks.map(({ output }) => output)]);
  assert.deepEqual(outputs, [["a", "503"], ["well"], ["b", "503"]]);
});

Deno.test("a few queries at a time ask for everybody who wants to know", async () => {
  const names = Array.from({ length: 10 }, (_, i) => `${i}`.repeat(700));
  const { checks, queries, settle } = cluster(
    Object.fromEntries(names.map((name) => [name, ["alive", "check"]])),
  );
  const found = [checks.of(names), checks.of(names.toReversed())];
  await settle();
  assert.equal(queries.length, 4);
  for (let i = 0; i < names.length; i++) {
    const query = queries[i];
    if (query !== undefined) answer(query);
    await settle();
    assert.ok(queries.length - i <= 5);
  }
  for (const each of await Promise.all(found)) assert.equal(each.size, 10);
  assert.equal(queries.length, 10);
});

Deno.test("a query that cannot be sent costs only the texts", async () => {
  const { checks } = cluster({ refused: ["alive", "check"] });
  assert.deepEqual(await checks.of(["refused"]), new Map());
});

Deno.test("a dashboard that polls asks once a minute, or 5 s after the member has changed", async () => {
  const { checks, queries, settle, change } = cluster({
    a: ["alive", "check"],
  });
  let nowMs = 0;
  const realNow = performance.now;
  performance.now = () => nowMs;
  /** Polls every 2 s, and returns the seconds at which a query was sent. */
  const poll = async (untilMs: number, isPolled: boolean) => {
    const seconds: number[] = [];
    for (; nowMs < untilMs; nowMs += 2_000) {
      const found = checks.of(["a"], { isPolled });
      await settle();
      if (queries.length > 0) seconds.push(nowMs / 1_000);
      queries.splice(0).forEach(answer);
      assert.equal((await found).size, 1);
    }
    return seconds;
  };
  try {
    assert.deepEqual(await poll(122_000, true), [0, 60, 120]);
    change("a");
    assert.deepEqual(await poll(140_000, true), [126]);
    assert.deepEqual(await poll(150_000, false), [140, 146]);
  } finally {
    performance.now = realNow;
  }
});
