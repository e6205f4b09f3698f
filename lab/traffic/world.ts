/**
 * The ground truth of a simulated site: machines with services and agents, addresses that are
 * reused, and a network in which gossip can fail independently of requests. `gossip.ts` says what
 * the agent of the balancer learns of it.
 */

import { Random } from "../../lib/kit/random.ts";
import type { HostPort } from "../../lib/kit/address.ts";
import type { PortReply } from "../../lib/views/port_probes.ts";

export const GOSSIP_PORT = 7946;
export const SERVICE_PORT = 8080;
export const BALANCER_IP = "10.0.0.1";
/** The length of a run, s. */
export const END_S = 1_500;
export const DAY_S = 86_400;

/**
 * What a port probe can find out about the service.
 *
 * - `tcp`: whether it listens
 * - `noPort`: nothing, because it has no tag `port`
 * - `firewall`: nothing, because only clients may reach it
 * - `udp`: nothing, because it refuses every connection
 * - `proxy`: nothing, because a proxy accepts for it even when it is dead
 */
export const SERVICE_KINDS = [
  "tcp",
  "noPort",
  "firewall",
  "udp",
  "proxy",
] as const;
export type ServiceKind = typeof SERVICE_KINDS[number];

/** What fails between the balancer and a machine: its keys differ, gossip is dropped, or all is. */
export type Cut = "none" | "keys" | "gossip" | "all";

export interface Machine {
  readonly name: string;
  readonly ip: string;
  readonly isBackup: boolean;
  /** `stranger` is a machine without an agent. */
  role: string;
  power: "on" | "off" | "terminated";
  /** A `sick` service answers with errors, and a `dead` one refuses connections. */
  service: "ok" | "sick" | "dead";
  agent: "runs" | "crashed" | "left";
  /** Whether its check fails although the service works. */
  isCheckWrong: boolean;
  isDrained: boolean;
  /** `retired`: it still runs, but serves an old release. `ending`: it is shutting down. */
  duty: "serves" | "retired" | "ending";
  cut: Cut;
}

export type Change = Partial<Omit<Machine, "name" | "ip" | "isBackup">>;

/** What a request to an address finds. */
export type Outcome = "works" | "dead" | "sick" | "wrong";

export class World {
  readonly machines: Machine[] = [];
  readonly random: Random;
  /** The agent of the balancer. With `isServer`, its machine is also a web server that always works. */
  readonly balancer: { isDown: boolean; isServer: boolean; cut: Cut } = {
    isDown: false,
    isServer: false,
    cut: "none",
  };
  kind: ServiceKind;
  /** Sorted by time. */
  readonly #plan: { readonly atMs: number; readonly act: () => void }[] = [];
  #owners = new Map<string, Machine>();

  constructor(seed: number, kind: ServiceKind = "tcp") {
    this.random = new Random(seed);
    this.kind = kind;
  }

  /** A number from 0 to `max`. */
  upTo(max: number): number {
    return this.random.below(1_000_000) / 1_000_000 * max;
  }

  // --- What happens. Times are seconds. ---------------------------------------------

  /** Adds a machine. It is a backup if its name begins with "b". */
  add(name: string, change: Change & { readonly ip?: string } = {}): Machine {
    const count = this.machines.length + 1;
    const machine: Machine = {
      name,
      ip: `10.1.${count >> 8}.${count & 255}`,
      isBackup: name.startsWith("b"),
      role: "web",
      power: "on",
      service: "ok",
      agent: "runs",
      isCheckWrong: false,
      isDrained: false,
      duty: "serves",
      cut: "none",
      ...change,
    };
    this.machines.push(machine);
    return machine;
  }

  /** Adds machines with the next free numbers after the prefix. */
  addMany(prefix: string, count: number, change: Change = {}): Machine[] {
    const first = 1 +
      this.machines.filter(({ name }) => name.startsWith(prefix)).length;
    return Array.from(
      { length: count },
      (_, i) => this.add(`${prefix}${first + i}`, change),
    );
  }

  at(atS: number, act: () => void): void {
    const atMs = Math.round(atS * 1_000);
    this.#plan.splice(
      this.#plan.findLastIndex((each) => each.atMs <= atMs) + 1,
      0,
      { atMs, act },
    );
  }

  /** Changes machines, each at its own moment within `spreadS`. */
  set(
    atS: number,
    machines: readonly Machine[],
    change: Change,
    spreadS = 0,
  ): void {
    for (const machine of machines) {
      this.at(atS + this.upTo(spreadS), () => {
        if (machine.power === "terminated") return;
        // A leave that the balancer does not hear is a crash to it.
        const isUnheard = change.agent === "left" && machine.agent !== "left" &&
          !this.isLinked(machine);
        Object.assign(machine, change, isUnheard ? { agent: "crashed" } : {});
      });
    }
  }

  /** Changes machines for a while. */
  during(
    atS: number,
    forS: number,
    machines: readonly Machine[],
    [change, back]: readonly [Change, Change],
    spreadS = 0,
  ): void {
    this.set(atS, machines, change, spreadS);
    this.set(atS + spreadS + forS, machines, back, spreadS);
  }

  terminate(atS: number, machines: readonly Machine[]): void {
    this.set(atS, machines, { power: "terminated" }, 1);
  }

  /** Stops the agents with a leave. The services go on. */
  leave(atS: number, machines: readonly Machine[], forS: number = END_S): void {
    this.during(atS, forS, machines, [{ agent: "left" }, { agent: "runs" }], 2);
  }

  shutDown(atS: number, machines: readonly Machine[]): void {
    this.leave(atS, machines);
    this.set(atS + 2, machines, { duty: "ending" });
    this.terminate(atS + 8, machines);
  }

  reboot(atS: number, machines: readonly Machine[]): void {
    this.leave(atS, machines, 60);
    this.during(atS + 4, 52, machines, [
      { power: "off", service: "dead" },
      { power: "on" },
    ]);
    this.set(atS + 68, machines, { service: "ok" }, 4);
  }

  /** Gives the address of a machine to a new one. */
  reuse(
    atS: number,
    { ip }: Machine,
    role: string,
    service: Machine["service"] = "ok",
  ): void {
    const agent = role === "stranger" ? "crashed" : "runs";
    this.at(atS, () => {
      const prefix = role === "web" ? "n" : role;
      const count =
        this.machines.filter(({ name }) => name.startsWith(prefix)).length;
      this.add(`${prefix}${count + 1}`, { ip, role, service, agent });
    });
  }

  /** Adds servers that answer with errors while they warm up. */
  grow(atS: number, count: number, warmUpS: number): void {
    this.at(
      atS,
      () =>
        this.set(atS + warmUpS, this.addMany("n", count, { service: "sick" }), {
          service: "ok",
        }, 5),
    );
  }

  cutBalancer(atS: number, forS: number, cut: Cut): void {
    this.at(atS, () => this.balancer.cut = cut);
    this.at(atS + forS, () => this.balancer.cut = "none");
  }

  restartBalancer(atS: number, forS: number): void {
    this.at(atS, () => this.balancer.isDown = true);
    this.at(atS + forS, () => this.balancer.isDown = false);
  }

  /** When the next thing happens; `Infinity` if nothing will. */
  get nextMs(): number {
    return this.#plan[0]?.atMs ?? Infinity;
  }

  advanceTo(nowMs: number): void {
    while (this.nextMs <= nowMs) this.#plan.shift()?.act();
    const running = this.machines.filter(({ power }) => power === "on");
    this.#owners = new Map(running.map((each) => [each.ip, each]));
  }

  // --- What is true -----------------------------------------------------------------

  hasCut(machine: Machine, ...cuts: Cut[]): boolean {
    return cuts.includes(machine.cut) || cuts.includes(this.balancer.cut);
  }

  /** Whether the agents of the machine and of the balancer hear each other. */
  isLinked(machine: Machine): boolean {
    return machine.power === "on" && machine.agent === "runs" &&
      !this.balancer.isDown &&
      !this.hasCut(machine, "keys", "gossip", "all");
  }

  /** The result of a port probe by the balancer's agent. */
  reply({ host, port }: HostPort): PortReply {
    const owner = this.#owners.get(host);
    if (owner === undefined || this.hasCut(owner, "all")) return "none";
    if (port === GOSSIP_PORT) {
      if (this.hasCut(owner, "gossip")) return "none";
      return owner.agent === "runs" ? "accepted" : "refused";
    }
    if (this.kind === "firewall") return "none";
    const listens = this.kind === "proxy" ||
      this.kind === "tcp" && owner.service !== "dead";
    return listens ? "accepted" : "refused";
  }

  outcomeAt(ip: string): Outcome {
    if (ip === BALANCER_IP) return "works";
    const owner = this.#owners.get(ip);
    if (
      owner === undefined || this.hasCut(owner, "all") ||
      owner.service === "dead"
    ) return "dead";
    if (owner.role !== "web" || owner.duty === "retired") return "wrong";
    return owner.service === "sick" ? "sick" : "works";
  }

  /** The addresses that should have the traffic: working servers, or else working backups. */
  get capacity(): string[] {
    const working = [...this.#owners.values()].filter((each) =>
      this.outcomeAt(each.ip) === "works" && !each.isDrained &&
      each.duty === "serves"
    );
    const regular = working.flatMap(({ isBackup, ip }) => isBackup ? [] : ip);
    if (this.balancer.isServer) regular.push(BALANCER_IP);
    return regular.length > 0 ? regular : working.map(({ ip }) => ip);
  }
}
