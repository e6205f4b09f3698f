/**
 * The DNS port of a large cluster.
 *
 * BIND takes 100 records of a name unless it is told otherwise, so our pages tell it. Here it
 * follows a cluster with more members.
 */

import assert from "node:assert/strict";
import { resolveProviderSeed } from "../../../lib/agent/providers/resolve.ts";
import { DnsPort } from "../../../lib/parts/dns/dns_port.ts";
import type { PortAgent } from "../../../lib/parts/part.ts";
import type { HostPort } from "../../../lib/kit/address.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { KIND } from "../../../lib/parts/plugins/kinds/dns_forward.ts";
import type { ViewMember } from "../../../lib/views/member.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";
import { lacks } from "../../tools/programs.ts";
import { FakeViews } from "../../tools/fake_views.ts";
import { manyMembers } from "../../tools/dns/answers.ts";
import { answers, bindConfig, Program, serversInUse } from "./cluster.ts";

/** So many that BIND would refuse a zone with all SRV records of a name. */
const MEMBERS = 3_000;
const PAGE = Deno.readTextFileSync(
  new URL("../../../docs/reference/dns.md", import.meta.url),
);

async function serve(
  at: HostPort,
  members: readonly ViewMember[],
): Promise<DnsPort> {
  const agent = {
    advertised: at,
    metrics: new Metrics(),
    views: new FakeViews(members),
    log: () => {},
  };
  return await DnsPort.open(agent as unknown as PortAgent, {
    dnsAddr: `${at.host}:${at.port}`,
    dnsDomain: "serf",
    dnsTtlMs: 0,
    dnsNegativeTtlMs: 1_000,
    dnsTransfer: ["127.0.0.1"],
    dnsNotify: [],
  });
}

/** Lets BIND ask an agent with many members. */
async function follow(
  /** @returns the options and the zone in the configuration of BIND */
  linesFor: (agent: string) => readonly [options: string, zone: string],
): Promise<void> {
  const agent = freeAddress();
  const members = manyMembers(MEMBERS);
  const server = await serve(agent, members);
  using folder = tempFolder();
  try {
    const at = freeAddress();
    const [options, zone] = linesFor(agent.text);
    const text = bindConfig(folder.path, at, zone, options);
    const args = ["-g", "-c", folder.write("named.conf", text)];
    await using named = new Program("named", args);
    const all = members.map(({ ip }) => ip).sort();
    await answers(at, ["web.role.serf"], all, named);
  } finally {
    await server[Symbol.asyncDispose]();
  }
}

Deno.test({
  name: "BIND copies the names of thousands of members",
  ignore: lacks("dig", "named"),
  fn: () =>
    follow((agent) => {
      const [, zone = ""] = /```\n(zone "serf".*?)```/s.exec(PAGE) ?? [];
      const at = agent.replace(":", " port ");
      return ["", zone.replace("10.0.0.1 port 7353", at)];
    }),
});

Deno.test({
  name: "BIND forwards questions about thousands of members",
  ignore: lacks("dig", "named"),
  fn: () =>
    follow((address) => {
      const text = KIND.instructions({ address, domain: "serf" });
      const [, zone = "", options = ""] =
        /^BIND:.*?\n\n(.*?)\n\n^Options of BIND:.*?\n\n(.*)/ms.exec(text) ?? [];
      return [options, zone];
    }),
});

Deno.test("a new agent finds seeds among ten thousand members", async () => {
  const at = freeAddress();
  const server = await serve(at, manyMembers(10_000));
  try {
    const { signal } = new AbortController();
    const seeds = await resolveProviderSeed(`srv:_serf._udp.serf@${at.text}`, {
      defaultPort: 1,
      signal,
    });
    assert.ok(seeds.length > 0);
    assert.ok(seeds.every((seed) => /^10\.0\.\d+\.\d+:7946$/.test(seed)));
  } finally {
    await server[Symbol.asyncDispose]();
  }
});

Deno.test({
  name: "HAProxy fills its places from ten thousand members",
  ignore: lacks("haproxy"),
  async fn() {
    const at = freeAddress();
    const server = await serve(at, manyMembers(10_000));
    using folder = tempFolder();
    const socket = folder.at("haproxy.sock");
    const [, lines = ""] = /```\n(resolvers serf.*?)```/s.exec(PAGE) ?? [];
    const config = folder.write(
      "haproxy.cfg",
      `global
  stats socket ${socket} mode 600 level admin
defaults
  timeout connect 5s
  timeout client 30s
  timeout server 30s
${lines.replace("127.0.0.1:7353", at.text).replace(" check\n", "\n")}`,
    );
    try {
      await using _haproxy = new Program("haproxy", ["-db", "-f", config]);
      await until("HAProxy has 20 servers", async () => {
        const used = await serversInUse(socket).catch(() => []);
        return used.length === 20;
      });
    } finally {
      await server[Symbol.asyncDispose]();
    }
  },
});
