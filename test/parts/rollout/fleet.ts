/** Servers in virtual time, with a deploy handler, a health check and load balancers. */

import type { Outcome } from "../../tools/run.ts";
import type { Settings, VirtualCluster } from "../../tools/virtual/cluster.ts";

/** For a member whose service has the check `web`. */
export const CHECKED: Settings = {
  checks: [{ name: "web", exec: ["health"] }],
};
/** The result of a check's program that warns. */
export const WARNS = { code: 1, output: "WARNING" } as const;
/** For a member that keeps a load balancer up to date. */
export const BALANCER: Settings = {
  plugins: [{ use: "exec", command: ["balance"] }],
};

/** For the member at which commands run. It has no role and no handler. */
export const OPERATOR: Settings = { tags: {}, event_handlers: [] };

interface Listed {
  readonly name: string;
  readonly status: string;
  readonly service: { readonly drain: boolean };
}

export class Fleet {
  /** `NAME RELEASE` for each run of a handler, in order. */
  readonly log: string[] = [];
  /** The release that each member has got last, and when its handler ended. */
  readonly deployed: Map<string, { release: string; atMs: number }> = new Map();
  /** Members whose handlers fail. */
  readonly broken: Set<string> = new Set();
  /** Members whose handlers do not end. */
  readonly hung: Set<string> = new Set();
  /** How long a handler takes, ms. */
  deployMs = 1_000;
  /** Decides whether the check of a member passes now. */
  isHealthy: (name: string) => boolean = () => true;
  /** How long a load balancer takes to apply a change, ms. */
  balanceMs = 1_000;
  /** The members that the load balancer has drained. */
  drained: string[] = [];
  /** For each run of a handler, what the load balancer had drained when it began. */
  readonly drainedAtDeploys: string[][] = [];
  /** Gets the members to which the load balancer sends requests, after each change. */
  onBalance: (serving: readonly string[]) => void = () => {};

  private constructor(readonly cluster: VirtualCluster) {
    cluster.install("deploy", async ({ input, pause }, { name }) => {
      const release = input.trim();
      this.log.push(`${name} ${release}`);
      this.drainedAtDeploys.push(this.drained);
      await pause(this.hung.has(name) ? Infinity : this.deployMs);
      this.deployed.set(name, { release, atMs: cluster.nowMs });
      const code = this.broken.has(name) ? 1 : 0;
      return { code, output: `${release} runs\n` };
    });
    cluster.install("health", (_, { name }) => this.isHealthy(name) ? 0 : 2);
    cluster.install("balance", async ({ input, pause }) => {
      await pause(this.balanceMs);
      const members: Listed[] = JSON.parse(input).members;
      this.drained = members.filter(({ service }) => service.drain)
        .map(({ name }) => name);
      this.onBalance(
        members.filter(({ status, service }) =>
          status === "alive" && !service.drain
        )
          .map(({ name }) => name),
      );
      return 0;
    });
  }

  /** @param members the settings of each member, besides those that all have */
  static async start(
    cluster: VirtualCluster,
    members: Readonly<Record<string, Settings>>,
  ): Promise<Fleet> {
    const fleet = new Fleet(cluster);
    await cluster.start(Object.keys(members), (name) => ({
      tags: { role: "web" },
      allow_drain: true,
      event_handlers: ["query:deploy=deploy"],
      ...members[name],
    }));
    await cluster.spread();
    return fleet;
  }

  /** How often the handler of each member n0, n1 and so on has run. */
  get runs(): number[] {
    return this.cluster.members.filter(({ name }) => /^n\d/.test(name)).map((
      { name },
    ) => this.log.filter((line) => line.startsWith(`${name} `)).length);
  }

  /** The members that have the tag `drain`, as `serf members` shows them at a member. */
  async drainsAt(at: string): Promise<string[]> {
    const { stdout } = await this.cluster.at(at).serf(
      "members",
      "-format=json",
      "-tag=drain=yes",
    );
    const members: { name: string }[] = JSON.parse(stdout).members ?? [];
    return members.map(({ name }) => name).sort();
  }

  /** Runs `serf rollout` at a member. */
  rollout(at: string, ...args: string[]): Promise<Outcome> {
    return this.cluster.at(at).serf("rollout", ...args);
  }
}

/** The members n0, n1 and so on, with the same settings. */
export function servers(
  count: number,
  settings: Settings = {},
): Record<string, Settings> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`n${i}`, settings]),
  );
}
