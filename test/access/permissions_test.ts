/**
 * Who may do what: every request to both ports of an agent, with every right.
 *
 * A new endpoint or command needs a line in `request_table.ts`. The target knows a secret, which only
 * `admin` may read.
 */

import assert from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { PLAIN_SCOPES } from "../../lib/access/permissions.ts";
import { queryAuditText } from "../../lib/access/query_scopes.ts";
import { digestOf } from "../../lib/access/token_registry.ts";
import { AgentAccess } from "../../lib/access/access.ts";
import { utf8Text } from "../../lib/kit/bytes.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { dispatchRequest } from "../../lib/rpc/port/rpc_handlers.ts";
import { encodeAuth } from "../tools/rpc/bodies.ts";
import { NO_RPC_LIMITS } from "../rpc/no_limits.ts";
import { request, shaken } from "../rpc/sessions.ts";
import { COMMANDS } from "../../lib/agent/request_handlers.ts";
import { recordedLog } from "../agent/test_agent.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { tempFolder } from "../tools/folder.ts";
import { servePort } from "../tools/http_port.ts";
import { nameOf, type Row, ROWS, servedAt } from "./request_table.ts";

const SCOPES = [
  ...PLAIN_SCOPES,
  ...["event:deploy", "event:config:app", "event:other", "event:*"],
  ...["query:load", "query:serf-drain", "query:*", "rollout:deploy"],
  ...["tags:port", "tags:check", "tags:other", "tags:*"],
];

/** How a request ended: refused, or with an answer; empty for a stream. */
type Outcome = "refused" | { readonly answer: string };

const SECRET = "k3y-of-a-webhook";
const COMMAND_LINE = `notify --token ${SECRET}`;

function agentWith(access: AgentAccess): FakeTarget {
  const seed = { seed: `exec:${COMMAND_LINE}`, error: "", places: [] };
  return new FakeTarget({
    access,
    statistics: new Map([
      ["event_handlers", new Map([["user:", COMMAND_LINE]])],
    ]),
    seedsReport: { expected: 0, alive: 1, seeds: [seed] },
  });
}

async function askHttp(
  url: string,
  { method, what, body }: Row,
  token?: string,
): Promise<Outcome> {
  const answer = await fetch(url + what.replace(/\{\w+\}/, "x-1"), {
    method,
    headers: {
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
      ...(body !== "" && { "Content-Type": "application/json" }),
    },
    ...(body !== "" && { body }),
    redirect: "manual",
  });
  let text = "";
  if (answer.headers.has("content-length")) text = await answer.text();
  else await answer.body?.cancel();
  assert.notEqual(answer.status, 400, `${what}: ${text}`);
  const isRefused = [401, 403].includes(answer.status);
  return isRefused ? "refused" : { answer: text };
}

async function askRpc(
  agent: FakeTarget,
  tokens: AgentAccess["tokens"],
  { what, body }: Row,
  token?: string,
): Promise<Outcome> {
  const session = shaken({
    knownTokens: { authKey: "master", tokens },
    commands: COMMANDS,
  });
  if (token !== undefined) {
    session.handleBytes(request("auth", 2, encodeAuth(token)));
    session.takeWrite();
    session.drain();
  }
  const bytes = body === "" ? undefined : encode(JSON.parse(body));
  session.handleBytes(request(what, 7, bytes));
  const outputs = session.drain();
  for (const output of outputs) {
    if (output.kind !== "request") continue;
    const answer = await dispatchRequest(output.incoming, agent.rpcHandlers, {
      permissions: session.tokenHolder.permissions,
      tokenHolder: session.tokenHolder,
      pendingQuery: () => undefined,
      openQuery: () => {},
    });
    session.answer(answer);
  }
  assert.ok(!session.isClosed, `${what} was understood`);
  const answer = utf8Text(session.takeWrite()?.bytes ?? new Uint8Array());
  return /Permission denied|Authentication required/.test(answer)
    ? "refused"
    : { answer };
}

Deno.test("each request needs its own right, and no other gives it", async () => {
  using folder = tempFolder();
  const tokens = SCOPES.map((scope, i) => ({
    name: `t${i}`,
    sha256: digestOf(`token_of_${scope}`).toHex(),
    allow: [scope],
  }));
  const tokensFile = folder.write("tokens", JSON.stringify(tokens));
  const { log, lines } = recordedLog();
  const access = await AgentAccess.open(
    { rpcAuth: "master", tokensFile },
    log,
    new Metrics(),
    NO_RPC_LIMITS,
  );
  const agent = agentWith(access);
  await using port = await servePort(agent);
  const ask = (row: Row, token?: string) =>
    row.method === "RPC"
      ? askRpc(agent, access.tokens, row, token)
      : askHttp(port.url, row, token);

  const served = await servedAt(port.url);
  const commands = [...COMMANDS.keys()].map((command) => `RPC ${command}`);
  assert.deepEqual(
    new Set(ROWS.map(nameOf)),
    new Set([...served, ...commands]),
  );

  const telling = new Set<string>();
  for (const row of ROWS) {
    const { method, what, body, allowedBy } = row;
    const name = `${method} ${what} ${body}`;
    const isOpen = allowedBy.includes("everybody");
    assert.equal(await ask(row) !== "refused", isOpen, name);
    assert.notEqual(await ask(row, "master"), "refused", name);
    for (const scope of SCOPES) {
      const outcome = await ask(row, `token_of_${scope}`);
      const isExpected = isOpen ||
        ["any", scope].some((each) => allowedBy.includes(each)) ||
        scope === "admin";
      assert.equal(outcome !== "refused", isExpected, `${name} with ${scope}`);
      if (outcome === "refused" || !outcome.answer.includes(SECRET)) continue;
      assert.equal(scope, "admin", `${name} shows a command line`);
      telling.add(`${method} ${what}`);
    }
  }
  assert.deepEqual([...telling], ["GET /v1/agent", "RPC stats", "RPC seeds"]);
  assert.ok(lines.some((line) => line.includes('change="POST /v1/leave"')));
  access.close();
});

Deno.test("queries that only read stay out of the audit log", () => {
  const isAudited = (name: string, bytes: number) =>
    queryAuditText(name, new Uint8Array(bytes)) !== undefined;
  assert.ok(!isAudited("serf-config", 1) && !isAudited("serf-drain-note", 0));
  assert.ok(isAudited("serf-drain-note", 1) && isAudited("load", 0));
});
