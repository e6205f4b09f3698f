/** Two web servers in virtual time, whose releases fail in given patterns. All times are in seconds. */

import type { Outcome } from "../../tools/run.ts";
import {
  outcomeOf,
  type Settings,
  type VirtualCluster,
} from "../../tools/virtual/cluster.ts";
import type { VirtualProcess } from "../../tools/virtual/process.ts";
import { CHECKED, Fleet, OPERATOR, WARNS } from "./fleet.ts";

/** What a check finds: an exit code, a warning, or no answer. `run` counts its runs since the deploy. */
export type Behaviour = (
  age: number,
  run: number,
) => number | "warns" | "hangs";

export const STEADY: Behaviour = (): number => 0;

/** Serves for `up`, and is down for `down`, again and again. */
export function loop(up: number, down: number): Behaviour {
  return (age) => age % (up + down) < up ? 0 : 2;
}

/** Is down in these periods. */
export function downIn(...periods: [from: number, to: number][]): Behaviour {
  return (age) => periods.some(([from, to]) => age >= from && age < to) ? 2 : 0;
}

/** For servers whose release is the content of the pushed file `app`. */
export const PUSHED: Settings = {
  bodies_dir: "/tmp/bodies",
  plugins: [{
    use: "config-sync",
    config: "app",
    file: "/tmp/app",
    reload: ["restart"],
  }],
};

export interface Deployed extends Outcome {
  readonly seconds: number;
}

export class Site {
  /** The behaviour of each release that is not steady. */
  readonly releases: Map<string, Behaviour> = new Map();
  /** When the check of n1 has run. */
  readonly runTimes: number[] = [];
  readonly #runCounts = new WeakMap<object, number>();

  private constructor(readonly cluster: VirtualCluster, readonly fleet: Fleet) {
    cluster.install("health", async ({ pause }, { name }) => {
      if (name === "n1") this.runTimes.push(this.now);
      const deployed = fleet.deployed.get(name);
      if (deployed === undefined) return 0;
      const run = (this.#runCounts.get(deployed) ?? 0) + 1;
      this.#runCounts.set(deployed, run);
      const behaviour = this.releases.get(deployed.release) ?? STEADY;
      const code = behaviour(this.now - deployed.atMs / 1_000, run);
      if (code === "warns") return WARNS;
      if (code !== "hangs") return code;
      await pause(Infinity);
      return 0;
    });
    // The reload of a staged push.
    cluster.install("restart", (_, { name, disk }) => {
      const release = disk.readText("/tmp/app") ?? "";
      fleet.deployed.set(name, { release, atMs: cluster.nowMs });
      fleet.log.push(`${name} ${release}`);
      return 0;
    });
  }

  /** Starts the servers n1 and n2 with the check `web`, and the member `op` for commands. */
  static async start(
    cluster: VirtualCluster,
    settings: Settings = {},
  ): Promise<Site> {
    cluster.install("health", () => 0);
    const server = { ...CHECKED, ...settings };
    const { bodies_dir } = settings;
    const op = { ...OPERATOR, ...(bodies_dir !== undefined && { bodies_dir }) };
    const fleet = await Fleet.start(cluster, { n1: server, n2: server, op });
    return new Site(cluster, fleet);
  }

  get now(): number {
    return this.cluster.nowMs / 1_000;
  }

  /** Starts a rollout with the canary n1. */
  spawn(release: string, ...flags: string[]): VirtualProcess {
    return this.cluster.at("op").spawn(...rolloutOf(release), ...flags);
  }

  /** Runs a rollout with the canary n1 to its end. */
  deploy(release: string, ...flags: string[]): Promise<Deployed> {
    return this.timed(this.spawn(release, ...flags));
  }

  async timed(command: VirtualProcess): Promise<Deployed> {
    const began = this.now;
    return { ...await outcomeOf(command), seconds: this.now - began };
  }

  /** Waits until the canary has had a release for this long. */
  untilAge(release: string, age: number): Promise<void> {
    return this.cluster.until(`${release} is ${age} s old`, () => {
      const deployed = this.fleet.deployed.get("n1");
      return deployed?.release === release &&
        this.now - deployed.atMs / 1_000 >= age;
    });
  }

  /** Counts the runs of the canary's check in the coming seconds. */
  async countRuns(seconds: number): Promise<number> {
    const before = this.runTimes.length;
    await this.cluster.pause(seconds * 1_000);
    return this.runTimes.length - before;
  }
}

/** The arguments of a rollout with the canary n1. */
export function rolloutOf(release: string): string[] {
  return ["rollout", "deploy", release, "-where=role=web", "-canary=n1"];
}
