/** A simulated cluster with some SWIM extensions disabled, and building blocks for scenarios. */

import { Random } from "../../../../lib/kit/random.ts";
import { SerfEngine } from "../../../../lib/serf/engine.ts";
import { Cluster, type ClusterOptions } from "../../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../../lib/sim/node.ts";
import type { Extension } from "../../../../lib/swim/extensions.ts";
import {
  isUpstream,
  upstreamConfig,
  UpstreamEngine,
} from "../../upstream_engine.ts";

/** An extension, or one of the two that have a setting. */
export type Switch = Extension | "crashEvidence" | "silenceEvidence";

/** The same run with and without an extension differs only in `without`. */
export interface Variant {
  readonly seed: number;
  readonly without: readonly Switch[];
}

/** What HashiCorp's agents lack, besides what `upstreamConfig` switches off. */
const NOT_IN_UPSTREAM: ReadonlySet<Extension> = new Set([
  "reminders",
  "staleClaims",
  "reportedDeaths",
  "ownDelays",
  "prompts",
  "stranger",
  "introduction",
  "move",
  "digest",
  "memberCount",
  "gap",
]);

/** The longest wait for anything, ms. A figure of this size means "not within that time". */
export const LIMIT_MS = 120_000;

export interface ExtensionScenarioOptions
  extends Omit<ClusterOptions, "seed" | "makeEngine"> {
  readonly nodes: number;
  /** Whether every second node follows the rules of HashiCorp's agents. */
  readonly isMixed?: boolean;
  /** How many nodes are added, but not started. */
  readonly spare?: number;
}

/** The options of a cluster whose nodes lack these extensions. */
export function optionsWithout(
  { seed, without }: Variant,
  isMixed = false,
): ClusterOptions {
  const off = new Set<string>(without);
  return {
    seed,
    makeEngine(config, seeds) {
      if (isMixed && isUpstream(config.swim)) {
        return new UpstreamEngine(upstreamConfig(config), {
          ...seeds,
          without: NOT_IN_UPSTREAM,
        });
      }
      const swim = {
        ...config.swim,
        crashEvidence: !off.has("crashEvidence") && !off.has("all"),
        silenceEvidence: !off.has("silenceEvidence") && !off.has("all"),
      };
      return new SerfEngine({ ...config, swim }, { ...seeds, without: off });
    },
  };
}

/** A cluster that has formed on a good network. Its own loss begins when the scenario does. */
export class ExtensionScenario {
  readonly cluster: Cluster;
  readonly members: readonly SimNode[];
  /** The members that run our agent. */
  readonly ours: readonly SimNode[];
  readonly spares: readonly SimNode[];
  readonly random: Random;

  constructor(take: Variant, options: ExtensionScenarioOptions) {
    const { nodes, isMixed = false, spare = 0 } = options;
    const cluster = this.cluster = new Cluster({
      ...options,
      ...optionsWithout(take, isMixed),
    });
    const all = cluster.addNodes(nodes + spare);
    const members = this.members = all.slice(0, nodes);
    this.spares = all.slice(nodes);
    this.ours = members.filter((node) => !isMixed || !isUpstream(node));
    this.random = new Random(take.seed);
    cluster.network.setNoise(false);
    if (!isMixed) cluster.startFormed(members);
    else for (const node of members) cluster.start(node, members.slice(0, 1));
    // Otherwise all nodes would probe at the same instants.
    for (const node of members) {
      cluster.jumpClock(node, this.random.below(1_000));
    }
    this.wait(8_000 + this.random.below(2_000));
    cluster.network.setNoise(true);
  }

  wait(ms: number): void {
    this.cluster.runUntil(this.cluster.nowMs + ms);
  }

  /** How long it takes until the condition holds, ms, to the next 20; at most `LIMIT_MS`. */
  timeUntil(isDone: () => boolean): number {
    const startMs = this.cluster.nowMs;
    while (!isDone() && this.cluster.nowMs < startMs + LIMIT_MS) this.wait(20);
    return this.cluster.nowMs - startMs;
  }

  /** One of our members at random. */
  pick(...except: readonly SimNode[]): SimNode {
    const others = this.ours.filter((node) => !except.includes(node));
    return others[this.random.below(others.length)] as SimNode;
  }

  /** Cuts a node off from all others for some time, and does something as the cut begins. */
  cutOff(alone: SimNode, ms: number, meanwhile?: () => void): void {
    const { cluster } = this;
    cluster.partition(cluster.nodes.map((node) => Number(node === alone)));
    meanwhile?.();
    this.wait(ms);
    cluster.heal();
  }

  /** Whether each of these nodes lists all of them as alive, at their present addresses. */
  agree(nodes: readonly SimNode[]): boolean {
    return nodes.every(({ engine }) =>
      nodes.every(({ name, address }) => {
        const member = engine?.swim.member(name);
        return member?.state === "alive" && member.address === address;
      })
    );
  }
}
