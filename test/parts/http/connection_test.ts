/** Limits of the HTTP port, against clients on real sockets that misbehave. */

import assert from "node:assert/strict";
import type { Admission } from "../../../lib/parts/http/admission.ts";
import {
  type HttpConn,
  HttpConnection,
  type HttpConnectionOptions,
} from "../../../lib/parts/http/connection.ts";
import { HTTP_LIMITS } from "../../../lib/parts/http/limits.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";
import { HeldClock } from "../../net/held_clock.ts";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { servePort, type TestPort } from "../../tools/http_port.ts";
import { openAdmission } from "./open_admission.ts";

const GET = "GET /v1/agent HTTP/1.1\r\nHost: localhost\r\n";
const POST = "POST /v1/events HTTP/1.1\r\nHost: localhost\r\n" +
  "Content-Type: application/json\r\n";

/** Answers `GET` with 20 MB, more than the system buffers for a connection. */
function longAnswer(): FakeTarget {
  const statistics = new Map([["a", new Map([["b", "x".repeat(20_000_000)]])]]);
  return new FakeTarget({ statistics });
}

async function send(port: TestPort, text: string): Promise<Deno.TcpConn> {
  const conn = await Deno.connect({ hostname: "127.0.0.1", port: port.port });
  if (text !== "") await conn.write(new TextEncoder().encode(text));
  return conn;
}

/** Everything that the server sends until it ends the connection. */
async function readAll(conn: Deno.Conn): Promise<string> {
  try {
    return await new Response(conn.readable).text();
  } catch {
    return "reset";
  }
}

/** The status of each answer. */
async function statusesOf(port: TestPort, text: string): Promise<string[]> {
  const answer = await readAll(await send(port, text));
  return [...answer.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, status]) =>
    status as string
  );
}

Deno.test("the port is free as soon as it is closed", async () => {
  const { text: address } = freeAddress();
  for (const isUsed of [false, true, false]) {
    await using port = await servePort(new FakeTarget(), { address });
    if (isUsed) await (await fetch(`${port.url}/healthz`)).text();
  }
});

Deno.test("requests are answered in order, or refused as soon as they are too long", async () => {
  await using port = await servePort(new FakeTarget());
  const unknown = "GET /x HTTP/1.1\r\nHost: localhost\r\n\r\n";
  const last = `${GET}Connection: close\r\n\r\n`;
  const long = `X: ${"x".repeat(HTTP_LIMITS.headBytesMax)}\r\n`;
  const length = HTTP_LIMITS.bodyBytesMax + 1;
  const chunk = `${length.toString(16)}\r\n`;
  for (
    const [text, ...statuses] of [
      [`${GET}\r\n${unknown}${last}${GET}\r\n`, "200", "404", "200"],
      // A body that no endpoint wants is not taken for a request.
      [`${GET}Content-Length: 500\r\n\r\n${GET}\r\n`, "200"],
      [`${GET}${long}\r\n`, "431"],
      // Without an end, too.
      [`${GET}${long}`, "431"],
      [`${POST}Content-Length: ${length}\r\n\r\n`, "413"],
      [`${POST}Transfer-Encoding: chunked\r\n\r\n${chunk}`, "413"],
    ] as const
  ) assert.deepEqual(await statusesOf(port, text), statuses);
});

Deno.test("clients of HTTP/1.0 learn that the connection is kept", async () => {
  await using port = await servePort(new FakeTarget({ userEvent: () => {} }));
  const get = "GET /v1/agent HTTP/1.0\r\n";
  const kept = `${get}Connection: keep-alive\r\n\r\n`;
  const answer = await readAll(await send(port, `${kept}${get}\r\n`));
  assert.deepEqual(answer.match(/^Connection: .*$/gm), [
    "Connection: keep-alive",
    "Connection: close",
  ]);
  // They know no 100, so they are not told to continue.
  const post = POST.replace("1.1", "1.0");
  assert.deepEqual(
    await statusesOf(
      port,
      `${post}Expect: 100-continue\r\nContent-Length: 12\r\n\r\n{"name":"x"}`,
    ),
    ["204"],
  );
});

Deno.test("a client that sends slowly loses its connection", async () => {
  const limits = { ...HTTP_LIMITS, requestMs: 300 };
  await using port = await servePort(new FakeTarget(), { limits });
  const silent = await send(port, "");
  const inHead = await send(port, GET);
  const inBody = await send(port, `${POST}Content-Length: 9\r\n\r\n{`);
  for (const conn of [silent, inHead, inBody]) await readAll(conn);
  await until("three timeouts", () => port.metrics.timeouts.value === 3);
  assert.equal(port.metrics.connections.value, 0);
});

Deno.test("the time in which the agent stood still is not that of its clients", async () => {
  // The search for overdue connections.
  let sweep = () => {};
  const { setInterval } = globalThis;
  globalThis.setInterval = ((call: () => void) => {
    sweep = call;
    return 0;
  }) as unknown as typeof setInterval;
  await using port = await servePort(new FakeTarget());
  globalThis.setInterval = setInterval;
  const conn = await send(port, GET);
  await until("the client", () => port.metrics.connections.value === 1);
  using clock = new HeldClock();
  clock.pass(3_600_000);
  sweep();
  await conn.write(new TextEncoder().encode("Connection: close\r\n\r\n"));
  assert.match(await readAll(conn), /^HTTP.1.1 200/);
});

Deno.test("a connection without another request is closed", async () => {
  const limits = { ...HTTP_LIMITS, idleMs: 300 };
  await using port = await servePort(new FakeTarget(), { limits });
  assert.match(await readAll(await send(port, `${GET}\r\n`)), /^HTTP.1.1 200/);
});

Deno.test("a huge body does not destroy the answer that refuses it", async () => {
  await using port = await servePort(new FakeTarget());
  const answer = await fetch(`${port.url}/v1/events`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: "x".repeat(3_000_000),
  });
  assert.equal(answer.status, 413);
  await answer.body?.cancel();
});

Deno.test("a client is told to continue before it sends its body", async () => {
  const events: string[] = [];
  const target = new FakeTarget({
    userEvent: (name) => void events.push(name),
  });
  await using port = await servePort(target);
  const conn = await send(
    port,
    `${POST}Content-Length: 12\r\nExpect: 100-continue\r\nConnection: close\r\n\r\n`,
  );
  const buffer = new Uint8Array(100);
  const count = await conn.read(buffer) ?? 0;
  const first = new TextDecoder().decode(buffer.subarray(0, count));
  assert.equal(first, "HTTP/1.1 100 Continue\r\n\r\n");
  await conn.write(new TextEncoder().encode('{"name":"x"}'));
  assert.match(await readAll(conn), /^HTTP.1.1 204/);
  assert.deepEqual(events, ["x"]);
});

Deno.test("a newcomer gets the place of a connection that waits", async () => {
  const limits = { ...HTTP_LIMITS, connectionsPerSourceMax: 2 };
  await using port = await servePort(new FakeTarget(), { limits });
  const first = await send(port, "");
  const second = await send(port, "");
  assert.deepEqual(
    await statusesOf(port, `${GET}Connection: close\r\n\r\n`),
    ["200"],
  );
  assert.equal(await readAll(first), "");
  assert.equal(port.metrics.refusals.value, 1);
  second.close();
});

Deno.test("clients that neither send nor read cannot keep others out", async () => {
  const limits = { ...HTTP_LIMITS, connectionsPerSourceMax: 2 };
  await using port = await servePort(longAnswer(), { limits });
  const unsent = await send(port, `${POST}Content-Length: 9\r\n\r\n`);
  const unread = await send(port, `${GET}\r\n`);
  await until("both requests", () => port.metrics.requests.value === 2);
  for (let i = 0; i < 3; i++) {
    const short = "GET /v1/plugins HTTP/1.1\r\nHost: localhost\r\n";
    assert.deepEqual(
      await statusesOf(port, `${short}Connection: close\r\n\r\n`),
      ["200"],
    );
  }
  for (const conn of [unsent, unread]) conn.close();
});

Deno.test("connections that are being answered keep their places", async () => {
  const limits = { ...HTTP_LIMITS, connectionsPerSourceMax: 2 };
  await using port = await servePort(new FakeTarget(), { limits });
  const streams = await Promise.all(
    [1, 2].map(() => fetch(`${port.url}/v1/events`)),
  );
  const refused = await send(port, "");
  assert.match(await readAll(refused), /^(reset)?$/);
  for (const stream of streams) await stream.body?.cancel();
});

Deno.test("a reader that accepts nothing loses its connection", async () => {
  const limits = { ...HTTP_LIMITS, stalledMs: 300 };
  await using port = await servePort(longAnswer(), { limits });
  const conn = await send(port, `${GET}\r\n`);
  await until("a timeout", () => port.metrics.timeouts.value === 1);
  conn.close();
});

Deno.test("the slowest reader gives way when answers take too much memory", async () => {
  const limits = { ...HTTP_LIMITS, sendingBytesMax: 30_000_000 };
  await using port = await servePort(longAnswer(), { limits });
  const first = await send(port, `${GET}\r\n`);
  await until("the first answer", () => port.metrics.requests.value === 1);
  const second = await fetch(`${port.url}/v1/agent`);
  assert.equal((await second.bytes()).length > 20_000_000, true);
  assert.equal(port.metrics.timeouts.value, 1);
  const rest = await readAll(first);
  assert.ok(rest.length < 20_000_000);
});

/** A connection without a network. */
function connectionOf(
  admission: Admission,
  conn: Pick<HttpConn, "read"> & Partial<HttpConn>,
  answer: HttpConnectionOptions["api"]["answer"],
): HttpConnection {
  return new HttpConnection({
    write: (bytes) => Promise.resolve(bytes.length),
    closeWrite: () => Promise.resolve(),
    close: () => {},
    ...conn,
  }, {
    peer: { from: "10.0.0.1:1", source: "10.0.0.1" },
    admission,
    api: { answer },
  });
}

/** Gives a request, and then what `then` returns. */
function reading(
  text: string,
  then: () => Promise<number | null>,
): HttpConn["read"] {
  let request = new TextEncoder().encode(text);
  return (into) => {
    into.set(request);
    const { length } = request;
    request = new Uint8Array();
    return length > 0 ? Promise.resolve(length) : then();
  };
}

Deno.test("an answer for a connection that was closed meanwhile takes no place", async () => {
  await using admission = openAdmission();
  const read = reading(`${GET}\r\n`, () => Promise.resolve(null));
  const connection = connectionOf(admission, { read }, () => {
    connection.drop();
    return Promise.resolve({ status: 200, headers: {}, body: "x" });
  });
  await connection.serve();
  assert.equal(admission.answerBytes, 0);
});

Deno.test("a connection whose stream outlasts the port does not wait for another request", async () => {
  const { promise: clientEnds, resolve: end } = Promise.withResolvers<null>();
  await using admission = openAdmission();
  const connection = connectionOf(admission, {
    read: reading(`${GET}\r\n`, () => clientEnds),
    closeWrite: () => Promise.resolve(end(null)),
  }, () =>
    Promise.resolve({
      status: 200,
      headers: {},
      body: {
        read() {
          connection.end();
          return Promise.resolve(undefined);
        },
        close: () => {},
      },
    }));
  // Forever, if it waits.
  await connection.serve();
});

Deno.test("a client that sends on has time to take the answer that refuses its body", async () => {
  using clock = new HeldClock();
  let seconds = 0;
  const overdue: number[] = [];
  const read = reading(
    `${POST}Content-Length: 99999\r\n\r\n`,
    () => Promise.resolve(seconds < 20 ? 1 : null),
  );
  await using admission = openAdmission();
  const connection = connectionOf(admission, {
    read(into) {
      if (performance.now() > connection.deadlineMs) overdue.push(seconds);
      clock.pass(1_000);
      seconds++;
      return read(into);
    },
  }, () => Promise.resolve({ status: 413, headers: {}, body: "" }));
  await connection.serve();
  // Counted from the answer, a second after the start.
  assert.equal(Math.min(...overdue), 2 + HTTP_LIMITS.requestMs / 1_000);
});

Deno.test("a socket in the file system takes requests with any host", async () => {
  using folder = tempFolder();
  const path = folder.at("http.sock");
  {
    await using _port = await servePort(new FakeTarget(), {
      address: `unix://${path}`,
    });
    assert.equal((Deno.statSync(path).mode ?? 0) & 0o777, 0o600);
    const conn = await Deno.connect({ transport: "unix", path });
    await conn.write(new TextEncoder().encode(
      "GET /v1/agent HTTP/1.1\r\nHost: any.example\r\nConnection: close\r\n\r\n",
    ));
    assert.match(await readAll(conn), /^HTTP.1.1 200/);
  }
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});
