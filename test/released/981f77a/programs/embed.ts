/** Closes a node directly after an event, which this release still sends. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const events = a.events({ types: ["user"] });

const b = await SerfNode.start({ ...options, name: "b", seeds: [a.address] });
await b.userEvent("deployed", "v42");
await b.close();

for await (const event of events) {
  assert.equal(event.type === "user" && event.name, "deployed");
  break;
}
await a.close();
