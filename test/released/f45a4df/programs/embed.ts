/** Joins another node by its host name, and asks it for its load. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
a.respondTo("load", () => "0.31");

const b = await SerfNode.start({ ...options, name: "b" });
await b.join([a.address.replace("127.0.0.1", "localhost")]);

const { responses } = await (await b.query("load")).collect();
assert.deepEqual(responses.map(({ from, text }) => [from, text]), [
  ["a", "0.31"],
]);
await b.close();
await a.close();
