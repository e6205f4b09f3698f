/**
 * Checks and seeds with the system's resolver, and a name server that is silent or unusual.
 * Each scenario runs in a sandbox that has its own /etc/resolv.conf and /etc/hosts.
 */

import assert from "node:assert/strict";
import { resolveProviderSeed } from "../../lib/agent/providers/resolve.ts";
import { httpGet } from "../../lib/net/http_request.ts";
import { lookupHost } from "../../lib/net/resolve.ts";
import type { CheckSpec, CheckTarget } from "../../lib/parts/checks/entry.ts";
import { runCheck } from "../../lib/parts/checks/run.ts";
import { fileFindings } from "../../lib/parts/plugins/kinds/haproxy/inspect.ts";
import { type OracleRecord, read, response } from "../tools/dns/dns_packet.ts";
import { lacksNamespaces } from "../tools/network/namespace.ts";
import { runInSandbox, serveJob } from "../tools/network/sandbox.ts";
import { SerfProcess } from "../tools/process.ts";
import { lacks, lacksOwnMounts } from "../tools/programs.ts";
import { mustRun, ROOT } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";

const SRV = "_serf._udp.corp.test";
const SERVER = "nameserver 127.0.0.53\n";
/** Shorter than a lookup of a silent name, which takes 150 s. */
const WAIT_MS = 60_000;
const NEVER = new AbortController().signal;

const records: OracleRecord[] = [
  { name: SRV, type: "SRV", data: { target: "seed.corp.test", port: 7946 } },
  { name: `_s.${SRV}`, type: "SRV", data: { target: "seed", port: 7946 } },
  { name: "seed.corp.test", type: "A", data: "127.0.0.2" },
  { name: "pinned.corp.test", type: "A", data: "127.0.0.2" },
  { name: "both.corp.test", type: "AAAA", data: "::1" },
  { name: "both.corp.test", type: "A", data: "127.0.0.1" },
];

/** The names of all queries so far. */
const asked: string[] = [];

/** Serves `records` and a wildcard below apps.test, and ignores names below silent.test. */
async function serveNames(): Promise<void> {
  const at = { transport: "udp", hostname: "127.0.0.53", port: 53 } as const;
  const socket = Deno.listenDatagram(at);
  for await (const [bytes, from] of socket) {
    const query = read(bytes);
    const { name, type } = query.questions[0] ?? assert.fail();
    asked.push(name);
    if (name.endsWith(".silent.test")) continue;
    const known = name.endsWith(".apps.test")
      ? [{ name, type: "A", data: "127.0.0.99" }]
      : records.filter((each) => each.name === name);
    const packet = response(query, known.filter((each) => each.type === type));
    // Sets "recursion available", and the code NXDOMAIN for an unknown name.
    packet[3] = known.length > 0 ? 0x80 : 0x83;
    await socket.send(packet, from);
  }
}

function configure(text: string): void {
  Deno.writeTextFileSync("/etc/resolv.conf", text);
}

async function seed(text: string): Promise<string> {
  const options = { defaultPort: 7946, signal: NEVER };
  return (await resolveProviderSeed(text, options)).join();
}

async function check(
  target: CheckTarget,
  timeoutMs: number = WAIT_MS,
): Promise<string> {
  return (await runCheck({ target, timeoutMs } as CheckSpec, NEVER)).output;
}

function tcp(host: string, port: number = 80): CheckTarget {
  return { kind: "tcp", host, port };
}

const SCENARIOS: Record<string, (program: readonly string[]) => Promise<void>> =
  {
    async "names that hang delay no other name and no file"(): Promise<void> {
      configure(`${SERVER}options timeout:30 attempts:5\n`);
      using _service = Deno.listen({ hostname: "127.0.0.1", port: 80 });
      const get = (url: string, verifiesTls?: boolean): Promise<unknown> =>
        httpGet(url, {
          signal: AbortSignal.timeout(20),
          bytesMax: 99,
          ...(verifiesTls !== undefined && { direct: { verifiesTls } }),
        }).catch(() => {});
      for (let run = 0; run < 40; run++) {
        lookupHost("a.silent.test").catch(() => {});
        await Promise.all([
          check(tcp("b.silent.test"), 20),
          get("http://c.silent.test/", true),
          get("https://d.silent.test/", false),
          get("http://e.silent.test/"),
        ]);
      }
      for (const host of ["localhost", "127.0.0.1", "both.corp.test"]) {
        assert.equal(await check(tcp(host)), `Connected to ${host}:80`);
      }
      assert.match(await Deno.readTextFile("/etc/hosts"), /localhost/);
    },

    async "an installation without members looks up no server"(): Promise<
      void
    > {
      configure(SERVER);
      const file = "/run/haproxy.cfg";
      Deno.writeTextFileSync(
        file,
        "backend web\n  server a a.silent.test:80\n",
      );
      const findings = await fileFindings(
        { file, socket: "/run/none", haproxy: ["haproxy"] },
        { given: new Set(), members: () => Promise.resolve([]) },
      );
      assert.ok(findings.some(({ text }) => text.endsWith("members: a")));
      assert.deepEqual(asked, []);
    },

    async "a check tries all addresses, and verifies the name"(): Promise<
      void
    > {
      configure(SERVER);
      assert.equal(
        await check(tcp("both.corp.test")),
        "both.corp.test:80: connection refused",
      );
      assert.equal(
        await check(tcp("gone.corp.test")),
        "gone.corp.test:80: failed to lookup address information: Name or service not known",
      );
      const [cert = "", key = "", ca] = ["one.pem", "one.key", "ca.pem"].map(
        (name) =>
          Deno.readTextFileSync(`${ROOT}/test/access/certificates/${name}`),
      );
      const at = { hostname: "127.0.0.1", port: 443, onListen(): void {} };
      await using _service = Deno.serve(
        { ...at, cert, key },
        () => new Response(),
      );
      const get = async (verifiesTls: boolean): Promise<number> =>
        (await httpGet("https://both.corp.test/", {
          signal: NEVER,
          bytesMax: 999,
          ca,
          direct: { verifiesTls },
        })).status;
      // The certificate is for the address, but not for this name.
      await assert.rejects(get(true), /not valid for name/);
      assert.equal(await get(false), 200);
      mustRun([
        "nft",
        "add table ip6 f; add chain ip6 f i { type filter hook input priority 0; policy drop; }",
      ]);
      assert.match(await check(tcp("both.corp.test", 443)), /^Connected/);
      assert.equal(await get(false), 200);
    },

    async "seeds keep a final dot"(): Promise<void> {
      configure(`${SERVER}search apps.test\noptions ndots:5\n`);
      assert.equal(await seed(`srv:${SRV}.`), "127.0.0.2:7946");
      assert.equal(await seed("dns:seed.corp.test."), "127.0.0.2:7946");
      await assert.rejects(seed("dns:gone.corp.test."), /no such host/);
      assert.equal(await seed("dns:seed.corp.test"), "127.0.0.99:7946");
      assert.equal(await seed("dns:pinned.corp.test."), "127.0.0.3:7946");
      configure(`${SERVER}search corp.test\n`);
      assert.equal(await seed("srv:_s._serf._udp"), "127.0.0.2:7946");
    },

    async "srv: seeds work with a resolv.conf that Deno refuses"(
      program,
    ): Promise<void> {
      for (
        const line of [
          "options retrans:1",
          "search a.test, b.test",
          "search a\\032b",
          "domain",
          "nameserver",
          "nameserver 127.0.0.54 127.0.0.55",
          "unknown keyword",
        ]
      ) {
        configure(`${line}\n${SERVER}search corp.test\n`);
        assert.equal(await seed("srv:_serf._udp"), "127.0.0.2:7946", line);
      }
      configure(`${SERVER}options retrans:1\n`);
      // The record appears only after the agent has given up its access to files.
      const start = (n: number, ...flags: string[]): SerfProcess =>
        new SerfProcess([
          ...["agent", `-node=n${n}`, `-bind=127.0.0.${n}`],
          ...[`-rpc-addr=127.0.0.${n}:7373`, ...flags],
        ], { program });
      await using first = start(
        1,
        `-retry-join=srv:${SRV}`,
        "-retry-interval=1s",
      );
      const hidden = records.splice(0);
      await using second = start(2);
      await Promise.all([first.ready(), second.ready()]);
      await first.says("No seeds from");
      records.push(...hidden);
      await first.says("EventMemberJoin: n2");
    },
  };

if (import.meta.main && Deno.args.length > 0) {
  await serveJob(async ([name, program]: [string, string[]]) => {
    mustRun(["ip", "link", "set", "lo", "up"]);
    for (const file of ["resolv.conf", "hosts"]) {
      Deno.writeTextFileSync(`/run/${file}`, "");
      mustRun(["mount", "--bind", `/run/${file}`, `/etc/${file}`]);
    }
    const hosts = "127.0.0.1 localhost\n127.0.0.3 Pinned.corp.test\n";
    Deno.writeTextFileSync("/etc/hosts", hosts);
    serveNames();
    await SCENARIOS[name]?.(program);
    return true;
  });
}

for (const name of Object.keys(SCENARIOS)) {
  Deno.test(name, {
    ignore: lacks("unshare", "nft") || lacksNamespaces() || lacksOwnMounts(),
  }, async () => {
    const outcome = await runInSandbox(import.meta.url, [name, SERF], "piped");
    assert.deepEqual(outcome, { kind: "done", result: true });
  });
}
