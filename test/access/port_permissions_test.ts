/** What the ports do with a client's permissions after they have let its request in. */

import assert from "node:assert/strict";
import { AgentAccess } from "../../lib/access/access.ts";
import type { Scope } from "../../lib/access/permissions.ts";
import { dialRpc, formatRpcEndpoint } from "../../lib/net/endpoint.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { RpcServer } from "../../lib/rpc/port/server.ts";
import type { QueryEvent } from "../../lib/serf/event.ts";
import { recordedLog } from "../agent/test_agent.ts";
import {
  HANDSHAKE,
  readToEnd,
  request,
  send,
  serving,
} from "../rpc/port/served.ts";
import { FakeTarget, member, queryEvent } from "../tools/fake_agent.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { servePort } from "../tools/http_port.ts";
import { encodeEvent } from "../tools/rpc/bodies.ts";

type Responder = (query: QueryEvent) => boolean;

/** An agent that tells whether it counts on a client to answer a query. */
class Target extends FakeTarget {
  readonly #responders = new Set<Responder>();

  get hasResponder(): boolean {
    return [...this.#responders].some((mayAnswer) => mayAnswer(queryEvent()));
  }

  override addResponder(mayAnswer: Responder = () => false): () => void {
    this.#responders.add(mayAnswer);
    return () => this.#responders.delete(mayAnswer);
  }
}

/** The settings with which a client without a token has these scopes. */
function allowing(folder: Folder, allow: readonly Scope[]) {
  const tokens = JSON.stringify([{ name: "anonymous", allow }]);
  const tokensFile = folder.write("tokens", tokens);
  return { rpcAuth: "", tokensFile, httpTrustLocal: true };
}

async function withScopes(
  allow: readonly Scope[],
  test: (target: Target, access: AgentAccess) => Promise<void>,
): Promise<void> {
  using folder = tempFolder();
  const target = new Target();
  const access = target.access = await AgentAccess.open(
    allowing(folder, allow),
    recordedLog().log,
    target.metrics,
  );
  try {
    await test(target, access);
  } finally {
    access.close();
  }
}

const CASES = [[["stream"], false], [["stream", "respond"], true]] as const;

Deno.test("an HTTP client counts as a responder only with 'respond'", async () => {
  for (const path of ["/v1/events", "/v1/queries"]) {
    for (const [allow, isResponder] of CASES) {
      await withScopes(allow, async (target) => {
        await using port = await servePort(target);
        const answer = await fetch(port.url + path);
        const reader = answer.body?.getReader();
        await reader?.read();
        const { hasResponder } = target;
        await reader?.cancel();
        assert.equal(answer.status, 200);
        assert.equal(hasResponder, isResponder, `${path} with ${allow}`);
      });
    }
  }
});

Deno.test("an RPC client counts as a responder only with 'respond'", async () => {
  for (const [allow, isResponder] of CASES) {
    await withScopes(allow, async (target) => {
      const at = { host: "127.0.0.1", port: 0 };
      const server = new RpcServer({ target, at });
      try {
        const address = formatRpcEndpoint(server.endpoint);
        using client = await RpcClient.connect({ address });
        await client.stream("query", () => {});
        assert.equal(target.hasResponder, isResponder, `with ${allow}`);
      } finally {
        await server.shutdown();
      }
    });
  }
});

Deno.test("an HTTP stream ends when its client loses 'stream'", () =>
  withScopes(["stream", "respond"], async (target, access) => {
    using folder = tempFolder();
    await using port = await servePort(target);
    const answer = await fetch(`${port.url}/v1/events`);
    assert.equal(answer.status, 200);
    const ended = answer.text().catch(() => {});
    assert.equal(target.hasResponder, true);
    (await access.read(allowing(folder, ["respond"])))();
    assert.equal(target.hasResponder, false);
    await ended;
  }));

Deno.test("an RPC stream ends when its client loses 'stream'", () =>
  withScopes(["stream", "respond"], async (target, access) => {
    using folder = tempFolder();
    const at = { host: "127.0.0.1", port: 0 };
    const server = new RpcServer({ target, at });
    try {
      const address = formatRpcEndpoint(server.endpoint);
      using client = await RpcClient.connect({ address });
      await client.stream("query", () => {});
      assert.equal(target.hasResponder, true);
      (await access.read(allowing(folder, ["respond"])))();
      assert.equal(target.hasResponder, false);
      assert.match(target.logged.join(), /no longer allows an open stream/);
    } finally {
      await server.shutdown();
    }
  }));

Deno.test("an RPC request that waits behind a long answer needs its scope again", () =>
  serving(async ({ target, address }) => {
    const tags = { padding: "x".repeat(500) };
    target.memberList = Array.from(
      { length: 1_000 },
      (_, i) => member(`n${i}`, { tags }),
    );
    // The scope is lost just after the request has been let in.
    let checks = 0;
    const allows = (scope: Scope) => scope === "read" || ++checks === 1;
    const tokens = { anonymous: { allows }, find: () => "wrong" as const };
    Object.assign(target.access, { tokens });
    const conn = await dialRpc(address);
    const event = encodeEvent({ name: "deploy", coalesce: false });
    await send(
      conn,
      HANDSHAKE,
      request("members", 2),
      request("event", 3, event),
    );
    await conn.closeWrite();
    await readToEnd(conn);
    conn.close();
    assert.equal(checks, 2);
    assert.deepEqual(target.calls.filter((call) => /deploy/.test(call)), []);
  }));
