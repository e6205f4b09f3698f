/**
 * How much of the cost of our program belongs to the runtime, and how much to our code?
 *
 *     deno task compile && deno task lab bench:overhead [--events] [--quick] [EXECUTABLE]
 *
 * Measures `dist/serf` in turn with an empty program in the same packaging, which is the least
 * that any program on this runtime needs. `--events` also measures the memory that many events
 * leave behind, which takes two minutes. `--quick` only shows that the benchmark works; its figures
 * mean little. Linux only.
 *
 * A production agent has a key, an HTTP port, a DNS port and a health check.
 *
 * The figures are reported but not enforced as limits, because our code cannot remove most of these
 * costs:
 *
 * - Even an empty program needs more CPU time than the whole start of HashiCorp's agent.
 *   The runtime, loading our compiled code and running it are the main costs of a start.
 * - Resident memory is mostly pages of the runtime's file.
 * - After many events, an agent holds the newest events, code that V8 has compiled for speed,
 *   and gaps in the pages of V8's heap.
 */

import { join } from "node:path";
import { parseArgs } from "node:util";
import { HOST_TARGET } from "../../build/executables.ts";
import { buildSelfExtracting } from "../../build/self_extracting.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { freeAddress } from "../../test/tools/e2e/ports.ts";
import { Process, READY } from "../../test/tools/process.ts";
import { pause } from "../../test/tools/until.ts";
import { median, memoryOf, print, timeInTurn } from "./footprint.ts";
import { positionals, readArguments } from "../arguments.ts";

const ROOT = join(import.meta.dirname ?? "", "../..");

/** How much is measured. */
interface Effort {
  readonly commandStarts: number;
  readonly agentStarts: number;
  readonly events: number;
  /** How long a program is idle after its start before its memory is read, ms. */
  readonly idleMs: number;
  /** The same after many events, so that V8 can return the memory that it no longer needs, ms. */
  readonly idleAfterEventsMs: number;
}

const FULL: Effort = {
  commandStarts: 15,
  agentStarts: 10,
  events: 3_000,
  idleMs: 15_000,
  idleAfterEventsMs: 60_000,
};
const QUICK: Effort = {
  commandStarts: 1,
  agentStarts: 1,
  events: 10,
  idleMs: 0,
  idleAfterEventsMs: 0,
};

interface Setup extends Effort {
  /** The path of our executable. */
  readonly ours: string;
  /** The path of the empty program. */
  readonly empty: string;
  /** The path of the configuration of a production agent. */
  readonly production: string;
}

/** A figure beside the figure that it is compared with. */
interface Comparison {
  readonly title: string;
  readonly value: number;
  readonly reference: number;
  readonly unit: string;
}

/** Packs a program that does nothing but say so, and stays if it gets an argument. */
async function buildEmpty(scratch: string): Promise<string> {
  const folder = `${scratch}/empty`;
  Deno.mkdirSync(folder);
  const program = `${folder}/start.js`;
  Deno.writeTextFileSync(
    program,
    'console.log("ready");if(Deno.args.length)setInterval(()=>{},1e9);',
  );
  const output = `${scratch}/empty-program`;
  await buildSelfExtracting({
    program,
    output,
    target: HOST_TARGET,
    runtime: Deno.readFileSync(Deno.execPath()),
  });
  return output;
}

interface Started {
  readonly process: Process;
  readonly ms: number;
  readonly cpuMs: number;
}

/** Starts a program and waits for a text in its output. */
async function start(
  program: string,
  args: readonly string[],
  text: string,
): Promise<Started> {
  const startMs = performance.now();
  const process = new Process([program, ...args]);
  await process.says(text);
  const ms = performance.now() - startMs;
  return { process, ms, cpuMs: cpuMsOf(process.pid) };
}

/** CPU time of all threads; finer than what `cpuSecondsOf` reads. */
function cpuMsOf(pid: number): number {
  let ns = 0;
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    const [used] = Deno.readTextFileSync(`/proc/${pid}/task/${name}/schedstat`)
      .split(" ");
    ns += Number(used);
  }
  return ns / 1e6;
}

function agentArgs(rpc = freeAddress().text): string[] {
  return ["agent", `-bind=${freeAddress().text}`, `-rpc-addr=${rpc}`];
}

/** Writes the configuration of a production agent, and returns its path. */
function writeProductionConfig(scratch: string): string {
  const path = `${scratch}/production.json`;
  const http = freeAddress().text;
  const config = {
    encrypt_key: crypto.getRandomValues(new Uint8Array(32)).toBase64(),
    http_addr: http,
    dns_addr: freeAddress().text,
    checks: [{ name: "web", http: `http://${http}/healthz`, interval: "5s" }],
  };
  Deno.writeTextFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return path;
}

function productionArgs(config: string): string[] {
  return [...agentArgs(), `-config-file=${config}`];
}

async function measureCommands(
  { ours, empty, commandStarts }: Setup,
): Promise<Comparison[]> {
  const rpc = freeAddress().text;
  const agent = await start(ours, agentArgs(rpc), READY);
  const times = await timeInTurn([
    ["empty", empty, []],
    ["version", ours, ["version"]],
    ["members", ours, ["members", `-rpc-addr=${rpc}`]],
    ["event", ours, ["event", `-rpc-addr=${rpc}`, "deploy"]],
  ], commandStarts);
  await agent.process.kill();
  const reference = times.get("empty") as number;
  const compare = (name: string): Comparison => ({
    title: `serf ${name}`,
    value: times.get(name) as number,
    reference,
    unit: "ms",
  });
  return [compare("version"), compare("members"), compare("event")];
}

async function measureStarts(
  { ours, empty, production, agentStarts }: Setup,
): Promise<Comparison[]> {
  const agents: Started[] = [];
  const productionAgents: Started[] = [];
  const others: Started[] = [];
  for (let i = 0; i <= agentStarts; i++) {
    for (
      const [list, program, args, text] of [
        [others, empty, ["stay"], "ready"],
        [agents, ours, agentArgs(), READY],
        [productionAgents, ours, productionArgs(production), READY],
      ] as const
    ) {
      const started = await start(program, args, text);
      await started.process.kill();
      // The first start fills caches.
      if (i > 0) list.push(started);
    }
  }
  const compare = (
    title: string,
    list: readonly Started[],
    of: (started: Started) => number,
  ): Comparison => ({
    title,
    value: median(list.map(of)),
    reference: median(others.map(of)),
    unit: "ms",
  });
  return [
    compare("start of an agent", agents, ({ ms }) => ms),
    compare("start of an agent: CPU time", agents, ({ cpuMs }) => cpuMs),
    compare("start of a production agent", productionAgents, ({ ms }) => ms),
    compare(
      "start of a production agent: CPU time",
      productionAgents,
      ({ cpuMs }) => cpuMs,
    ),
  ];
}

/** Measures the memory that many events leave behind in an agent. */
async function measureGrowth(
  { ours, events, idleMs, idleAfterEventsMs }: Setup,
): Promise<Comparison> {
  const rpc = freeAddress().text;
  const agent = await start(ours, agentArgs(rpc), READY);
  await pause(idleMs);
  const before = memoryOf(agent.process.pid).residentMb;
  const client = await RpcClient.connect({ address: rpc });
  for (let i = 0; i < events; i++) {
    await client.userEvent(`e${i}`);
    if (i % 10 === 0) await pause(100);
  }
  client.close();
  await pause(idleAfterEventsMs);
  const after = memoryOf(agent.process.pid).residentMb;
  await agent.process.kill();
  return {
    title: `resident memory after ${events} events and ${
      idleAfterEventsMs / 1_000
    } s`,
    value: after,
    reference: before,
    unit: "MB",
  };
}

async function measureMemory(
  { ours, empty, production, idleMs }: Setup,
): Promise<Comparison[]> {
  const agent = await start(ours, agentArgs(), READY);
  const productionAgent = await start(ours, productionArgs(production), READY);
  const other = await start(empty, ["stay"], "ready");
  await pause(idleMs);
  const compare = (title: string, { process }: Started): Comparison => ({
    title: `${title}: resident memory`,
    value: memoryOf(process.pid).residentMb,
    reference: memoryOf(other.process.pid).residentMb,
    unit: "MB",
  });
  const comparisons = [
    compare("idle agent", agent),
    compare("idle production agent", productionAgent),
  ];
  for (const { process } of [agent, productionAgent, other]) {
    await process.kill();
  }
  return comparisons;
}

function cellsOf({ title, value, reference, unit }: Comparison): string[] {
  const figures = [value, reference, value - reference];
  return [title, ...figures.map((figure) => `${figure.toFixed(1)} ${unit}`)];
}

if (import.meta.main) {
  const usage =
    "Usage: deno task lab bench:overhead [--events] [--quick] [EXECUTABLE]";
  const { values, ours } = readArguments(usage, (args) => {
    const parsed = parseArgs({
      args,
      options: { events: { type: "boolean" }, quick: { type: "boolean" } },
      allowPositionals: true,
    });
    const [path = join(ROOT, "dist/serf")] = positionals(parsed.positionals, 1);
    return { values: parsed.values, ours: Deno.realPathSync(path) };
  });
  const effort = values.quick ? QUICK : FULL;
  const scratch = Deno.makeTempDirSync();
  try {
    const setup = {
      ...effort,
      ours,
      empty: await buildEmpty(scratch),
      production: writeProductionConfig(scratch),
    };
    const comparisons = [
      ...await measureCommands(setup),
      ...await measureStarts(setup),
      ...await measureMemory(setup),
    ];
    print([
      ["", "ours", "empty program", "difference"],
      ...comparisons.map(cellsOf),
    ]);
    if (values.events) {
      const growth = await measureGrowth(setup);
      print([["", "after", "before", "difference"], cellsOf(growth)]);
    }
  } finally {
    Deno.removeSync(scratch, { recursive: true });
  }
}
