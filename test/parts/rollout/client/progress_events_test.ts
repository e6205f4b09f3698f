import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import {
  outcomeOf,
  ProgressEvents,
} from "../../../../lib/parts/rollout/client/progress_events.ts";

Deno.test("ProgressEvents has each result once, in groups that fit into a request", () => {
  const progressEvents = new ProgressEvents();
  const text = '\u0001"\u{1f4a5}'.repeat(200);
  const nodes = Array.from({ length: 100 }, (_, i) => `web${i}`);
  for (const [i, node] of nodes.entries()) {
    progressEvents.add(node, { state: "running" });
    progressEvents.add(node, {
      state: i % 10 === 0 ? "failed" : "ok",
      text,
      ms: 5,
    });
  }
  const groups = progressEvents.drain();
  assert.deepEqual(groups.flat().map(({ node }) => node), nodes);
  assert.ok(groups.length < 30, "results share requests");
  const texts = groups.flat().filter(({ text }) => text !== undefined);
  assert.equal(texts.length, 10, "the output of a success is not published");
  const outcome = outcomeOf(undefined, text);
  assert.ok(outcome.error?.isWellFormed());
  for (const results of groups) {
    assert.ok(utf8Bytes(JSON.stringify({ results, outcome })).length < 650);
  }
  assert.deepEqual(progressEvents.drain(), []);
});

Deno.test("ProgressEvents says why a member has failed, without what it has printed", () => {
  const reasons = [
    "exit status 1",
    "signal: killed",
    "timed out after 5s, its processes were killed",
    "its check web fails",
    "nginx: exit status 2",
  ];
  for (const reason of reasons) {
    const progressEvents = new ProgressEvents();
    const text = `${reason}: cannot connect: postgres://app:hunter2@db`;
    progressEvents.add("web1", { state: "failed", text });
    assert.equal(progressEvents.drain()[0]?.[0]?.text, reason);
  }
});
