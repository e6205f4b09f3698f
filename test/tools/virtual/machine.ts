/**
 * Virtual machines, on which the unchanged `serf` program runs in virtual time.
 *
 * A run depends on the seed alone. Computing takes no time, so these machines show which things
 * happen and in which order, but not what an overloaded machine does. Other programs, such as
 * handlers and checks, are functions.
 */

import { Random } from "../../../lib/kit/random.ts";
import { SET_PATH } from "../../../lib/process/process_table.ts";
import { VirtualDisk } from "./disk.ts";
import { systemError } from "./errors.ts";
import { OBSERVER_IP, VirtualNetwork } from "./network.ts";
import { VirtualProcess } from "./process.ts";
import type { Release } from "./release.ts";
import { globalsOf, type Invocation, socketsOf } from "./runtime.ts";
import { Scheduler } from "./scheduler.ts";

/** The time of day at which each run begins. */
const EPOCH_MS = Date.UTC(2030, 0, 1);
/** How long `serf` and other programs take to start, ms. */
const START_MS = { serf: 60, program: 3 } as const;

/** A run of a program. */
export interface ProgramCall {
  /** The words of its command line after its name. */
  readonly args: readonly string[];
  /** The variables that its parent has added. */
  readonly env: Readonly<Record<string, string>>;
  /** All of its standard input. */
  readonly input: string;
  /** Lets time pass. It never resolves if the program is killed meanwhile. */
  pause(ms: number): Promise<void>;
}

export interface ProgramResult {
  readonly code: number;
  readonly output?: string;
}

export type Program = (
  call: ProgramCall,
) => ProgramResult | Promise<ProgramResult>;

/** The uptimes at which a count of milliseconds no longer fits into 32 bits: 25 and 50 days. */
const OVERFLOWS_MS = [2 ** 31, 2 ** 32];
/** An old process reaches its overflow within this time. */
const OVERFLOW_WITHIN_MS = 90_000;

/**
 * Returns a source for `nextUptimeMs`. A third of the processes are new, and the others are about
 * to reach an overflow. It has its own random numbers, so those of the system stay the same.
 */
export function randomUptimes(seed: number): () => number {
  const random = new Random(seed);
  return () => {
    const index = Math.floor(random.fraction() * (OVERFLOWS_MS.length + 1));
    const overflowMs = OVERFLOWS_MS[index];
    if (overflowMs === undefined) return 0;
    return overflowMs - Math.ceil(random.fraction() * OVERFLOW_WITHIN_MS);
  };
}

/** Machines on one network, with one clock. */
export class VirtualSystem {
  readonly scheduler: Scheduler = new Scheduler();
  readonly random: Random;
  readonly network: VirtualNetwork;
  /** Sockets for the test itself, which no cut affects. */
  readonly observer: ReturnType<typeof socketsOf>;
  /** Returns the value with which the monotonic clock of a new process begins. */
  nextUptimeMs: () => number = () => 0;
  #pid = 100;

  constructor(seed: number) {
    this.random = new Random(seed);
    this.network = new VirtualNetwork(this.scheduler, this.random);
    this.observer = socketsOf(
      { ip: OBSERVER_IP, system: this },
      this.newProcess(),
    );
  }

  newProcess(): VirtualProcess {
    return new VirtualProcess(++this.#pid, this.scheduler);
  }
}

export class VirtualMachine {
  readonly disk: VirtualDisk = new VirtualDisk();
  /** The installed programs, by name. A shell script may only be the call of one, with words. */
  readonly programs: Map<string, Program> = new Map();
  /** The processes that run, by their ids. */
  readonly processes: Map<number, VirtualProcess> = new Map();
  /** How far its wall clock is ahead. */
  clockErrorMs = 0;
  readonly #runningPrograms = new Set<VirtualProcess>();

  constructor(
    readonly system: VirtualSystem,
    readonly name: string,
    readonly ip: string,
  ) {
    this.disk.mkdir("/tmp");
    // The tools that the agent itself uses. Files have no ACLs, and programs no children.
    this.programs.set("cp", () => ({ code: 0 }));
    // The script that lists the processes is known by its first word.
    this.programs.set(`${SET_PATH};`, () => {
      const records = [...this.processes.keys()].map((pid) =>
        `${pid} (program) S 1 ${pid} ${pid}${" 0".repeat(46)}\n`
      );
      return { code: 0, output: `2 2 (sh)\n${records.join("")}` };
    });
  }

  get wallMs(): number {
    const { nowMs } = this.system.scheduler;
    return Math.floor(EPOCH_MS + nowMs + this.clockErrorMs);
  }

  /** Returns a process that runs no code, but can own sockets. */
  newProcess(): VirtualProcess {
    const process = this.system.newProcess();
    this.processes.set(process.pid, process);
    process.resources.add({ close: () => this.processes.delete(process.pid) });
    return process;
  }

  startSerf(
    release: Release,
    args: readonly string[],
    env: Invocation["env"] = {},
    columns?: number,
  ): VirtualProcess {
    const process = this.newProcess();
    process.after(
      START_MS.serf,
      () => release.start(globalsOf(this, process, { args, env, columns })),
    );
    return process;
  }

  /** @throws {Deno.errors.NotFound} if the program is not installed */
  startProgram(
    { args: line, env }: Invocation,
    input: Promise<string>,
  ): VirtualProcess {
    const [name = "", ...args] = line[0] === "/bin/sh"
      ? (line[2] ?? "").replace("exec 2>&1;", "").split(" ")
      : line;
    const program = this.programs.get(name);
    if (program === undefined) throw systemError("ENOENT");
    const process = this.newProcess();
    this.#runningPrograms.add(process);
    process.resources.add({
      close: () => this.#runningPrograms.delete(process),
    });
    const pause = (ms: number) => process.pause(ms);
    const run = async () => {
      const call = { args, env, pause, input: await input };
      await pause(START_MS.program);
      const { code, output = "" } = await program(call);
      process.stdout = output;
      process.exit(code);
    };
    run().catch((error) => process.crash(error));
    return process;
  }

  /** Kills all programs but `serf`. */
  killPrograms(): void {
    for (const process of this.#runningPrograms) process.signal("SIGKILL");
  }
}
