/** Events and queries with an `Idempotency-Key`, through a real port. */

import assert from "node:assert/strict";
import type { QueryListener } from "../../../lib/net/driver.ts";
import {
  HTTP_LIMITS,
  type HttpLimits,
} from "../../../lib/parts/http/limits.ts";
import { FakeTarget, member } from "../../tools/fake_agent.ts";
import { servePort } from "../../tools/http_port.ts";
import { until } from "../../tools/until.ts";

const EVENTS = "/v1/events";
const QUERIES = "/v1/queries";
const RESULTS = "/v1/queries/results";

/** A port whose queries run until the test ends them. */
async function start(limits: Partial<HttpLimits> = {}) {
  const target = new FakeTarget({ memberList: [member("a")] });
  const queries: QueryListener[] = [];
  target.onQuery = (_, listener) => void queries.push(listener);
  const port = await servePort(target, {
    limits: { ...HTTP_LIMITS, ...limits },
  });
  const post = (
    path: string,
    key: string | undefined,
    { name = "deploy", headers = {}, signal = null as AbortSignal | null } = {},
  ) =>
    fetch(port.url + path, {
      method: "POST",
      signal,
      headers: {
        "Content-Type": "application/json",
        ...(key !== undefined && { "Idempotency-Key": key }),
        ...headers,
      },
      body: JSON.stringify({ name }),
    });
  return {
    ...port,
    target,
    post,
    /** The status, and the `code` and `sent` of an error. */
    async outcome(...request: Parameters<typeof post>): Promise<string> {
      const response = await post(...request);
      const text = await response.text();
      const { code, sent } = response.ok ? {} as never : JSON.parse(text);
      return [response.status, code, sent].filter((each) => each !== undefined)
        .join(" ");
    },
    async query(index: number): Promise<QueryListener> {
      await until("the query is sent", () => queries.length > index);
      return queries[index] as QueryListener;
    },
    streams: (count: number) =>
      until(`${count} streams`, () => port.metrics.streams.value === count),
  };
}

function respond(query: QueryListener, from: string, text: string): void {
  query.onReply({ kind: "ack", from });
  const payload = new TextEncoder().encode(text);
  query.onReply({ kind: "response", from, payload });
}

Deno.test("an event is sent once for each key, and each time without one", async () => {
  await using port = await start();
  const keys = ["a", "a", "a", "b", undefined, undefined, "~".repeat(128)];
  const outcomes = await Promise.all(
    keys.map((key) => port.outcome(EVENTS, key)),
  );
  for (const each of outcomes) {
    assert.match(each, /^(204|409 still_running true)$/);
  }
  assert.equal(await port.outcome(EVENTS, "a"), "204");
  assert.equal(port.target.calls.length, 5);
});

Deno.test("an invalid key, and the key of another request, send nothing", async () => {
  await using port = await start();
  for (const key of ["", "a b", "é", "x".repeat(129)]) {
    assert.equal(await port.outcome(EVENTS, key), "400", key);
  }
  await port.outcome(EVENTS, "a");
  assert.equal(
    await port.outcome(EVENTS, "a", { name: "other" }),
    "422 key_reused",
  );
  assert.equal(await port.outcome(QUERIES, "a"), "422 key_reused false");
  assert.equal(port.target.calls.length, 1);
});

for (const path of [QUERIES, RESULTS, `${RESULTS}?stream=true`]) {
  Deno.test(`a repeat of ${path} is refused while the query runs, and then gets its answer`, async () => {
    await using port = await start();
    const first = port.post(path, "k").then((response) => response.text());
    const query = await port.query(0);
    query.onReply({ kind: "ack", from: "early" });
    assert.equal(await port.outcome(path, "k"), "409 still_running true");
    query.onReply({ kind: "ack", from: "late" });
    query.onDone();
    const text = await first;
    assert.match(text, /"early".*"late"/s);
    assert.equal(await (await port.post(path, "k")).text(), text);
    assert.equal(port.target.calls.length, 1);
  });

  Deno.test(`a query of ${path} ends with its client, and its repeat sends nothing`, async () => {
    await using port = await start();
    const gone = new AbortController();
    const first = port.outcome(path, "k", { signal: gone.signal });
    await port.query(0);
    await port.streams(1);
    gone.abort();
    await assert.rejects(first);
    await port.streams(0);
    assert.equal(await port.outcome(path, "k"), "409 response_dropped true");
    assert.equal(port.target.calls.length, 1);
  });
}

Deno.test("a refused request leaves its key free", async () => {
  await using port = await start();
  port.target.queryError = "No";
  assert.equal(await port.outcome(RESULTS, "k"), "502 false");
  port.target.queryError = undefined;
  const second = port.outcome(RESULTS, "k");
  (await port.query(0)).onDone();
  assert.equal(await second, "200");
});

Deno.test("a key belongs to its token", async () => {
  await using port = await start();
  for (const token of ["one", "two", "one"]) {
    const headers = { Authorization: `Bearer ${token}` };
    assert.equal(await port.outcome(EVENTS, "k", { headers }), "204");
  }
  assert.equal(port.target.calls.length, 2);
});

Deno.test("keys are forgotten by age and by number, but not while they run", async () => {
  {
    await using port = await start({ keyMs: 0 });
    for (const key of "aa") await port.outcome(EVENTS, key);
    assert.equal(port.target.calls.length, 2);
  }
  await using port = await start({ keysMax: 3 });
  const first = port.outcome(QUERIES, "q");
  const query = await port.query(0);
  for (const key of "abcbc") await port.outcome(EVENTS, key);
  assert.equal(port.target.calls.length, 4);
  await port.outcome(EVENTS, "a");
  assert.equal(port.target.calls.length, 5);
  assert.equal(await port.outcome(QUERIES, "q"), "409 still_running true");
  query.onDone();
  await first;
  assert.equal(port.target.calls.length, 5);
});

Deno.test("a response beyond the limit reaches its client, and its repeat is refused", async () => {
  await using port = await start({ keptBytesMax: 1_000 });
  const run = async (index: number, bytes: number, meanwhile = () => {}) => {
    const response = await port.post(QUERIES, `k${index}`);
    const query = await port.query(index);
    respond(query, "a", "x".repeat(bytes));
    await meanwhile();
    query.onDone();
    assert.ok((await response.text()).includes("x".repeat(bytes)));
  };
  await run(0, 400);
  await run(1, 2_000, async () => {
    assert.equal(await port.outcome(QUERIES, "k1"), "409 still_running true");
  });
  assert.equal(await port.outcome(QUERIES, "k1"), "409 response_dropped true");
  assert.equal(await port.outcome(QUERIES, "k0"), "200");
  await run(2, 400);
  assert.equal(await port.outcome(QUERIES, "k0"), "409 response_dropped true");
  assert.equal(await port.outcome(QUERIES, "k2"), "200");
  assert.equal(port.target.calls.length, 3);
});
