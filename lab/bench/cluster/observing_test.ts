/** How the benchmark reads logs and counters, and how it waits. */

import assert from "node:assert/strict";
import { readChange } from "./agent.ts";
import { parseCounters, rulesFor } from "./network.ts";
import { RollCall } from "./roll_call.ts";

Deno.test("readChange() reads what a log says of members", () => {
  const head = "    2026/01/31 12:00:00 [INFO] serf: ";
  const cases = [
    ["EventMemberJoin: n1 127.0.0.1", { change: "Join", member: "n1" }],
    ["EventMemberLeave: n2 127.0.0.2", { change: "Leave", member: "n2" }],
    ["EventMemberFailed: n3 127.0.0.3", { change: "Failed", member: "n3" }],
    ["EventMemberUpdate: n3", undefined],
    ["EventMemberReap: n3", undefined],
  ] as const;
  for (const [text, change] of cases) {
    assert.deepEqual(readChange(head + text), change, text);
  }
  assert.deepEqual(
    readChange(
      "[INFO] memberlist: n4 is unreachable: its machine responds to neither pings nor connection attempts",
    ),
    { change: "Unreachable", member: "n4" },
  );
  const event = "    2026/01/31 12:00:00 [INFO] agent: Received event: user";
  assert.equal(readChange(event), undefined);
});

Deno.test("RollCall waits for all that are expected, and takes each once", async () => {
  const rollCall = new RollCall(["a", "b"]);
  rollCall.answer("a", 1);
  rollCall.answer("a", 2);
  rollCall.answer("c", 3);
  await rollCall.wait(0);
  assert.deepEqual([...rollCall.missing], ["b"]);
  rollCall.answer("b", 4);
  // Would take a day if the last answer did not end it.
  await rollCall.wait(86_400_000);
  assert.deepEqual([...rollCall.timesMs], [["a", 1], ["b", 4]]);
  await new RollCall([]).wait(86_400_000);
});

Deno.test("parseCounters() finds what rulesFor() counts", () => {
  const rules = rulesFor(["127.1.0.1", "127.1.0.12"], 7946);
  const name = /127\.1\.0\.12 : "(\w+)"/.exec(rules)?.[1];
  const json = JSON.stringify({
    nftables: [
      { metainfo: { version: "1.0.6" } },
      { counter: { name, table: "bench", packets: 3, bytes: 270 } },
    ],
  });
  assert.deepEqual(
    [...parseCounters(json)],
    [["127.1.0.12", { packets: 3, bytes: 270 }]],
  );
});
