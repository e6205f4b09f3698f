/** The RPC port on real sockets: our server and client, and a fake agent. */

import assert from "node:assert/strict";
import { utf8Text } from "../../../lib/kit/bytes.ts";
import { RpcClient } from "../../../lib/api/rpc_client.ts";
import { RpcServer } from "../../../lib/rpc/port/server.ts";
import {
  encodeAuth,
  encodeEvent,
  encodeStream,
} from "../../tools/rpc/bodies.ts";
import type { RpcMember } from "../../../lib/rpc/protocol.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import {
  FakeTarget,
  member,
  OpenAccess,
  userEvent,
} from "../../tools/fake_agent.ts";
import { until } from "../../tools/until.ts";
import { tempFolder } from "../../tools/folder.ts";
import { dialRpc, type RpcEndpoint } from "../../../lib/net/endpoint.ts";
import { RPC_LIMITS } from "../../../lib/rpc/limits.ts";
import { REFUSALS_MAX } from "../../../lib/rpc/port/connection.ts";
import { HANDSHAKE, readToEnd, request, send, serving } from "./served.ts";

function names(members: readonly RpcMember[]): string {
  return members.map(({ name }) => name).join(" ");
}

Deno.test("RpcServer serves every request of a client", () =>
  serving(async ({ target, address }) => {
    target.memberList = [member("n1"), member("n2", { tags: { role: "web" } })];
    target.statistics = new Map([["agent", new Map([["name", "n1"]])]]);
    const client = await RpcClient.connect({ address });
    assert.equal(names(await client.members()), "n1 n2");
    assert.equal(names(await client.members({ name: "n2" })), "n2");
    const tags = new Map([["role", "w(eb)?|x"]]);
    assert.equal(names(await client.members({ tags })), "n2");
    assert.deepEqual(await client.stats(), target.statistics);
    const place = { vec: [0.5, -1e-9], error: 1, adjustment: 0, height: 1e-5 };
    target.coordinates.set("n2", place);
    assert.deepEqual(await client.coordinate("n2"), place);
    assert.equal(await client.coordinate("n3"), undefined);
    assert.equal(await client.join(["a", "b:1"], { replay: true }), 2);
    await client.forceLeave("n3", { prune: true });
    await client.userEvent("deploy", Uint8Array.of(0x76), { coalesce: true });
    await client.userEvent("empty");
    await client.join("a");
    await client.forceLeave("n3");
    assert.deepEqual(target.calls, [
      "join a b:1 replay=true",
      "forceLeave n3 prune=true",
      "userEvent deploy v coalesce=true",
      "userEvent empty  coalesce=false",
      "join a replay=false",
      "forceLeave n3 prune=false",
    ]);
    client.close();
  }));

Deno.test("RpcServer closes the connection for a malformed expression, and logs why", () =>
  serving(async ({ target, address }) => {
    const client = await RpcClient.connect({ address });
    await assert.rejects(client.members({ name: "n[" }), {
      message: "client closed",
    });
    await client.closed;
    assert.ok(target.logged.includes(
      "[ERR] agent.ipc: Failed to evaluate request: Failed to compile regex: " +
        "error parsing regexp: missing closing ]: `[$`",
    ));
    await assert.rejects(client.members(), { message: "client closed" });
  }));

Deno.test("RpcServer streams an event to its sender, even if it came with the handshake", () =>
  serving(async ({ target, address }) => {
    target.userEvent = (name) => target.emit(userEvent({ name }));
    const conn = await dialRpc(address);
    await send(
      conn,
      HANDSHAKE,
      request("stream", 2, encodeStream("user")),
      request("event", 3, encodeEvent({ name: "deploy", coalesce: false })),
    );
    // Answers don't repeat the name.
    await until("the event arrives", async () => {
      const buffer = new Uint8Array(1_000);
      await conn.read(buffer);
      return utf8Text(buffer).includes("deploy");
    });
    conn.close();
  }));

Deno.test("RpcServer reads no more requests from a client that does not read answers", () =>
  serving(async ({ target, address }) => {
    const tags = { padding: "x".repeat(500) };
    target.memberList = Array.from(
      { length: 5_000 },
      (_, i) => member(`n${i}`, { tags }),
    );
    let asked = 0;
    const members = target.memberList;
    target.members = () => {
      asked++;
      return members;
    };
    const requests = Array.from({ length: 200 }, () => request("members", 2));
    const greedy = await dialRpc(address);
    await send(greedy, HANDSHAKE, ...requests);
    const client = await RpcClient.connect({ address });
    // Each answer has 3 MB; only what the sockets swallow can have been made.
    for (let i = 0; i < 5; i++) await client.stats();
    assert.ok(asked < 20, `${asked} answers were made`);
    greedy.close();
    client.close();
  }));

Deno.test("RpcServer answers a leave before the shutdown that follows it", () =>
  serving(async ({ target, server, address }) => {
    // An agent shuts down as soon as it has left, before the answer is out.
    let shutdown: Promise<void> | undefined;
    target.onLeave = async () => {
      await Promise.resolve();
      shutdown = server.shutdown();
    };
    const client = await RpcClient.connect({ address });
    const idle = await RpcClient.connect({ address });
    await client.leave();
    await shutdown;
    await Promise.all([client.closed, idle.closed]);
    assert.ok(
      target.logged.includes("[INFO] agent.ipc: Graceful leave triggered"),
    );
  }));

Deno.test("RpcServer.shutdown() disconnects clients that wait for an answer", () =>
  serving(async ({ target, server, address }) => {
    const never = Promise.withResolvers<number>();
    target.onJoin = () => never.promise;
    const client = await RpcClient.connect({ address });
    const join = client.join("x");
    await until("the join has begun", () => target.calls.length === 1);
    await Promise.all([
      server.shutdown(),
      assert.rejects(join, { message: "client closed" }),
    ]);
    never.resolve(1);
    await client.closed;
  }));

Deno.test("RpcServer closes after an unknown command, but sends the whole answer first", () =>
  serving(async ({ address }) => {
    // What follows the command lies unread when the server closes; a plain close
    // would reset the connection and could take the answer with it.
    for (let i = 0; i < 20; i++) {
      const conn = await dialRpc(address);
      const body = new Uint8Array(50_000);
      await send(conn, HANDSHAKE, request("bogus", 2, body));
      assert.match(utf8Text(await readToEnd(conn)), /Unsupported command/);
      conn.close();
    }
  }));

Deno.test("RpcServer tells a refused client why, however many it has refused before", () =>
  serving(
    async ({ address }) => {
      const first = await RpcClient.connect({ address });
      try {
        for (let i = 0; i <= REFUSALS_MAX; i++) {
          await assert.rejects(RpcClient.connect({ address }), {
            message: "Too many clients of this agent",
          });
        }
      } finally {
        first.close();
      }
    },
    undefined,
    { ...RPC_LIMITS, clientsMax: 1 },
  ));

Deno.test("RpcClient.connect() fails in Go's words", async () => {
  // `test/cmd/captures_test.ts` has those that the upstream commands print.
  const cases = {
    "127.0.0.1:abc": "address tcp/abc: unknown port",
    "::1:1": "address ::1:1: too many colons in address",
    "": "missing address",
    "127.1:1": "lookup 127.1: no such host",
  };
  for (const [address, message] of Object.entries(cases)) {
    await assert.rejects(RpcClient.connect({ address }), {
      message: `dial tcp: ${message}`,
    });
  }
});

Deno.test("RpcClient fails pending requests when the agent sends garbage", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const served = (async () => {
    const conn = await listener.accept();
    await conn.read(new Uint8Array(1_000));
    await conn.write(Uint8Array.of(0xc1));
    while (await conn.read(new Uint8Array(1_000)) !== null);
    conn.close();
  })();
  const address = `127.0.0.1:${listener.addr.port}`;
  await assert.rejects(RpcClient.connect({ address }), {
    message: "client closed",
  });
  await served;
  listener.close();
});

Deno.test("RpcServer gives up the queries of a client that disconnects", () =>
  serving(async ({ target, address }) => {
    target.onQuery = () => {};
    const client = await RpcClient.connect({ address });
    const replies = await client.query("x");
    assert.deepEqual(await client.members(), []);
    client.close();
    assert.equal((await replies.next()).done, true);
    await until("the end", () => target.givenUp === 1);
  }));

Deno.test("RpcServer.shutdown() frees the port", async () => {
  const at = freeAddress();
  for (const isUsed of [false, true, false]) {
    const server = new RpcServer({ target: new FakeTarget(), at });
    if (isUsed) (await RpcClient.connect({ address: at.text })).close();
    await server.shutdown();
  }
});

Deno.test("RpcServer.shutdown() closes clients that connect at the same moment", async () => {
  for (let i = 0; i < 60; i++) {
    const target = new FakeTarget();
    const at = { host: "127.0.0.1", port: 0 };
    const server = new RpcServer({ target, at });
    const clients = await Promise.all(
      Array.from(
        { length: 1 + i % 6 },
        () => Deno.connect({ hostname: "127.0.0.1", port: server.port }),
      ),
    );
    await server.shutdown();
    let open = clients.length;
    for (const client of clients) {
      // Closed or reset, but not left open.
      client.read(new Uint8Array(1)).catch(() => null).finally(() => open--);
    }
    await until("the end of all clients", () => open === 0);
    for (const client of clients) client.close();
    assert.equal(server.connectionCount, 0);
  }
});

Deno.test("an answer that cannot be encoded fails only its request", () =>
  serving(async ({ target, address }) => {
    using client = await RpcClient.connect({ address });
    // The answer comes by a promise, and lacks all its fields.
    target.onReload = () => Promise.resolve(undefined as never);
    await assert.rejects(client.reload());
    target.onJoin = () => Promise.reject(new Error());
    await assert.rejects(client.join(["10.0.0.1"]));
    assert.deepEqual(await client.members(), []);
  }));

Deno.test("an error that no answer can report ends only its connection", () =>
  serving(async ({ target, address }) => {
    using first = await RpcClient.connect({ address });
    using second = await RpcClient.connect({ address });
    target.access.audit = () => {
      throw new TypeError("a bug");
    };
    await assert.rejects(first.forceLeave("n2"));
    await first.closed;
    assert.match(
      target.logged.join("\n"),
      /\[ERR\] agent.ipc: Failed to serve \S+ TypeError: a bug\n +at /,
    );
    assert.deepEqual(await second.members(), []);
  }));

/** Sends requests after a handshake, and returns all that the server writes, as text. */
async function answersTo(
  address: string,
  ...requests: Uint8Array[]
): Promise<string> {
  const conn = await dialRpc(address);
  try {
    await send(conn, HANDSHAKE, ...requests);
    await conn.closeWrite();
    return utf8Text(await readToEnd(conn));
  } finally {
    conn.close();
  }
}

const AUTH = request("auth", 2, encodeAuth("s3cret"));
const NO_BUDGET = { perSecond: 0, burst: 0 };

Deno.test("RpcServer refuses a token when too many of its source wait", () =>
  serving(async ({ target, address }) => {
    target.access = new OpenAccess("s3cret", {
      ...RPC_LIMITS,
      guessesPerSource: NO_BUDGET,
      waitingTokensPerSourceMax: 0,
    });
    assert.match(await answersTo(address, AUTH), /Too many wrong tokens/);
  }));

/** Whether a client's error is logged although the budget for such lines is used up. */
async function isErrorLogged(
  { authKey, sendsToken, at }: {
    authKey: string;
    sendsToken: boolean;
    at?: RpcEndpoint;
  },
): Promise<boolean> {
  let isLogged = false;
  await serving(
    async ({ target, address }) => {
      target.access = new OpenAccess(authKey);
      await answersTo(
        address,
        ...sendsToken ? [AUTH] : [],
        request("nonsense", 3),
      );
      isLogged = /not recognized|before auth/.test(target.logged.join());
    },
    at,
    { ...RPC_LIMITS, errorLines: NO_BUDGET },
  );
  return isLogged;
}

Deno.test("RpcServer limits the logged errors of TCP clients without a token", async () => {
  assert.ok(await isErrorLogged({ authKey: "s3cret", sendsToken: true }));
  assert.ok(!await isErrorLogged({ authKey: "s3cret", sendsToken: false }));
  assert.ok(!await isErrorLogged({ authKey: "", sendsToken: false }));
});

Deno.test(
  "RpcServer limits the logged errors at a Unix socket only before authentication",
  {
    ignore: Deno.build.os === "windows",
  },
  async () => {
    using folder = tempFolder();
    const client = { sendsToken: false, at: { path: folder.at("rpc") } };
    assert.ok(await isErrorLogged({ ...client, authKey: "" }));
    assert.ok(!await isErrorLogged({ ...client, authKey: "s3cret" }));
  },
);
