/** Servers with the certificate that `openssl req -x509` makes by default. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { checkHttp } from "../../lib/parts/checks/http.ts";
import { dialRpc } from "../../lib/net/endpoint.ts";
import { readCheck } from "../../lib/parts/checks/entry.ts";
import type { HttpCheckTarget } from "../../lib/parts/checks/entry.ts";
import { rawCheck } from "../parts/checks/timeline.ts";

const FOLDER = fileURLToPath(
  new URL("../access/certificates/", import.meta.url),
);
const pem = (name: string) => Deno.readTextFileSync(FOLDER + name);

function serve(name: string): Deno.HttpServer<Deno.NetAddr> {
  return Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    onListen() {},
    cert: pem(`${name}.pem`),
    key: pem(`${name}.key`),
  }, () => new Response("well"));
}

Deno.test("a server that has the trusted certificate itself is trusted", async () => {
  await using server = serve("own");
  await using other = serve("one");
  const check = async (port: number, headers: Record<string, string> = {}) => {
    const { target } = readCheck(rawCheck({
      name: "web",
      http: `https://127.0.0.1:${port}/`,
      tls_ca_file: `${FOLDER}own.pem`,
      headers: new Map(Object.entries(headers)),
    }));
    return await checkHttp(
      target as HttpCheckTarget,
      AbortSignal.timeout(20_000),
    );
  };
  const { port } = server.addr;
  assert.equal((await check(port)).output, "200 OK: well");
  assert.equal((await check(port, { Host: "localhost" })).level, "passing");
  await assert.rejects(check(port, { Host: "example.com" }), /certificate/);
  await assert.rejects(check(port, { Host: "[::2]:8443" }), /certificate/);
  await assert.rejects(check(other.addr.port), /UnknownIssuer/);
});

Deno.test("dialRpc() trusts an agent that has the given certificate itself", async () => {
  await using server = serve("own");
  const address = `tls://127.0.0.1:${server.addr.port}`;
  const conn = await dialRpc(address, { ca: pem("own.pem") });
  conn.close();
  await assert.rejects(dialRpc(address, { ca: pem("ca.pem") }), /certificate/);
  await assert.rejects(dialRpc(address), /dial tls 127\.0\.0\.1.*certificate/);
});
