/** Changes a tag, and waits until another node sees it. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const updates = a.events({ types: ["member-update"] });

const b = await SerfNode.start({ ...options, name: "b" });
await a.join([b.address]);
await b.setTags({ role: "web" });

for await (const _ of updates) break;
const { tags } = a.members().find(({ name }) => name === "b")!;
assert.equal(tags.get("role"), "web");
await b.close();
await a.close();
