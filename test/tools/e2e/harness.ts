/**
 * Clusters of real agents for the whole-program tests.
 *
 * A `Cluster` starts agents of either kind on loopback addresses, watches them,
 * and removes all traces of them when it is disposed, also after a failure.
 * Only here does real time pass. A test waits for a condition with a deadline
 * (`eventually`), never for a duration. If the condition does not become true,
 * the failure shows the output of every agent.
 */

import { dirname } from "node:path";
import { SerfProcess } from "../process.ts";
import { lacks, type ProgramName } from "../programs.ts";
import { ROOT } from "../run.ts";
import { removeBusyFolder } from "../folder.ts";
import { untilTrue } from "../until.ts";
import { untangled, wholeLines } from "./console_text.ts";
import { type FreeAddress, PortSource } from "./ports.ts";
import {
  type CliOptions,
  type CliResult,
  type Kind,
  requireHashicorp,
  runCli,
} from "./programs.ts";
import { type EventRecord, type RpcMember, RpcProbe } from "./rpc_probe.ts";

export { type Kind, KINDS, requireHashicorp, runCli } from "./programs.ts";
export type { CliOptions, CliResult } from "./programs.ts";

/**
 * Gossip may miss a node; what it missed comes with the next exchange of state. Every
 * node begins one within 60 s of its start, and then every 30 s (with the LAN profile),
 * and the first may be with another node that lacks the same, or has just died.
 */
const EVENTUALLY_DEADLINE_MS = 120_000;
/** How often an agent that had bad luck at its start is started again. */
const RESTARTS_MAX = 5;
/** With the profile `local`, both kinds give up a join after a second. */
const LATE_JOIN = /Failed to join .*: i\/o timeout/;
/** On some machines, outgoing connections use the ports of the tests, too. */
const TAKEN_PORT = /address already in use/i;
/** Of each agent's output, this much of the end is shown on failure. */
const DUMP_CHARACTERS = 6_000;

export interface AgentOptions {
  readonly kind: Kind;
  readonly name: string;
  readonly tags?: Record<string, string>;
  /** base64 of 16, 24 or 32 bytes. */
  readonly encrypt?: string | undefined;
  readonly logLevel?: string;
  readonly rpcAuth?: string | undefined;
  /** The test has put the token into a configuration file. */
  readonly isTokenInFile?: boolean;
  readonly profile?: "lan" | "wan" | "local";
  /** Gossip addresses to join at start. */
  readonly join?: readonly string[];
  /** Loopback address to bind. */
  readonly host?: string;
  readonly extraArgs?: readonly string[];
  /** Variables of its environment, on top of ours. */
  readonly env?: Record<string, string>;
}

/** One agent process and where it listens. */
export class Agent {
  readonly process: SerfProcess;
  /** Kept open, since every new connection leaves a line in the agent's log. */
  #rpc: RpcProbe | undefined;
  /** What it had printed when `output` was last asked for, and the answer. */
  #read = { stdout: "", output: "" };

  constructor(
    readonly options: AgentOptions,
    readonly gossip: FreeAddress,
    readonly rpc: FreeAddress,
    configFile: string | undefined,
  ) {
    const {
      kind,
      name,
      tags = {},
      encrypt,
      logLevel = "debug",
      rpcAuth,
      isTokenInFile,
      profile,
    } = options;
    this.process = new SerfProcess([
      "agent",
      `-node=${name}`,
      `-bind=${gossip.text}`,
      `-rpc-addr=${rpc.text}`,
      `-log-level=${logLevel}`,
      ...Object.entries(tags).flatMap((
        [key, value],
      ) => ["-tag", `${key}=${value}`]),
      ...(encrypt === undefined ? [] : [`-encrypt=${encrypt}`]),
      ...(profile === undefined ? [] : [`-profile=${profile}`]),
      ...(rpcAuth === undefined || kind === "hashicorp" || isTokenInFile
        ? []
        : [`-rpc-auth=${rpcAuth}`]),
      ...(configFile === undefined ? [] : [`-config-file=${configFile}`]),
      ...(options.join ?? []).flatMap((address) => ["-join", address]),
      ...(options.extraArgs ?? []),
    ], { program: kind, cwd: ROOT, env: options.env ?? {} });
  }

  get kind(): Kind {
    return this.options.kind;
  }

  get name(): string {
    return this.options.name;
  }

  /** The whole lines that it printed on standard output so far. */
  get output(): string {
    const { stdout, isOver } = this.process;
    if (stdout !== this.#read.stdout) {
      const output = this.kind === "ours" ? stdout : untangled(stdout);
      this.#read = { stdout, output };
    }
    const { output } = this.#read;
    return isOver ? output : wholeLines(output);
  }

  /** Flags by which a command reaches this agent. */
  get rpcFlags(): string[] {
    const { rpcAuth } = this.options;
    return [
      `-rpc-addr=${this.rpc.text}`,
      ...(rpcAuth === undefined ? [] : [`-rpc-auth=${rpcAuth}`]),
    ];
  }

  signal(signal: Deno.Signal): void {
    this.process.signal(signal);
  }

  /** Opens an RPC connection that shares no code with the program. */
  openRpc(): Promise<RpcProbe> {
    return RpcProbe.open({
      host: this.rpc.host,
      port: this.rpc.port,
      token: this.options.rpcAuth,
    });
  }

  /** Its members, by name. */
  async members(): Promise<Map<string, RpcMember>> {
    const rpc = this.#rpc ??= await this.openRpc();
    try {
      const members = await rpc.members();
      return new Map(members.map((member) => [member.Name, member]));
    } catch (error) {
      await this.closeRpc();
      throw error;
    }
  }

  /** Closes the connection behind `members`, if there is one. */
  async closeRpc(): Promise<void> {
    const rpc = this.#rpc;
    this.#rpc = undefined;
    await rpc?.[Symbol.asyncDispose]();
  }

  /** Runs `serf COMMAND` of the given kind against this agent. */
  command(
    kind: Kind,
    command: string,
    args: readonly string[] = [],
    options: CliOptions = {},
  ): Promise<CliResult> {
    return runCli(kind, [command, ...this.rpcFlags, ...args], options);
  }

  /** As `command`, failing unless it exits with 0; returns standard output. */
  async succeed(
    kind: Kind,
    command: string,
    args: readonly string[] = [],
  ): Promise<string> {
    const result = await this.command(kind, command, args);
    // Many tests send commands to a single agent.
    const complaints = result.stderr
      .replace(/^Warning: the agent knows no other live member.*\n/m, "");
    if (result.code !== 0 || complaints !== "") {
      throw new Error(
        `${kind} 'serf ${command} ${
          args.join(" ")
        }' against ${this.name} (${this.kind}) ` +
          `exited with ${result.code}:\n${result.stdout}${result.stderr}`,
      );
    }
    return result.stdout;
  }
}

/** Watches one agent's event stream. */
export class EventLog implements AsyncDisposable {
  readonly records: EventRecord[] = [];
  #rpc: RpcProbe;

  private constructor(readonly agent: Agent, rpc: RpcProbe) {
    this.#rpc = rpc;
  }

  static async open(agent: Agent, filter: string): Promise<EventLog> {
    const log = new EventLog(agent, await agent.openRpc());
    await log.#rpc.stream(filter, (record) => log.records.push(record));
    return log;
  }

  /** The user events, of that name if one is given. */
  userEvents(name?: string): EventRecord[] {
    return this.records.filter((record) =>
      record.Event === "user" && (name === undefined || record.Name === name)
    );
  }

  /** The events about a member, in order, without `member-`. */
  memberEvents(name: string): string[] {
    return this.records
      .filter((record) =>
        record.Members?.some((member) => member.Name === name)
      )
      .map((record) => record.Event.replace("member-", ""));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#rpc[Symbol.asyncDispose]();
  }
}

export class Cluster implements AsyncDisposable {
  /** Every agent ever started here, the ended ones too. */
  readonly agents: Agent[] = [];
  #ports = new PortSource();
  #directory: string | undefined;
  #logs: EventLog[] = [];

  /** Reserves an address without starting anything there. */
  takeAddress(host = "127.0.0.1"): FreeAddress {
    return this.#ports.take(host);
  }

  /** Starts an agent without waiting for it. */
  launch(
    options: AgentOptions,
    at?: { gossip: FreeAddress; rpc: FreeAddress },
  ): Agent {
    const host = options.host ?? "127.0.0.1";
    const agent = new Agent(
      options,
      at?.gossip ?? this.#ports.take(host),
      at?.rpc ?? this.#ports.take(host),
      // HashiCorp's agent takes the token from a file alone.
      options.rpcAuth === undefined || options.kind === "ours" ||
        options.isTokenInFile
        ? undefined
        : this.writeFile(
          `${options.name}.json`,
          JSON.stringify({ rpc_auth: options.rpcAuth }),
        ),
    );
    this.agents.push(agent);
    return agent;
  }

  /**
   * Starts an agent and waits until it has started (and joined, if requested).
   */
  async start(
    options: AgentOptions,
    at?: { gossip: FreeAddress; rpc: FreeAddress },
  ): Promise<Agent> {
    for (let restarts = 0;; restarts++) {
      const agent = this.launch(options, at);
      try {
        await agent.process.ready();
        return agent;
      } catch (cause) {
        const isBadLuck = agent.process.isOver &&
          (LATE_JOIN.test(agent.output) || TAKEN_PORT.test(agent.output));
        if (!isBadLuck || restarts === RESTARTS_MAX) {
          const message =
            `${agent.name} (${agent.kind}) did not start\n${this.dump()}`;
          throw new Error(message, { cause });
        }
      }
      this.agents.splice(this.agents.indexOf(agent), 1);
      // Members may know it by that address already.
      if (LATE_JOIN.test(agent.output)) at = agent;
    }
  }

  /** Starts the agent again at its old addresses, with some options changed. */
  async restart(
    agent: Agent,
    changes: Partial<AgentOptions> = {},
  ): Promise<Agent> {
    await agent.process.kill();
    return this.start({ ...agent.options, ...changes }, agent);
  }

  /** Opens an event stream that is closed together with the cluster. */
  async watch(agent: Agent, filter: string): Promise<EventLog> {
    const log = await EventLog.open(agent, filter);
    this.#logs.push(log);
    return log;
  }

  /**
   * Writes a file into a temporary directory of this cluster; returns its path.
   */
  writeFile(name: string, text: string): string {
    this.#directory ??= Deno.makeTempDirSync({ prefix: "serf_e2e_" });
    const path = `${this.#directory}/${name}`;
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeTextFileSync(path, text);
    return path;
  }

  /**
   * Waits until an agent has printed something. What is held back during its
   * start, and what it logs while it answers a command, is read a moment later.
   */
  async prints(
    agent: Agent,
    what: string | RegExp,
    deadlineMs = EVENTUALLY_DEADLINE_MS,
  ): Promise<void> {
    await this.eventually(
      `${agent.name} (${agent.kind}) prints ${what}`,
      () =>
        typeof what === "string"
          ? agent.output.includes(what)
          : what.test(agent.output),
      deadlineMs,
    );
  }

  /** Waits until the agent's process has ended. */
  async exitOf(
    agent: Agent,
    deadlineMs = EVENTUALLY_DEADLINE_MS,
  ): Promise<Deno.CommandStatus> {
    await this.eventually(
      `${agent.name} (${agent.kind}) ends`,
      () => agent.process.isOver,
      deadlineMs,
    );
    return agent.process.exited;
  }

  /**
   * Waits until `check` returns true; an exception counts as "not yet".
   *
   * @param description what must come true, as a statement
   * @param check returns true, or anything else, which the failure will show
   * @throws {Error} after `withinMs`, with the last answer of `check` and the
   * output of every agent
   */
  eventually(
    description: string,
    check: () => unknown,
    withinMs = EVENTUALLY_DEADLINE_MS,
  ): Promise<void> {
    return untilTrue(description, check, {
      withinMs,
      explain: () => this.dump(),
    });
  }

  /** The output of the agents, for failure messages. */
  dump(): string {
    return this.agents.map((agent) => {
      const { status, pid, stderr } = agent.process;
      const state = status === undefined
        ? "running"
        : `exited ${status.code} ${status.signal ?? ""}`;
      return [
        `--- ${agent.name} (${agent.kind}) pid ${pid} gossip ${agent.gossip.text} ` +
        `rpc ${agent.rpc.text}: ${state}`,
        tail(agent.output),
        ...(stderr === "" ? [] : ["--- its stderr", tail(stderr)]),
      ].join("\n");
    }).join("\n");
  }

  /** Kills every agent and waits for its end; removes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#logs.map((log) => log[Symbol.asyncDispose]()));
    await Promise.all(this.agents.map(async (agent) => {
      await agent.closeRpc();
      await agent.process.kill();
    }));
    this.#ports[Symbol.dispose]();
    const directory = this.#directory;
    if (directory === undefined) return;
    // A handler script outlives its agent, and may still write a file there.
    await removeBusyFolder(directory);
  }
}

/**
 * Runs one named step; a failure ends the test, later steps need its outcome.
 */
export type Step = (
  name: string,
  body: () => void | Promise<void>,
) => Promise<void>;

export interface TestOptions {
  readonly ignore?: boolean;
  /** Programs without which the test is ignored. */
  readonly needs?: readonly ProgramName[];
}

/**
 * Registers a test; one that needs serf fails where that is not HashiCorp's.
 */
export function testProgram(
  name: string,
  body: (t: Deno.TestContext) => Promise<void>,
  { ignore = false, needs = [] }: TestOptions = {},
): void {
  Deno.test({ name, ignore: ignore || lacks(...needs) }, async (t) => {
    if (needs.includes("serf")) await requireHashicorp();
    await body(t);
  });
}

/**
 * Registers a test that has a cluster of its own and goes in steps. A failure
 * comes with the output of all agents, and no process outlives the test.
 */
export function testCluster(
  name: string,
  body: (cluster: Cluster, step: Step) => Promise<void>,
  options: TestOptions = {},
): void {
  testProgram(name, async (t) => {
    await using cluster = new Cluster();
    const explained = async (run: () => void | Promise<void>) => {
      try {
        await run();
      } catch (error) {
        if (error instanceof Error && !error.message.includes("\n--- ")) {
          error.message += `\n${cluster.dump()}`;
        }
        throw error;
      }
    };
    const step: Step = async (stepName, run) => {
      const isDone = await t.step(stepName, () => explained(run));
      if (!isDone) {
        throw new Error(`Stopped after the failed step "${stepName}"`);
      }
    };
    await explained(() => body(cluster, step));
  }, options);
}

/**
 * Whether this machine has the IPv6 loopback address; some containers do not.
 */
export function hasIpv6(): boolean {
  try {
    Deno.listen({ hostname: "::1", port: 0 }).close();
    return true;
  } catch {
    return false;
  }
}

/** A random key of so many bytes, in base64, as `-encrypt` wants it. */
export function randomKey(bytes: 16 | 24 | 32): string {
  return crypto.getRandomValues(new Uint8Array(bytes)).toBase64();
}

/** The end of an output, without the lines that our own polling causes. */
function tail(output: string): string {
  const text = output.replaceAll(/^.*agent\.ipc: Accepted client.*\n/gm, "");
  return text.length <= DUMP_CHARACTERS
    ? text
    : `...${text.slice(-DUMP_CHARACTERS)}`;
}
