/** The options and the observers of a simulated cluster. */

import type { LogLevel } from "../kit/log.ts";
import type { SerfConfig } from "../serf/config.ts";
import type { QueryEvent, SerfEvent } from "../serf/event.ts";
import type { OperationResult, QueryReply } from "../serf/output.ts";
import type { SwimConfig } from "../swim/config.ts";
import type { OperationId } from "../swim/output.ts";
import type { Action } from "./actions.ts";
import type { FaultMask } from "./faults.ts";
import type { LinkProfile, PathMs } from "./network.ts";
import type { SimNode } from "./node.ts";
import type { EngineFactory } from "./sim_engine.ts";

/** Changes to the configuration of every node. */
export type SimSettings =
  & Partial<Omit<SerfConfig, "swim">>
  & { readonly swim?: Partial<SwimConfig> };

/** How a cluster is set up. */
export interface ClusterOptions {
  readonly seed: number;
  /**
   * The links between nodes. A field that is absent keeps its default.
   *
   * @default {LAN_LINK}
   */
  readonly link?: Partial<LinkProfile>;
  /**
   * Fault classes that are switched on.
   *
   * @default {ALL_FAULTS}
   */
  readonly mask?: FaultMask;
  /**
   * Changes to the configuration of every node.
   *
   * @default {}
   */
  readonly settings?: SimSettings;
  /**
   * Keys that each node starts with, the primary first. Without them nothing is
   * encrypted. Every node has its own keyring, which survives a restart.
   */
  readonly keys?: readonly Uint8Array[];
  /** Makes every node keep a snapshot, which survives crashes and loses no line. */
  readonly snapshots?: { readonly rejoinAfterLeave: boolean };
  /** Makes the engines; by default they are `SerfEngine`s. */
  readonly makeEngine?: EngineFactory;
  /** Latency between two nodes, ms; see `PathMs`. */
  readonly pathMs?: PathMs;
  /**
   * How long a node needs to read a packet, ms. With 0, only the receive buffers of paused and slow
   * nodes overflow.
   *
   * @default {0.25}
   */
  readonly packetReadMs?: number;
  /** The application's immediate answer to a query; `undefined` for no answer. */
  readonly answer?: (
    node: SimNode,
    query: QueryEvent,
  ) => Uint8Array | undefined;
}

/** What happened to the process of a node. */
export type Lifecycle =
  | "started"
  | "stopped"
  | "paused"
  | "resumed"
  | "leaving";

/** Watches a run. It may change engines and the cluster only in `Cluster.after`. */
export interface ClusterObserver {
  /** An action is about to be performed. */
  onAction?(action: Action): void;
  onLifecycle?(node: SimNode, change: Lifecycle): void;
  /** The network was cut or healed. */
  onTopology?(): void;
  /** A running node is about to announce another address. */
  onMove?(node: SimNode, ip: string): void;
  onEvent?(node: SimNode, event: SerfEvent): void;
  /** An event at a node of another cluster (`foreign_clusters.ts`). Observers see nothing else of it. */
  onStrangerEvent?(node: SimNode, event: SerfEvent): void;
  onLog?(node: SimNode, level: LogLevel, text: string): void;
  onDone?(node: SimNode, result: OperationResult): void;
  /** An ack or a response has reached the originator of a query. */
  onReply?(node: SimNode, operation: OperationId, reply: QueryReply): void;
  /** A node has handled an input, and its outputs have been performed. */
  onSettled?(node: SimNode): void;
}
