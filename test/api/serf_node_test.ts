/**
 * Embedded nodes on loopback: the methods do what their documentation says. The tests
 * of the engine cover the behaviour of clusters.
 */

import assert from "node:assert/strict";
import { SerfNode } from "../../lib/api/serf_node.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";
import { isFree, Nodes, sees, shortText } from "./serf_nodes.ts";

// --- Life ---------------------------------------------------------------------

Deno.test("SerfNode starts as a cluster of one, with its options", async () => {
  await using nodes = new Nodes();
  const node = await nodes.start("a", { tags: { role: "web", "ü": "☃" } });
  assert.equal(node.name, "a");
  assert.equal(node.state, "alive");
  assert.match(node.address, /^127\.0\.0\.1:\d+$/);
  assert.deepEqual(node.members().map(({ name }) => name), ["a"]);
  assert.equal(node.self.status, "alive");
  assert.equal(node.self.port, Number(node.address.split(":")[1]));
  assert.deepEqual([...node.tags], [["role", "web"], ["ü", "☃"]]);
  assert.deepEqual(node.member("a"), node.self);
  assert.equal(node.member("b"), undefined);
  assert.equal(node.stats().get("members"), "1");
  await using unnamed = await SerfNode.start({ bind: "127.0.0.1:0" });
  assert.equal(unnamed.name, Deno.hostname());
});

Deno.test("SerfNode binds to IPv6 addresses, and announces the configured one", async () => {
  await using nodes = new Nodes();
  const { address } = await nodes.start("x", { advertise: "10.9.8.7" });
  assert.match(address, /^10\.9\.8\.7:\d+$/);
  assert.notEqual(address, "10.9.8.7:7946");
  const other = await nodes.start("y", { advertise: "[fd00::1]:7000" });
  assert.equal(other.address, "[fd00::1]:7000");
  const a = await nodes.start("a", { bind: "[::1]:0" });
  const b = await nodes.start("b", { bind: "[::1]:0" });
  assert.equal(await a.join(b.address), 1);
  await sees(a, "a alive", "b alive");
  // The default port may be taken on this machine; the error tells how it was read.
  try {
    const c = await nodes.start("c", { bind: "::1" });
    assert.equal(c.address, "[::1]:7946");
  } catch (error) {
    assert.match((error as Error).message, /"::1" port 7946/);
  }
});

Deno.test("SerfNode.leave() is seen by the others, and may be repeated", async () => {
  await using nodes = new Nodes();
  const [a, b] = await nodes.cluster("a", "b");
  assert.ok(a && b);
  const first = b.leave();
  assert.equal(b.state, "leaving");
  await Promise.all([first, b.leave()]);
  assert.equal(b.state, "left");
  await sees(a, "a alive", "b left");
  await b.leave();
  await assert.rejects(b.join(a.address), { name: "StateError" });
  await assert.rejects(b.setTags({}), { name: "StateError" });
});

Deno.test("SerfNode.leave() fails when no member acknowledges it", async () => {
  await using nodes = new Nodes();
  const lines: string[] = [];
  const [a, b] = [
    await nodes.start("a"),
    await nodes.start("b", { onLog: (_, text) => lines.push(text) }),
  ];
  await b.join(a.address);
  await sees(b, "a alive", "b alive");
  await a.shutdown();
  await assert.rejects(b.leave(), {
    message: "timeout while waiting for graceful leave",
  });
  assert.equal(b.state, "left");
  assert.ok(lines.includes("serf: No member has acknowledged our leave"));
});

Deno.test("SerfNode.shutdown() frees the sockets, resolves `closed`, and may be repeated", async () => {
  await using nodes = new Nodes();
  const node = await nodes.start("a");
  await node.shutdown();
  await node.shutdown();
  assert.equal(node.state, "shutdown");
  assert.equal(await node.closed, "shutdown");
  assert.ok(await isFree(node.address));
  for (const request of [() => node.leave(), () => node.join("127.0.0.1")]) {
    await assert.rejects(request, { name: "StateError" });
  }
  assert.throws(() => node.userEvent("x"), { name: "StateError" });
  assert.throws(() => node.query("x"), { name: "StateError" });
  assert.deepEqual(await Array.fromAsync(node.events()), []);
});

Deno.test("SerfNode is seen as failed after a shutdown without a leave, until forceLeave()", async () => {
  await using nodes = new Nodes();
  const [a, b] = await nodes.cluster("a", "b");
  assert.ok(a && b);
  await b.shutdown();
  await sees(a, "a alive", "b failed");
  await a.forceLeave("b");
  await sees(a, "a alive", "b left");
  await a.forceLeave("b", { prune: true });
  await sees(a, "a alive");
});

Deno.test("SerfNode.close() leaves the cluster and shuts down, also after either", async () => {
  await using nodes = new Nodes();
  const [a, b] = await nodes.cluster("a", "b");
  assert.ok(a && b);
  await Promise.all([b.close(), b.close()]);
  assert.equal(b.state, "shutdown");
  assert.ok(await isFree(b.address));
  await sees(a, "a alive", "b left");
  await b.close();
  await a.shutdown();
  {
    await using left = await nodes.start("a");
    await left.leave();
    await using down = await nodes.start("b");
    await down.shutdown();
    await using cutShort = await nodes.start("c");
    cutShort.leave().catch(() => {});
    await cutShort.shutdown();
  }
  const node = await nodes.start("d");
  const disposing = node[Symbol.asyncDispose]();
  await node.shutdown();
  await disposing;
});

Deno.test("SerfNode closes when the members give its name to another node", async () => {
  await using nodes = new Nodes();
  const [a] = await nodes.cluster("a", "b");
  assert.ok(a);
  const impostor = await nodes.start("b");
  const events = impostor.events({ types: ["user"] });
  await impostor.join(a.address);
  assert.equal(await impostor.closed, "nameLost");
  assert.equal(impostor.state, "shutdown");
  assert.deepEqual(await Array.fromAsync(events), []);
  await impostor.shutdown();
  assert.equal(await impostor.closed, "nameLost");
});

// --- Joining --------------------------------------------------------------------

Deno.test("SerfNode.join() accepts one or more addresses and returns how many answered", async () => {
  await using nodes = new Nodes();
  const a = await nodes.start("a");
  const b = await nodes.start("b");
  const c = await nodes.start("c");
  const nobody = freeAddress().text;
  assert.equal(await c.join([nobody, `a/${a.address}`, b.address]), 2);
  assert.equal(await c.join(a.address), 1);
  assert.equal(await c.join([]), 0);
  await sees(a, "a alive", "b alive", "c alive");
});

Deno.test("SerfNode.join() reports each failed address, with the default port", async () => {
  await using nodes = new Nodes();
  const node = await nodes.start("a", { bind: "127.0.0.1:0" });
  // No system connects to this address. At another, an agent of this machine may listen.
  const addresses = ["255.255.255.255", "nosuch.invalid"];
  await assert.rejects(node.join(addresses), (error) => {
    assert.ok(error instanceof Error && error.name === "JoinError");
    const { errors } = error as unknown as { errors: string[] };
    assert.match(errors[0] ?? "", /dial tcp 255\.255\.255\.255:7946: connect:/);
    assert.match(errors[1] ?? "", /nosuch\.invalid/);
    return true;
  });
});

Deno.test("SerfNode.join() replays earlier user events only on request", async () => {
  await using nodes = new Nodes();
  const [a, b, c, d] = await Promise.all(
    ["a", "b", "c", "d"].map((n) => nodes.start(n)),
  );
  assert.ok(a && b && c && d);
  a.userEvent("old", "news");
  await d.join(a.address);
  // Otherwise gossip could bring the event before the join is complete.
  await until(
    "the end of its gossip",
    () => [a, d].every((node) => node.stats().get("event_queue") === "0"),
  );
  const [deaf, curious] = [
    b.events({ types: ["user"] }),
    c.events({ types: ["user"] }),
  ];
  await b.join(a.address);
  await c.join(a.address, { replay: true });
  a.userEvent("new");
  assert.equal(shortText((await curious.next()).value), "user old news");
  assert.equal(shortText((await curious.next()).value), "user new ");
  assert.equal(shortText((await deaf.next()).value), "user new ");
});

Deno.test("only nodes with the same key form a cluster, which can change it", async () => {
  await using nodes = new Nodes();
  const key = new Uint8Array(32).fill(7);
  const [old, fresh] = [key, key.map(() => 2)].map((key) => key.toBase64()) as [
    string,
    string,
  ];
  const a = await nodes.start("a", { encryptKey: key });
  const b = await nodes.start("b", { encryptKey: [old] });
  const other = await nodes.start("other", { encryptKey: fresh });
  const plain = await nodes.start("plain");
  assert.equal(await b.join(a.address), 1);
  await assert.rejects(other.join(a.address), { name: "JoinError" });
  await assert.rejects(plain.join(a.address), { name: "JoinError" });
  await sees(a, "a alive", "b alive");
  await a.installKey(fresh);
  await a.useKey(fresh);
  await assert.rejects(a.removeKey(fresh), { name: "KeyError" });
  await b.removeKey(old);
  const { keyCounts, primaryCounts } = await b.listKeys();
  assert.deepEqual([...keyCounts], [[fresh, 2]]);
  assert.deepEqual([...primaryCounts], [[fresh, 2]]);
  await assert.rejects(a.installKey("@@"), { name: "SyntaxError" });
});

// --- Members and tags ------------------------------------------------------------

Deno.test("SerfNode.setTags() replaces all tags, changeTags() some of them", async () => {
  await using nodes = new Nodes();
  const [a, b] = await nodes.cluster("a", "b");
  assert.ok(a && b);
  const tagsOfA = () =>
    [...b.member("a")?.tags ?? []].map((pair) => pair.join("=")).sort().join();
  await a.setTags({ role: "web", zone: "eu" });
  await until("the tags", () => tagsOfA() === "role=web,zone=eu");
  const both = [
    a.changeTags({ set: { role: "db" }, delete: ["zone"] }),
    a.changeTags({ set: { rack: "7" } }),
  ];
  assert.deepEqual([...a.tags].sort(), [["rack", "7"], ["role", "db"]]);
  await Promise.all(both);
  await until("the changes", () => tagsOfA() === "rack=7,role=db");
  assert.deepEqual(b.members({ tags: { role: /^db$/ } }).map((m) => m.name), [
    "a",
  ]);
  await a.setTags(new Map([["only", "this"]]));
  await until("the map", () => tagsOfA() === "only=this");
});

Deno.test("SerfNode copies its tags, and keeps them if others are too long", async () => {
  await using nodes = new Nodes();
  const given = new Map([["role", "web"]]);
  const node = await nodes.start("a", { tags: given });
  given.set("role", "db");
  await assert.rejects(node.setTags({ text: "x".repeat(600) }), {
    name: "RangeError",
    message: "Encoded length of tags exceeds limit of 512 bytes",
  });
  assert.deepEqual([...node.tags], [["role", "web"]]);
  // The compiler for the expression is loaded first; the ack ends the loop.
  const asked = node.query("x", {
    tags: { role: "^web$" },
    acks: true,
    timeoutMs: 60_000,
  });
  for await (const reply of asked) {
    assert.deepEqual([reply.kind, reply.from], ["ack", "a"]);
    break;
  }
  const later = new Map([["role", "cache"]]);
  const set = node.setTags(later);
  later.set("role", "db");
  await set;
  assert.equal(node.tags.get("role"), "cache");
});

Deno.test("SerfNode has the coordinates of members that it has pinged", async () => {
  await using nodes = new Nodes();
  const [a, b] = await nodes.cluster("a", "b");
  assert.ok(a && b);
  assert.equal(a.coordinate()?.vec.length, 8);
  assert.equal(a.coordinate("nobody"), undefined);
  assert.equal(a.estimateRttMs("nobody"), undefined);
  await until("a ping", () => a.estimateRttMs("b") !== undefined);
  const rttMs = a.estimateRttMs("b") ?? NaN;
  assert.ok(rttMs > 0 && rttMs < 10_000, `${rttMs} ms`);
  assert.equal(a.estimateRttMs("a", "b"), rttMs);
});

// --- Events ----------------------------------------------------------------------

Deno.test("SerfNode.metrics has current values and reports changes", async () => {
  await using nodes = new Nodes();
  const node = await nodes.start("a");
  const heard: string[] = [];
  const stop = node.metrics.subscribe(({ name }, value) => {
    if (name.startsWith("serf.events")) heard.push(`${name} ${value}`);
  });
  node.userEvent("deploy");
  stop();
  node.userEvent("deploy");
  assert.deepEqual(heard, ["serf.events 1", "serf.events.deploy 1"]);
  await node.shutdown();
  const counted = new Map(
    node.metrics.read().map((reading) => [
      reading.metric.name,
      "value" in reading ? reading.value : reading.summary.count,
    ]),
  );
  assert.equal(counted.get("serf.events.deploy"), 2);
  // From the very first moment on, and of all layers.
  assert.equal(counted.get("serf.member.join"), 1);
  assert.equal(counted.get("memberlist.msg.alive"), 1);
  assert.equal(counted.get("memberlist.udp.send_failed"), 0);
});
