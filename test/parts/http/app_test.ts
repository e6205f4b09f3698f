/** Requests to the whole port, as clients see it. */

import assert from "node:assert/strict";
import { ROWS } from "../../access/request_table.ts";
import { problemOf } from "./answers.ts";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { servePort } from "../../tools/http_port.ts";

/** Requests with their bodies, and how the answers begin. */
const REFUSED = String.raw`
GET /v1/agnet | 404 There is no /v1/agnet; did you mean /v1/agent?
DELETE /v1/agent | 405 /v1/agent takes GET
GET /v1/agent?x=1 | 400 Parameter x is unknown; none is needed
GET /v1/rtt | 400 Parameter to is missing
GET /v1/sd/prometheus?port=99999 | 400 port is a number from 1 to 65535, or a NAME
GET /v1/events?types=usr | 400 types must be
GET /v1/event-log?since=0123abcd-1 | 400 The cursor 0123abcd-1 is from another event log. Begin
POST /v1/members/x/force-leave | 404 There is no member x
POST /v1/members/%FF/force-leave | 400 %FF is not a valid part of a path
PATCH /v1/tags {"a": 1} | 400 a must be a string or null, not a whole number
POST /v1/keys {"action": "delete", "key": "AAEC"} | 400 action must be install, use or remove

POST /v1/members/release {"role": "db"} | 400 /v1/members/release takes no body; its parameters belong in the URL: status, name, role
POST /v1/members/release?rol=db | 400 Parameter rol is unknown
POST /v1/members/n1/force-leave {"prune": true} | 400 /v1/members/n1/force-leave takes no body
POST /v1/drain {"undo": true, "reason": "x"} | 400 A reason is for a drain
POST /v1/drain?undo=true {} | 400 Parameter undo is unknown

POST /v1/events {} | 400 name is missing
POST /v1/events {"name": ""} | 400 name is empty
POST /v1/events {"name": 1} | 400 name must be a string, not a whole number
POST /v1/events {"name": "a", "nmae": "b"} | 400 nmae is unknown; did you mean name?
POST /v1/events [] | 400 The body must be an object, not a list
POST /v1/events { | 400 The body is not valid JSON
POST /v1/events {"name": "a", "name": "b"} | 400 The body is not valid JSON: the key "name" appears twice
POST /v1/events "é" | 400 The body is not in UTF-8
POST /v1/events {"name": "a", "payload": "", "payload_base64": ""} | 400 Send payload or payload_base64, not both
POST /v1/events {"name": "a", "payload_base64": "?"} | 400 payload_base64 is not valid base64
POST /v1/events {"name": "a"} | 400 user event exceeds limit

POST /v1/queries {"name": "x", "tags": {"a": "("}} | 400 error parsing regexp: missing closing )
POST /v1/queries {"name": "x", "relay": 256} | 400 relay must be from 0 to 255
POST /v1/queries {"name": "x", "nodes": [1]} | 400 nodes[0] must be a string, not a whole number
POST /v1/queries {"name": "x", "timeout": "5"} | 400 timeout must be a duration such as 30s, not 5
POST /v1/queries/x-1/response {"payload": "a"} | 404 There is no query x-1, or it has expired

GET /v1/catalog/nodes?dc=east | 500 No path to datacenter; there is dc1
GET /v1/agent/self?dc=east | 500 No path
GET /v1/status/leader?dc=east | 500 No path
GET /v1/catalog/nodes?ns=team | 400 ns can only be default
GET /v1/catalog/nodes?partition=x | 400 partition can only be default
GET /v1/catalog/services?filter=x | 400 filter is not supported
GET /v1/catalog/node/a?filter=x | 400 filter is not supported
GET /v1/health/service/web?filter=x | 400 filter is not supported
GET /v1/agent/checks?filter=x | 400 filter is not supported
GET /v1/health/service/web?peer=east | 400 peer is not supported
GET /v1/health/service/web?sameness-group=all | 400 sameness-group is not supported
GET /v1/catalog/services?index=x | 400 index must be the X-Consul-Index of an answer
`;

Deno.test("invalid requests are refused with the reason, and do nothing", async () => {
  const target = new FakeTarget({
    userEvent() {
      throw new RangeError("user event exceeds limit");
    },
  });
  await using port = await servePort(target);
  const headers = { "Content-Type": "application/json" };
  for (const line of REFUSED.split("\n").filter((line) => line !== "")) {
    const [request = "", wanted = ""] = line.split(" | ");
    const [, method = "", path = "", text] =
      /^(\w+) (\S+) ?(.+)?$/.exec(request) ?? [];
    // A character is a byte, so that one can be malformed.
    const body = text && Uint8Array.from(text, (char) => char.charCodeAt(0));
    const answer = await fetch(port.url + path, {
      method,
      ...(body && { headers, body }),
    });
    const problem = await problemOf(answer);
    assert.ok(problem.startsWith(wanted), `${request}: ${problem}`);
  }
  assert.deepEqual(target.calls, []);
});

Deno.test("each change of our own refuses what it would not use, and Consul's ignore it", async () => {
  await using port = await servePort(new FakeTarget());
  const changes = ROWS.filter(({ method }) => !["GET", "RPC"].includes(method));
  for (const { method, what, body: usual } of changes) {
    const isRefused = async (search: string, body: string) => {
      const url = port.url + what.replace(/\{\w+\}/, "x") + search;
      const headers = { "Content-Type": "application/json" };
      const answer = await fetch(url, { method, headers, body });
      await answer.body?.cancel();
      return answer.status === 400;
    };
    const isOwn = !what.includes("/agent/check/");
    assert.equal(await isRefused("?unused=1", usual), isOwn, what);
    if (usual !== "") {
      assert.equal(await isRefused("", `\ufeff${usual}`), false, what);
      continue;
    }
    for (const body of ['{"role": "db"}', "role=db", "[]", "{}{}"]) {
      assert.equal(await isRefused("", body), isOwn, `${what} ${body}`);
    }
    for (const body of ["", "{}", "\ufeff{ }\r\n"]) {
      assert.equal(await isRefused("", body), false, `${what} ${body}`);
    }
  }
});

Deno.test("OPTIONS and a refusal name the methods of a path", async () => {
  await using port = await servePort(new FakeTarget());
  for (
    const [method, path, status, allowed] of [
      ["OPTIONS", "/", 204, "GET, HEAD, OPTIONS"],
      ["OPTIONS", "/v1/events", 204, "GET, HEAD, POST, OPTIONS"],
      ["OPTIONS", "/v1/members/n1/force-leave", 204, "POST, OPTIONS"],
      ["OPTIONS", "/v1/event", 404, null],
      ["DELETE", "/v1/agent", 405, "GET, HEAD, OPTIONS"],
    ] as const
  ) {
    const answer = await fetch(port.url + path, { method });
    await answer.body?.cancel();
    assert.equal(answer.status, status);
    assert.equal(answer.headers.get("Allow"), allowed);
  }
});

Deno.test("the OpenAPI document has what generators of clients need", async () => {
  await using port = await servePort(new FakeTarget());
  const { paths } = await (await fetch(`${port.url}/openapi.json`)).json();
  const operations = Object.values<Record<string, { operationId: string }>>(
    paths,
  ).flatMap((methods) => Object.values(methods));
  const ids = operations.map(({ operationId }) => operationId);
  assert.equal(new Set(ids).size, ids.length);
  for (const id of ids) assert.match(id, /^[a-z]+[A-Z][A-Za-z0-9]*$/);
  assert.ok(ids.includes("postMembersNameForceLeave"));

  const { parameters } = paths["/v1/members"].get;
  const namesIn = (place: string) =>
    parameters.filter((each: { in: string }) => each.in === place)
      .map(({ name }: { name: string }) => name);
  assert.deepEqual(namesIn("header"), ["If-None-Match", "Prefer"]);
  const tag = parameters.find(({ name }: { name: string }) => name === "tag");
  assert.deepEqual(
    [tag.explode, tag.schema.propertyNames],
    [true, {
      pattern: "^tag\\.",
    }],
  );
  const { responses } = paths["/readyz"].get;
  assert.deepEqual(responses[503], responses[200]);
  const problem = responses.default.content["application/problem+json"].schema;
  assert.equal(problem.additionalProperties, undefined);
});

Deno.test("HEAD is answered like GET, without a body", async () => {
  await using port = await servePort(new FakeTarget());
  const get = await fetch(`${port.url}/v1/agent`);
  const head = await fetch(`${port.url}/v1/agent`, { method: "HEAD" });
  assert.equal(head.status, 200);
  assert.equal(await head.text(), "");
  assert.equal(
    head.headers.get("Content-Length"),
    String((await get.bytes()).length),
  );
});
