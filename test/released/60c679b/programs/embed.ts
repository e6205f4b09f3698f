/** Sends an event that another node receives. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const b = await SerfNode.start({ ...options, name: "b" });
await b.join([a.address]);

const events = b.events({ types: ["user"] });
a.userEvent("deploy", "v42");
for await (const event of events) {
  assert.equal(event.type === "user" && event.name, "deploy");
  break;
}
await b.close();
await a.close();
