/** Clients that only read cannot make an agent send queries as fast as they ask. */

import assert from "node:assert/strict";
import { PacedLooks } from "../../lib/parts/why/paced_looks.ts";

/** So slow that no look gets its turn after the burst. */
const RATE = { perSecond: 0.0001, burst: 2 };

function recordedLooks(signal: AbortSignal) {
  const sent: string[] = [];
  const look = (subject: string) => Promise.resolve(sent.push(subject));
  return { sent, looks: new PacedLooks(look, RATE, signal) };
}

Deno.test("PacedLooks shares a look that is under way, and none that has ended", async () => {
  const { looks } = recordedLooks(new AbortController().signal);
  const all = Array.from({ length: 1_000 }, () => looks.at("web1"));
  assert.deepEqual(new Set(await Promise.all(all)), new Set([1]));
  assert.equal(await looks.at("web1"), 2);
});

Deno.test("PacedLooks lets a few wait beyond its rate, and refuses the others", async () => {
  const stop = new AbortController();
  const { looks, sent } = recordedLooks(stop.signal);
  await Promise.all([looks.at("a"), looks.at("b")]);
  const waiting = Array.from(
    { length: 16 },
    (_, i) => assert.rejects(looks.at(`web${i}`), /The agent is stopping/),
  );
  await assert.rejects(looks.at("one more"), /Too many questions/);
  stop.abort();
  await Promise.all(waiting);
  assert.deepEqual(sent, ["a", "b"]);
});

Deno.test("PacedLooks starts waiting looks in their order, also after a failure", async () => {
  const sent: string[] = [];
  const looks = new PacedLooks(
    (subject) => Promise.reject(new Error(`${sent.push(subject)}`)),
    { perSecond: 200, burst: 1 },
    new AbortController().signal,
  );
  await Promise.all([..."abc"].map((each) => assert.rejects(looks.at(each))));
  assert.deepEqual(sent, [..."abc"]);
});
