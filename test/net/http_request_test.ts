/**
 * Requests over HTTPS to servers that are healthy, frozen, careless or not trusted.
 *
 * A socket that the runtime keeps is no resource for Deno's own check, so these tests count
 * the descriptors of the process.
 */

import assert from "node:assert/strict";
import { createServer } from "node:tls";
import { once } from "node:events";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { fileURLToPath } from "node:url";
import { utf8Text } from "../../lib/kit/bytes.ts";
import { closeQuietly } from "../../lib/system/io.ts";
import type { HttpOptions } from "../../lib/net/http_options.ts";
import { httpGet } from "../../lib/net/http_request.ts";
import { run } from "../tools/run.ts";
import { until } from "../tools/until.ts";

const FOLDER = fileURLToPath(
  new URL("../access/certificates/", import.meta.url),
);
const pem = (name: string) => Deno.readTextFileSync(FOLDER + name);
const LOOPBACK = { hostname: "127.0.0.1", port: 0 };
const isLinux = Deno.build.os === "linux";

type Way = Pick<HttpOptions, "ca" | "direct" | "headers">;

const DOCUMENT: Way = { ca: pem("ca.pem") };
const VERIFIED: Way = { ca: pem("ca.pem"), direct: { verifiesTls: true } };
const UNVERIFIED: Way = { direct: { verifiesTls: false } };

function get(port: number, way: Way, signal = AbortSignal.timeout(60_000)) {
  const options = { ...way, signal, bytesMax: 65_536 };
  return httpGet(`https://127.0.0.1:${port}/`, options);
}

function serve(name: string, key = name): Deno.HttpServer<Deno.NetAddr> {
  const pair = { cert: pem(`${name}.pem`), key: pem(`${key}.key`) };
  const options = { ...LOOPBACK, ...pair, onListen() {} };
  return Deno.serve(options, () => Response.json("well"));
}

function sockets(): Set<string> {
  const targets = [...Deno.readDirSync("/proc/self/fd")].map(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/self/fd/${name}`);
    } catch {
      // It was closed meanwhile.
      return "";
    }
  });
  return new Set(targets.filter((target) => target.startsWith("socket:")));
}

/** Waits until the process has only this many sockets that it did not have before. */
async function untilNew(count: number, before: Set<string>): Promise<void> {
  await until(
    "the sockets are closed",
    () => sockets().difference(before).size === count,
  );
}

Deno.test({
  name: "a request to a frozen server ends at its signal, and keeps no socket",
  ignore: !isLinux,
  async fn() {
    const pair = { cert: pem("one.pem"), key: pem("one.key") };
    using beforeHandshake = Deno.listen(LOOPBACK);
    using afterHandshake = Deno.listenTls({ ...LOOPBACK, ...pair });
    for (const listener of [beforeHandshake, afterHandshake]) {
      for (const way of [DOCUMENT, VERIFIED, UNVERIFIED]) {
        const before = sockets();
        const stop = new AbortController();
        const ended = assert.rejects(get(listener.addr.port, way, stop.signal));
        const conn = await listener.accept();
        await conn.read(new Uint8Array(1));
        stop.abort();
        await ended;
        // The server's end is still open.
        await untilNew(1, before);
        closeQuietly(conn);
        await untilNew(0, before);
      }
    }
  },
});

Deno.test({
  name: "a request keeps no socket, whether the server is trusted or refused",
  ignore: !isLinux,
  async fn() {
    await using signed = serve("one");
    await using selfSigned = serve("own");
    await using expired = serve("expired", "one");
    const before = sockets();
    for (const way of [DOCUMENT, VERIFIED, UNVERIFIED]) {
      assert.equal(utf8Text((await get(signed.addr.port, way)).body), '"well"');
    }
    const own = { ...VERIFIED, ca: pem("own.pem") };
    assert.equal((await get(selfSigned.addr.port, own)).status, 200);
    for (const way of [DOCUMENT, VERIFIED]) {
      await assert.rejects(get(selfSigned.addr.port, way), /CaUsed|trusted/);
      await assert.rejects(get(expired.addr.port, way), /expired|not valid/);
    }
    await untilNew(0, before);
  },
});

Deno.test({
  name: "a request keeps no socket, whenever its signal comes",
  ignore: !isLinux,
  async fn() {
    await using server = serve("one");
    const before = sockets();
    // Some of these signals come just as a connection is made.
    for (let i = 0; i < 300; i++) {
      const signal = AbortSignal.timeout(i % 4);
      await Promise.allSettled([get(server.addr.port, VERIFIED, signal)]);
    }
    await untilNew(0, before);
  },
});

/** A server that answers without a length, and closes without `close_notify`. */
async function serveCarelessly(name: string) {
  const pair = { cert: pem(`${name}.pem`), key: pem("one.key") };
  const server = createServer(pair, (socket) => {
    socket.on("error", () => {});
    socket.once("data", () => {
      socket.write("HTTP/1.0 200 OK\r\n\r\nwell", () => socket.destroy());
    });
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.asyncDispose]: () =>
      new Promise<void>((done) => server.close(() => done())),
  };
}

Deno.test("a certificate with only the name of a trusted authority is refused", async () => {
  await using server = await serveCarelessly("forged");
  const asked = get(server.port, {
    ...VERIFIED,
    headers: [["Host", "localhost"]],
  });
  await assert.rejects(asked, /invalid peer certificate/);
});

Deno.test("a direct request accepts an end without close_notify", async () => {
  await using server = await serveCarelessly("one");
  for (const way of [VERIFIED, UNVERIFIED]) {
    const { body, end } = await get(server.port, way);
    assert.deepEqual([utf8Text(body), end], ["well", "whole"]);
  }
});

/** Prints how each kind of client fares with the server at an address. */
const CLIENTS = `
import { HttpClient } from "./lib/api/http_client.ts";
import { dialRpc } from "./lib/net/endpoint.ts";
import { httpGet } from "./lib/net/http_request.ts";
const [address] = Deno.args;
const url = "https://" + address;
const options = { signal: AbortSignal.timeout(60_000), bytesMax: 999 };
const results = await Promise.allSettled([
  httpGet(url, options),
  httpGet(url, { ...options, direct: { verifiesTls: true } }),
  new HttpClient({ address: url }).request("GET", "/"),
  dialRpc("tls://" + address).then((conn) => conn.close()),
]);
console.log(results.map(({ reason }) => reason?.message ?? "trusted").join("\\n"));
`;

Deno.test("all clients trust what the machine trusts", async () => {
  await using server = serve("one");
  const outcomes = async (file: string): Promise<string[]> => {
    const address = `127.0.0.1:${server.addr.port}`;
    const { stdout, stderr } = await run(
      [Deno.execPath(), "eval", "--no-check", CLIENTS, address],
      // With the value "system", Deno itself would read the file too.
      { env: { SSL_CERT_FILE: FOLDER + file, DENO_TLS_CA_STORE: "mozilla" } },
    );
    const lines = stdout.trim().split("\n");
    assert.equal(lines.length, 4, stderr);
    return lines;
  };
  for (const line of await outcomes("ca.pem")) assert.equal(line, "trusted");
  for (const file of ["own.pem", "missing.pem"]) {
    for (const line of await outcomes(file)) {
      assert.match(line, /UnknownIssuer/);
    }
  }
});

for (
  const [answer, expected] of [
    ["HTTP/1.1 200 OK\r\n\r\nsynced", "whole"],
    ["HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nsynced", "brokenOff"],
    ["HTTP/1.1 20"],
  ] as const
) {
  Deno.test(`a reset ends a response as a close does: ${JSON.stringify(answer)}`, async () => {
    const server = createTcpServer((socket) =>
      socket.once(
        "data",
        () => socket.write(answer, () => socket.resetAndDestroy()),
      )
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    await using _closer = {
      [Symbol.asyncDispose]: async () =>
        void await once(server.close(), "close"),
    };
    const { port } = server.address() as AddressInfo;
    const response = httpGet(`http://127.0.0.1:${port}/`, {
      ...UNVERIFIED,
      signal: AbortSignal.timeout(60_000),
      bytesMax: 65_536,
    });
    if (expected !== undefined) {
      const { status, body, end } = await response;
      assert.deepEqual(
        [status, utf8Text(body), end],
        [200, "synced", expected],
      );
    } else await assert.rejects(response);
  });
}
