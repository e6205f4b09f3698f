/**
 * The running site: its machines, its network and its watched lists. Every fault goes
 * through this class, which notes when it began and ended.
 */

import type { Shortage } from "../../test/tools/virtual/process.ts";
import { watchList } from "./clients.ts";
import type { List, ListKind, Outcome, Trouble } from "./history.ts";
import { Machine } from "./machine.ts";
import { MACHINES, type Name, READERS, SERVERS } from "./names.ts";
import type { Repair } from "./reasons.ts";
import { Recorder } from "./recorder.ts";
import { AGENT_PORTS, type CheckKind, type MoreSettings } from "./settings.ts";
import { comesTrue, type Version, type World } from "./world.ts";

/** On a machine that is busy with something else. */
const START_MS_MAX = 120_000;
/**
 * How long an address stays unused. A member shows at once that the address is its own. A
 * machine without an agent that takes the address before three consecutive probes fail gets
 * traffic, as documented.
 */
const VACANT_MS = { api: 8_000, stranger: 20_000 } as const;

export type Tenant = keyof typeof VACANT_MS;

/** Which release runs where. */
export interface Mix {
  /** The machines that have the old release until they are upgraded. */
  readonly oldMachines: readonly Name[];
  /** The release of all commands; by default that of their machine. */
  readonly commands?: Version;
}

export const ALL_NEW: Mix = { oldMachines: [] };

export class OperationSite {
  readonly recorder: Recorder;
  readonly nowMs: () => number;
  readonly lists: List[] = [];
  /** How long the web service works with each defective release or file, ms. */
  readonly defects: Map<string, number> = new Map();
  readonly #machines: ReadonlyMap<Name, Machine>;

  private constructor(readonly world: World, mix: Mix, settings: MoreSettings) {
    this.recorder = new Recorder(world);
    this.nowMs = this.recorder.nowMs;
    const { recorder, defects } = this;
    const key = world.randomKey();
    this.#machines = new Map(MACHINES.map((name) => [
      name,
      new Machine(name, {
        world,
        recorder,
        defects,
        key,
        settings,
        version: mix.oldMachines.includes(name) ? "old" : "new",
        commandVersion: mix.commands,
      }),
    ]));
  }

  /**
   * Starts everything, and waits until all members see each other and all lists have all
   * servers. That moment is the time 0.
   */
  static async start(
    world: World,
    mix: Mix,
    settings: MoreSettings,
  ): Promise<OperationSite> {
    const site = new OperationSite(world, mix, settings);
    const others = MACHINES.filter((name) => name !== "lb");
    await site.machine("lb").start();
    await Promise.all(others.map((name) => site.machine(name).start()));
    const watch = (reader: Name, ...kinds: ListKind[]) =>
      kinds.map((kind) =>
        watchList(kind, site.machine(reader), world, site.nowMs)
      );
    const watched = [
      ...world.hasHaproxy ? watch("lb", "haproxy", "haproxy.cfg") : [],
      ...READERS.flatMap((reader) => [
        ...watch(reader, "dns", "servers-file"),
        // Its client needs the real network.
        ...world.hasHaproxy ? watch(reader, "consul") : [],
      ]),
    ];
    site.lists.push(...watched);
    const withinMs = START_MS_MAX;
    if (!await comesTrue(world, () => site.isWhole(), { withinMs })) {
      const state = JSON.stringify([site.recorder.failures, site.lists]);
      throw new Error(`Cannot start the site: ${state}`);
    }
    site.recorder.begin();
    for (const { readings } of watched) {
      readings.splice(0, Infinity, { atMs: 0, servers: SERVERS });
    }
    return site;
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
        config: this.machine(machine).service.file,
      };
    }));
  }

  /** Begins a trouble. The returned repair ends it, and notes it. */
  async #begin(
    kind: Trouble["kind"],
    machines: readonly Name[],
    begin: () => Repair | Promise<Repair>,
  ): Promise<Repair> {
    const end = this.recorder.beginTrouble(kind, machines);
    const repair = await begin();
    return async () => {
      await repair();
      end();
    };
  }

  /** SIGINT is how the shipped service stops its agent. */
  stopAgent(name: Name, signal: "SIGINT" | "SIGKILL"): Promise<Repair> {
    const stop = () => this.machine(name).stopAgent(signal);
    return this.#begin("agentDown", [name], stop);
  }

  /** `systemctl restart serf`. */
  async restartAgent(name: Name): Promise<void> {
    const machine = this.machine(name);
    const stop = () => machine.stopAgent(machine.restartSignal);
    const start = await this.#begin("restart", [name], stop);
    await start();
  }

  /** Installs the new release, and restarts the agent, as the package does. */
  upgrade(name: Name): Promise<void> {
    this.machine(name).version = "new";
    return this.restartAgent(name);
  }

  /** The agent leaves for good, and starts again as a cluster of its own. */
  async detach(name: Name): Promise<void> {
    this.recorder.beginTrouble("detached", [name]);
    const start = await this.stopAgent(name, "SIGINT");
    this.machine(name).forgetCluster();
    await start();
  }

  setChecks(name: Name, kind: CheckKind): Promise<void> {
    if (kind === "lenient") this.recorder.beginTrouble("lenient", [name]);
    return this.machine(name).setChecks(kind);
  }

  setClockError(name: Name, seconds: number): void {
    this.recorder.beginTrouble("clock", [name]);
    this.machine(name).setClockError(seconds);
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
      const plugIn = this.world.cut([name]);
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
    const endAbsence = this.recorder.beginTrouble("gone", [name]);
    const machine = this.machine(name);
    const isClean = how === "retire";
    const cutFirst = isClean ? undefined : this.world.cut([name]);
    machine.killCommands();
    const [startService, startAgent] = await Promise.all([
      machine.stopService(isClean ? "SIGTERM" : "SIGKILL"),
      this.stopAgent(name, isClean ? "SIGINT" : "SIGKILL"),
    ]);
    const plugIn = cutFirst ?? this.world.cut([name]);
    const moveOut = tenant && this.world.pause(VACANT_MS[tenant]).then(() => {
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
      endAbsence();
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
    return this.#begin("cut", side, () => this.world.cut(side));
  }

  firewall(side: readonly Name[]): Promise<Repair> {
    const block = () => this.world.cut(side, AGENT_PORTS);
    return this.#begin("firewall", side, block);
  }

  fillDisk(name: Name): Promise<Repair> {
    return this.#begin("full", [name], () => this.machine(name).fillDisk());
  }

  limitAgent(name: Name, shortage: Shortage): Promise<Repair> {
    const limit = () => this.machine(name).limitAgent(shortage);
    return this.#begin(
      shortage === "files" ? "nofiles" : "nofork",
      [name],
      limit,
    );
  }
}
