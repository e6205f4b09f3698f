/** Servers with the certificate that `openssl req -x509` makes by default. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { checkHttp } from "../../lib/parts/checks/http.ts";
import { dialRpc } from "../../lib/net/endpoint.ts";
import { readCheck } from "../../lib/parts/checks/entry.ts";
import type { HttpCheckTarget } from "../../lib/parts/checks/entry.ts";
import { readPem } from "../../lib/net/pem.ts";
import { tempFolder } from "../tools/folder.ts";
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

Deno.test("tls_ca_file may have a certificate that a CA has issued, in any text encoding", async () => {
  await using server = serve("one");
  using folder = tempFolder({
    "issued": pem("one.pem"),
    "marked": `\ufeff${pem("ca.pem")}`,
    "other": pem("two.pem"),
    "key": pem("one.key"),
  });
  const check = (file: string) => {
    const { target } = readCheck(rawCheck({
      name: "web",
      http: `https://127.0.0.1:${server.addr.port}/`,
      tls_ca_file: folder.at(file),
    }));
    return checkHttp(target as HttpCheckTarget, AbortSignal.timeout(20_000));
  };
  assert.equal((await check("issued")).level, "passing");
  assert.equal((await check("marked")).level, "passing");
  await assert.rejects(check("other"), /UnknownIssuer/);
  await assert.rejects(check("key"), /a private key, but no certificate/);
});

Deno.test("readPem() separates certificates that were joined without a line break", async () => {
  const [first, second] = [pem("one.pem").trim(), pem("ca.pem")];
  using folder = tempFolder({ "chain": first + second });
  const text = await readPem(folder.at("chain"), "certificate");
  assert.equal(text, `${first}\n${second}`);
});
