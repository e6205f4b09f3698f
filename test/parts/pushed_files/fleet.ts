/** Members in virtual time that use a pushed file. */

import type { Outcome } from "../../tools/run.ts";
import {
  outcomeOf,
  type Settings,
  type VirtualCluster,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";
import type { VirtualProcess } from "../../tools/virtual/process.ts";

export const FOLDER = "/tmp";
export const FILE = `${FOLDER}/app.conf`;
export const BODIES = "/var/lib/serf/bodies";

/** For a member that only passes pushed files on. */
export const CARRIER: Settings = { bodies_dir: BODIES };
/** For a member whose program logs each reload, and refuses a file with the member's name in it. */
export const USER = syncWith({ reload: ["reload"], verify: ["verify"] });
/** Adds a check that fails while the file says "fatal". */
export const CHECKED: Settings = {
  checks: [{ name: "web", exec: ["health"] }],
};

/** For a member that writes the config `app` to `FILE`. */
export function syncWith(options: Settings): Settings {
  return {
    ...CARRIER,
    plugins: [{ use: "config-sync", config: "app", file: FILE, ...options }],
  };
}

/** Members that use the file. Commands run at the first one. */
export class Fleet {
  readonly #loads = new Map<string, string>();
  #pushCount = 0;

  private constructor(private readonly cluster: VirtualCluster) {
    cluster.install("reload", (_, { name }) => {
      const text = this.fileOf(name);
      if (text === undefined) return { code: 1, output: "no such file" };
      this.#loads.set(name, this.loads(name) + text);
      return 0;
    });
    cluster.install("verify", (_, { name }) => {
      const output = this.fileOf(name) ?? "";
      return output.split(/\s/).includes(name) ? { code: 1, output } : 0;
    });
    cluster.install(
      "health",
      (_, { name }) => this.fileOf(name) === "fatal\n" ? 2 : 0,
    );
  }

  static async start(
    cluster: VirtualCluster,
    ...names: string[]
  ): Promise<Fleet> {
    const fleet = new Fleet(cluster);
    await cluster.start(names, USER);
    return fleet;
  }

  get first(): VirtualMember {
    return this.cluster.members[0] as VirtualMember;
  }

  /** The content of a member's file; `undefined` if it has none. */
  fileOf(name: string): string | undefined {
    return this.cluster.at(name).disk.readText(FILE);
  }

  /** What the program of a member has loaded, in order. */
  loads(name: string): string {
    return this.#loads.get(name) ?? "";
  }

  startPush(text: string, ...flags: string[]): VirtualProcess {
    return this.startPushAt(this.first, text, ...flags);
  }

  startPushAt(
    member: VirtualMember,
    text: string,
    ...flags: string[]
  ): VirtualProcess {
    const file = `/root/new${++this.#pushCount}`;
    member.disk.writeText(file, text);
    return member.spawn(
      "config",
      "push",
      "-settle=0s",
      ...flags,
      "app",
      file,
    );
  }

  push(text: string, ...flags: string[]): Promise<Outcome> {
    return outcomeOf(this.startPush(text, ...flags));
  }

  config(...args: string[]): Promise<Outcome> {
    return this.first.serf("config", ...args);
  }
}
