/**
 * A machine of a situation: its place in the network, its agent, and the runs of its handler.
 *
 * The name says where it belongs: `a2` is the second machine of the cluster `a`, at
 * 10.63.0.2, and `b1` the first of the cluster `b`, at 10.63.0.11. Its files in the directory of
 * the run begin with that name.
 */

import assert from "node:assert/strict";
import { formatEndpoint } from "../../../lib/kit/address.ts";
import type { Namespace } from "../../../test/tools/network/namespace.ts";
import type { Network } from "../../../test/tools/network/network.ts";
import type { SerfProcess } from "../../../test/tools/process.ts";
import type { Outcome } from "../../../test/tools/run.ts";
import { comesTrue } from "../../../test/tools/until.ts";

/** Until an agent answers, on a machine that is busy with something else. */
const START_MS_MAX = 60_000;
/** A report of a failure this soon after a start is about the previous process. */
const RESTART_GRACE_MS = 2_000;
/** Both programs try seeds and failed members this often, instead of every 30 s. */
const SHORT_TIMERS = { retry_interval: "1s", reconnect_interval: "2s" };

/** A command line, program first. */
export type Command = readonly string[];

/** A member as `serf members -format=json` prints it. */
export interface ListedMember {
  readonly name: string;
  readonly addr: string;
  readonly status: string;
  readonly tags: Readonly<Record<string, string>>;
}

export interface MachineOptions {
  readonly network: Network;
  readonly program: Command;
  /** HashiCorp's program, which reads the member lists of all agents. */
  readonly client: Command;
  /** Called for each line that the agent prints. */
  readonly onLine: (line: string) => void;
}

export const SUBNET = "10.63.0";

export function ipOf(host: number): string {
  return `${SUBNET}.${host}`;
}

export class Machine {
  readonly cluster: string;
  readonly namespace: Namespace;
  /** The address at which the others should list it. */
  ip: string;
  /** The port at which they should list it. Another one also needs a flag. */
  port = 7946;
  /** The name of its member. */
  node: string;
  /** What is run as `serf`. */
  program: Command;
  /** The content of its configuration file, from the next start. */
  settings: Record<string, unknown> = {};
  /** Whether the situation expects it to be a member. It does from `start` to `stop`. */
  isMember = false;
  /** All that its agents have printed. */
  readonly lines: string[] = [];
  readonly #options: MachineOptions;
  #agent: SerfProcess | undefined;
  #flags: readonly string[] = [];
  #upSinceMs = Infinity;

  constructor(readonly name: string, options: MachineOptions) {
    this.cluster = name.charAt(0);
    this.ip = ipOf(10 * "abc".indexOf(this.cluster) + Number(name.slice(1)));
    this.node = name;
    this.program = options.program;
    this.#options = options;
    this.namespace = options.network.add(name);
    Deno.writeTextFileSync(`${name}.runs`, "");
  }

  get isRunning(): boolean {
    return this.#agent !== undefined && this.#agent.status === undefined;
  }

  get hasEverStarted(): boolean {
    return this.#agent !== undefined;
  }

  /** Whether it is wrong to call it failed now. */
  get isLive(): boolean {
    return this.isMember && this.isRunning &&
      performance.now() > this.#upSinceMs + RESTART_GRACE_MS;
  }

  /** The names of the events and queries whose handler has run here, in order. */
  get runs(): string[] {
    return Deno.readTextFileSync(`${this.name}.runs`).split("\n").slice(0, -1);
  }

  /** The flag with which another agent has this one as its seed. */
  get asSeed(): string {
    return `-retry-join=${this.#address}`;
  }

  /** Whether an entry of a member list has its address. */
  isAt({ addr }: ListedMember): boolean {
    return addr === this.#address;
  }

  get #address(): string {
    return formatEndpoint(this.ip, this.port);
  }

  /**
   * Runs lines of the shell on the machine.
   *
   * @throws {AssertionError} at the first line that fails
   */
  async shell(...lines: string[]): Promise<void> {
    const { code, stderr } = await this.namespace.run([
      "sh",
      "-ec",
      lines.join("\n"),
    ]);
    assert.equal(code, 0, `${lines.join("; ")}: ${stderr}`);
  }

  /** Runs a command of its own program against its agent. */
  serf(...args: string[]): Promise<Outcome> {
    return this.namespace.run([...this.program, ...args]);
  }

  /** The member list of its agent; empty if the agent does not answer. */
  async members(): Promise<ListedMember[]> {
    const { code, stdout } = await this.namespace.run([
      ...this.#options.client,
      ...["members", "-format=json"],
    ]);
    return code === 0 ? JSON.parse(stdout).members : [];
  }

  /** Starts the agent, and waits until it answers or has ended. */
  async start(...flags: string[]): Promise<void> {
    this.launch(...flags);
    await this.untilUp();
  }

  /** Starts the agent with the flags of its last start. */
  startAgain(): Promise<void> {
    return this.start(...this.#flags);
  }

  /** Starts the agent without waiting. */
  launch(...flags: string[]): void {
    const { name } = this;
    const settings = { ...SHORT_TIMERS, ...this.settings };
    Deno.writeTextFileSync(`${name}.json`, JSON.stringify(settings));
    const runs = `${Deno.cwd()}/${name}.runs`;
    const onLine = (line: string) => {
      Deno.writeTextFileSync(`${name}.log`, `${line}\n`, { append: true });
      this.lines.push(line);
      this.#options.onLine(line);
    };
    this.#agent = this.namespace.start([
      "agent",
      `-node=${this.node}`,
      `-config-file=${name}.json`,
      `-event-handler=user,query=echo "$SERF_USER_EVENT$SERF_QUERY_NAME" | tee -a ${runs}`,
      ...flags,
    ], { program: this.program, onLine });
    this.#flags = flags;
    this.#upSinceMs = Infinity;
    this.isMember = true;
  }

  async untilUp(): Promise<void> {
    const isDone = async () =>
      !this.isRunning || (await this.members()).length > 0;
    await comesTrue(isDone, { withinMs: START_MS_MAX, everyMs: 200 });
    this.#upSinceMs = performance.now();
  }

  signal(signal: Deno.Signal): void {
    this.#agent?.signal(signal);
  }

  /** Ends the agent and waits for that. SIGINT makes it leave; SIGTERM and SIGKILL do not. */
  async stop(signal: Deno.Signal): Promise<void> {
    this.isMember = false;
    await this.#agent?.end(signal);
  }

  /** Takes the machine off the network, so that it closes no connections. */
  async switchOff(): Promise<void> {
    this.isMember = false;
    this.#options.network.unplug(this.name);
    await this.stop("SIGKILL");
  }

  addAddress(): Promise<void> {
    return this.shell(
      `ip addr add ${this.ip}/24 dev eth0`,
      `ip route replace default via ${ipOf(254)}`,
    );
  }

  removeAddress(): Promise<void> {
    return this.shell(`ip addr del ${this.ip}/24 dev eth0`);
  }

  /** Adds an interface with an address that no other machine can reach. */
  addInterface(device: string, address: string): Promise<void> {
    return this.shell(
      `ip link add ${device} up type veth peer name ${device}-p`,
      `ip link set ${device}-p up`,
      `ip addr add ${address} dev ${device}`,
    );
  }

  /** Sets the rules of its firewall, in the syntax of nftables. They do not affect loopback. */
  filter(hook: "input" | "output", ...rules: string[]): Promise<void> {
    const chain = [
      `type filter hook ${hook} priority 0`,
      `${hook === "input" ? "iifname" : "oifname"} lo accept`,
      ...rules,
    ];
    return this.shell(
      `nft 'table inet firewall { chain ${hook} { ${chain.join("; ")}; }; }'`,
    );
  }

  unfilter(): Promise<void> {
    return this.shell("nft delete table inet firewall");
  }
}
