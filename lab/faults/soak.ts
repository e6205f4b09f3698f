/**
 * Checks whether a long-running agent needs more and more memory or CPU time.
 *
 *     deno task lab soak [--agents=20] [--minutes=120]
 *
 * It starts the given number of agents on loopback, encrypted and with snapshots; one in ten is
 * HashiCorp's. Half of them run all the time and are measured. They are ours and have all commonly
 * used features enabled: the HTTP port with clients, checks, a plug-in, an event handler and the
 * event log (`soak_features.ts`). They also have HTTPS checks that pass, hang and are refused, and
 * plug-ins that hang (`failing_workload.ts`). The others are killed, told to leave, or ended by a
 * signal, and started again, one every two seconds. Meanwhile there are two user events and one
 * query a second, and every 15 seconds a check changes between passing and failing.
 *
 * The measurements are resident memory, open descriptors and CPU time from
 * /proc (Linux only), without the scripts that an agent runs; the number of
 * processes that it has started and that still exist; and the depth of
 * the three Serf queues by RPC. Timers and tables cannot be seen from outside,
 * but a growing number of them would show up as memory. It prints the curve, and
 * the trend: the rise of a straight line through the second half of the samples.
 * It exits with 1 if the rise exceeds the bound, if an agent ends by itself, if
 * not all agents are alive for all others at the end, or if a feature does not
 * work then.
 *
 * With `--age`, it counts operations instead of minutes (`age/main.ts`).
 */

import { parseArgs } from "node:util";
import { tableText } from "../../build/markdown.ts";
import {
  type Agent,
  Cluster,
  randomKey,
} from "../../test/tools/e2e/harness.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { comesTrue, pause } from "../../test/tools/until.ts";
import { childrenOf, markOf } from "./children.ts";
import { Features } from "./soak_features.ts";
import { FailingWorkload } from "./failing_workload.ts";
import { testAge } from "./age/main.ts";
import { OPERATIONS } from "./age/operations.ts";
import {
  filterByName,
  positiveNumber,
  readArguments,
  wholeNumber,
} from "../arguments.ts";

const USAGE = `Usage: deno task lab soak [--agents=20] [--minutes=120]
       deno task lab soak --age [--only=WORD] [--scale=1]

  --age        repeat each operation N and 2N times, and compare the agent's costs.
               It needs Linux, root, ip, nft, nginx, Nagios and twemproxy
  --only WORD  only the operations with this word in their names
  --scale X    the factor for N; below 1, tables have not reached their limits yet`;

const EVENT_EVERY_MS = 500;
const QUERY_EVERY_MS = 1_000;
const CHURN_EVERY_MS = 2_000;
const CHECK_CHANGES_EVERY_MS = 15_000;
/**
 * An agent's descriptors are the lowest of its last counts, which span 10 s. Checks that are
 * running hold dozens, and a single count would show their rhythm instead of a leak.
 */
const COUNT_EVERY_MS = 400;
const COUNTS_KEPT = 25;
const SAMPLES = 120;
/** The curve has the first sample and each tenth. */
const SAMPLES_PER_ROW = 10;
/** No agent takes longer over a request, nor for an end and a start. */
const WORK_DEADLINE_MS = 60_000;
const CONVERGED_DEADLINE_MS = 120_000;
/** Linux counts CPU time for programs in these steps. */
const TICK_MS = 10;

/** The measured values, and how much each mean may rise in the second half. */
const MEASURES = [
  { name: "memory, MB", riseMax: 8 },
  { name: "descriptors", riseMax: 3 },
  { name: "children", riseMax: 3 },
  { name: "processor, %", riseMax: 3 },
  { name: "queued broadcasts", riseMax: 32 },
] as const;

/** The columns of the curve. */
const CURVE = ["minutes", ...MEASURES.map(({ name }) => name)];

interface Sample {
  /** Since the beginning. */
  readonly minutes: number;
  /** Means over the steady agents, in the order of `MEASURES`. */
  readonly values: readonly number[];
}

/** An agent that runs all the time. */
interface Steady {
  readonly agent: Agent;
  readonly features: Features;
  /** The last counts of its descriptors. */
  readonly descriptors: number[];
  /** CPU time that it had used at the last sample, and when that was. */
  used: { readonly cpuMs: number; readonly atMs: number };
}

/**
 * The rise of a straight line through the values, from the first to the last.
 */
export function riseOf(values: readonly number[]): number {
  const count = values.length;
  if (count < 2) return 0;
  const middle = (count - 1) / 2;
  const mean = values.reduce((sum, value) => sum + value, 0) / count;
  let up = 0;
  let across = 0;
  for (const [i, value] of values.entries()) {
    up += (i - middle) * (value - mean);
    across += (i - middle) ** 2;
  }
  return up / across * (count - 1);
}

class Soak {
  readonly counts = { events: 0, queries: 0, acks: 0, restarts: 0 };
  readonly samples: Sample[] = [];
  readonly #cluster: Cluster;
  readonly #steady: Steady[] = [];
  readonly #churning: Agent[] = [];
  readonly #clients = new Map<Agent, RpcClient>();
  #mostMb = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async start(agents: number, troubles: FailingWorkload): Promise<void> {
    const encrypt = randomKey(32);
    const join: string[] = [];
    for (let i = 0; i < agents; i++) {
      const name = `soak${i}`;
      const path = this.#cluster.writeFile(`${name}.snapshot`, "");
      const features = i % 2 === 0
        ? new Features(this.#cluster, name, troubles)
        : undefined;
      const agent = await this.#cluster.start({
        kind: i % 10 === 5 ? "hashicorp" : "ours",
        name,
        encrypt,
        logLevel: "warn",
        join: [...join],
        env: markOf(name),
        extraArgs: [
          ...[`-snapshot=${path}`, "-rejoin"],
          ...(features ? [`-config-file=${features.configFile}`] : []),
        ],
      });
      if (join.length < 2) join.push(agent.gossip.text);
      if (features === undefined) this.#churning.push(agent);
      else {
        this.#steady.push({
          agent,
          features,
          descriptors: [],
          used: usedBy(agent),
        });
      }
    }
  }

  /** Everything at once until the time is over. */
  async run(minutes: number): Promise<void> {
    const startMs = performance.now();
    const sampleEveryMs = minutes * 60_000 / SAMPLES;
    // The last sample is due at the end.
    const endMs = startMs + minutes * 60_000 + sampleEveryMs / 2;
    const repeat = async (
      what: string,
      everyMs: number,
      work: () => Promise<unknown>,
    ) => {
      for (let dueMs = startMs + everyMs; dueMs < endMs;) {
        const waitMs = Math.max(0, dueMs - performance.now());
        await pause(waitMs);
        await inTime(what, work());
        // Do not catch up after a delay.
        dueMs = Math.max(dueMs + everyMs, performance.now());
      }
    };
    for (const each of this.#steady) {
      each.features.connect();
      each.used = usedBy(each.agent);
    }
    await Promise.all([
      repeat("an event", EVENT_EVERY_MS, () => this.#event()),
      repeat("a query", QUERY_EVERY_MS, () => this.#query()),
      repeat("a restart", CHURN_EVERY_MS, () => this.#churn()),
      repeat(
        "a change of a check",
        CHECK_CHANGES_EVERY_MS,
        () => pick(this.#steady).features.turnCheck(),
      ),
      repeat(
        "a count of descriptors",
        COUNT_EVERY_MS,
        () => Promise.resolve(this.#steady.forEach(countDescriptors)),
      ),
      repeat("a sample", sampleEveryMs, () => this.#sample(startMs)),
    ]);
  }

  async #client(agent: Agent): Promise<RpcClient> {
    const known = this.#clients.get(agent);
    if (known !== undefined) return known;
    const client = await RpcClient.connect({ address: agent.rpc.text });
    this.#clients.set(agent, client);
    return client;
  }

  /** Sends an event; returns its name. */
  async #event({ agent } = pick(this.#steady)): Promise<string> {
    const client = await this.#client(agent);
    const payload = crypto.getRandomValues(new Uint8Array(100));
    const name = `soak-${this.counts.events++}`;
    await client.userEvent(name, payload);
    return name;
  }

  async #query(): Promise<void> {
    const client = await this.#client(pick(this.#steady).agent);
    const query = await client.query("soak", { acks: true, timeoutMs: 500 });
    const { acks } = await query.collect();
    this.counts.queries++;
    this.counts.acks += acks.length;
  }

  async #churn(): Promise<void> {
    const i = Math.floor(Math.random() * this.#churning.length);
    const agent = this.#churning[i] as Agent;
    const way = Math.floor(Math.random() * 3);
    if (way === 1) await agent.command("ours", "leave");
    if (way === 2) agent.signal("SIGTERM");
    if (way > 0) {
      await comesTrue(() => agent.process.isOver, { withinMs: 10_000 });
    }
    this.#churning[i] = await this.#cluster.restart(agent);
    this.counts.restarts++;
  }

  async #sample(startMs: number): Promise<void> {
    const each = await Promise.all(this.#steady.map(async (steady) => {
      const { agent, used: before } = steady;
      const { pid } = agent.process;
      const stats = await (await this.#client(agent)).stats();
      const serf = stats.get("serf");
      const queues = ["intent_queue", "event_queue", "query_queue"];
      const used = steady.used = usedBy(agent);
      countDescriptors(steady);
      const mb = memoryMb(pid);
      this.#mostMb = Math.max(this.#mostMb, mb);
      return [
        mb,
        Math.min(...steady.descriptors),
        childrenOf(agent.name, pid).length,
        100 * (used.cpuMs - before.cpuMs) / (used.atMs - before.atMs),
        queues.reduce((sum, name) => sum + Number(serf?.get(name)), 0),
      ];
    }));
    const sample = {
      minutes: (performance.now() - startMs) / 60_000,
      values: MEASURES.map((_, i) =>
        each.reduce((sum, values) => sum + (values[i] ?? 0), 0) / each.length
      ),
    };
    const count = this.samples.push(sample);
    if (count === 1 || count % SAMPLES_PER_ROW === 0) printRow(sample);
  }

  /** Prints the trends. Returns what grows. */
  trends(): string[] {
    const wrong: string[] = [];
    const half = this.samples.slice(Math.floor(this.samples.length / 2));
    const table = [["", "first", "last", "rise in the second half", "allowed"]];
    for (const [i, { name, riseMax }] of MEASURES.entries()) {
      const rise = riseOf(half.map(({ values }) => values[i] ?? 0));
      const at = (sample?: Sample) => sample?.values[i]?.toFixed(1) ?? "";
      const [first, last] = [this.samples[0], this.samples.at(-1)].map(at);
      table.push([name, first ?? "", last ?? "", signed(rise), `+${riseMax}`]);
      if (rise > riseMax) wrong.push(`${name} grew`);
    }
    const { events, queries, acks, restarts } = this.counts;
    console.log(`\n${tableText(table)}`);
    console.log(tableText([
      ["restarts", "events", "queries", "acks", "most memory of an agent, MB"],
      [
        ...[restarts, events, queries, acks].map(String),
        this.#mostMb.toFixed(1),
      ],
    ]));
    return wrong;
  }

  /** Returns all that does not work in the end. */
  async faults(): Promise<string[]> {
    const wrong: string[] = [];
    const agents = [
      ...this.#steady.map(({ agent }) => agent),
      ...this.#churning,
    ];
    for (const agent of agents) {
      if (agent.process.status !== undefined) wrong.push(`${agent.name} ended`);
      else if (!await seesAll(agent, agents.length)) {
        wrong.push(`${agent.name} does not see all alive`);
      }
    }
    const running = this.#steady.filter(({ agent }) =>
      agent.process.status === undefined
    );
    if (running.length === 0) return wrong;
    const lastEvent = await this.#event(pick(running));
    const names = agents.map(({ name }) => name);
    const faults = running.map(async ({ agent, features }) =>
      (await features.faults(lastEvent, names))
        .map((fault) => `${agent.name}: ${fault}`)
    );
    return [...wrong, ...(await Promise.all(faults)).flat()];
  }

  /** Also ends what the agents have started: the plug-ins would hang for hours. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    for (const { agent, features } of this.#steady) {
      features.close();
      agent.signal("SIGKILL");
      await agent.process.exited;
      childrenOf(agent.name, agent.process.pid).forEach(killIfThere);
    }
  }
}

function killIfThere(pid: number): void {
  try {
    Deno.kill(pid, "SIGKILL");
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

/** @throws {Error} when the work is not done within the deadline */
async function inTime(what: string, work: Promise<unknown>): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    const error = new Error(`Not done in ${WORK_DEADLINE_MS} ms: ${what}`);
    timer = setTimeout(() => reject(error), WORK_DEADLINE_MS);
  });
  await Promise.race([work, late]).finally(() => clearTimeout(timer));
}

function seesAll(agent: Agent, count: number): Promise<boolean> {
  return comesTrue(async () => {
    const members = await agent.members().catch(() => undefined);
    const alive = [...members?.values() ?? []].filter(({ Status }) =>
      Status === "alive"
    );
    return alive.length === count;
  }, { withinMs: CONVERGED_DEADLINE_MS, everyMs: 50 });
}

function countDescriptors({ agent, descriptors }: Steady): void {
  const open = [...Deno.readDirSync(`/proc/${agent.process.pid}/fd`)];
  descriptors.push(open.length);
  if (descriptors.length > COUNTS_KEPT) descriptors.shift();
}

function memoryMb(pid: number): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) / 1_024;
}

/** CPU time of the agent alone, without its scripts. */
function usedBy({ process }: Agent): Steady["used"] {
  const stat = Deno.readTextFileSync(`/proc/${process.pid}/stat`);
  // Behind the name, which may have blanks. Source: proc_pid_stat(5).
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ticks = Number(fields[11]) + Number(fields[12]);
  return { cpuMs: ticks * TICK_MS, atMs: performance.now() };
}

function pick<T>(items: readonly T[]): T {
  return items[Math.floor(Math.random() * items.length)] as T;
}

function signed(value: number): string {
  return `${value < 0 ? "" : "+"}${value.toFixed(1)}`;
}

/** Prints a row of the curve, a Markdown table that grows during the run. */
function printRow({ minutes, values }: Sample): void {
  const cells = [minutes, ...values].map((value) => value.toFixed(1));
  console.log(
    `| ${
      cells.map((cell, i) => cell.padEnd(CURVE[i]?.length ?? 0)).join(" | ")
    } |`,
  );
}

/** @returns what has grown or does not work */
async function testTime(agents: number, minutes: number): Promise<string[]> {
  await using troubles = new FailingWorkload();
  await using cluster = new Cluster();
  await using soak = new Soak(cluster);
  console.log(`${agents} agents, ${minutes} minutes`);
  await soak.start(agents, troubles);
  console.log(`\n${tableText([CURVE]).trimEnd()}`);
  await soak.run(minutes);
  return [...soak.trends(), ...await soak.faults()];
}

/**
 * Returns the test that the arguments ask for.
 *
 * @throws {Error} when an option makes no sense
 */
function readTest(args: string[]): () => Promise<string[]> {
  if (args.includes("--age")) {
    const { values } = parseArgs({
      args,
      options: {
        age: { type: "boolean" },
        only: { type: "string", default: "" },
        scale: { type: "string", default: "1" },
      },
    });
    const operations = filterByName(OPERATIONS, values.only);
    const scale = positiveNumber("--scale", values.scale);
    return () => testAge(operations, scale);
  }
  const { values } = parseArgs({
    args,
    options: {
      agents: { type: "string", default: "20" },
      minutes: { type: "string", default: "120" },
    },
  });
  const agents = wholeNumber("--agents", values.agents);
  const minutes = positiveNumber("--minutes", values.minutes);
  return () => testTime(agents, minutes);
}

if (import.meta.main) {
  const wrong = await readArguments(USAGE, readTest)();
  console.log(
    wrong.length === 0 ? "nothing grows, everything works" : wrong.join("\n"),
  );
  Deno.exitCode = wrong.length === 0 ? 0 : 1;
}
