/**
 * How many requests does an agent answer over HTTP, compared with a bare server of `node:http`?
 *
 *     deno run -A lab/bench/http_requests.ts [ROUNDS]
 *
 * The agent is one of 30 members; the other 29 run in this process. Clients ask over 8 and over
 * 64 connections, with one pending request on each. The bare server gives answers of the same
 * length. The servers take turns, so that a noisy machine affects all alike. The processor time
 * is that of the server alone (Linux only).
 */

import { createServer } from "node:http";
import { SerfNode } from "../../lib/mod.ts";
import { Cluster } from "../../test/tools/e2e/harness.ts";
import { cpuSecondsOf, median } from "./footprint.ts";
import { HttpLoadClient } from "./http_load.ts";

const MEMBER_COUNT = 30;
const CONNECTION_COUNTS = [8, 64];
const ROUNDS_DEFAULT = 9;
const ROUND_MS = 1_000;

interface Round {
  readonly perSecond: number;
  /** Processor time of the server for one answer, us. */
  readonly cpuUs: number;
}

interface Target {
  readonly name: string;
  readonly pid: number;
  readonly at: { readonly host: string; readonly port: number };
  readonly path: string;
}

async function measure(
  { pid, at, path }: Target,
  connections: number,
): Promise<Round> {
  const clients = await Promise.all(
    Array.from({ length: connections }, () => HttpLoadClient.open(at, path)),
  );
  const cpuSeconds = cpuSecondsOf(pid);
  const startMs = performance.now();
  const counts = await Promise.all(
    clients.map((client) => client.repeat(startMs + ROUND_MS)),
  );
  const seconds = (performance.now() - startMs) / 1_000;
  const answers = counts.reduce((sum, each) => sum + each, 0);
  for (const client of clients) client.close();
  return {
    perSecond: answers / seconds,
    cpuUs: 1e6 * (cpuSecondsOf(pid) - cpuSeconds) / answers,
  };
}

async function compare(
  targets: readonly Target[],
  rounds: number,
): Promise<void> {
  for (const connections of CONNECTION_COUNTS) {
    const results = targets.map(() => [] as Round[]);
    for (let round = 0; round <= rounds; round++) {
      for (const [i, target] of targets.entries()) {
        const result = await measure(target, connections);
        // The first round compiles and fills caches.
        if (round > 0) results[i]?.push(result);
      }
    }
    for (const [i, { name }] of targets.entries()) {
      const [perSecond, cpuUs] = (["perSecond", "cpuUs"] as const).map((key) =>
        median((results[i] ?? []).map((each) => each[key])).toFixed(0)
      );
      console.log(
        `${String(connections).padStart(2)} connections  ${name.padEnd(18)}  ` +
          `${perSecond?.padStart(6)} requests/s  ` +
          `${cpuUs?.padStart(4)} us of processor time each`,
      );
    }
  }
}

if (Deno.args[0] === "serve") {
  // The path is the length of the answer.
  createServer(({ url = "" }, answer) =>
    answer.end(`{${" ".repeat(Number(url.slice(1)) - 2)}}`)
  )
    .listen(Number(Deno.args[1]), "127.0.0.1", () => console.log("ready"));
} else if (import.meta.main) {
  await using cluster = new Cluster();
  const [http, bare] = [cluster.takeAddress(), cluster.takeAddress()];
  const tags = { role: "web", dc: "east" };
  const agent = await cluster.start({
    kind: "ours",
    name: "agent",
    tags,
    logLevel: "err",
    extraArgs: [`-http-addr=${http.text}`],
  });
  await using nodes = new AsyncDisposableStack();
  const joins: Promise<unknown>[] = [];
  for (let i = 1; i < MEMBER_COUNT; i++) {
    const node = nodes.adopt(
      await SerfNode.start({ name: `n${i}`, bind: "127.0.0.1:0", tags }),
      (node) => node.shutdown(),
    );
    joins.push(node.join([agent.gossip.text]));
  }
  await Promise.all(joins);
  await cluster.eventually(`the view has ${MEMBER_COUNT} members`, async () => {
    const answer = await fetch(`http://${http.text}/v1/members?status=alive`);
    return (await answer.json()).members.length === MEMBER_COUNT;
  });
  const server = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", import.meta.filename ?? "", "serve", `${bare.port}`],
    stdout: "piped",
  }).spawn();
  await server.stdout.getReader().read();
  const { pid } = agent.process;
  const targets = await Promise.all(
    ["/healthz", "/v1/members"].map(async (path) => {
      const answer = await fetch(`http://${http.text}${path}`);
      const { length } = await answer.bytes();
      return [
        { name: path, pid, at: http, path },
        {
          name: `node:http, ${length} B`,
          pid: server.pid,
          at: bare,
          path: `/${length}`,
        },
      ];
    }),
  );
  await compare(targets.flat(), Number(Deno.args[0] ?? ROUNDS_DEFAULT));
  server.kill();
}
