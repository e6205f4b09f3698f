/** Each kind of provider against a real counterpart. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { resolveProviderSeed } from "../../../lib/agent/providers/resolve.ts";
import {
  POD_VARIABLES,
  seedsFromKubernetes,
} from "../../../lib/agent/providers/kubernetes.ts";
import { RESPONSE_BYTES_MAX } from "../../../lib/agent/providers/lists.ts";
import { parseProvider } from "../../../lib/agent/providers/spec.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { until } from "../../tools/until.ts";
import { lacks } from "../../tools/programs.ts";
import { Named } from "./named.ts";
import { tempFolder } from "../../tools/folder.ts";
import { PidFile } from "../processes.ts";

const CERTIFICATES = fileURLToPath(
  new URL("../../access/certificates/", import.meta.url),
);

async function ask(
  seed: string,
  signal = new AbortController().signal,
): Promise<string[]> {
  const options = { defaultPort: 7946, signal };
  return [...await resolveProviderSeed(seed, options)].sort();
}

/** Waits for the whole answer: a part of it is taken if a packet is lost. */
async function gives(seed: string, addresses: readonly string[]) {
  await until(
    `${seed} gives ${addresses}`,
    async () => `${await ask(seed).catch(() => [])}` === `${addresses}`,
  );
}

Deno.test("srv: and dns: ask BIND", { ignore: lacks("named") }, async () => {
  const crowd = Array.from({ length: 90 }, (_, i) => `10.1.0.${i}`);
  await using named = await Named.start([
    "_serf._udp IN SRV 0 0 7001 n1",
    "_serf._udp IN SRV 0 0 7002 n2",
    "_serf._udp IN SRV 0 0 7003 gone",
    "_none._udp IN SRV 0 0 0 .",
    "n1 IN A 10.0.0.1",
    "n1 IN AAAA 2001:db8::1",
    "n2 IN A 10.0.0.2",
    "text IN TXT nothing",
    ...crowd.map((ip) => `crowd IN A ${ip}`),
  ]);
  const at = `@${named.address}`;
  // A target without addresses does not cost the others.
  await gives(`srv:_serf._udp.example.com${at}`, [
    "10.0.0.1:7001",
    "10.0.0.2:7002",
    "[2001:db8::1]:7001",
  ]);
  await gives(`dns:n1.example.com${at}`, [
    "10.0.0.1:7946",
    "[2001:db8::1]:7946",
  ]);
  // Too long for a datagram.
  await gives(
    `dns:crowd.example.com:7000${at}`,
    crowd.map((ip) => `${ip}:7000`).sort(),
  );
  for (
    const seed of [
      "srv:_none._udp.example.com",
      "srv:_missing._udp.example.com",
      "dns:text.example.com",
      "dns:missing.example.com",
      "dns:elsewhere.example.org",
    ]
  ) await assert.rejects(ask(seed + at), Error, seed);
  await named.process.kill();
  await assert.rejects(ask(`dns:n1.example.com${at}`));
});

Deno.test("dns: without a server asks the system", async () => {
  const found = await ask("dns:localhost:7000");
  assert.ok(found.includes("127.0.0.1:7000") || found.includes("[::1]:7000"));
});

Deno.test("file: reads a file each time", async () => {
  using folder = tempFolder();
  const path = folder.at("seeds");
  await assert.rejects(ask(`file:${path}`), /: no such file or directory$/);
  await Deno.writeTextFile(path, "10.0.0.1\n");
  assert.deepEqual(await ask(`file:${path}`), ["10.0.0.1"]);
  await Deno.writeTextFile(path, '["10.0.0.2:1"]');
  assert.deepEqual(await ask(`file:${path}`), ["10.0.0.2:1"]);
  // It has no end.
  await assert.rejects(ask("file:/dev/zero"), /longer than/);
});

Deno.test("exec: takes the output of a command that succeeds", async () => {
  const two = "exec:printf '10.0.0.1\\n10.0.0.2\\n'";
  assert.deepEqual(await ask(two), ["10.0.0.1", "10.0.0.2"]);
  await assert.rejects(ask(`${two}; exit 3`), /exit status 3/);
  await assert.rejects(ask("exec:true"), /contains no address/);
  await assert.rejects(ask("exec:yes 10.0.0.1"), /longer than/);
});

Deno.test("exec: kills a command that hangs, with its children", async () => {
  await using children = new PidFile();
  const abort = new AbortController();
  const command = `exec:sleep 600 & echo $! > ${children.path}; wait`;
  const asked = ask(command, abort.signal);
  asked.catch(() => {});
  await children.has(1);
  abort.abort();
  await assert.rejects(asked);
  await children.allEnded();
});

Deno.test("http: takes lists, and nothing else", async () => {
  const answers: Record<string, () => Response> = {
    "/lines": () => new Response("10.0.0.1\n10.0.0.2:7000\n"),
    "/sd": () => Response.json([{ targets: ["10.0.0.3:7946"], labels: {} }]),
    "/moved": () =>
      new Response(null, { status: 302, headers: { location: "/lines" } }),
    "/lost": () =>
      new Response(null, {
        status: 302,
        headers: { location: "http://[?k3y" },
      }),
    "/page": () => new Response("<html>10.0.0.1</html>"),
    "/broken": () => new Response("10.0.0.1", { status: 503 }),
    "/endless": () =>
      new Response(
        new ReadableStream({
          pull: (to) => to.enqueue(new Uint8Array(RESPONSE_BYTES_MAX / 4)),
        }),
      ),
  };
  const { host: hostname, port } = freeAddress();
  const server = Deno.serve(
    { hostname, port, onListen() {} },
    (request) =>
      answers[new URL(request.url).pathname]?.() ??
        new Response("10.0.0.1", { status: 404 }),
  );
  const base = `http://${hostname}:${port}`;
  const lines = ["10.0.0.1", "10.0.0.2:7000"];
  assert.deepEqual(await ask(`${base}/lines`), lines);
  assert.deepEqual(await ask(`${base}/moved`), lines);
  assert.deepEqual(await ask(`${base}/sd`), ["10.0.0.3:7946"]);
  await assert.rejects(ask(`${base}/lost?token=k3y`), {
    message: "Invalid URL",
  });
  await assert.rejects(ask(`${base}/page`), /is not an address/);
  await assert.rejects(ask(`${base}/broken`), /HTTP status 503/);
  await assert.rejects(ask(`${base}/missing`), /HTTP status 404/);
  await assert.rejects(ask(`${base}/endless`), /longer than/);
  await server.shutdown();
  await assert.rejects(ask(`${base}/lines`), /refused/i);
});

Deno.test("k8s: asks the Kubernetes API with the token of the pod", async () => {
  const pem = (name: string) => Deno.readTextFileSync(join(CERTIFICATES, name));
  using folder = tempFolder({
    "ca.crt": pem("ca.pem"),
    namespace: "prod",
    token: "first\n",
  });
  const requests: string[] = [];
  let token = "first";
  const server = Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    onListen() {},
    cert: pem("one.pem"),
    key: pem("one.key"),
  }, (request) => {
    const { pathname, searchParams } = new URL(request.url);
    requests.push(`${pathname} ${searchParams.get("labelSelector")}`);
    if (request.headers.get("authorization") !== `Bearer ${token}`) {
      const status = { kind: "Status", message: "Unauthorized", code: 401 };
      return Response.json(status, { status: 401 });
    }
    if (searchParams.get("labelSelector") === "size=large") {
      // 50 full slices, and a token that has to be escaped.
      const first = Number(searchParams.get("continue")?.split("+")[1] ?? 0);
      const end = Math.min(50, first + Number(searchParams.get("limit") ?? 50));
      const items = Array.from({ length: end - first }, (_, slice) => ({
        endpoints: Array.from({ length: 100 }, (_, i) => ({
          addresses: [`10.1.${first + slice}.${i + 1}`],
        })),
      }));
      const metadata = { continue: end < 50 ? `slice+${end}` : "" };
      return Response.json({ metadata, items });
    }
    return Response.json({
      kind: "EndpointSliceList",
      apiVersion: "discovery.k8s.io/v1",
      metadata: { resourceVersion: "5" },
      items: [
        {
          addressType: "IPv4",
          ports: [{ name: "http", port: 80 }, { name: "serf", port: 7000 }],
          endpoints: [
            { addresses: ["10.0.0.1"], conditions: { ready: true } },
            { addresses: ["10.0.0.2"], conditions: { ready: false } },
            {
              addresses: ["10.0.0.3"],
              conditions: { ready: false, terminating: true },
            },
          ],
        },
        {
          addressType: "IPv6",
          ports: [{ name: "http", port: 80 }],
          endpoints: [{ addresses: ["2001:db8::1"], conditions: {} }],
        },
        { addressType: "IPv4", ports: null, endpoints: null },
      ],
    });
  });
  // No name server is asked.
  Deno.env.set("KUBERNETES_SERVICE_HOST", "127.0.0.1");
  Deno.env.set("KUBERNETES_SERVICE_PORT_HTTPS", `${server.addr.port}`);
  const askAt = (seed: string) =>
    seedsFromKubernetes(
      parseProvider(seed) as Parameters<typeof seedsFromKubernetes>[0],
      { defaultPort: 7946, signal: new AbortController().signal },
      folder.path,
    );
  const expected = ["10.0.0.1:7000", "10.0.0.2:7000", "[2001:db8::1]:7946"];
  assert.deepEqual(await askAt("k8s:service=serf"), expected);
  // Tokens are replaced while a pod runs.
  token = "second";
  await assert.rejects(askAt("k8s:service=serf"), {
    message:
      `https://127.0.0.1:${server.addr.port}: HTTP status 401: Unauthorized`,
  });
  folder.write("token", token);
  assert.deepEqual(await askAt("k8s:dev/label=app=serf"), expected);
  const path = "/apis/discovery.k8s.io/v1/namespaces";
  assert.deepEqual(
    [requests[0], requests.at(-1)],
    [
      `${path}/prod/endpointslices kubernetes.io/service-name=serf`,
      `${path}/dev/endpointslices app=serf`,
    ],
  );

  // The port that kubectl uses comes first.
  Deno.env.set("KUBERNETES_SERVICE_PORT", `${server.addr.port}`);
  Deno.env.set("KUBERNETES_SERVICE_PORT_HTTPS", "none");
  requests.length = 0;
  const many = await askAt("k8s:label=size=large");
  assert.deepEqual([many.length, many.at(-1)], [1_000, "10.1.9.100:7946"]);
  assert.equal(requests.length, 2);
  for (const name of POD_VARIABLES) Deno.env.delete(name);
  await server.shutdown();
});
