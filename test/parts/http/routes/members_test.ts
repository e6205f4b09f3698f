import assert from "node:assert/strict";
import { HttpClient } from "../../../../lib/api/http_client.ts";
import type {
  HttpMember,
  HttpMemberList,
} from "../../../../lib/views/member_json.ts";
import type { MEMBER } from "../../../../lib/parts/http/member_schema.ts";
import type { ValueOf } from "../../../../lib/kit/schema.ts";
import type { Coordinate } from "../../../../lib/coordinate/coordinate.ts";
import { HeldClock } from "../../../net/held_clock.ts";
import { freeAddress } from "../../../tools/e2e/ports.ts";
import { until } from "../../../tools/until.ts";
import {
  FakeTarget,
  member,
  OpenAccess,
  viewMember,
} from "../../../tools/fake_agent.ts";
import { COLD, FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";

// The types of the library and of the schema are the same.
((member: HttpMember): ValueOf<typeof MEMBER> => member) satisfies (
  member: ValueOf<typeof MEMBER>,
) => HttpMember;

const WEB = { role: "web", port: "8080" };
const a = viewMember("a", WEB);
const b = viewMember("b", WEB);

Deno.test("GET /v1/members lists a view", async () => {
  using clock = new HeldClock();
  const views = new FakeViews([a]);
  const at = (x: number): Coordinate => (
    { vec: [x], error: 0, adjustment: 0, height: 0 }
  );
  const target = new FakeTarget({
    views,
    coordinate: (name) => at(name === "a" ? 0.002 : 0),
  });
  await using port = await servePort(target);
  const answer = await fetch(`${port.url}/v1/members`);
  assert.equal(answer.headers.get("ETag"), 'W/"e-1"');
  assert.deepEqual(await answer.json(), {
    index: "e-1",
    held: null,
    members: [{
      name: "a",
      addr: "10.0.0.1",
      port: 7946,
      status: "alive",
      tags: WEB,
      protocol: 5,
      since: "1970-01-01T00:00:00.000Z",
      rtt_ms: 2,
      service: {
        addr: "10.0.0.1",
        port: 8080,
        ports: {},
        weight: 1,
        backup: false,
        drain: false,
      },
      gets_work: true,
    }],
  });
  assert.equal(views.openCount, 0);
  target.coordinate = (name) => at(name === "a" ? 0.003 : 0);
  clock.pass(5_000);
  const { members } = await (await fetch(`${port.url}/v1/members`)).json();
  assert.equal(members[0].rtt_ms, 3);
});

Deno.test("If-None-Match spares the same list, and can wait", async () => {
  const views = new FakeViews([a]);
  await using port = await servePort(new FakeTarget({ views }));
  for (
    const [tags, status] of [
      ['W/"e-1"', 304],
      ['"e-1"', 304],
      ['"x", W/"e-1"', 304],
      ["*", 304],
      ['"x"', 200],
    ] as const
  ) {
    const headers = { "If-None-Match": tags };
    const answer = await fetch(`${port.url}/v1/members`, { headers });
    await answer.body?.cancel();
    assert.equal(answer.status, status, tags);
  }
  const changed = fetch(`${port.url}/v1/members`, {
    headers: { "If-None-Match": '"e-1"', "Prefer": "wait=60" },
  });
  await until("the poll", () => port.metrics.streams.value === 1);
  views.set([]);
  assert.equal((await (await changed).json()).index, "e-2");
});

Deno.test("GET /v1/members passes the conditions on", async () => {
  const views = new FakeViews();
  const selections: unknown[] = [];
  const open = views.open.bind(views);
  views.open = (selection?: unknown) => {
    selections.push(selection);
    return open();
  };
  await using port = await servePort(new FakeTarget({ views }));
  using client = new HttpClient({ address: port.url });
  await client.members({ status: "alive|left", tags: { dc: "e.*" } });
  await client.request("GET", "/v1/members?role=web&name=n1");
  await client.request("GET", "/v1/members");
  assert.deepEqual(selections, [
    { status: "alive|left", tags: new Map([["dc", "e.*"]]) },
    { name: "n1", tags: new Map([["role", "web"]]) },
    {},
  ]);
});

Deno.test("a long poll ends with a change, or when its time is over", async () => {
  const views = new FakeViews([a]);
  await using port = await servePort(new FakeTarget({ views }));
  const poll = async (query: string) =>
    (await (await fetch(`${port.url}/v1/members?${query}`)).json())
      .index as string;
  assert.equal(await poll("index=e-0&wait=60s"), "e-1");
  assert.equal(await poll("index=e-1&wait=20ms"), "e-1");
  const changed = poll("index=e-1&wait=60s");
  await until("the poll", () => port.metrics.streams.value === 1);
  views.set([a, b]);
  assert.equal(await changed, "e-2");
  assert.equal(port.metrics.streams.value, 0);
  assert.equal(views.openCount, 0);
});

Deno.test("a client that gives up a long poll frees its place", async () => {
  const views = new FakeViews([a]);
  await using port = await servePort(new FakeTarget({ views }));
  const giveUp = new AbortController();
  const poll = fetch(`${port.url}/v1/members?index=e-1`, giveUp);
  await until("the poll", () => port.metrics.streams.value === 1);
  giveUp.abort();
  await assert.rejects(poll);
  await until("its end", () => views.openCount === 0);
  assert.equal(port.metrics.streams.value, 0);
});

Deno.test("a watch begins with all members and continues with changes", async () => {
  const views = new FakeViews([a]);
  await using port = await servePort(new FakeTarget({ views }));
  const watch = await fetch(`${port.url}/v1/watch/members`);
  assert.equal(watch.headers.get("Content-Type"), "text/event-stream");
  assert.ok(watch.body);
  const reader = watch.body.pipeThrough(new TextDecoderStream()).getReader();
  const first = (await reader.read()).value ?? "";
  assert.match(first, /^event: snapshot\nid: e-1\ndata: \{.*\}\n\n$/);
  views.set([viewMember("a", WEB, { status: "failed" }), b]);
  const second = (await reader.read()).value ?? "";
  assert.match(
    second,
    /^event: put\ndata: \{"name":"a".*\n\nevent: put\nid: e-2\ndata: \{"name":"b".*\n\n$/,
  );
  views.set([b], { by: "alone", sinceMs: 0, untilMs: 1, text: "Cut off" });
  assert.equal(
    (await reader.read()).value,
    'event: delete\ndata: {"name":"a"}\n\nevent: held\nid: e-3\n' +
      'data: {"by":"alone","since":"1970-01-01T00:00:00.000Z",' +
      '"until":"1970-01-01T00:00:00.001Z","text":"Cut off"}\n\n',
  );
  await reader.cancel();
  await until("its end", () => views.openCount === 0);
});

Deno.test("while a list is held, people see the members as they are", async () => {
  const views = new FakeViews([a, b]);
  await using port = await servePort(new FakeTarget({ views }));
  using client = new HttpClient({ address: port.url });
  const statuses = (list: readonly HttpMember[] = []) =>
    list.map(({ name, status }) => `${name} ${status}`).join(", ");
  assert.equal((await client.members()).current, undefined);
  const watch = await fetch(`${port.url}/v1/watch/members?current=true`, {
    headers: { Accept: "application/x-ndjson" },
  });
  assert.ok(watch.body);
  const reader = watch.body.pipeThrough(new TextDecoderStream()).getReader();
  await reader.read();
  const held = { by: "alone", sinceMs: 0, untilMs: 1, text: "Cut" } as const;
  views.set([a, b], held, [a, viewMember("b", WEB, { status: "failed" })]);
  const { members, current } = await client.members();
  assert.equal(statuses(members), "a alive, b alive");
  assert.equal(statuses(current), "a alive, b failed");
  const records = (await reader.read()).value?.trim().split("\n") ?? [];
  assert.deepEqual(
    records.map((line) => {
      const { event, data } = JSON.parse(line);
      return [event, data.name ?? data.text, data.status];
    }),
    [["put", "b", "failed"], ["held", "Cut", undefined]],
  );
  await reader.cancel();
});

Deno.test("a watch continues after the index that the client has", async () => {
  const views = new FakeViews([a]);
  await using port = await servePort(new FakeTarget({ views }));
  const watch = async (lastId: string) => {
    const answer = await fetch(`${port.url}/v1/watch/members`, {
      headers: { "Last-Event-ID": lastId, "Accept": "application/x-ndjson" },
    });
    const reader = answer.body?.getReader();
    const next = async () => {
      const text = new TextDecoder().decode((await reader?.read())?.value);
      return JSON.parse(text.split("\n")[0] ?? "").event;
    };
    const first = await next();
    views.set([...views.published.members, b]);
    const second = await next();
    await reader?.cancel();
    return [first, second];
  };
  assert.deepEqual(await watch("e-1"), ["progress", "put"]);
  assert.deepEqual(await watch("e-1"), ["snapshot", "put"]);
});

Deno.test("HttpClient.watchMembers() follows members across a restart", async () => {
  const lists: HttpMemberList[] = [];
  const end = new AbortController();
  const views = new FakeViews([a]);
  const { text: address } = freeAddress();
  const first = await servePort(new FakeTarget({ views }), { address });
  using client = new HttpClient({ address: first.url });
  const watching = (async () => {
    for await (const list of client.watchMembers({}, end)) lists.push(list);
  })();
  const names = () =>
    lists.map(({ members }) => members.map(({ name }) => name).join(""));
  await until("the first list", () => lists.length === 1);
  views.set([a, b]);
  await until("the second list", () => lists.length === 2);
  await first[Symbol.asyncDispose]();
  const later = new FakeViews([b]);
  later.published = { ...later.published, index: "f-1" };
  await using _second = await servePort(new FakeTarget({ views: later }), {
    address,
  });
  await until("the list after the restart", () => lists.length === 3);
  assert.deepEqual(names(), ["a", "ab", "b"]);
  end.abort();
  await watching;
});

Deno.test("POST /v1/members/release releases a held list", async () => {
  const views = new FakeViews();
  views.set([a], COLD);
  await using port = await servePort(new FakeTarget({ views }));
  using client = new HttpClient({ address: port.url });
  await client.request("POST", "/v1/members/release");
  assert.deepEqual([views.published.held, views.openCount], [undefined, 0]);
});

Deno.test("POST /v1/members/NAME/force-leave knows names with any characters", async () => {
  const calls: string[] = [];
  const access = new OpenAccess();
  const target = new FakeTarget({
    access,
    members: () => [member("a/b ü")],
    forceLeave: (name, prune) => {
      calls.push(`${name} ${prune}`);
      return Promise.resolve();
    },
  });
  await using port = await servePort(target);
  const leave = async (name: string): Promise<number> => {
    const url = `${port.url}/v1/members/${name}/force-leave?prune=true`;
    const answer = await fetch(url, { method: "POST" });
    await answer.body?.cancel();
    return answer.status;
  };
  assert.equal(await leave(encodeURIComponent("a/b ü")), 204);
  assert.equal(await leave("x"), 404);
  assert.deepEqual(calls, ["a/b ü true"]);
  assert.deepEqual(access.lines, [
    "force-leave -prune a/b ü: ok",
    "force-leave -prune x: There is no member x",
  ]);
});
