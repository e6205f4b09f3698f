import assert from "node:assert/strict";
import { HttpClient } from "../../../../lib/api/http_client.ts";
import type { Coordinate } from "../../../../lib/coordinate/coordinate.ts";
import { KeyError } from "../../../../lib/net/key_error.ts";
import { NO_KEY_REPORT } from "../../../../lib/serf/query/key_manager.ts";
import { problemOf } from "../answers.ts";
import { FakeTarget, member, OpenAccess } from "../../../tools/fake_agent.ts";
import { servePort } from "../../../tools/http_port.ts";

Deno.test("PATCH /v1/tags sets tags and deletes those that are null", async () => {
  const access = new OpenAccess();
  const tags = new Map([["role", "web"], ["old", "1"]]);
  const target = new FakeTarget({
    access,
    stats: () => new Map([["tags", tags]]),
    changeTags: (changes) => {
      for (const name of changes.delete) tags.delete(name);
      for (const [name, value] of changes.set) tags.set(name, value);
      return Promise.resolve();
    },
  });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  assert.deepEqual(await client.request("GET", "/v1/tags"), {
    role: "web",
    old: "1",
  });
  assert.deepEqual(
    await client.request("PATCH", "/v1/tags", { old: null, release: "v42" }),
    { role: "web", release: "v42" },
  );
  await client.request("POST", "/v1/drain", {});
  assert.deepEqual([tags.get("drain"), tags.size], ["yes", 3]);
  await client.request("POST", "/v1/drain", { reason: "disk" });
  await client.request("POST", "/v1/drain", { undo: true });
  assert.equal(tags.get("drain.reason"), "disk");
  assert.equal(tags.has("drain"), false);
  await assert.rejects(
    client.request("POST", "/v1/drain", { reason: "two\nlines" }),
    { status: 400, message: /must be one line/ },
  );
  assert.equal(tags.has("drain"), false);
  assert.deepEqual(access.lines, [
    "tags release -old: ok",
    "drain: ok",
    "drain: ok",
    "drain -undo: ok",
    "drain: The reason for a drain must be one line without control characters",
  ]);
});

Deno.test("a change of the drain warns if a restart would undo it", async () => {
  const statistics = new Map([["drain", new Map([["warning", "no /é"]])]]);
  const target = new FakeTarget({ statistics });
  await using port = await servePort(target);
  const send = async (method: string, path: string, body: string) => {
    const headers = { "Content-Type": "application/json" };
    const answer = await fetch(port.url + path, { method, headers, body });
    return answer.headers.get("Serf-Warning") ?? await answer.text();
  };
  assert.equal(await send("POST", "/v1/drain", "{}"), "no /?");
  assert.match(await send("PATCH", "/v1/tags", '{"a": null}'), /^{}/);
  target.tagsError = "too large";
  assert.match(await send("POST", "/v1/drain", "{}"), /too large"/);
});

Deno.test("a change that no member confirms says that it has taken effect here", async () => {
  await using port = await servePort(
    new FakeTarget({
      tagsError: "timeout waiting for update broadcast",
      onLeave: () =>
        Promise.reject(new Error("timeout while waiting for graceful leave")),
    }),
  );
  using client = new HttpClient({ address: port.url });
  const changes = [
    ["PATCH", "/v1/tags", { a: "1" }, /broadcast; the tags have changed/],
    ["POST", "/v1/drain", {}, /broadcast; the tags have changed/],
    ["POST", "/v1/leave", undefined, /leave; the agent ends anyway$/],
  ] as const;
  for (const [method, path, body, message] of changes) {
    await assert.rejects(client.request(method, path, body), {
      status: 502,
      message,
    });
  }
});

Deno.test("POST /v1/join says how many have answered, or why none", async () => {
  const target = new FakeTarget({
    join: (addresses, replay) =>
      addresses[0] === "bad"
        ? Promise.reject(new Error("1 error occurred: no such host"))
        : Promise.resolve(replay ? 10 : addresses.length),
  });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  const join = (body: unknown) => client.request("POST", "/v1/join", body);
  assert.deepEqual(await join({ addresses: ["a", "b"] }), { contacted: 2 });
  assert.deepEqual(await join({ addresses: ["a"], replay: true }), {
    contacted: 10,
  });
  await assert.rejects(join({ addresses: ["bad"] }), {
    status: 502,
    message: "1 error occurred: no such host",
  });
});

Deno.test("/v1/keys lists keys, and reports what has failed where", async () => {
  const report = {
    ...NO_KEY_REPORT,
    nodes: 3,
    responses: 3,
    messages: new Map([["a", "note"]]),
    keyCounts: new Map([["AAEC", 3]]),
  };
  const target = new FakeTarget({
    changeKeys: (request) =>
      request.kind === "remove"
        ? Promise.reject(
          new KeyError("1/3 nodes reported failure", { ...report, errors: 1 }),
        )
        : request.kind === "install"
        ? Promise.reject(new KeyError("invalid key", NO_KEY_REPORT))
        : Promise.resolve(report),
  });
  await using port = await servePort(target);
  const shown = { nodes: 3, responses: 3, errors: 0, messages: { a: "note" } };
  using client = new HttpClient({ address: port.url });
  assert.deepEqual(await client.request("GET", "/v1/keys"), {
    ...shown,
    keys: { AAEC: 3 },
  });
  const change = (action: string) =>
    fetch(`${port.url}/v1/keys`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ action, key: "AAEC" }),
    });
  assert.deepEqual(await (await change("use")).json(), shown);
  assert.equal(await problemOf(await change("install")), "400 invalid key");
  const failed = await change("remove");
  assert.deepEqual(await failed.json(), {
    title: "Bad Gateway",
    status: 502,
    detail: "1/3 nodes reported failure",
    report: { ...shown, errors: 1 },
  });
});

Deno.test("/v1/rtt and /v1/coordinates know what the agent has measured", async () => {
  const coordinates = new Map<string, Coordinate>([
    ["n1", { vec: [0, 0], error: 1, adjustment: 0, height: 0.001 }],
    ["a", { vec: [0.003, 0.004], error: 1, adjustment: 0, height: 0 }],
    ["b", { vec: [0], error: 1, adjustment: 0, height: 0 }],
  ]);
  const target = new FakeTarget({
    coordinate: (name) => coordinates.get(name),
    members: () => ["n1", "a", "x"].map((name) => member(name)),
  });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  const get = (path: string) => client.request("GET", path);
  assert.deepEqual(await get("/v1/rtt?to=a"), {
    from: "n1",
    to: "a",
    rtt_ms: 6,
  });
  assert.deepEqual(await get("/v1/coordinates"), {
    n1: coordinates.get("n1"),
    a: coordinates.get("a"),
  });
  await assert.rejects(get("/v1/rtt?to=x"), { status: 404 });
  await assert.rejects(get("/v1/rtt?to=b"), { status: 409 });
});

Deno.test("a bug in the agent is logged, and not shown", async () => {
  const log: string[] = [];
  const target = new FakeTarget({
    stats: () => {
      throw new TypeError("secret");
    },
    log: (level, text) => void log.push(`${level} ${text}`),
  });
  await using port = await servePort(target);
  const problem = await problemOf(await fetch(`${port.url}/v1/agent`));
  assert.equal(problem, "500 Internal error; see the agent's log");
  assert.match(log[0] ?? "", /^ERR agent\.http: Failed to answer .*secret/);
  assert.equal(port.metrics.failures.value, 1);
});
