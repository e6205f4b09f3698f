/**
 * Controls the agent `a` of a cluster with a key. Arguments: the address of its RPC port, and that
 * of its gossip.
 */

import assert from "node:assert/strict";
import {
  type DoctorReport,
  KeyError,
  RpcClient,
  type RpcEventPage,
  type RpcKeyReport,
  type RpcMember,
  RpcReceivedQuery,
  type WhyReport,
} from "@serf/serf/rpc";

const [address = "", gossip = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const [member] = await client.members({ name: "a" }) as [RpcMember];
assert.equal(gossip, `127.0.0.1:${member.port}`);
assert.equal(member.tags?.get("role"), "web");
await client.changeTags({ set: { zone: "eu" }, delete: ["role"] });
assert.equal((await client.members({ tags: { zone: "eu" } })).length, 1);
assert.equal((await client.stats()).get("agent")?.get("name"), "a");
assert.equal((await client.coordinate("a"))?.vec.length, 8);

const events = await client.events({ types: ["user"], bufferMax: 10 });
await client.userEvent("deploy", "v1", { coalesce: false });
const { value: event } = await events.next();
assert.ok(event?.type === "user");
assert.deepEqual([event.name, event.text], ["deploy", "v1"]);
await events.return();
assert.equal(await client.join(gossip, { replay: false }), 1);

using responder = await RpcClient.connect({ address });
const queries = await responder.events({ types: ["query"] });
const answering = (async () => {
  for await (const query of queries) {
    if (query instanceof RpcReceivedQuery && query.name === "load") {
      await query.respond(`load of ${query.text}`);
    }
  }
})();
const kinds: string[] = [];
for await (
  const reply of await client.query("load", { nodes: ["a"], acks: true })
) {
  kinds.push(reply.kind);
}
assert.deepEqual(kinds.sort(), ["ack", "response"]);
const replies = await client.query("load", {
  payload: "disk",
  tags: { zone: "eu" },
  relayFactor: 1,
  timeoutMs: 5_000,
});
const { responses } = await replies.collect();
assert.deepEqual(
  responses.map(({ from, text }) => [from, text]),
  [["a", "load of disk"]],
);

const others = await client.members({ where: { "zone!": "eu" } });
assert.deepEqual(others.map(({ name }) => name), ["b"]);
const results = await client.queryResults("load", {
  payload: "cpu",
  where: { zone: "eu|us", status: "alive" },
});
assert.deepEqual(
  results.map(({ node, state, output }) => [node, state, output]),
  [["a", "ok", "load of cpu"]],
);
await assert.rejects(
  client.queryResults("load", { where: { zone: "eu|" } }),
  RangeError,
);

const report: RpcKeyReport = await client.listKeys();
assert.deepEqual([report.nodes, report.errors], [2, 0]);
const [[first] = []] = [...report.keyCounts ?? []];
const second = btoa("x".repeat(16));
await client.installKey(second);
await client.useKey(second);
await assert.rejects(client.removeKey(second), KeyError);
await client.useKey(first as string);
await client.removeKey(second);
assert.equal((await client.keyRings()).rings.size, 2);
assert.equal((await client.keyHabits()).size, 2);

const why: WhyReport = await client.why("b", { all: true });
assert.equal(why.node, "b");
const health: DoctorReport = await client.doctor();
assert.ok(health.checks.every(({ name, text }) => name !== "" && text !== ""));
assert.ok((await client.metrics()).startedMs > 0);
assert.deepEqual((await client.plugins()).plugins, []);
assert.equal((await client.seeds()).alive, 2);
const page: RpcEventPage = await client.readEvents({ since: "1h", max: 1 });
assert.deepEqual([page.records.length, page.hasMore], [1, true]);
assert.equal(
  typeof await client.largeEvent("big", "x".repeat(2_000)),
  "number",
);
assert.equal(typeof await client.pushConfig("app", "workers = 4"), "number");
await client.reload();

await client.forceLeave("nobody", { prune: true });
const outcomes = await client.forceLeaveAll({
  nodes: ["b"],
  prune: false,
  goneMs: 0,
  isDryRun: true,
});
assert.deepEqual([...outcomes.keys()], ["b"]);

responder.close();
await answering;
await client.leave();
await client.closed;
