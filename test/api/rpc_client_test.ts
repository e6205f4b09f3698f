/**
 * Event streams, queries and defaults of the client, with our server and a fake agent.
 * Single requests are in `port/server_test.ts`.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { RpcCaller } from "../../lib/api/rpc_caller.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import type { RpcEvent } from "../../lib/api/rpc_event.ts";
import { RpcServer } from "../../lib/rpc/port/server.ts";
import { written } from "../tools/rpc/bodies.ts";
import { FakeTarget, member, queryEvent } from "../tools/fake_agent.ts";
import { tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";
import { until } from "../tools/until.ts";

/** An agent that is served, and a client of it. */
class Desk implements AsyncDisposable {
  readonly target = new FakeTarget();
  readonly server = new RpcServer({
    target: this.target,
    at: { host: "127.0.0.1", port: 0 },
  });
  readonly #clients: RpcClient[] = [];

  async connect(): Promise<RpcClient> {
    const address = `127.0.0.1:${this.server.port}`;
    const client = await RpcClient.connect({ address });
    this.#clients.push(client);
    return client;
  }

  userEvent(name: string, payload = ""): void {
    this.target.emit({
      type: "user",
      ltime: 2n ** 64n - 1n,
      name,
      payload: utf8Bytes(payload),
      coalesce: true,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.server.shutdown();
  }
}

function shortText(event: RpcEvent): string {
  switch (event.type) {
    case "user":
      return `user ${event.name} ${event.text}`;
    case "query":
      return `query ${event.name} ${event.text}`;
    case "lost":
      return `lost ${event.count}`;
    default:
      return `${event.type} ${event.members.map(({ name }) => name).join(" ")}`;
  }
}

Deno.test("RpcClient.events() has events of every type, with all their fields", async () => {
  await using desk = new Desk();
  const client = await desk.connect();
  const events = await client.events();
  // Nobody reads yet.
  const tags = { role: "web" };
  desk.target.emit({
    type: "member-failed",
    members: [member("n2", { status: "failed", tags }), member("n3")],
  });
  desk.userEvent("deploy", "v42");
  desk.target.emit(queryEvent({ ltime: 9n, payload: utf8Bytes("now") }));
  const [failed, user, query] = await Promise.all(
    [1, 2, 3].map(async () => (await events.next()).value as RpcEvent),
  );
  assert.ok(failed?.type === "member-failed");
  assert.deepEqual(
    failed.members.map(({ name, status }) => `${name} ${status}`),
    ["n2 failed", "n3 alive"],
  );
  assert.deepEqual(failed.members[0]?.tags, new Map([["role", "web"]]));
  assert.ok(user?.type === "user");
  const { name, ltime, coalesce, text } = user;
  assert.deepEqual(
    { name, ltime, coalesce, text },
    {
      name: "deploy",
      ltime: 18_446_744_073_709_551_615n,
      coalesce: true,
      text: "v42",
    },
  );
  assert.ok(query?.type === "query");
  assert.equal(shortText(query), "query load now");
  assert.equal(query.ltime, 9n);
  assert.equal(query.id, 1n);
});

Deno.test("queries in a stream can be answered once", async () => {
  await using desk = new Desk();
  const client = await desk.connect();
  const events = await client.events({ types: ["query:load"] });
  desk.target.emit(queryEvent());
  for await (const event of events) {
    assert.ok(event.type === "query");
    await event.respond("0.5");
    desk.target.respondError = "response already sent";
    await assert.rejects(event.respond("0.6"), {
      message: "response already sent",
    });
    await assert.rejects(client.respond(event.id + 1n, "x"), {
      message: "No pending queries matching ID",
    });
    break;
  }
  assert.deepEqual(desk.target.calls, ["respond load 0.5", "respond load 0.6"]);
});

Deno.test("RpcClient.events() filters, and leaving the loop stops the stream", async () => {
  await using desk = new Desk();
  const client = await desk.connect();
  const [deploys, all] = [
    await client.events({ types: ["user:deploy", "member-join"] }),
    await client.events({ types: [] }),
  ];
  for (const name of ["deploy", "other"]) desk.userEvent(name);
  desk.target.emit({ type: "member-join", members: [member("n2")] });
  const seen: string[] = [];
  for await (const event of deploys) {
    seen.push(shortText(event));
    if (event.type === "member-join") break;
  }
  assert.deepEqual(seen, ["user deploy ", "member-join n2"]);
  // The stop has been answered before this is.
  await client.members();
  desk.userEvent("deploy", "again");
  assert.equal((await deploys.next()).done, true);
  const rest: string[] = [];
  for await (const event of all) {
    rest.push(shortText(event));
    if (rest.length === 4) break;
  }
  assert.deepEqual(rest, [
    "user deploy ",
    "user other ",
    "member-join n2",
    "user deploy again",
  ]);
});

Deno.test("streams that have ended make room for others", async () => {
  await using desk = new Desk();
  const client = await desk.connect();
  // A connection may have 256.
  const stopped = AbortSignal.abort();
  for (let i = 0; i < 130; i++) {
    await (await client.events()).return();
    await client.events({ signal: stopped });
  }
  for (let i = 0; i < 256; i++) await client.events();
  await assert.rejects(client.events(), {
    message: "Too many streams on this connection",
  });
});

Deno.test("RpcClient.events() fails for an unknown type and after the connection has ended", async () => {
  await using desk = new Desk();
  const client = await desk.connect();
  await assert.rejects(client.events({ types: ["member-joined" as "user"] }), {
    message: "Invalid event filter",
  });
  await assert.rejects(client.events({ bufferMax: 0 }), {
    name: "RangeError",
  });
  assert.deepEqual(await client.members(), [], "the connection goes on");
  client.close();
  await assert.rejects(client.events(), { message: "client closed" });
});

Deno.test("RpcClient.query() returns the replies, and collect() waits for all of them", async () => {
  await using desk = new Desk();
  desk.target.onQuery = (_, listener) => {
    listener.onReply({ kind: "ack", from: "n1" });
    for (const from of ["n2", "n1"]) {
      const payload = utf8Bytes(`load of ${from}`);
      listener.onReply({ kind: "response", from, payload });
    }
    setTimeout(() => listener.onDone());
  };
  const client = await desk.connect();
  const replies = await client.query("load", {
    payload: "now",
    nodes: ["n1"],
    tags: { role: "w.*" },
    acks: true,
    relayFactor: 3,
    timeoutMs: 1_500,
  });
  const { acks, responses } = await replies.collect();
  assert.deepEqual(acks, ["n1"]);
  assert.deepEqual(
    responses.map(({ from, text }) => `${from}: ${text}`),
    ["n2: load of n2", "n1: load of n1"],
  );
  assert.deepEqual(desk.target.calls, [
    "query load now filters=n1,role=w.* ack=true relay=3 timeout=1500",
  ]);
  desk.target.queryError = "Too many queries are running";
  await assert.rejects(client.query("load"), {
    message: "Too many queries are running",
  });
});

Deno.test("`using` closes an RpcClient, and its streams end", async () => {
  await using desk = new Desk();
  let reading: Promise<RpcEvent[]>;
  {
    using client = await desk.connect();
    reading = Array.fromAsync(await client.events());
  }
  assert.deepEqual(await reading, []);
  await until("the server sees it", () => desk.server.connectionCount === 0);
});

Deno.test("RpcCaller.call() sends whole requests to a slow reader", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  const [ours, theirs] = await Promise.all([
    Deno.connect({ hostname: "127.0.0.1", port }),
    listener.accept(),
  ]);
  const caller = new RpcCaller(ours);
  // More than the system takes at once, of bytes that no header has.
  const fills = [0xf1, 0xf2, 0xf3];
  const bodies = fills.map((fill) =>
    new Uint8Array(8 * 1_024 * 1_024).fill(fill)
  );
  const requests = bodies.map((body) =>
    caller.call(written("event"), body).catch(() => {})
  );
  let total = 0;
  const order: number[] = [];
  const buffer = new Uint8Array(65_536);
  while (total < 3 * 8 * 1_024 * 1_024) {
    const count = await theirs.read(buffer);
    assert.ok(count !== null);
    for (const byte of buffer.subarray(0, count)) {
      if (byte < 0xf1) continue;
      total++;
      if (order.at(-1) !== byte) order.push(byte);
    }
  }
  theirs.close();
  await Promise.all(requests);
  assert.deepEqual(order, fills);
});

Deno.test("RpcClient.events() frees the memory of streams that have ended", async () => {
  const url = (path: string) => new URL(path, import.meta.url).href;
  const program = `
    import { RpcServer } from "${url("../../lib/rpc/port/server.ts")}";
    import { RpcClient } from "${url("../../lib/api/rpc_client.ts")}";
    import { FakeTarget } from "${url("../tools/fake_agent.ts")}";
    const target = new FakeTarget();
    const at = { host: "127.0.0.1", port: 0 };
    const server = new RpcServer({ target, at });
    const address = "127.0.0.1:" + server.port;
    const client = await RpcClient.connect({ address });
    const use = async () => {
      for (let i = 0; i < 3_000; i++) await (await client.events()).return();
      await client.members();
      gc();
      return Deno.memoryUsage().heapUsed;
    };
    await use();
    console.log(await use() - await use());
    Deno.exit();
  `;
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  using folder = tempFolder({ "program.ts": program });
  const { stdout } = await run([
    ...[Deno.execPath(), "run", "-A", "--quiet", "--v8-flags=--expose-gc"],
    ...[`--config=${config}`, folder.at("program.ts")],
  ]);
  assert.match(stdout, /^-?\d+\n$/);
  const grownBytes = -Number(stdout);
  assert.ok(grownBytes < 1_000_000, `${grownBytes} bytes`);
});
