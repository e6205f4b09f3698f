/**
 * Who may do what: every request to both ports of an agent, with every right.
 *
 * A new endpoint or command needs a line in `TABLE`. The target knows a secret, which only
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

/**
 * A request, its body as JSON, and the tokens that allow it besides `admin`: `any` of
 * them, or none at all (`everybody`).
 */
const TABLE = `
GET    /v1/members                       |                                 | read
GET    /v1/watch/members                 |                                 | read
GET    /v1/agent                         |                                 | read
GET    /v1/tags                          |                                 | read
GET    /v1/roles                         |                                 | read
GET    /v1/roles/examined                |                                 | read
GET    /v1/plugins                       |                                 | read
GET    /v1/why/{name}                    |                                 | read
GET    /v1/why/{name}/checks             |                                 | read
GET    /v1/rtt?to=x                      |                                 | read
GET    /v1/coordinates                   |                                 | read
GET    /metrics                          |                                 | read
GET    /v1/sd/prometheus                 |                                 | read
GET    /v1/events                        |                                 | stream
GET    /v1/event-log                     |                                 | stream
GET    /v1/queries                       |                                 | stream
GET    /v1/queries/targets               |                                 | read
POST   /v1/queries/{id}/response         | {"payload": "x"}                | respond
POST   /v1/events                        | {"name": "deploy"}              | event:deploy event:*
POST   /v1/events                        | {"name": "config:app"}          | event:config:app event:*
POST   /v1/queries                       | {"name": "load"}                | query:load query:*
POST   /v1/queries                       | {"name": "serf-config"}         | query:*
POST   /v1/queries                       | {"name": "serf-encrypt"}        | keys
POST   /v1/queries                       | {"name": "serf-rollout"}        | rollout
POST   /v1/queries                       | {"name": "serf-rollout", "payload": "{\\"do\\":\\"look\\",\\"name\\":\\"deploy\\"}"} | rollout rollout:deploy
POST   /v1/queries/results               | {"name": "load"}                | query:load query:*
POST   /v1/queries/results               | {"name": "serf-encrypt"}        | keys
PATCH  /v1/tags                          | {"port": null}                  | tags:port tags:*
PATCH  /v1/tags                          | {"port": null, "role": null}    | tags:*
PATCH  /v1/tags                          | {"port": null, "role": "db"}    | tags:*
POST   /v1/drain                         | {}                              | tags:*
POST   /v1/join                          | {"addresses": ["10.0.0.1"]}     | join
POST   /v1/leave                         |                                 | leave
POST   /v1/members/{name}/force-leave    |                                 | force-leave
GET    /v1/members/{name}/actions        |                                 | read
POST   /v1/members/{name}/actions        | {"action": "forget"}            | force-leave
POST   /v1/members/{name}/actions        | {"action": "drain"}             |
POST   /v1/members/{name}/actions        | {"action": "undo"}              |
GET    /v1/keys                          |                                 | keys
POST   /v1/keys                          | {"action": "use", "key": "a2V5"} | keys
GET    /v1/checks                        |                                 | read
PUT    /v1/checks/{name}                 | {"state": "passing"}            | tags:check tags:*
POST   /v1/checks/{name}/run             |                                 | tags:check tags:*
POST   /v1/members/release               |                                 |
POST   /v1/plugins/{name}/release        |                                 |
GET    /healthz                          |                                 | everybody
GET    /readyz                           |                                 | everybody
GET    /openapi.json                     |                                 | everybody
GET    /                                 |                                 | everybody
GET    /ui                               |                                 | everybody
GET    /ui/                              |                                 | everybody
GET    /ui/{file}                        |                                 | everybody

GET    /v1/agent/checks                  |                                 | read
PUT    /v1/agent/check/pass/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/warn/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/fail/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/update/{id}       | {"Status": "passing"}           | tags:check tags:*
GET    /v1/agent/self                    |                                 | read
GET    /v1/status/leader                 |                                 | everybody
GET    /v1/catalog/datacenters           |                                 | read
GET    /v1/catalog/services              |                                 | read
GET    /v1/catalog/nodes                 |                                 | read
GET    /v1/catalog/service/{name}        |                                 | read
GET    /v1/health/service/{name}         |                                 | read
GET    /v1/catalog/node/{name}           |                                 | read
GET    /v1/health/checks/{name}          |                                 | read
GET    /v1/health/node/{name}            |                                 | read
GET    /v1/health/state/{state}          |                                 | read
GET    /v1/kv/{key}                      |                                 | read

RPC    handshake                         | {"Version": 1}                  | everybody
RPC    auth                              | {"AuthKey": "wrong"}            | everybody
RPC    stop                              | {"Stop": 9}                     | any
RPC    members                           |                                 | read
RPC    members-filtered                  | {}                              | read
RPC    stats                             |                                 | read
RPC    metrics                           |                                 | read
RPC    get-coordinate                    | {"Node": "a"}                   | read
RPC    plugins                           |                                 | read
RPC    seeds                             |                                 | read
RPC    why                               | {"Node": "a"}                   | read
RPC    doctor                            | {}                              | read
RPC    roles                             |                                 | read
RPC    examined-roles                    |                                 | read
RPC    member-checks                     | {"Node": "a"}                   | read
RPC    checks                            |                                 | read
RPC    failed-checks                     | {"Nodes": []}                   | read
RPC    run-checks                        | {"Name": ""}                    | tags:check tags:*
RPC    report-check                      | {"Name": "x"}                   | tags:check tags:*
RPC    stream                            | {"Type": "*"}                   | stream
RPC    read-events                       | {}                              | stream
RPC    respond                           | {"ID": 1}                       | respond
RPC    event                             | {"Name": "deploy"}              | event:deploy event:*
RPC    event                             | {"Name": "config:app"}          | event:config:app event:*
RPC    event-part                        | {"Name": "deploy"}              | event:deploy event:*
RPC    event-part                        | {"Name": "app", "Config": true} | event:config:app event:*
RPC    keep-config                       | {"Name": "app"}                 | event:config:app event:*
RPC    event-part                        | {"Name": "deploy", "Displace": ["db"]} | event:*
RPC    keep-config                       | {"Name": "app", "Displace": ["db"]} | event:*
RPC    config-versions                   | {"Name": "app"}                 | read
RPC    config-content                    | {"Name": "app"}                 | event:config:app event:*
RPC    query                             | {"Name": "load"}                | query:load query:*
RPC    query                             | {"Name": "serf-rollout"}        | rollout
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"run\\", \\"name\\": \\"config:app\\"}"} |
RPC    query                             | {"Name": "serf-drain-note"}     | query:serf-drain query:*
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"check\\", \\"name\\": \\"serf-drain\\"}"} | query:serf-drain query:*
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"check\\", \\"name\\": \\"deploy\\"}"} | rollout rollout:deploy
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"run\\", \\"name\\": \\"serf-drain\\"}"} | rollout
RPC    query-results                     | {"Name": "load"}                | query:load query:*
RPC    query-results                     | {"Name": "serf-rollout"}        | rollout
RPC    tags                              | {"DeleteTags": ["port"]}        | tags:port tags:*
RPC    tags                              | {"DeleteTags": ["port", "role"]} | tags:*
RPC    tags                              | {"Tags": {"port": "80"}}        | tags:port tags:*
RPC    tags                              | {"Tags": {"role": "db"}, "DeleteTags": ["port"]} | tags:*
RPC    join                              | {"Existing": ["10.0.0.1"]}      | join
RPC    leave                             |                                 | leave
RPC    force-leave                       | {"Node": "a"}                   | force-leave
RPC    force-leave-all                   | {"Nodes": ["a"]}                | force-leave
RPC    list-keys                         |                                 | keys
RPC    install-key                       | {"Key": "a2V5"}                 | keys
RPC    use-key                           | {"Key": "a2V5"}                 | keys
RPC    remove-key                        | {"Key": "a2V5"}                 | keys
RPC    key-rings                         |                                 | keys
RPC    key-habits                        | {"Record": ""}                  | keys
RPC    monitor                           | {"LogLevel": "INFO"}            |
RPC    release-plugin                    | {"Name": "x"}                   |
RPC    reload                            |                                 |
RPC    reload-report                     |                                 |
RPC    retry-plugins                     |                                 |
`;

const SCOPES = [
  ...PLAIN_SCOPES,
  ...["event:deploy", "event:config:app", "event:other", "event:*"],
  ...["query:load", "query:serf-drain", "query:*", "rollout:deploy"],
  ...["tags:port", "tags:check", "tags:other", "tags:*"],
];

interface Row {
  readonly method: string;
  /** A path, or an RPC command. */
  readonly what: string;
  readonly body: string;
  readonly allowedBy: readonly string[];
}

/** Consul's clients may also write another beginning. */
const CONSUL =
  /(?<=^\w+ +)(?=\/v1\/(agent\/(check|self)|catalog|health|kv|status))/;

const ROWS: readonly Row[] = TABLE.split("\n").filter((line) => line !== "")
  .flatMap((line) =>
    CONSUL.test(line) ? [line, line.replace(CONSUL, "/consul")] : [line]
  )
  .map((line) => {
    const [request = "", body = "", allowedBy = ""] = line.split("|")
      .map((cell) => cell.trim());
    const [method = "", what = ""] = request.split(/ +/);
    return { method, what, body, allowedBy: allowedBy.split(" ") };
  });

/** How a request ended: refused, or with an answer; empty for a stream. */
type Outcome = "refused" | { readonly answer: string };

const SECRET = "k3y-of-a-webhook";
const COMMAND_LINE = `notify --token ${SECRET}`;

function agentWith(access: AgentAccess): FakeTarget {
  const metrics = new Metrics();
  metrics.sample(`agent.invoke.${COMMAND_LINE}`).record(1);
  const seed = { seed: `exec:${COMMAND_LINE}`, error: "", places: [] };
  return new FakeTarget({
    metrics,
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

  const { paths } = await (await fetch(`${port.url}/openapi.json`)).json();
  const served = Object.entries<object>(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`)
  );
  const commands = [...COMMANDS.keys()].map((command) => `RPC ${command}`);
  assert.deepEqual(
    new Set(
      ROWS.map(({ method, what }) => `${method} ${what.replace(/\?.*/, "")}`),
    ),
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
  assert.deepEqual([...telling], [
    "GET /v1/agent",
    "GET /metrics",
    "RPC stats",
    "RPC seeds",
  ]);
  assert.ok(lines.some((line) => line.includes('change="POST /v1/leave"')));
  access.close();
});

Deno.test("queries that only read stay out of the audit log", () => {
  const isAudited = (name: string, bytes: number) =>
    queryAuditText(name, new Uint8Array(bytes)) !== undefined;
  assert.ok(!isAudited("serf-config", 1) && !isAudited("serf-drain-note", 0));
  assert.ok(isAudited("serf-drain-note", 1) && isAudited("load", 0));
});
