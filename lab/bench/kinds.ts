/**
 * Does the output of `deno compile` cost the same as the self-extracting file?
 *
 *     deno task bench:kinds [ROUNDS [EXECUTABLE]]
 *
 * It builds the self-extracting file and the unpacked output of the compiler
 * (`build/unpacked.ts`), which take turns. A complete Deno reads all files of the unpacked
 * program at its start, and the small run-time only those that are imported. So another column
 * has the same program without that step. A given executable, such as a compiled one, gets a
 * column too. Times are means of processor time, memory is the median of the rounds. Linux only.
 */

import { dirname } from "node:path";
import { ALL_FILES } from "../../build/bundle.ts";
import { Builder } from "../../build/executables.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { READY, SerfProcess } from "../../test/tools/process.ts";
import { pause } from "../../test/tools/until.ts";
import { freePort, median, print, processorMs } from "./footprint.ts";

const ROUNDS_DEFAULT = 3;
const STARTS_PER_ROUND = 10;
const EVENTS = 10_000;
const PAYLOAD_BYTES = 100;
/** Long enough for V8 to return the memory that it no longer needs, ms. */
const IDLE_MS = 20_000;
const AGENT = ["agent", "-log-level=warn", "-bind=127.0.0.1:0"];

interface Side {
  readonly title: string;
  readonly program: string;
  /** By the title of the row. */
  readonly times: Map<string, number[]>;
  readonly memory: Map<string, number[]>;
}

function note(rows: Map<string, number[]>, row: string, value: number): void {
  rows.set(row, [...rows.get(row) ?? [], value]);
}

class Agent implements AsyncDisposable {
  readonly address = `127.0.0.1:${freePort()}`;
  readonly process: SerfProcess;

  constructor(readonly side: Side) {
    const args = [...AGENT, `-rpc-addr=${this.address}`];
    this.process = new SerfProcess(args, { program: [side.program] });
  }

  /** @param field of /proc/PID/status */
  noteMemory(row: string, field: string): void {
    const status = Deno.readTextFileSync(`/proc/${this.process.pid}/status`);
    const [, kb] = new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status) ?? [];
    note(this.side.memory, row, Number(kb) / 1_024);
  }

  async sendEvents(): Promise<void> {
    using client = await RpcClient.connect({ address: this.address });
    for (let i = 0; i < EVENTS; i++) {
      await client.userEvent("e", `${i}`.padStart(PAYLOAD_BYTES, "0"));
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.process.kill();
  }
}

/** The processor time of the start of an agent, ms. */
function startMs(program: string): Promise<number> {
  return processorMs([program, ...AGENT, "-rpc-addr=127.0.0.1:0"], READY);
}

async function measureRound(sides: readonly Side[]): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const agents = sides.map((side) => stack.use(new Agent(side)));
  for (const { process } of agents) await process.ready();
  const settleAndMeasure = async (when: string) => {
    await pause(IDLE_MS);
    for (const agent of agents) {
      agent.noteMemory(`${when}: resident`, "VmRSS");
      agent.noteMemory(`${when}: anonymous`, "RssAnon");
    }
  };
  await settleAndMeasure("idle");
  await Promise.all(agents.map((agent) => agent.sendEvents()));
  await settleAndMeasure("after 10,000 events");
  for (const agent of agents) agent.noteMemory("peak: resident", "VmHWM");
  for (let i = 0; i < STARTS_PER_ROUND; i++) {
    for (const { side: { program, times }, address } of agents) {
      note(times, "start of an agent", await startMs(program));
      const members = [program, "members", `-rpc-addr=${address}`];
      note(times, "serf members", await processorMs(members));
    }
  }
}

/** A copy of the script of the unpacked program, with the right to read its files later. */
function readingOnDemand(script: string): string {
  const path = `${script}-on-demand`;
  const text = Deno.readTextFileSync(script).split("\n")
    .filter((line) => !line.includes(ALL_FILES)).join("\n")
    .replace("'--allow-read'", `'--allow-read=/,${dirname(script)}/program'`);
  Deno.writeTextFileSync(path, text, { mode: 0o755 });
  return path;
}

async function buildSides(scratch: string): Promise<Side[]> {
  using builder = new Builder(console.error);
  await builder.build(`${scratch}/serf`, "self-extracting");
  const unpacked = await builder.buildUnpacked(`${scratch}/unpacked`);
  const programs: [string, string][] = [
    ["self-extracting", `${scratch}/serf`],
    ["unpacked", unpacked],
    ["unpacked, files read on demand", readingOnDemand(unpacked)],
  ];
  const given = Deno.args[1];
  if (given !== undefined) programs.push([given, given]);
  return programs.map(([title, program]) => (
    { title, program, times: new Map(), memory: new Map() }
  ));
}

function report(sides: readonly Side[]): void {
  const mean = (all: readonly number[]) =>
    all.reduce((sum, each) => sum + each) / all.length;
  const rowsOf = (
    kind: "times" | "memory",
    unit: string,
    middle: typeof mean,
  ) =>
    [...sides[0]?.[kind].keys() ?? []].map((row) => {
      const [first = NaN, ...others] = sides.map((side) =>
        middle(side[kind].get(row) ?? [])
      );
      const cell = (value: number) => `${value.toFixed(1)} ${unit}`;
      const share = (value: number) => (100 * value / first).toFixed(0);
      return [
        row,
        cell(first),
        ...others.map((value) => `${cell(value)} (${share(value)} %)`),
      ];
    });
  print([
    ["", ...sides.map(({ title }) => title)],
    ...rowsOf("memory", "MB", median),
    ...rowsOf("times", "ms", mean),
  ]);
}

const rounds = Number(Deno.args[0] ?? ROUNDS_DEFAULT);
const scratch = Deno.makeTempDirSync();
Deno.env.set("SERF_CACHE_DIR", `${scratch}/cache`);
try {
  const sides = await buildSides(scratch);
  // The first starts unpack the file, and fill its cache of compiled code.
  for (const { program } of [...sides, ...sides]) {
    await startMs(program);
    await processorMs([program, "members", "-h"]);
  }
  for (let round = 0; round < rounds; round++) await measureRound(sides);
  report(sides);
} finally {
  Deno.removeSync(scratch, { recursive: true });
}
