/**
 * How fast does an agent answer its clients, compared with HashiCorp's?
 *
 *     deno task compile && deno run -A lab/bench/control_port.ts [ROUNDS]
 *
 * Measures the executable, or the command in SERF_UNDER_TEST. Two agents, one of
 * each kind, are members of a cluster of 30 whose other nodes run in this process;
 * they answer `members`. Two others are alone and do the rest. The agents take
 * turns, so that a noisy machine affects both alike.
 *
 * The output has medians and their ratios. The processor time of an answer is that of
 * the agent alone (Linux only), and differs little when the machine is busy.
 * HashiCorp's agent can use several cores, ours uses one.
 */

import { SerfNode } from "../../lib/mod.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import type { RpcWriter } from "../../lib/control/writer.ts";
import {
  type Agent,
  Cluster,
  type Kind,
  KINDS,
} from "../../test/tools/e2e/harness.ts";
import { cpuSecondsOf, median, pause, print } from "./footprint.ts";
import {
  LoadClient,
  type LoadRequest,
  loadRequest,
  MEMBERS,
} from "./rpc_load.ts";

const CLUSTER_SIZE = 30;
const ROUNDS_DEFAULT = 5;
/** Time of each rate in a round, ms. */
const RATE_MS = 700;
const CLIENTS_AT_ONCE = 200;
const SCRIPTS = 10;
/** Clients that follow events, and events that they get. */
const FOLLOWERS = 20;
const FOLLOWED_EVENTS = 50;
const EVENTS_PER_SECOND = 100;

/** What a round yields. */
interface Result {
  /** Answers per second, or a time in ms. */
  readonly value: number;
  /** How many requests were answered. */
  readonly count: number;
  /** Processor time of the agent. */
  readonly cpuSeconds: number;
}

interface Measure {
  readonly title: string;
  readonly unit: "/s" | "ms";
  readonly isInCluster?: boolean;
  run(agent: Agent): Promise<Result>;
}

/** Processor time of one answer, us; over all rounds, as the system counts in 10 ms. */
function cpuUsOf(results: readonly Result[]): number {
  const sum = (pick: (result: Result) => number) =>
    results.reduce((total, result) => total + pick(result), 0);
  return 1e6 * sum(({ cpuSeconds }) => cpuSeconds) / sum(({ count }) => count);
}

/** Measures the processor time of an agent while something happens. */
async function withCosts(
  agent: Agent,
  happen: () => Promise<{ readonly value: number; readonly count: number }>,
): Promise<Result> {
  const before = cpuSecondsOf(agent.process.pid);
  const { value, count } = await happen();
  const cpuSeconds = cpuSecondsOf(agent.process.pid) - before;
  return { value, count, cpuSeconds };
}

/** Repeats a request on each connection. */
function rate(
  title: string,
  request: LoadRequest,
  load: { readonly connections?: number; readonly inFlight?: number },
  isInCluster = false,
): Measure {
  const { connections = 1, inFlight = 1 } = load;
  const run = async (agent: Agent) => {
    const clients = await openClients(agent, connections);
    const result = await withCosts(agent, async () => {
      const startMs = performance.now();
      const counts = await Promise.all(
        clients.map((client) =>
          client.repeat(request, inFlight, startMs + RATE_MS)
        ),
      );
      const count = counts.reduce((sum, each) => sum + each, 0);
      return { value: 1_000 * count / (performance.now() - startMs), count };
    });
    for (const client of clients) client.close();
    return result;
  };
  return { title, unit: "/s", isInCluster, run };
}

function openClients(agent: Agent, count: number): Promise<LoadClient[]> {
  return Promise.all(
    Array.from({ length: count }, () => LoadClient.open(agent.rpc)),
  );
}

/** Many programs connect at the same moment; the time until each has its answer. */
function answerManyClients(agent: Agent): Promise<Result> {
  return withCosts(agent, async () => {
    const startMs = performance.now();
    const times = await Promise.all(
      Array.from({ length: CLIENTS_AT_ONCE }, async () => {
        const client = await LoadClient.open(agent.rpc);
        await client.ask(MEMBERS);
        client.close();
        return performance.now() - startMs;
      }),
    );
    return { value: median(times), count: CLIENTS_AT_ONCE };
  });
}

/** Queries that a handler script answers, one after another. */
async function answerByScript(agent: Agent): Promise<Result> {
  const client = await RpcClient.connect({ address: agent.rpc.text });
  const result = await withCosts(agent, async () => {
    const times: number[] = [];
    for (let i = 0; i < SCRIPTS; i++) {
      const startMs = performance.now();
      const replies = await client.query("load", { timeoutMs: 5_000 });
      for await (const { kind } of replies) {
        if (kind !== "response") continue;
        times.push(performance.now() - startMs);
        break;
      }
    }
    return { value: median(times), count: SCRIPTS };
  });
  client.close();
  return result;
}

/** Some clients follow the events that another one sends at a steady rate. */
async function streamEvents(agent: Agent): Promise<Result> {
  const sender = await RpcClient.connect({ address: agent.rpc.text });
  const followers: RpcClient[] = [];
  const sentMs = new Map<string, number>();
  const times: number[] = [];
  const total = FOLLOWERS * FOLLOWED_EVENTS;
  const all = Promise.withResolvers<void>();
  const follow = async (client: RpcClient) => {
    for await (const event of await client.events()) {
      if (event.type !== "user") continue;
      times.push(performance.now() - (sentMs.get(event.name) ?? 0));
      if (times.length === total) all.resolve();
    }
  };
  for (let i = 0; i < FOLLOWERS; i++) {
    const client = await RpcClient.connect({ address: agent.rpc.text });
    followers.push(client);
    follow(client);
  }
  await pause(100);
  const result = await withCosts(agent, async () => {
    for (let i = 0; i < FOLLOWED_EVENTS; i++) {
      sentMs.set(`e${i}`, performance.now());
      await sender.userEvent(`e${i}`);
      await pause(1_000 / EVENTS_PER_SECOND);
    }
    await all.promise;
    return { value: median(times), count: total };
  });
  for (const client of [sender, ...followers]) client.close();
  return result;
}

const own = (name: string) => (writer: RpcWriter) =>
  writer.map(1).text("Node").text(name);
const event = (writer: RpcWriter) =>
  writer.map(3).text("Coalesce").bool(false).text("Name").text("deploy")
    .text("Payload").nil();
const STATS = loadRequest("stats", true);
const COORDINATE = loadRequest("get-coordinate", true, own("alone"));
const EVENT = loadRequest("event", false, event);

const MEASURES: readonly Measure[] = [
  rate("members", MEMBERS, {}, true),
  rate("members, 32 in flight", MEMBERS, { inFlight: 32 }, true),
  rate("members, 50 connections", MEMBERS, { connections: 50 }, true),
  rate("stats, 32 in flight", STATS, { inFlight: 32 }),
  rate("get-coordinate", COORDINATE, {}),
  rate("event", EVENT, {}),
  rate("event, 32 in flight", EVENT, { inFlight: 32 }),
  {
    title: `${CLIENTS_AT_ONCE} clients at once`,
    unit: "ms",
    isInCluster: true,
    run: answerManyClients,
  },
  { title: "answer of a script", unit: "ms", run: answerByScript },
  {
    title: `event to ${FOLLOWERS} streams`,
    unit: "ms",
    run: streamEvents,
  },
];

/** Starts an agent of each kind in one cluster, and fills it with nodes. */
async function startCluster(
  cluster: Cluster,
  nodes: AsyncDisposableStack,
): Promise<Map<Kind, Agent>> {
  const agents = new Map<Kind, Agent>();
  const tags = { role: "web", dc: "east" };
  for (const kind of KINDS) {
    const options = { kind, name: kind, tags, logLevel: "info" };
    agents.set(kind, await cluster.start(options));
  }
  const addresses = [...agents.values()].map(({ gossip }) => gossip.text);
  const joins: Promise<unknown>[] = [];
  for (let i = agents.size; i < CLUSTER_SIZE; i++) {
    const node = nodes.adopt(
      await SerfNode.start({ name: `n${i}`, bind: "127.0.0.1:0", tags }),
      // No client is left to be told.
      (node) => node.shutdown(),
    );
    joins.push(node.join(addresses));
  }
  await Promise.all(joins);
  for (const [kind, agent] of agents) {
    const client = await LoadClient.open(agent.rpc);
    await cluster.eventually(
      `${kind} knows ${CLUSTER_SIZE} members`,
      async () => (await client.memberNames()).length === CLUSTER_SIZE,
    );
    client.close();
  }
  return agents;
}

/** Starts an agent of each kind that is alone. */
async function startAlone(cluster: Cluster): Promise<Map<Kind, Agent>> {
  const agents = new Map<Kind, Agent>();
  for (const kind of KINDS) {
    const extraArgs = ["-event-handler=query:load=echo 1"];
    const options = { kind, name: "alone", logLevel: "info", extraArgs };
    agents.set(kind, await cluster.start(options));
  }
  return agents;
}

/** What was measured of both kinds of agents, ours first. */
export interface Comparison {
  readonly title: string;
  readonly unit: Measure["unit"];
  /** Medians. */
  readonly values: readonly [number, number];
  /** Processor time of one answer, us. */
  readonly cpuUs: readonly [number, number];
}

/** @param wanted the beginning of the titles of the wanted measures */
async function compareControlPorts(
  rounds: number,
  wanted = "",
): Promise<Comparison[]> {
  const measures = MEASURES.filter(({ title }) => title.startsWith(wanted));
  await using cluster = new Cluster();
  await using nodes = new AsyncDisposableStack();
  const alone = await startAlone(cluster);
  const members = measures.some(({ isInCluster }) => isInCluster)
    ? await startCluster(cluster, nodes)
    : alone;
  const comparisons: Comparison[] = [];
  for (const { title, unit, isInCluster, run } of measures) {
    const results = new Map<Kind, Result[]>(KINDS.map((kind) => [kind, []]));
    for (let round = 0; round <= rounds; round++) {
      for (const [kind, agent] of isInCluster ? members : alone) {
        const result = await run(agent);
        // The first round compiles and fills caches.
        if (round > 0) results.get(kind)?.push(result);
      }
    }
    const both = (of: (all: readonly Result[]) => number) =>
      KINDS.map((kind) => of(results.get(kind) ?? [])) as [number, number];
    const values = both((all) => median(all.map(({ value }) => value)));
    comparisons.push({ title, unit, values, cpuUs: both(cpuUsOf) });
  }
  return comparisons;
}

async function main(rounds: number, wanted: string): Promise<void> {
  const header = ["", "ours", "HashiCorp's", "ratio"];
  const rows = [[...header, "processor: ours", "HashiCorp's", "ratio"]];
  const cells = ([ours, theirs]: readonly [number, number], unit: string) => [
    ...[ours, theirs].map((each) =>
      `${each.toFixed(each < 100 ? 1 : 0)} ${unit}`
    ),
    (ours / theirs).toFixed(2),
  ];
  for (
    const { title, unit, values, cpuUs } of await compareControlPorts(
      rounds,
      wanted,
    )
  ) rows.push([title, ...cells(values, unit), ...cells(cpuUs, "us")]);
  print(rows);
}

if (import.meta.main) {
  const [rounds = ROUNDS_DEFAULT, wanted = ""] = Deno.args;
  await main(Number(rounds), wanted);
}
