/**
 * An embedded node sends the events that it has accepted, or says that it has not.
 *
 * @realtime `close` gives a join 5 s, and waits that long for a seed that never answers
 */

import assert from "node:assert/strict";
import type { SerfNodeOptions } from "../../lib/api/serf_node_options.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";
import { Nodes, shortText } from "./serf_nodes.ts";

/** Options that collect the warnings about user events. */
function collect(warnings: string[]): SerfNodeOptions {
  return {
    onLog(level, text) {
      if (level === "WARN" && /user event/i.test(text)) warnings.push(text);
    },
  };
}

Deno.test("close() sends the events of a node that has only just started", async () => {
  await using nodes = new Nodes();
  const service = await nodes.start("service");
  const events = service.events({ types: ["user"] });
  const warnings: string[] = [];
  const seeds = [service.address];
  const job = await nodes.start("job", { seeds, ...collect(warnings) });
  for (let i = 0; i < 300; i++) job.userEvent("invalidate", `${i}`);
  await job.close();
  assert.deepEqual(warnings, []);
  const seen = new Set<string>();
  const reading = (async () => {
    for await (const event of events) seen.add(shortText(event));
  })();
  await until("all events have arrived", () => seen.size === 300);
  await events.return();
  await reading;
});

Deno.test("close() warns of the events for which it found no member", async () => {
  await using nodes = new Nodes();
  const warnings: string[] = [];
  const seeds = [freeAddress().text];
  const job = await nodes.start("job", { seeds, ...collect(warnings) });
  job.userEvent("invalidate");
  await job.close();
  await job.close();
  assert.deepEqual(warnings, [
    "serf: 1 user event(s) were still waiting to be sent, and may be lost",
  ]);
});

Deno.test("close() warns of an event that was sent while its only peer was down", async () => {
  await using nodes = new Nodes();
  const warnings: string[] = [];
  const service = await nodes.start("service");
  const job = await nodes.start("job", collect(warnings));
  await job.join(service.address);
  await service.shutdown();
  job.userEvent("invalidate");
  await job.close();
  await job.close();
  assert.deepEqual(warnings, [
    "serf: No member answers, so the last user events may be lost",
  ]);
});

Deno.test("close() does not warn of an event that arrived before its peer went down", async () => {
  await using nodes = new Nodes();
  const warnings: string[] = [];
  const service = await nodes.start("service");
  const job = await nodes.start("job", collect(warnings));
  await job.join(service.address);
  const events = job.events({ types: ["user"] });
  service.events({ types: ["user"] }).next().then(() =>
    service.userEvent("done")
  );
  job.userEvent("invalidate");
  for await (const event of events) {
    if (shortText(event).includes("done")) break;
  }
  await service.shutdown();
  await job.close();
  assert.deepEqual(warnings, []);
});

Deno.test("without onLog, a sender that is too fast is told on standard error", async () => {
  await using nodes = new Nodes();
  const [a, b] = [await nodes.start("a"), await nodes.start("b")];
  await a.join(b.address);
  using restore = new DisposableStack();
  const { error } = console;
  restore.defer(() => console.error = error);
  const printed: string[] = [];
  console.error = (text) => printed.push(text);
  for (let i = 0; i < 3_000; i++) a.userEvent("invalidate", `${i}`);
  await a.shutdown();
  assert.match(printed[0] ?? "", /faster than gossip carries them/);
});

Deno.test("close() waits for no event of a node that seeks no cluster", async () => {
  await using nodes = new Nodes();
  const warnings: string[] = [];
  const node = await nodes.start("alone", collect(warnings));
  node.userEvent("invalidate");
  const closed = node.close();
  assert.notEqual(node.state, "alive");
  await closed;
  assert.deepEqual(warnings, []);
});

Deno.test("a burst that outruns the cluster warns the sender, and the receiver gets `lost`", async () => {
  await using nodes = new Nodes();
  const warnings: string[] = [];
  const a = await nodes.start("a", collect(warnings));
  const b = await nodes.start("b");
  await a.join(b.address);
  const users = b.events({ types: ["user"], bufferMax: 10_000 });
  const others = b.events({ types: ["query"] });
  let hasNotice = false;
  const reading = (async () => {
    for await (const { type } of users) hasNotice ||= type === "lost";
  })();
  for (let i = 0; i < 3_000; i++) a.userEvent("invalidate", `${i}`);
  assert.match(warnings[0] ?? "", /faster than gossip carries them/);
  await until("the notice", () => hasNotice);
  await b.shutdown();
  await reading;
  assert.deepEqual(await Array.fromAsync(others), []);
});
