/**
 * A small network of real agents, ours and HashiCorp's, for faults on its
 * links.
 *
 * Each agent has a machine of a `Network`. Tests ask the agents through the
 * observer's link. Faults do not affect that link, so an agent that is cut off
 * from the others can still report what it believes. The cluster is
 * encrypted and keeps snapshots. It tries failed members every 2 seconds
 * instead of 30, so that it soon finds a healed link.
 */

import assert from "node:assert/strict";
import { randomKey } from "../e2e/harness.ts";
import { type Kind, requireHashicorp } from "../e2e/programs.ts";
import { lacks, lacksAbility } from "../programs.ts";
import {
  type EventRecord,
  type RpcMember,
  RpcProbe,
} from "../e2e/rpc_probe.ts";
import { DEVICE, type Fault, faultSupport } from "../network/fault.ts";
import type { Namespace } from "../network/namespace.ts";
import { Network } from "../network/network.ts";
import type { SerfProcess } from "../process.ts";
import { commandOf } from "../serf.ts";
import { untilTrue } from "../until.ts";

const RPC_PORT = 7373;
/** Until an agent answers, on a machine that is busy with something else. */
const START_DEADLINE_MS = 90_000;

/** The five of most tests. */
export const FIVE: readonly Place[] = [
  { kind: "ours", name: "a1" },
  { kind: "ours", name: "a2" },
  { kind: "ours", name: "a3" },
  { kind: "hashicorp", name: "b1" },
  { kind: "hashicorp", name: "b2" },
];

export interface Place {
  readonly kind: Kind;
  readonly name: string;
  /** The command that starts the program, such as `unshare` with flags. */
  readonly through?: readonly string[];
  /** Whether `-bind` names the address of its machine. Most people leave that flag out. */
  readonly isBound?: boolean;
  /** Flags of this agent alone, which count more than those of all. */
  readonly args?: readonly string[];
}

/** The flag for an agent that the test must reach after its machine has got another address. */
export const RPC_EVERYWHERE = `-rpc-addr=0.0.0.0:${RPC_PORT}`;

/** One agent of the network, across restarts. */
export class Host {
  #ip: string;
  /** `undefined` after the test has killed it. */
  #process: SerfProcess | undefined;
  #rpc: RpcProbe | undefined;

  constructor(readonly place: Place, ip: string, readonly machine: Namespace) {
    this.#ip = ip;
  }

  get ip(): string {
    return this.#ip;
  }

  get rpcAddr(): string {
    return `${this.#ip}:${RPC_PORT}`;
  }

  /** Takes the address from its machine, and gives it another one. */
  async renumber(ip: string): Promise<void> {
    await this.closeRpc();
    this.machine.ip(
      `addr del ${this.#ip}/24 dev ${DEVICE}`,
      `addr add ${ip}/24 dev ${DEVICE}`,
    );
    this.#ip = ip;
  }

  get kind(): Kind {
    return this.place.kind;
  }

  get name(): string {
    return this.place.name;
  }

  get pid(): number {
    assert.ok(this.#process, `${this.name} was started`);
    return this.#process.pid;
  }

  /** How it ended, if it did without having been killed by the test. */
  get ended(): Deno.CommandStatus | undefined {
    return this.#process?.status;
  }

  /** Whether it has ended by itself, and all its output has been read. */
  get isOver(): boolean {
    return this.#process?.isOver ?? false;
  }

  /** Its output in all its lives. */
  get output(): string {
    return this.machine.output;
  }

  /** @throws {AssertionError} if it runs already */
  launch(args: readonly string[]): void {
    const isRunning = this.#process !== undefined && this.ended === undefined;
    assert.ok(!isRunning, `${this.name} already runs; await its kill() first`);
    const bind = this.place.isBound ? [`-bind=${this.ip}`] : [];
    this.#process = this.machine.start([
      "agent",
      `-node=${this.name}`,
      `-rpc-addr=${this.rpcAddr}`,
      "-log-level=debug",
      ...bind,
      ...args,
      ...this.place.args ?? [],
    ], { program: this.kind, through: this.place.through ?? [] });
  }

  /** Ends it without warning, and waits until it is gone. */
  async kill(): Promise<void> {
    const process = this.#process;
    this.#process = undefined;
    await this.closeRpc();
    await process?.kill();
  }

  signal(signal: Deno.Signal): void {
    this.#process?.signal(signal);
  }

  openRpc(): Promise<RpcProbe> {
    return RpcProbe.open({ host: this.ip, port: RPC_PORT });
  }

  async closeRpc(): Promise<void> {
    const rpc = this.#rpc;
    this.#rpc = undefined;
    await rpc?.[Symbol.asyncDispose]();
  }

  /** The status in which it lists each member. */
  async statuses(): Promise<Map<string, string>> {
    const members = await this.members();
    return new Map(members.map(({ Name, Status }) => [Name, Status]));
  }

  async members(): Promise<readonly RpcMember[]> {
    const rpc = this.#rpc ??= await this.openRpc();
    try {
      return await rpc.members();
    } catch (error) {
      await this.closeRpc();
      throw error;
    }
  }
}

export class Lan implements AsyncDisposable {
  readonly hosts: readonly Host[];
  readonly #network = new Network({ hasObserver: true });
  readonly #directory = Deno.makeTempDirSync({ prefix: "serf_faults_" });
  readonly #args: readonly string[];
  readonly #watches: RpcProbe[] = [];

  private constructor(places: readonly Place[], args: readonly string[]) {
    this.hosts = places.map((place, i) => {
      const host = i + 1;
      const machine = this.#network.add(place.name, { host });
      return new Host(place, this.#network.ipOf(host), machine);
    });
    const config = `${this.#directory}/config.json`;
    Deno.writeTextFileSync(config, '{ "reconnect_interval": "2s" }');
    this.#args = [
      `-config-file=${config}`,
      `-encrypt=${randomKey(32)}`,
      ...this.hosts.slice(0, 3).map(({ ip }) => `-retry-join=${ip}`),
      "-retry-interval=1s",
      ...args,
    ];
  }

  /** Starts everybody and waits until all see all. */
  static async start(
    places: readonly Place[],
    args: readonly string[] = [],
  ): Promise<Lan> {
    await requireHashicorp();
    const lan = new Lan(places, args);
    try {
      for (const host of lan.hosts) lan.launch(host);
      await lan.allSeeAll(START_DEADLINE_MS);
    } catch (error) {
      await lan[Symbol.asyncDispose]();
      throw error;
    }
    return lan;
  }

  /** Starts an agent (again), where it was, with the snapshot that it left. */
  launch(host: Host, args: readonly string[] = []): void {
    const snapshot = this.#snapshotPath(host);
    host.launch([...this.#args, `-snapshot=${snapshot}`, "-rejoin", ...args]);
  }

  /** The present content of the snapshot of an agent. */
  snapshotOf(host: Host): string {
    return Deno.readTextFileSync(this.#snapshotPath(host));
  }

  #snapshotPath({ name }: Host): string {
    return `${this.#directory}/${name}.snapshot`;
  }

  host(name: string): Host {
    const host = this.hosts.find((host) => host.name === name);
    const names = this.hosts.map(({ name }) => name).join(", ");
    assert.ok(host, `No host "${name}", only ${names}`);
    return host;
  }

  ours(): readonly Host[] {
    return this.hosts.filter(({ kind }) => kind === "ours");
  }

  /** Puts a fault on the link of an agent; see `fault.ts` for the words. */
  fault(host: Host, words: string): Fault {
    return this.#network.fault(host.name, words);
  }

  /** Puts the same fault on every link. */
  faults(words: string): Faults {
    return new Faults(this.hosts.map((host) => this.fault(host, words)));
  }

  /** Lets no packet pass between these agents and the others. */
  cutOff(hosts: readonly Host[]): Faults {
    const others = this.hosts.filter((host) => !hosts.includes(host));
    const block = (to: readonly Host[], from: readonly Host[]) => {
      const words = `block all from ${from.map(({ ip }) => ip).join(" ")}`;
      return to.map((host) => this.fault(host, words));
    };
    return new Faults([...block(hosts, others), ...block(others, hosts)]);
  }

  /** Runs `serf` of a kind where an agent is, against this agent. */
  async command(
    host: Host,
    kind: Kind,
    [command = "", ...args]: readonly string[],
  ): Promise<Readonly<{ code: number; stdout: string; text: string }>> {
    const line = [command, `-rpc-addr=${host.rpcAddr}`, ...args];
    const { code, stdout, stderr } = await host.machine.run([
      ...commandOf(kind),
      ...line,
    ]);
    return { code, stdout, text: stdout + stderr };
  }

  /** Sends a user event. */
  async event(host: Host, name: string): Promise<void> {
    const args = ["event", "-coalesce=false", name];
    const { code, text } = await this.command(host, "hashicorp", args);
    assert.equal(code, 0, text);
  }

  /** Collects the events of an agent until the end of the test. */
  async watch(host: Host, filter: string): Promise<EventRecord[]> {
    const records: EventRecord[] = [];
    const rpc = await host.openRpc();
    this.#watches.push(rpc);
    await rpc.stream(filter, (record) => records.push(record));
    return records;
  }

  /**
   * Waits until a condition holds. An exception counts as "not yet".
   *
   * @throws {Error} with what it gave last and what all agents printed; at once if an agent ends
   */
  until(
    what: string,
    condition: () => boolean | Promise<boolean>,
    deadlineMs: number,
  ): Promise<void> {
    return this.untilTrue(what, condition, deadlineMs);
  }

  /** The same, but waits for exactly `true`. A failure shows the last other answer. */
  async untilTrue(
    what: string,
    ask: () => unknown,
    deadlineMs: number,
  ): Promise<void> {
    await untilTrue(
      what,
      () => this.hosts.some(({ isOver }) => isOver) || ask(),
      { withinMs: deadlineMs, explain: this.#network.explain },
    );
    this.checkProcesses();
  }

  /** Waits until these agents, or all, list all members as alive. */
  async allSeeAll(
    deadlineMs: number,
    hosts: readonly Host[] = this.hosts,
  ): Promise<void> {
    const startMs = performance.now();
    for (const host of hosts) {
      const restMs = Math.max(0, deadlineMs - (performance.now() - startMs));
      await this.untilTrue(`${host.name} sees all alive`, async () => {
        const seen = await host.statuses();
        const isAll = this.hosts.every(({ name }) =>
          seen.get(name) === "alive"
        );
        return isAll || seen;
      }, restMs);
    }
  }

  /** Waits until these agents list that member with this status. */
  async allSee(
    hosts: readonly Host[],
    member: Host,
    status: string,
    deadlineMs: number,
  ): Promise<void> {
    const startMs = performance.now();
    for (const host of hosts) {
      const restMs = Math.max(0, deadlineMs - (performance.now() - startMs));
      await this.untilTrue(
        `${host.name} sees ${member.name} ${status}`,
        async () => {
          const seen = await host.statuses();
          return seen.get(member.name) === status || seen;
        },
        restMs,
      );
    }
  }

  /** Fails if an agent has ended that the test has not killed. */
  checkProcesses(): void {
    for (const { name, ended } of this.hosts) {
      if (ended === undefined) continue;
      assert.fail(
        `${name} ended with ${
          ended.signal ?? ended.code
        }\n${this.#network.explain()}`,
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const rpc of this.#watches) await rpc[Symbol.asyncDispose]();
    for (const host of this.hosts) await host.closeRpc();
    await this.#network[Symbol.asyncDispose]();
    await Deno.remove(this.#directory, { recursive: true });
  }
}

/** One fault on several links. */
export class Faults implements Fault {
  constructor(readonly each: readonly Fault[]) {}

  hits(): number {
    return this.each.reduce((sum, fault) => sum + fault.hits(), 0);
  }

  [Symbol.dispose](): void {
    for (const fault of this.each) fault[Symbol.dispose]();
  }
}

/** Whether the longer faults are wanted too: `deno task lab faults`. */
export const IS_LONG = Deno.env.get("SERF_FAULTS") === "long";

/** Found out once: what this machine can do. */
export const MACHINE = faultSupport();

/** Why a test with a network cannot be done here; what it lacks is noted. */
function reasonToIgnore(): string | undefined {
  const { missing } = MACHINE;
  if (Deno.build.os !== "linux") return missing;
  if (lacks("serf", "ip", "nft")) return "needs serf, ip and nft";
  const isPossible = missing === undefined;
  return lacksAbility("the right to disturb networks", isPossible)
    ? missing
    : undefined;
}

/** Runs one named step; a failure ends the test. */
export type Step = (name: string, body: () => Promise<void>) => Promise<void>;

/**
 * Registers a test with a network of its own; ignored, with the reason, where
 * there can be none.
 */
export function testLan(
  name: string,
  places: readonly Place[],
  body: (lan: Lan, step: Step) => Promise<void>,
  /** Why it is ignored, whatever the machine has. */
  reason?: string,
): void {
  const ignored = reason ?? reasonToIgnore();
  Deno.test({
    name: ignored === undefined ? name : `${name} (ignored: ${ignored})`,
    ignore: ignored !== undefined,
    async fn(t) {
      await using lan = await Lan.start(places);
      const step: Step = async (stepName, run) => {
        const isDone = await t.step(stepName, async () => {
          await run();
          lan.checkProcesses();
        });
        if (!isDone) throw new Error(`Stopped after "${stepName}"`);
      };
      await body(lan, step);
    },
  });
}
