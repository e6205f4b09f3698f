/** Clients that only read cannot make an agent send queries as fast as they ask. */

import assert from "node:assert/strict";
import { PacedQueries } from "../../../lib/parts/why/paced_queries.ts";

/** So slow that no look gets its turn after the burst. */
const RATE = { perSecond: 0.0001, burst: 2 };

function recordedLooks(signal: AbortSignal) {
  const sent: string[] = [];
  const look = (subject: string) => Promise.resolve(sent.push(subject));
  const paced = new PacedQueries<Awaited<ReturnType<typeof look>>>(
    RATE,
    signal,
  );
  const resultFor = (subject: string) =>
    paced.resultFor(subject, () => look(subject));
  return { sent, queries: { resultFor } };
}

Deno.test("PacedQueries shares a look that is under way, and none that has ended", async () => {
  const { queries } = recordedLooks(new AbortController().signal);
  const all = Array.from({ length: 1_000 }, () => queries.resultFor("web1"));
  assert.deepEqual(new Set(await Promise.all(all)), new Set([1]));
  assert.equal(await queries.resultFor("web1"), 2);
});

Deno.test("PacedQueries lets a few wait beyond its rate, and refuses the others", async () => {
  const stop = new AbortController();
  const { queries, sent } = recordedLooks(stop.signal);
  await Promise.all([queries.resultFor("a"), queries.resultFor("b")]);
  const waiting = Array.from(
    { length: 16 },
    (_, i) =>
      assert.rejects(queries.resultFor(`web${i}`), /The agent is stopping/),
  );
  await assert.rejects(
    queries.resultFor("one more"),
    /Too many diagnostic requests/,
  );
  stop.abort();
  await Promise.all(waiting);
  assert.deepEqual(sent, ["a", "b"]);
});

Deno.test("PacedQueries starts waiting looks in their order, also after a failure", async () => {
  const sent: string[] = [];
  const queries = new PacedQueries(
    { perSecond: 200, burst: 1 },
    new AbortController().signal,
  );
  await Promise.all(
    [..."abc"].map((each) =>
      assert.rejects(
        queries.resultFor(
          each,
          () => Promise.reject(new Error(`${sent.push(each)}`)),
        ),
      )
    ),
  );
  assert.deepEqual(sent, [..."abc"]);
});
