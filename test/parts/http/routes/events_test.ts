import assert from "node:assert/strict";
import { HttpClient, type HttpEvent } from "../../../../lib/api/http_client.ts";
import { httpRecords } from "../../../../lib/api/http_records.ts";
import { HTTP_LIMITS } from "../../../../lib/parts/http/limits.ts";
import { RECENT_MAX } from "../../../../lib/parts/journal/journal.ts";
import type { SerfEvent, UserEvent } from "../../../../lib/serf/event.ts";
import { freeAddress } from "../../../tools/e2e/ports.ts";
import { until } from "../../../tools/until.ts";
import { FakeTarget, member, OpenAccess } from "../../../tools/fake_agent.ts";
import { servePort, type TestPort } from "../../../tools/http_port.ts";

function user(name: string, payload = ""): UserEvent {
  return {
    type: "user",
    ltime: 7n,
    name,
    payload: new TextEncoder().encode(payload),
    coalesce: true,
  };
}

/** Reads `count` records, then disconnects. */
async function take(
  port: TestPort,
  path: string,
  count: number,
  lastId?: string,
): Promise<{ event: string; id?: string; data: Record<string, unknown> }[]> {
  const records = httpRecords(
    (init) => fetch(port.url + path, init),
    { ...(lastId !== undefined && { lastId }) },
  );
  const taken = [];
  for await (const record of records) {
    if (record.event !== "progress") taken.push(record);
    if (taken.length === count) break;
  }
  return taken as Awaited<ReturnType<typeof take>>;
}

const withoutTime = (data: Record<string, unknown>) => {
  const { at, ...rest } = data;
  assert.match(String(at), /^20\d\d-/);
  return rest;
};

Deno.test("GET /v1/events streams what its filter wants", async () => {
  const target = new FakeTarget();
  await using port = await servePort(target);
  const taken = take(port, "/v1/events?types=user:deploy,member-failed", 3);
  await until("the stream", () => port.metrics.streams.value === 1);
  const events: SerfEvent[] = [
    user("other"),
    user("deploy", "v42"),
    { type: "member-join", members: [member("a")] },
    { type: "member-failed", members: [member("b", { status: "failed" })] },
    { ...user("deploy"), payload: Uint8Array.of(0xff) },
  ];
  for (const event of events) target.emit(event);
  const [first, second, third] = await taken;
  assert.equal(first?.event, "user");
  assert.match(first?.id ?? "", /^\w+-2$/);
  assert.deepEqual(withoutTime(first?.data ?? {}), {
    name: "deploy",
    ltime: 7,
    payload: "v42",
    coalesce: true,
  });
  assert.equal(second?.event, "member-failed");
  const [failed] = second?.data.members as { name: string; status: string }[];
  assert.deepEqual([failed?.name, failed?.status], ["b", "failed"]);
  assert.equal(third?.data.payload_base64, "/w==");
  await until("its end", () => port.metrics.streams.value === 0);
});

Deno.test("a reader that returns gets what it has missed", async () => {
  const target = new FakeTarget();
  await using port = await servePort(target);
  for (const name of ["a", "b", "c"]) target.emit(user(name));
  const recent = await take(port, "/v1/events?recent=2", 2);
  assert.deepEqual(recent.map(({ data }) => data.name), ["b", "c"]);
  target.emit(user("d"));
  const later = await take(port, "/v1/events", 2, recent[0]?.id);
  assert.deepEqual(later.map(({ data }) => data.name), ["c", "d"]);
});

Deno.test("only a reader of new events counts as one that answers queries", async () => {
  let responders = 0;
  const addResponder = () => (responders++, () => {});
  await using port = await servePort(new FakeTarget({ addResponder }));
  for (const [query, count] of [["recent=1", 0], ["", 1]] as const) {
    await (await fetch(`${port.url}/v1/events?${query}`)).body?.cancel();
    assert.equal(responders, count);
  }
});

Deno.test("a reader that breaks off before the first event misses nothing", async () => {
  const target = new FakeTarget();
  await using port = await servePort(target);
  const stream = await fetch(`${port.url}/v1/events`);
  const reader = stream.body?.pipeThrough(new TextDecoderStream()).getReader();
  const first = (await reader?.read())?.value ?? "";
  await reader?.cancel();
  assert.match(first, /^event: progress\nid: \w+-0\ndata: \{\}\n\n$/);
  target.emit(user("a"));
  const id = /^id: (.*)$/m.exec(first)?.[1];
  const [missed] = await take(port, "/v1/events", 1, id);
  assert.equal(missed?.data.name, "a");
});

Deno.test("a reader that was away for too long is told of the gap", async () => {
  const target = new FakeTarget({ members: () => [member("m")] });
  await using port = await servePort(target);
  target.emit(user("first"));
  const [first] = await take(port, "/v1/events?recent=1", 1);
  await until("its end", () => port.metrics.streams.value === 0);
  for (let i = 0; i < RECENT_MAX + 5; i++) target.emit(user(`e${i}`));
  const [gap, snapshot, next] = await take(port, "/v1/events", 3, first?.id);
  assert.equal(gap?.event, "gap");
  assert.equal(gap?.data.lost, 5);
  assert.equal(snapshot?.event, "snapshot");
  assert.equal(next?.data.name, "e5");
  assert.equal(port.metrics.lostEvents.value, 5);
  const [only, event] = await take(port, "/v1/events?types=user", 2, first?.id);
  assert.deepEqual([only?.event, event?.event], ["gap", "user"]);
  const both = "/v1/events?types=user,member-join";
  assert.equal((await take(port, both, 2, first?.id))[1]?.event, "snapshot");
});

Deno.test("HttpClient.events() continues after a restart of the agent", async () => {
  const events: HttpEvent[] = [];
  const end = new AbortController();
  const target = new FakeTarget();
  const { text: address } = freeAddress();
  const first = await servePort(target, { address });
  using client = new HttpClient({ address: first.url });
  const reading = (async () => {
    const options = { types: "user", signal: end.signal };
    for await (const event of client.events(options)) events.push(event);
  })();
  await until("the stream", () => first.metrics.streams.value === 1);
  target.emit(user("a"));
  await until("an event", () => events.length === 1);
  await first[Symbol.asyncDispose]();
  const later = new FakeTarget();
  await using _second = await servePort(later, { address });
  later.emit(user("b"));
  await until("the events after the restart", () => events.length === 3);
  assert.deepEqual(events.map(({ type, data }) => [type, data.name]), [
    ["user", "a"],
    ["gap", undefined],
    ["user", "b"],
  ]);
  end.abort();
  await reading;
});

Deno.test("a reader that has stopped for a while is told what it has missed", async () => {
  const target = new FakeTarget();
  // Its connection lasts, however long the events take.
  const limits = { ...HTTP_LIMITS, stalledMs: Infinity };
  await using port = await servePort(target, { limits });
  const conn = await Deno.connect({ hostname: "127.0.0.1", port: port.port });
  await conn.write(new TextEncoder().encode(
    "GET /v1/events?types=user HTTP/1.1\r\nHost: localhost\r\n\r\n",
  ));
  await until("the stream", () => port.metrics.streams.value === 1);
  // 100 MB, far more than the system buffers for a connection.
  const payload = "x".repeat(10_000);
  for (let i = 0; i < 10_000; i++) {
    target.emit(user(`e${i}`, payload));
    if (i % 100 === 0) await new Promise((done) => setTimeout(done, 0));
  }
  let text = "";
  for await (const part of conn.readable.pipeThrough(new TextDecoderStream())) {
    text = text.slice(-30_000) + part;
    if (text.includes('"name":"e9999"')) break;
  }
  assert.ok(port.metrics.lostEvents.value > 1_000);
});

Deno.test("POST /v1/events sends an event", async () => {
  const sent: unknown[] = [];
  const access = new OpenAccess();
  const target = new FakeTarget({
    access,
    userEvent: (name, payload, coalesce) =>
      void sent.push([name, [...payload], coalesce]),
  });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  await client.userEvent("a", "é");
  const body = { name: "b", payload_base64: "AP8=", coalesce: true };
  await client.request("POST", "/v1/events", body);
  assert.deepEqual(sent, [["a", [0xc3, 0xa9], false], ["b", [0, 0xff], true]]);
  assert.deepEqual(access.lines, ["event a: ok", "event b: ok"]);
});
