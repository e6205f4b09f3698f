import assert from "node:assert/strict";
import { StateError } from "../../../../lib/serf/core.ts";
import { until } from "../../../tools/until.ts";
import { problemOf } from "../answers.ts";
import { FakeTarget, member, queryEvent } from "../../../tools/fake_agent.ts";
import { servePort, type TestPort } from "../../../tools/http_port.ts";

const post = (
  port: TestPort,
  path: string,
  body: unknown,
  signal: AbortSignal | null = null,
) =>
  fetch(port.url + path, {
    signal,
    method: "POST",
    headers: {
      "Content-Type": "application/json",
      "Accept": "application/x-ndjson",
    },
    body: JSON.stringify(body),
  });

function lines(text: string): { event: string; data: unknown }[] {
  return text.trim().split("\n").map((line) => JSON.parse(line));
}

Deno.test("POST /v1/queries streams acks and answers, and who is missing", async () => {
  const target = new FakeTarget({
    memberList: [
      member("a", { tags: { role: "web" } }),
      member("b", { tags: { role: "web" } }),
      member("c", { tags: { role: "web" }, status: "failed" }),
      member("d"),
    ],
    onQuery(_, listener) {
      listener.onReply?.({ kind: "ack", from: "a" });
      const payload = new TextEncoder().encode("0.3");
      listener.onReply?.({ kind: "response", from: "a", payload });
      listener.onDone();
    },
  });
  await using port = await servePort(target);
  const answer = await post(port, "/v1/queries", {
    name: "load",
    payload: "now",
    tags: { role: "we" },
    timeout: "1500ms",
  });
  assert.deepEqual(lines(await answer.text()), [
    { event: "ack", data: { from: "a" } },
    { event: "response", data: { from: "a", payload: "0.3" } },
    {
      event: "done",
      data: { asked: 2, acked: 1, responses: 1, missing: ["b"], sent: true },
    },
  ]);
  assert.deepEqual(target.calls, [
    "query load now filters=role=we ack=true relay=0 timeout=1500",
  ]);
});

Deno.test("a query goes to the members that its conditions select, and expects their acks", async () => {
  const web = { role: "web" };
  const target = new FakeTarget({
    memberList: [
      member("a", { tags: web }),
      member("b", { tags: web, status: "failed" }),
      member("c", { tags: web, status: "left" }),
      member("d"),
    ],
  });
  await using port = await servePort(target);
  const takeFilters = () => target.calls.pop()?.match(/filters=(\S*)/)?.[1];
  let statuses: unknown;
  target.onQuery = (query, listener) => {
    statuses = Object(query).byStatus?.statuses;
    listener.onDone();
  };
  const cases: [object, string, string, string[]?][] = [
    // The body, the filters, the missing members, and the statuses to ask.
    [{ nodes: [] }, "", "a,d"],
    [{ nodes: ["a", "x"] }, "a,x", "a,x"],
    [{ nodes: ["d", "x"], tags: web }, "d,x,role=web", ""],
    [{ where: { role: "web" } }, "role=^web$", "a"],
    [{ where: { "name!": "a" }, nodes: [] }, "b,c,d", "d"],
    [{ where: { name: "a|x" } }, "a,x", "a,x"],
    [{ where: { name: "a|b", status: "alive" } }, "a,b", "a", ["alive"]],
    [{ where: { status: "failed" } }, "", "", ["failed"]],
    [{ where: { name: "x.*" } }, "", "", []],
  ];
  for (const [body, filters, missing, wanted] of cases) {
    const answer = await post(port, "/v1/queries", { name: "q", ...body });
    const done = Object(lines(await answer.text()).at(-1)?.data);
    assert.deepEqual([takeFilters(), done.missing.join()], [filters, missing]);
    assert.deepEqual(statuses, wanted);
  }
  const results = async (body: object) => {
    const answer = await post(port, "/v1/queries/results", {
      name: "q",
      ...body,
    });
    const { status = 200, warnings } = await answer.json();
    return [status, takeFilters(), warnings !== undefined];
  };
  const [where, nobody] = [{ name: "a" }, { name: "x.*" }];
  assert.deepEqual(await results({ where }), [200, "a", false]);
  assert.deepEqual(await results({ nodes: [] }), [200, undefined, false]);
  assert.deepEqual(await results({ where: nobody }), [200, undefined, true]);
  assert.deepEqual(await results({ where, tags: { role: "" } }), [
    400,
    undefined,
    false,
  ]);
  const targets = await fetch(`${port.url}/v1/queries/targets?role=web`);
  assert.deepEqual(await targets.json(), { names: ["a", "b"], warnings: [] });
  assert.equal(port.metrics.streams.value, 0);
  // Warnings name members.
  const permissions = { allows: (scope: string) => scope !== "read" };
  target.access.identify = (_, from) =>
    Promise.resolve({ name: "ci", from, isLocal: true, permissions });
  assert.deepEqual(await results({ where: nobody }), [200, undefined, false]);
});

Deno.test("conditions are read as -where reads them", async () => {
  const target = new FakeTarget({
    memberList: [
      member("a", { tags: { role: "web" } }),
      member("b", { tags: { role: "lb" } }),
      member("c", { tags: { role: "x=y" } }),
      member("d", { status: "left" }),
    ],
  });
  await using port = await servePort(target);
  const names = async (search: string) => {
    const answer = await fetch(`${port.url}/v1/queries/targets?${search}`);
    return (await answer.json()).names ?? answer.status;
  };
  const others = "conditions=role!%3Dweb&conditions=role!%3Dlb";
  assert.deepEqual(await names(others), ["c"]);
  assert.deepEqual(await names(`${others}&left=true`), ["c", "d"]);
  assert.deepEqual(await names("conditions=role%3Dx%3Dy"), ["c"]);
  for (const bad of ["web", "=web", "role="]) {
    assert.equal(await names(`conditions=${bad}`), 400, bad);
    const body = { name: "x", conditions: [bad] };
    const answer = await post(port, "/v1/queries/results?stream=true", body);
    assert.deepEqual([answer.status, (await answer.json()).sent], [400, false]);
  }
  assert.deepEqual(target.calls, []);
});

Deno.test("a query ends when its caller disconnects", async () => {
  const target = new FakeTarget({ onQuery: () => {} });
  await using port = await servePort(target);
  const answer = await post(port, "/v1/queries", { name: "x" });
  await answer.body?.cancel();
  await until("its end", () => target.givenUp === 1);
  const end = new AbortController();
  const results = post(port, "/v1/queries/results", { name: "x" }, end.signal);
  await until("it is sent", () => target.calls.length === 2);
  end.abort();
  await assert.rejects(results);
  await until("its end", () => target.givenUp === 2);
  const path = "/v1/queries/results?stream=true";
  await (await post(port, path, { name: "x" })).body?.cancel();
  await until("its end", () => target.givenUp === 3);
  assert.equal(port.metrics.streams.value, 0);
});

Deno.test("a query is not sent if its answer would be one stream too many", async () => {
  const target = new FakeTarget({ onQuery: () => {} });
  await using port = await servePort(target, { streamsMax: 1 });
  const first = await post(port, "/v1/queries", { name: "first" });
  for (const path of ["/v1/queries", "/v1/queries/results"]) {
    const answer = await post(port, path, { name: "second" });
    const { status, sent } = await answer.json();
    assert.deepEqual([status, sent, target.calls.length], [503, false, 1]);
  }
  await first.body?.cancel();
});

Deno.test("a query that the agent refuses frees its stream", async () => {
  await using port = await servePort(new FakeTarget({ queryError: "no way" }));
  const answer = await post(port, "/v1/queries", { name: "x" });
  assert.equal(await problemOf(answer), "502 no way");
  assert.equal(port.metrics.streams.value, 0);
});

Deno.test("an internal error after a query was sent says that it was sent", async () => {
  const target = new FakeTarget({
    query(_, listener) {
      queueMicrotask(() => listener.onDone());
      return () => assert.fail("a bug");
    },
  });
  await using port = await servePort(target);
  const answer = await post(port, "/v1/queries/results", { name: "x" });
  const { status, sent } = await answer.json();
  assert.deepEqual([status, sent], [500, true]);
});

Deno.test("OpenAPI requires sent in the errors of queries, and only there", async () => {
  await using port = await servePort(new FakeTarget());
  const { paths } = await (await fetch(`${port.url}/openapi.json`)).json();
  const hasSent = (path: string): boolean =>
    paths[path].post.responses.default.content["application/problem+json"]
      .schema.required.includes("sent");
  assert.deepEqual(
    ["/v1/queries", "/v1/queries/results", "/v1/join"].map(hasSent),
    [true, true, false],
  );
});

Deno.test("programs answer queries by their id, once and in time", async () => {
  const answers: string[] = [];
  const target = new FakeTarget({
    respond: (query, payload) => {
      if (answers.length > 0) throw new StateError("response already sent");
      answers.push(`${query.name} ${new TextDecoder().decode(payload)}`);
    },
  });
  await using port = await servePort(target);
  const stream = await fetch(`${port.url}/v1/queries?name=load`, {
    headers: { Accept: "application/x-ndjson" },
  });
  const reader = stream.body?.pipeThrough(new TextDecoderStream()).getReader();
  const next = async () => lines((await reader?.read())?.value ?? "");
  assert.equal((await next())[0]?.event, "progress");
  target.emit(queryEvent({ deadlineMs: 0 }));
  target.emit(queryEvent({ name: "other" }));
  target.emit(queryEvent());
  const [record] = await next();
  await reader?.cancel();
  const { id, from } = record?.data as { id: string; from: string };
  assert.equal(from, "n1");
  const respond = (id: string) =>
    post(port, `/v1/queries/${id}/response`, { payload: "0.3" });
  assert.equal((await respond(id)).status, 204);
  assert.deepEqual(answers, ["load 0.3"]);
  assert.equal(await problemOf(await respond(id)), "409 response already sent");
  const lateId = id.replace(/\d+$/, "1");
  assert.match(await problemOf(await respond(lateId)), /^410 The time for /);
});
