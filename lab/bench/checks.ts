/**
 * What do ten checks cost, beside a shell script that does the same?
 *
 *     deno task compile && deno run -A lab/bench/checks.ts
 *
 * Three agents and the script run side by side for a minute, so that a noisy machine
 * affects all alike. Each check asks a local web server every 5 s. Processor time is that
 * of the agent with checks less that of the one without; the script's has its processes.
 * An idle agent may show more memory than a busy one: it has had no reason yet
 * to give back what its start has left.
 */

import { join } from "node:path";
import {
  freePort,
  memoryOf,
  pause,
  print,
  waitForOutput,
} from "./footprint.ts";

const EXECUTABLE = join(import.meta.dirname ?? "", "../../dist/serf");
const CHECKS = 10;
const SETTLE_MS = 8_000;
const MEASURE_MS = 60_000;

/** Processor time of all threads of a process, ms. */
function cpuMsOf(pid: number): number {
  let ns = 0;
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    const path = `/proc/${pid}/task/${name}/schedstat`;
    try {
      ns += Number(Deno.readTextFileSync(path).split(" ")[0]);
    } catch (error) {
      // It has just ended.
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
  return ns / 1e6;
}

/** Processor time of the ended children of a process, ms. */
function childrenMsOf(pid: number): number {
  const stat = Deno.readTextFileSync(`/proc/${pid}/stat`);
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[13]) + Number(fields[14])) * 10;
}

async function startAgent(
  folder: string,
  name: string,
  checks: readonly object[],
): Promise<Deno.ChildProcess> {
  const file = `${folder}/${name}.json`;
  Deno.writeTextFileSync(file, JSON.stringify({ checks }));
  const child = new Deno.Command(EXECUTABLE, {
    args: [
      "agent",
      `-node=${name}`,
      `-config-file=${file}`,
      `-bind=127.0.0.1:${freePort()}`,
      `-rpc-addr=127.0.0.1:${freePort()}`,
    ],
    stdout: "piped",
    stderr: "null",
  }).spawn();
  await waitForOutput(child, "Log data will now stream in");
  return child;
}

async function main(): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "serf_bench_" });
  const server = Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    onListen() {},
  }, () => new Response("all is well"));
  const url = `http://127.0.0.1:${server.addr.port}/health`;
  const names = Array.from({ length: CHECKS }, (_, i) => `c${i}`);
  const checksOf = (fields: object) =>
    names.map((name) => ({ name, interval: "5s", ...fields }));
  const agents = {
    none: await startAgent(folder, "none", []),
    http: await startAgent(folder, "http", checksOf({ http: url })),
    exec: await startAgent(folder, "exec", checksOf({ exec: ["true"] })),
  };
  const loop = new Deno.Command("sh", {
    args: [
      "-c",
      `while :; do for i in ${names.join(" ")}; do
        curl -fsS -m 5 -o /dev/null ${url} || echo "$i fails"
      done; sleep 5; done`,
    ],
  }).spawn();
  await pause(SETTLE_MS);
  const read = () => ({
    ...Object.fromEntries(
      Object.entries(agents).map(([name, { pid }]) => [name, cpuMsOf(pid)]),
    ),
    loop: childrenMsOf(loop.pid),
  } as Record<keyof typeof agents | "loop", number>);
  const before = read();
  await pause(MEASURE_MS);
  const after = read();
  const spent = (name: keyof typeof before) => after[name] - before[name];
  const runs = CHECKS * MEASURE_MS / 5_000;
  const row = (what: string, cpuMs: number, pid?: number) => [
    what,
    `${cpuMs.toFixed(0)} ms a minute`,
    `${(cpuMs / runs).toFixed(2)} ms a run`,
    pid === undefined ? "" : `${memoryOf(pid).privateMb.toFixed(0)} MB`,
  ];
  const agentRow = (what: string, name: keyof typeof agents) =>
    row(what, spent(name) - spent("none"), agents[name].pid);
  print([
    ["Ten checks, each every 5 s", "Processor time", "", "Private memory"],
    agentRow("none", "none"),
    agentRow("HTTP", "http"),
    agentRow("a program (`true`)", "exec"),
    row("shell loop with curl", spent("loop")),
  ]);
  for (const child of [...Object.values(agents), loop]) {
    child.kill("SIGKILL");
    await child.status;
  }
  await server.shutdown();
  await Deno.remove(folder, { recursive: true });
}

if (import.meta.main) await main();
