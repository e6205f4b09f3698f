/**
 * How much of the cost of our program belongs to the run-time, and how much to our code?
 *
 *     deno task compile && deno task bench:overhead [--events]
 *
 * Measures `dist/serf` in turn with an empty program in the same packaging, which is the least
 * that any program on this run-time needs. `--events` also measures the memory that many events
 * leave behind, which takes two minutes. Linux only.
 *
 * The figures are facts, not limits, because our code cannot remove most of these costs:
 *
 * - Even an empty program needs more processor time than the whole start of HashiCorp's agent.
 *   Of the 71 ms of an agent's start on an AMD EPYC, the head of the self-extracting file took 6,
 *   the run-time 24, loading our compiled code 22, and running it 19.
 * - Resident memory is mostly pages of the run-time's file.
 * - After many events, an agent holds the newest events, code that V8 has compiled for speed,
 *   and gaps in the pages of V8's heap.
 */

import { join } from "node:path";
import { parseArgs } from "node:util";
import { HERE } from "../../build/executables.ts";
import { buildSelfExtracting } from "../../build/self_extracting.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { Process, READY } from "../../test/tools/process.ts";
import { pause } from "../../test/tools/until.ts";
import { freePort, median, memoryOf, print, timeInTurn } from "./footprint.ts";

const ROOT = join(import.meta.dirname ?? "", "../..");
const EXECUTABLE = join(ROOT, "dist/serf");
const STARTS = 10;
const EVENTS = 3_000;
/** How long a program is idle after its start before its memory is read, ms. */
const IDLE_MS = 15_000;
/** The same after many events, so that V8 can return the memory that it no longer needs, ms. */
const IDLE_AFTER_EVENTS_MS = 60_000;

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
    target: HERE,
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

/** Processor time of all threads; finer than what `cpuSecondsOf` reads. */
function cpuMsOf(pid: number): number {
  let ns = 0;
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    const [used] = Deno.readTextFileSync(`/proc/${pid}/task/${name}/schedstat`)
      .split(" ");
    ns += Number(used);
  }
  return ns / 1e6;
}

function agentArgs(rpc = `127.0.0.1:${freePort()}`): string[] {
  return ["agent", `-bind=127.0.0.1:${freePort()}`, `-rpc-addr=${rpc}`];
}

async function measureCommands(empty: string): Promise<Comparison[]> {
  const rpc = `127.0.0.1:${freePort()}`;
  const agent = await start(EXECUTABLE, agentArgs(rpc), READY);
  const times = await timeInTurn([
    ["empty", empty, []],
    ["version", EXECUTABLE, ["version"]],
    ["members", EXECUTABLE, ["members", `-rpc-addr=${rpc}`]],
    ["event", EXECUTABLE, ["event", `-rpc-addr=${rpc}`, "deploy"]],
  ]);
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

async function measureStarts(empty: string): Promise<Comparison[]> {
  const agents: Started[] = [];
  const others: Started[] = [];
  for (let i = 0; i <= STARTS; i++) {
    for (
      const [list, program, args, text] of [
        [others, empty, ["stay"], "ready"],
        [agents, EXECUTABLE, agentArgs(), READY],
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
    of: (started: Started) => number,
  ): Comparison => ({
    title,
    value: median(agents.map(of)),
    reference: median(others.map(of)),
    unit: "ms",
  });
  return [
    compare("start of an agent", ({ ms }) => ms),
    compare("start of an agent: processor time", ({ cpuMs }) => cpuMs),
  ];
}

/** Measures the memory that many events leave behind in an agent. */
async function measureGrowth(): Promise<Comparison> {
  const rpc = `127.0.0.1:${freePort()}`;
  const agent = await start(EXECUTABLE, agentArgs(rpc), READY);
  await pause(IDLE_MS);
  const before = memoryOf(agent.process.pid).residentMb;
  const client = await RpcClient.connect({ address: rpc });
  for (let i = 0; i < EVENTS; i++) {
    await client.userEvent(`e${i}`);
    if (i % 10 === 0) await pause(100);
  }
  client.close();
  await pause(IDLE_AFTER_EVENTS_MS);
  const after = memoryOf(agent.process.pid).residentMb;
  await agent.process.kill();
  return {
    title: `resident memory after ${EVENTS} events and a minute`,
    value: after,
    reference: before,
    unit: "MB",
  };
}

async function measureMemory(empty: string): Promise<Comparison> {
  const agent = await start(EXECUTABLE, agentArgs(), READY);
  const other = await start(empty, ["stay"], "ready");
  await pause(IDLE_MS);
  const value = memoryOf(agent.process.pid).residentMb;
  const reference = memoryOf(other.process.pid).residentMb;
  await agent.process.kill();
  await other.process.kill();
  return { title: "idle agent: resident memory", value, reference, unit: "MB" };
}

function cellsOf({ title, value, reference, unit }: Comparison): string[] {
  const figures = [value, reference, value - reference];
  return [title, ...figures.map((figure) => `${figure.toFixed(1)} ${unit}`)];
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: { events: { type: "boolean" } },
  });
  const scratch = Deno.makeTempDirSync();
  try {
    const empty = await buildEmpty(scratch);
    const comparisons = [
      ...await measureCommands(empty),
      ...await measureStarts(empty),
      await measureMemory(empty),
    ];
    print([
      ["", "ours", "empty program", "difference"],
      ...comparisons.map(cellsOf),
    ]);
    if (values.events) {
      const growth = await measureGrowth();
      print([["", "after", "before", "difference"], cellsOf(growth)]);
    }
  } finally {
    Deno.removeSync(scratch, { recursive: true });
  }
}
