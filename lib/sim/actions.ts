/**
 * Actions on a simulated cluster as values, and the plans made of them.
 *
 * `Cluster.perform` carries them out. Faults of single packets are in
 * `network.ts`, random plans in `fault_plan.ts`.
 */

import type { CutClass, FaultClass } from "./faults.ts";
import type { Bridge } from "./network.ts";

/**
 * The kind of a foreign cluster (`foreign_clusters.ts`): it has no cluster name, has one, or has one
 * and also a member with the same name as a member of our cluster (`namesake`).
 *
 * @internal
 */
export type StrangerKind = "unnamed" | "named" | "namesake";

/** One action. Nodes are named by their index. */
export type Action =
  /** Starts a node that is down, which then joins the nodes in `via`. */
  | {
    readonly kind: "start";
    readonly node: number;
    readonly via: readonly number[];
  }
  /** Kills a node, or lets it leave. A leave counts as a fault only if `fault` is given. */
  | {
    readonly kind: "crash" | "leave";
    readonly node: number;
    readonly fault?: FaultClass;
  }
  /**
   * Starts a node that is down again, under the same name and address. It
   * remembers its keys and its disk. `wipes` empties the disk first; with
   * `alone` the node joins no other node by itself. With `alone: "ifSought"` it skips the join only
   * if the others will try to reconnect to it, because it never left and still has its first
   * address.
   */
  | {
    readonly kind: "restart";
    readonly node: number;
    readonly alone?: boolean | "ifSought";
    readonly wipes?: boolean;
    /** The class of faults under which the restart is counted. */
    readonly fault?: FaultClass;
  }
  /** See the methods of `Cluster` with these names. */
  | { readonly kind: "relocate" | "pause" | "resume"; readonly node: number }
  | {
    readonly kind: "slow" | "jumpClock";
    readonly node: number;
    readonly byMs: number;
  }
  /** See the functions of `foreign_clusters.ts` with these names. */
  | { readonly kind: "makeSeed" | "withdrawSeed"; readonly node: number }
  | {
    readonly kind: "reuseAddress";
    readonly node: number;
    readonly by: StrangerKind;
  }
  /** The machine of a node loses its address, or has one again; see `machines.ts`. */
  | { readonly kind: "loseAddress"; readonly node: number }
  | {
    readonly kind: "regainAddress";
    readonly node: number;
    readonly isNew: boolean;
  }
  /** An operator rotates the cluster's key, and gives up at `untilMs`; see `key_operator.ts`. */
  | { readonly kind: "rotateKeys"; readonly untilMs: number }
  | {
    readonly kind: "forceLeave";
    readonly node: number;
    readonly target: number;
    readonly prune: boolean;
  }
  | { readonly kind: "userEvent"; readonly node: number; readonly name: string }
  | {
    readonly kind: "setTags";
    readonly node: number;
    readonly tags: ReadonlyMap<string, string>;
  }
  /** Cuts the network into parts: one number per node, equal within a part. */
  | {
    readonly kind: "partition";
    readonly groups: readonly number[];
    /** A node that all parts can reach. */
    readonly bridge?: Bridge;
    /** The class of faults under which its lost packets are counted. */
    readonly fault?: CutClass;
  }
  /** Cuts one direction between two nodes. */
  | { readonly kind: "block"; readonly from: number; readonly to: number }
  /** Refuses new streams in one direction between two nodes, or everywhere. */
  | {
    readonly kind: "refuse";
    readonly link?: { readonly from: number; readonly to: number };
  }
  /** Makes the firewall of a node reject all inbound traffic, or accept it again. */
  | { readonly kind: "firewall"; readonly node: number; readonly isOn: boolean }
  /** Ends all open streams, or keeps them silent for ever. */
  | { readonly kind: "reset"; readonly isSilent: boolean }
  /** Ends all refusals, or all partitions and blocks. */
  | { readonly kind: "accept" | "heal" }
  /** Switches loss, duplication, delays and stream breaks on or off. */
  | { readonly kind: "noise"; readonly isOn: boolean };

/** An action and its time, virtual ms. */
export interface Step {
  readonly atMs: number;
  readonly action: Action;
}

/** Steps, ordered by time. */
export type Plan = readonly Step[];
