/** Two nodes in one program. */

import assert from "node:assert/strict";
import {
  formatEndpoint,
  type Member,
  type NodeEvent,
  SerfNode,
  type SerfNodeOptions,
  StateError,
} from "@serf/serf";

async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise((done) => setTimeout(done, 10));
}

const lines: string[] = [];
const options: SerfNodeOptions = {
  bind: "127.0.0.1:0",
  profile: "local",
  encryptKey: btoa("k".repeat(32)),
  logLevel: "DEBUG",
  onLog: (_level, text) => lines.push(text),
  settings: { eventBuffer: 128 },
};
await using a = await SerfNode.start({
  ...options,
  name: "a",
  tags: { role: "web" },
});
await using b = await SerfNode.start({ ...options, name: "b" });
const seen: string[] = [];
const events = a.events({ types: ["member-join", "user"], bufferMax: 100 });
const listening = (async () => {
  for await (const event of events as AsyncIterable<NodeEvent>) {
    if (event.type === "user") seen.push(`${event.name} ${event.text}`);
  }
})();

assert.equal(await b.join(a.address, { replay: false }), 1);
assert.deepEqual(
  a.members({ status: "alive" }).map(({ name }) => name).sort(),
  [
    "a",
    "b",
  ],
);
const self: Member = a.self;
assert.equal(formatEndpoint(self.ip, self.port), a.address);
assert.equal(b.member("a")?.tags.get("role"), "web");

await a.changeTags({ set: { zone: "eu" }, delete: ["role"] });
assert.deepEqual([...a.tags], [["zone", "eu"]]);
await a.setTags({ role: "db" });

const remove = b.respondTo("load", ({ text, from }) => `${text} of ${from}`);
const { acks, responses } = await a.query("load", {
  payload: new TextEncoder().encode("cpu"),
  nodes: ["b"],
  acks: true,
}).collect();
assert.deepEqual([...acks], ["b"]);
assert.equal(responses[0]?.text, "cpu of a");
const results = await a.queryResults("load", {
  payload: "disk",
  where: { "role!": "db" },
});
assert.deepEqual(
  results.map(({ node, state, output }) => [node, state, output]),
  [["b", "ok", "disk of a"]],
);
assert.throws(() => a.query("load", { where: { role: "*" } }), RangeError);
assert.equal(a.isUnreachable("b"), false);
assert.equal(JSON.stringify(a.self.tags), '{"role":"db"}');
remove();

b.userEvent("deploy", "v1", { coalesce: false });
await until(() => seen.length > 0);
assert.deepEqual(seen, ["deploy v1"]);

assert.equal(a.stats().get("members"), "2");
assert.equal(a.coordinate()?.vec.length, 8);
await until(() => a.estimateRttMs("b") !== undefined);
assert.ok([...a.metrics.read()].length > 0);
assert.ok(lines.length > 0);

await b.leave();
assert.equal(b.state, "left");
await b.shutdown();
await b.closed;
await a.forceLeave("b", { prune: true });
await a.shutdown();
await listening;
await assert.rejects(a.join("127.0.0.1:1"), StateError);
