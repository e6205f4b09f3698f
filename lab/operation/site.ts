/**
 * The running site: its machines, its network and its watched lists. Every fault goes
 * through this class, which notes when it began and ended. Must run inside
 * `sandbox.ts`.
 */

import { Network } from "../../test/tools/network/network.ts";
import { comesTrue, pause } from "../../test/tools/until.ts";
import { watchList } from "./clients.ts";
import type { List, Outcome, Trouble } from "./history.ts";
import { Machine, type Repair } from "./machine.ts";
import { MACHINES, type Name, READERS, SERVERS, SUBNET } from "./names.ts";
import {
  DEPLOY_LOG,
  DEPLOY_SCRIPT,
  DEPLOY_SCRIPT_TEXT,
  FOLDER,
} from "./settings.ts";

/** On a machine that is busy with something else. */
const START_MS_MAX = 120_000;
/**
 * How long an address stays unused. A member shows at once that the address is its own. A
 * machine without an agent that takes the address before three consecutive probes fail gets
 * traffic, as documented.
 */
const VACANT_MS = { api: 8_000, stranger: 20_000 } as const;

/** The packets of gossip, and those of pushed files. */
const AGENT_PACKETS = ["sport", "dport"].map((port) =>
  `meta l4proto { tcp, udp } th ${port} { 7946, 7947 }`
);

export type Tenant = keyof typeof VACANT_MS;

export interface SiteOptions {
  /** The program with which the agents start. */
  readonly serf: readonly string[];
  /** Further settings of all agents. */
  readonly settings: object;
  readonly logFolder: string;
}

export function randomKey(): string {
  return crypto.getRandomValues(new Uint8Array(32)).toBase64();
}

export class Site {
  /** The troubles that have ended. */
  readonly troubles: Trouble[] = [];
  /** Programs that have ended by themselves. */
  readonly failures: string[] = [];
  readonly lists: List[] = [];
  readonly #network = new Network({ subnet: SUBNET, hasObserver: true });
  readonly #machines: ReadonlyMap<Name, Machine>;
  /** The time of day from which all times count. */
  #originMs = Date.now();

  private constructor(options: SiteOptions) {
    Deno.mkdirSync(FOLDER);
    Deno.env.set("TMPDIR", FOLDER);
    Deno.writeTextFileSync(DEPLOY_SCRIPT, DEPLOY_SCRIPT_TEXT);
    Deno.writeTextFileSync(DEPLOY_LOG, "");
    const shared = {
      ...options,
      network: this.#network,
      key: randomKey(),
      onFailure: (text: string) => this.failures.push(text),
    };
    this.#machines = new Map(
      MACHINES.map((name) => [name, new Machine(name, shared)]),
    );
  }

  /**
   * Starts everything, and waits until all members see each other and all lists have all
   * servers. That moment is the time 0.
   */
  static async start(options: SiteOptions): Promise<Site> {
    const site = new Site(options);
    const others = MACHINES.filter((name) => name !== "lb");
    await site.machine("lb").start();
    await Promise.all(others.map((name) => site.machine(name).start()));
    const watched = [
      ...(["haproxy", "haproxy.cfg"] as const).map((kind) =>
        watchList(kind, site.machine("lb"), site.nowMs)
      ),
      ...READERS.flatMap((reader) =>
        (["dns", "consul", "servers-file"] as const).map((kind) =>
          watchList(kind, site.machine(reader), site.nowMs)
        )
      ),
    ];
    site.lists.push(...watched);
    if (
      !await comesTrue(() => site.isWhole(), {
        withinMs: START_MS_MAX,
        everyMs: 200,
      })
    ) {
      const state = JSON.stringify([site.failures, site.lists]);
      throw new Error(`Cannot start the site: ${state}`);
    }
    site.#originMs = Date.now();
    for (const { readings } of watched) {
      readings.splice(0, Infinity, { atMs: 0, servers: SERVERS });
    }
    return site;
  }

  readonly nowMs = (): number => this.timeOf(Date.now());

  /** Converts a time of day. */
  timeOf(dateMs: number): number {
    return dateMs - this.#originMs;
  }

  machine(name: Name): Machine {
    return this.#machines.get(name) as Machine;
  }

  /** Whether all lists have all servers, and all members see each other. */
  async isWhole(): Promise<boolean> {
    return this.lists.every(({ readings }) =>
      readings.at(-1)?.servers?.length === SERVERS.length
    ) &&
      (await this.outcomes()).every(({ sees }) =>
        sees.length === MACHINES.length
      );
  }

  outcomes(): Promise<Outcome[]> {
    return Promise.all(MACHINES.map(async (machine) => {
      const members = await this.machine(machine).members() ?? [];
      const member = (name: Name) =>
        members.find(({ Name }) => Name === this.machine(name).nodeName);
      return {
        machine,
        sees: MACHINES.filter((name) => member(name)?.Status === "alive"),
        isDrained: member(machine)?.Tags.drain !== undefined,
        config: this.machine(machine).read("app.conf") ?? "",
      };
    }));
  }

  /** Begins a trouble. The returned repair ends it, and notes it. */
  async #begin(
    kind: Trouble["kind"],
    machines: readonly Name[],
    begin: () => Repair | Promise<Repair>,
  ): Promise<Repair> {
    const fromMs = this.nowMs();
    const repair = await begin();
    return async () => {
      await repair();
      this.troubles.push({ kind, machines, fromMs, untilMs: this.nowMs() });
    };
  }

  /** SIGINT is how the shipped service stops its agent. */
  stopAgent(name: Name, signal: "SIGINT" | "SIGKILL"): Promise<Repair> {
    const stop = () => this.machine(name).stopAgent(signal);
    return this.#begin("agentDown", [name], stop);
  }

  async restartAgent(name: Name): Promise<void> {
    const start = await this.stopAgent(name, "SIGINT");
    await start();
  }

  stopService(name: Name, signal: "SIGTERM" | "SIGKILL"): Promise<Repair> {
    const stop = () => this.machine(name).stopService(signal);
    return this.#begin("sick", [name], stop);
  }

  /** Stops all programs together. The repair boots the machine again. */
  shutDown(name: Name): Promise<Repair> {
    return this.#begin("off", [name], async () => {
      const machine = this.machine(name);
      machine.killCommands();
      const [startService, startAgent] = await Promise.all([
        machine.stopService("SIGTERM"),
        this.stopAgent(name, "SIGINT"),
      ]);
      const plugIn = this.#network.cut([name]);
      return async () => {
        plugIn();
        await Promise.all([startService(), startAgent()]);
      };
    });
  }

  /**
   * Takes a machine away for good. The repair boots a new one from its image.
   *
   * @param tenant who gets the address meanwhile
   */
  async remove(
    name: Name,
    how: "terminate" | "retire",
    tenant?: Tenant,
  ): Promise<Repair> {
    const fromMs = this.nowMs();
    const machine = this.machine(name);
    const isClean = how === "retire";
    const cutFirst = isClean ? undefined : this.#network.cut([name]);
    machine.killCommands();
    const [startService, startAgent] = await Promise.all([
      machine.stopService(isClean ? "SIGTERM" : "SIGKILL"),
      this.stopAgent(name, isClean ? "SIGINT" : "SIGKILL"),
    ]);
    const plugIn = cutFirst ?? this.#network.cut([name]);
    const moveOut = tenant && pause(VACANT_MS[tenant]).then(() => {
      plugIn();
      return this.#begin(
        "reused",
        [name],
        () => machine.startTenant(tenant === "api"),
      );
    });
    return async () => {
      await (await moveOut)?.();
      plugIn();
      // The new machine may be in the lists before its agent answers the test.
      this.troubles.push({
        kind: "gone",
        machines: [name],
        fromMs,
        untilMs: this.nowMs(),
      });
      machine.rename();
      await Promise.all([startService(), startAgent()]);
    };
  }

  async rename(name: Name): Promise<void> {
    const start = await this.#begin(
      "renamed",
      [name],
      () => this.stopAgent(name, "SIGINT"),
    );
    this.machine(name).rename();
    await start();
  }

  makeBackup(name: Name): Promise<Repair> {
    return this.#begin("backup", [name], async () => {
      await this.machine(name).setBackup(true);
      return async () => void await this.machine(name).setBackup(false);
    });
  }

  cut(side: readonly Name[]): Promise<Repair> {
    return this.#begin("cut", side, () => this.#network.cut(side));
  }

  firewall(side: readonly Name[]): Promise<Repair> {
    const block = () => this.#network.cut(side, AGENT_PACKETS);
    return this.#begin("firewall", side, block);
  }

  sicken(name: Name): Promise<Repair> {
    return this.#begin("sick", [name], () => this.machine(name).sicken());
  }

  fillDisk(name: Name): Promise<Repair> {
    return this.#begin("full", [name], () => this.machine(name).fillDisk());
  }
}
