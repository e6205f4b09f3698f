/**
 * One measured agent: its process, what it logs, and a connection to its RPC port.
 *
 * Changes of members are read from the agent's log, which has a line as soon as Serf
 * knows; event streams coalesce them, and report them up to seconds later. User events and
 * queries are read from RPC streams.
 */

import { RpcClient } from "../../../lib/api/rpc_client.ts";
import { MsgpackText } from "../../../lib/wire/msgpack_value.ts";
import { SerfProcess } from "../../../test/tools/process.ts";
import { run } from "../../../test/tools/run.ts";

export const GOSSIP_PORT = 17_946;
const RPC_PORT = 17_373;

/** What the log of an agent says of a member. */
export type Change = "Join" | "Leave" | "Failed" | "Unreachable";

/** Where reports go; times are those of `performance.now()`. */
export interface Listener {
  onChange(agent: Agent, change: Change, member: string, nowMs: number): void;
  onUserEvent(agent: Agent, name: string, nowMs: number): void;
}

export interface AgentOptions {
  /** Words of the command line before `agent`. */
  readonly command: readonly string[];
  /** Flags beside those for names and addresses. */
  readonly flags: readonly string[];
  /** The label of its results. */
  readonly label: string;
  readonly name: string;
  /** An IPv4 address of its own. */
  readonly host: string;
}

export class Agent {
  readonly options: AgentOptions;
  readonly #listener: Listener;
  #process: SerfProcess | undefined;
  #client: RpcClient | undefined;
  /** Whether `openViews` was called since the process started. */
  #hasViews = false;

  constructor(options: AgentOptions, listener: Listener) {
    this.options = options;
    this.#listener = listener;
  }

  get name(): string {
    return this.options.name;
  }

  get label(): string {
    return this.options.label;
  }

  /** Where it gossips. */
  get address(): string {
    return `${this.options.host}:${GOSSIP_PORT}`;
  }

  get #rpcAddress(): string {
    return `${this.options.host}:${RPC_PORT}`;
  }

  get pid(): number {
    if (this.#process === undefined) {
      throw new Error(`${this.name} does not run`);
    }
    return this.#process.pid;
  }

  get client(): RpcClient {
    if (this.#client === undefined) throw new Error(`${this.name} has no RPC`);
    return this.#client;
  }

  /**
   * Starts the process and waits until its RPC port has answered.
   *
   * @param join the address of a member
   * @returns the time that took, ms
   * @throws {Error} with its last lines when it ends or takes too long
   */
  async start(join?: string): Promise<number> {
    const startMs = performance.now();
    await this.spawn(join).says("Serf agent running!");
    return await this.connect() - startMs;
  }

  /** Starts the process, and waits for nothing. */
  spawn(join?: string): SerfProcess {
    const { command, flags, name } = this.options;
    this.#process = new SerfProcess([
      "agent",
      `-node=${name}`,
      `-bind=${this.address}`,
      `-rpc-addr=${this.#rpcAddress}`,
      ...(join === undefined ? [] : [`-join=${join}`]),
      ...flags,
    ], { program: command, onLine: (line) => this.#onLine(line) });
    this.#hasViews = false;
    return this.#process;
  }

  /**
   * Connects to its RPC port, and subscribes to user events.
   *
   * @returns the instant at which the port has answered, ms
   */
  async connect(): Promise<number> {
    this.#client = await RpcClient.connect({ address: this.#rpcAddress });
    const answeredMs = performance.now();
    await this.#client.stream("user", (record) => {
      const field = record instanceof Map ? record.get("Name") : undefined;
      const event = field instanceof MsgpackText ? field.toString() : "";
      this.#listener.onUserEvent(this, event, performance.now());
    });
    return answeredMs;
  }

  /**
   * Makes it keep views, as the agent beside a load balancer does; `serf why` opens the first one.
   * HashiCorp's program has neither views nor that command, so the exit code does not matter.
   */
  async openViews(): Promise<void> {
    if (this.#hasViews) return;
    this.#hasViews = true;
    const { command, name } = this.options;
    await run([...command, "why", `-rpc-addr=${this.#rpcAddress}`, name], {
      cwd: Deno.cwd(),
    });
  }

  /** Stops the process where it is; `kill` still ends it. */
  freeze(): void {
    this.#process?.signal("SIGSTOP");
  }

  /** Ends it without warning, and waits until it is gone. */
  async kill(): Promise<void> {
    this.#process?.signal("SIGKILL");
    await this.ended();
  }

  /** Waits until the process has ended. */
  async ended(): Promise<void> {
    await this.#process?.exited;
    this.#client?.close();
    this.#client = undefined;
    this.#process = undefined;
  }

  #onLine(line: string): void {
    const said = readChange(line);
    if (said === undefined) return;
    this.#listener.onChange(this, said.change, said.member, performance.now());
  }
}

/** Reads a line such as `... [INFO] serf: EventMemberFailed: n3 127.0.0.3`. */
export function readChange(
  line: string,
): { readonly change: Change; readonly member: string } | undefined {
  if (line.includes(" is unreachable: ")) {
    const [, member] = /memberlist: (\S+) is unreachable: /.exec(line) ?? [];
    return member === undefined ? undefined : { change: "Unreachable", member };
  }
  // Most lines are of another kind, and a search for a fixed text is fast.
  if (!line.includes("serf: EventMember")) return undefined;
  const [, change, member = ""] =
    /serf: EventMember(Join|Leave|Failed): (\S+)/.exec(line) ?? [];
  return change === undefined
    ? undefined
    : { change: change as Change, member };
}
