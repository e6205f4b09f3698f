/**
 * A cluster of agents in virtual time, for tests that use `serf` as an operator does.
 *
 *     testVirtual("a query runs a handler", async (cluster) => {
 *       cluster.install("greet", (_, { name }) => ({ code: 0, output: `I am ${name}` }));
 *       const [a] = await cluster.start(["a", "b"], { event_handlers: ["query=greet"] });
 *       assert.match((await a.serf("query", "who")).stdout, /I am b/);
 *     });
 *
 * A test may wait only for this cluster, because the real event loop stands still meanwhile.
 */

import assert from "node:assert/strict";
import type { Outcome } from "../run.ts";
import type { VirtualDisk } from "./disk.ts";
import {
  type ProgramCall,
  type ProgramResult,
  VirtualMachine,
  VirtualSystem,
} from "./machine.ts";
import type { VirtualProcess } from "./process.ts";
import { loadRelease, type Release } from "./release.ts";

const CONFIG_FILE = "/etc/serf/agent.json";
const RUNTIME_DIRECTORY = "/run/serf";
/** The virtual time after which a test counts as hanging, ms. */
const TEST_MS_MAX = 7_200_000;
const UNTIL_MS_MAX = 300_000;
const LOOK_INTERVAL_MS = 50;
/** Enough for an update to reach all members of a small cluster, ms. */
const GOSSIP_MS = 2_000;
/** How many lines of each agent's log a failure shows. */
const LOG_LINES = 30;
/** The seed of a test that names none. Another seed shows which tests pass only by chance. */
const SEED = Number(Deno.env.get("VIRTUAL_SEED") ?? 1);

/** The content of a configuration file. */
export type Settings = Readonly<Record<string, unknown>>;

/** A handler, a check or another program. A number is an exit code without output. */
export type ClusterProgram = (
  call: ProgramCall,
  member: VirtualMember,
) => ProgramResult | number | Promise<ProgramResult | number>;

export type Story = (cluster: VirtualCluster) => Promise<void>;

/** @param seedCount how many seeds it runs with; several if random orders or delays could change its result */
export function testVirtual(name: string, story: Story, seedCount = 1): void {
  Deno.test(name, async () => {
    for (let i = 0; i < seedCount; i++) await runVirtual(story, SEED + i);
  });
}

/**
 * Plays a story in a new cluster. A run depends on the seed alone.
 *
 * @param commit the release of the agents; by default the checkout
 * @throws {Error} with the end of each agent's log, if the story fails or an agent crashes
 */
export async function runVirtual(
  story: Story,
  seed = SEED,
  commit?: string,
): Promise<void> {
  const system = new VirtualSystem(seed);
  const cluster = new VirtualCluster(system, await loadRelease(commit));
  try {
    await system.scheduler.run(story(cluster), TEST_MS_MAX);
    for (const { log } of cluster.members) {
      assert.doesNotMatch(log, /^error: Uncaught/m);
    }
  } catch (cause) {
    const logs = cluster.members.map(({ name, log }) =>
      `--- ${name}\n${log.split("\n").slice(-LOG_LINES).join("\n")}`
    );
    const when = `${Math.round(cluster.nowMs)} virtual ms with seed ${seed}`;
    throw new Error(`Failed after ${when}\n${logs.join("")}`, { cause });
  }
}

export class VirtualCluster {
  /** In the order in which they were added, also those whose agents have ended. */
  readonly members: VirtualMember[] = [];
  readonly #programs = new Map<string, ClusterProgram>();

  constructor(readonly system: VirtualSystem, readonly release: Release) {}

  get nowMs(): number {
    return this.system.scheduler.nowMs;
  }

  at(name: string): VirtualMember {
    return this.members.find((member) => member.name === name) ??
      assert.fail(`There is no member "${name}"`);
  }

  /** Installs or replaces a program on all machines, also on later ones. */
  install(name: string, program: ClusterProgram): void {
    this.#programs.set(name, program);
    for (const member of this.members) member.install(name, program);
  }

  /** Adds members, and waits until all agents that run have met them. */
  async start<const Names extends readonly string[]>(
    names: Names,
    settings: Settings | ((name: string) => Settings) = {},
  ): Promise<{ [Index in keyof Names]: VirtualMember }> {
    const running = () => this.members.filter(({ agent }) => !agent.status);
    for (const name of names) {
      const ip = `10.0.0.${this.members.length + 1}`;
      const member = new VirtualMember(
        this,
        new VirtualMachine(this.system, name, ip),
        {
          start_join: running().map(({ machine }) => machine.ip),
          ...(typeof settings === "function" ? settings(name) : settings),
        },
      );
      for (const entry of this.#programs) member.install(...entry);
      this.members.push(member);
      await member.ready();
    }
    await this.until(
      "all agents have met",
      () =>
        running().every(({ log }) =>
          names.every((name) => log.includes(`EventMemberJoin: ${name} `))
        ),
    );
    return names.map((name) => this.at(name)) as never;
  }

  pause(ms: number): Promise<void> {
    return this.system.scheduler.pause(ms);
  }

  /** Lets enough time pass for gossip to spread what has just happened. */
  spread(): Promise<void> {
    return this.pause(GOSSIP_MS);
  }

  /** @throws {Error} naming `what`, unless it happens within five virtual minutes */
  async until(
    what: string,
    isSo: () => boolean | Promise<boolean>,
  ): Promise<void> {
    const endMs = this.nowMs + UNTIL_MS_MAX;
    while (!await isSo()) {
      if (this.nowMs > endMs) throw new Error(`Never happened: ${what}`);
      await this.pause(LOOK_INTERVAL_MS);
    }
  }
}

/** A machine with an agent. */
export class VirtualMember {
  readonly name: string;
  readonly disk: VirtualDisk;
  /** The newest process of its agent. */
  agent: VirtualProcess;
  /** The environment of its agent from the next start on. By default it is that of systemd's unit. */
  env: Readonly<Record<string, string>> = { RUNTIME_DIRECTORY };
  #settings: Settings = {};
  #earlierLog = "";

  constructor(
    private readonly cluster: VirtualCluster,
    readonly machine: VirtualMachine,
    settings: Settings,
  ) {
    this.name = machine.name;
    this.disk = machine.disk;
    for (const path of ["/run", RUNTIME_DIRECTORY]) this.disk.mkdir(path);
    this.configure(settings);
    this.agent = this.#spawnAgent();
  }

  /** The output of all runs of its agent. */
  get log(): string {
    return this.#earlierLog + this.agent.stdout + this.agent.stderr;
  }

  /** Installs or replaces a program on this machine alone. */
  install(name: string, program: ClusterProgram): void {
    this.machine.programs.set(name, async (call) => {
      const result = await program(call, this);
      return typeof result === "number" ? { code: result } : result;
    });
  }

  /** Runs `serf ARGS` to its end. */
  serf(...args: string[]): Promise<Outcome> {
    return outcomeOf(this.spawn(...args));
  }

  /** Starts `serf ARGS`, for a test that watches its output or sends it a signal. */
  spawn(...args: string[]): VirtualProcess {
    return this.machine.startSerf(this.cluster.release, args);
  }

  /** Its own tags, as `serf info` shows them. */
  async tags(): Promise<Partial<Record<string, string>>> {
    return JSON.parse((await this.serf("info", "-format=json")).stdout).tags;
  }

  /** Replaces these settings in its file, and runs `serf reload`. */
  async reload(settings: Settings): Promise<void> {
    this.configure(settings);
    const { code, stdout, stderr } = await this.serf("reload");
    assert.equal(code, 0, stdout + stderr);
  }

  /** Ends its agent. SIGINT makes it leave, SIGKILL makes it fail, and SIGSTKFLT is for a restart. */
  async stop(signal: Deno.Signal): Promise<void> {
    this.agent.signal(signal);
    await this.agent.exited;
  }

  /** Kills its agent if it still runs, and starts it again with these settings replaced. */
  async restart(settings: Settings = {}): Promise<void> {
    await this.stop("SIGKILL");
    const others = this.cluster.members.filter(({ agent }) => !agent.status);
    const start_join = others.map(({ machine }) => machine.ip);
    this.configure({ start_join, ...settings });
    this.#earlierLog = this.log;
    this.agent = this.#spawnAgent();
    await this.ready();
  }

  /** Waits until its agent has started and joined. */
  ready(): Promise<void> {
    return this.cluster.until(`${this.name} is ready`, () => {
      assert.equal(this.agent.status, undefined, `${this.name} has ended`);
      return this.agent.stdout.includes("Log data will now stream");
    });
  }

  /** Replaces these settings in its file. */
  configure(settings: Settings): void {
    this.#settings = { ...this.#settings, ...settings };
    this.disk.writeText(CONFIG_FILE, JSON.stringify(this.#settings), 0o600);
  }

  #spawnAgent(): VirtualProcess {
    const args = ["agent", `-config-file=${CONFIG_FILE}`];
    return this.machine.startSerf(this.cluster.release, args, this.env);
  }
}

export async function outcomeOf(process: VirtualProcess): Promise<Outcome> {
  const { code } = await process.exited;
  return { code, stdout: process.stdout, stderr: process.stderr };
}
