/**
 * A cluster of simulated nodes: which nodes there are, whether they run, and
 * everything that can be done to them and to their network.
 *
 * `driver.ts` runs their engines. Observers (`views.ts`, `checkers.ts`) judge
 * whether a run is right; they see everything and change nothing, so that a run
 * is the same with and without them.
 */

import { defined, unreachable } from "../kit/assert.ts";
import { EMPTY_BYTES } from "../kit/bytes.ts";
import { compileExpression } from "../selection/re2.ts";
import { Random } from "../kit/random.ts";
import { type SerfConfig, serfConfig } from "../serf/config.ts";
import { SerfEngine, type SerfSeeds } from "../serf/engine.ts";
import { CLUSTER_TAG } from "../serf/member/cluster_name.ts";
import { memberOf } from "../serf/member/member.ts";
import type { Descriptor } from "../swim/protocol/member.ts";
import { Keyring } from "../wire/keyring.ts";
import type { Action, Plan, StrangerKind } from "./actions.ts";
import { SimAgents } from "./agents.ts";
import { VirtualClock } from "./clock.ts";
import type { ClusterObserver, ClusterOptions } from "./cluster_options.ts";
import { SimDriver } from "./driver.ts";
import {
  ALL_FAULTS,
  type CutClass,
  type FaultClass,
  type FaultCounts,
} from "./faults.ts";
import { deriveSeed, Fingerprint } from "./fingerprint.ts";
import { type FormedTables, formedTables } from "./formed.ts";
import { rotateKeys } from "./key_operator.ts";
import { Machines } from "./machines.ts";
import { MemberPool } from "./member_pool.ts";
import { type Bridge, Network } from "./network.ts";
import { SimNode } from "./node.ts";
import type { SimEngine } from "./sim_engine.ts";
import {
  foreignNodeConfig,
  makeSeed,
  reuseAddress,
  withdrawSeed,
} from "./foreign_clusters.ts";

export type {
  ClusterObserver,
  ClusterOptions,
  Lifecycle,
  SimSettings,
} from "./cluster_options.ts";

const PORT = 7_946;

/**
 * Simulated nodes and their network. Time passes only in `runUntil`.
 *
 * ```ts
 * import { Cluster } from "@serf/serf/sim";
 * import assert from "node:assert/strict";
 *
 * const cluster = new Cluster({ seed: 7, link: { loss: 0.1 } });
 * const [a, b] = cluster.addNodes(2);
 * assert(a && b);
 * cluster.start(a);
 * cluster.start(b, [a]);
 * assert(cluster.runUntil(30_000, () => a.engine?.members().length === 2));
 * ```
 */
export class Cluster {
  /**
   * The virtual time, with all pending packets, timers and steps.
   *
   * @internal
   */
  readonly clock: VirtualClock<() => void> = new VirtualClock();
  readonly network: Network;
  readonly nodes: SimNode[] = [];
  readonly fingerprint: Fingerprint = new Fingerprint();
  readonly observers: ClusterObserver[] = [];

  readonly #options: ClusterOptions;
  readonly #driver: SimDriver;
  readonly #agents: SimAgents;
  readonly #machines: Machines;
  readonly #pool = new MemberPool();
  readonly #byAddress = new Map<string, SimNode>();
  readonly #byName = new Map<string, SimNode>();
  #formed: FormedTables | undefined;
  #foreignNodeCount = 0;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.network = new Network({
      seed: deriveSeed(options.seed, 0x4e45_54),
      mask: options.mask ?? ALL_FAULTS,
      ...(options.link === undefined ? {} : { profile: options.link }),
      ...(options.pathMs === undefined ? {} : { pathMs: options.pathMs }),
    });
    this.#driver = new SimDriver(this, this.#byAddress, options.answer);
    this.#agents = new SimAgents(this.#driver);
    this.#machines = new Machines(this, options.makeEngine === undefined);
    this.observers.push(this.#agents, this.#machines);
  }

  get nowMs(): number {
    return this.clock.nowMs;
  }

  /** How many packets, stream events and timeouts the engines have handled so far. */
  get inputs(): number {
    return this.#driver.inputs;
  }

  /** How often each class of fault has happened so far. */
  get faults(): FaultCounts {
    return this.network.counts;
  }

  /** The configuration of a node; nodes differ only in identity, disk and keys. */
  configOf(node: SimNode): SerfConfig {
    const { swim, ...settings } = this.#options.settings ?? {};
    const snapshot = node.restored(this.#options.snapshots);
    const config = serfConfig({
      savesKeyring: this.#options.keys !== undefined,
      ...settings,
      ...(snapshot && { snapshot }),
      swim: {
        // Switch off what costs much time or memory, and does not affect the outcome of a run.
        compression: false,
        logLevel: "ERR",
        factsMax: 0,
        ...swim,
        name: node.name,
        advertiseAddr: node.addr,
        advertisePort: node.port,
        ...(node.keyring && { keyring: node.keyring }),
      },
    });
    return node.stranger ? foreignNodeConfig(config, node.stranger) : config;
  }

  // --- Nodes ----------------------------------------------------------------

  /** Adds a node, which is down. Two nodes may claim one name. */
  addNode(name: string): SimNode {
    const index = this.nodes.length;
    const host = index + 1;
    const addr = Uint8Array.of(10, host >>> 16, host >>> 8, host);
    const node = new SimNode(index, name, addr, PORT);
    node.readMs = this.#options.packetReadMs ?? node.readMs;
    this.nodes.push(node);
    this.network.addNode();
    this.#byAddress.set(node.address, node);
    if (!this.#byName.has(name)) this.#byName.set(name, node);
    return node;
  }

  /** Adds nodes named `n0` and up, padded with zeros to equal length. */
  addNodes(count: number): SimNode[] {
    const digits = String(count - 1).length;
    return Array.from(
      { length: count },
      (_, i) => this.addNode(`n${String(i).padStart(digits, "0")}`),
    );
  }

  /** The first node of this name. */
  byName(name: string): SimNode | undefined {
    return this.#byName.get(name);
  }

  node(index: number): SimNode {
    return defined(this.nodes[index], `node ${index}`);
  }

  // --- Processes ------------------------------------------------------------

  /** Starts a node that is down. It tries to join the given nodes until it reaches one. */
  start(node: SimNode, via: readonly SimNode[] = []): void {
    if (node.isUp) return;
    node.life++;
    node.hasMachine = true;
    node.isPaused = false;
    node.isLeaving = false;
    const keys = node.savedKeys ?? this.#options.keys;
    node.keyring = keys && new Keyring(keys);
    const make = (node.stranger ? undefined : this.#options.makeEngine) ??
      ((config, dependencies) => new SerfEngine(config, dependencies));
    const engine = make(this.configOf(node), this.#dependenciesOf(node));
    this.#driver.start(node, engine);
    if (via.length > 0) this.#agents.join(node, via);
  }

  /**
   * Starts nodes that have never run, and lets them know each other, as in a cluster that
   * formed long ago. They share what they know, so thousands of them fit into memory.
   */
  startFormed(nodes: readonly SimNode[]): void {
    const described = this.#describe(nodes);
    const dependencies = formedTables(described);
    const members = described.map((node) => memberOf(node, "alive"));
    const event = { type: "member-join" as const, members };
    for (const node of nodes) {
      this.#formed = dependencies();
      this.start(node);
      this.#formed = undefined;
      if (node.stranger !== undefined) continue;
      for (const observer of this.observers) observer.onEvent?.(node, event);
    }
  }

  /**
   * Starts another cluster on the same network. No node may be added to ours afterwards.
   *
   * @internal
   */
  startStrangers(
    kind: StrangerKind,
    members: readonly Pick<SimNode, "name" | "addr">[],
  ): SimNode[] {
    const nodes = members.map(({ name, addr }) => {
      const index = this.nodes.length + this.#foreignNodeCount++;
      const node = new SimNode(index, name, addr, PORT);
      node.stranger = kind;
      this.network.addNode();
      this.#byAddress.set(node.address, node);
      return node;
    });
    this.startFormed(nodes);
    return nodes;
  }

  /** How nodes that have never run will describe themselves. */
  #describe(nodes: readonly SimNode[]): Descriptor[] {
    const [first] = nodes;
    if (first === undefined) return [];
    // They differ only in name and address.
    const engine = new SerfEngine(
      this.configOf(first),
      this.#dependenciesOf(first),
    );
    engine.start(0);
    const own = defined(engine.swim.member(first.name), "our own record").node;
    const { meta, vsn } = own;
    return nodes.map(({ name, addr, port }) =>
      this.#pool.intern({ name, addr, port, meta, vsn })
    );
  }

  /** The random sources and shared tables for the engine of the node's current process. */
  #dependenciesOf(node: SimNode): SerfSeeds {
    const { seed } = this.#options;
    const nonces = new Random(deriveSeed(seed, node.index, node.life, 1));
    return {
      compileExpression,
      random: new Random(deriveSeed(seed, node.index, node.life)),
      nextNonce: () => nonces.fill(new Uint8Array(12)),
      wallMs: () => node.wallMs(this.nowMs),
      internNode: (descriptor, port) => this.#pool.intern(descriptor, port),
      internMemberEntry: (record) => this.#pool.share(record),
      ...this.#formed,
    };
  }

  /** Kills the process; it sends nothing more. A `machineCrash` takes its machine too. */
  crash(node: SimNode, fault: FaultClass = "crash"): void {
    if (!node.isUp) return;
    this.#count(fault);
    node.hasMachine = fault !== "machineCrash";
    this.#driver.stop(node);
  }

  /**
   * Starts a node that is down again, with its keys and its disk.
   *
   * @param via the nodes that it joins: by default all others, or node 0 if it ever left. Members
   * do not reconnect to nodes that left, so two such nodes that found only each other would stay
   * separate.
   * @param options.fault what the restart counts as; by default `restart` or
   * `restartWithState`
   */
  restart(
    node: SimNode,
    via: readonly SimNode[] = this.nodes.filter((other) =>
      other !== node && (!node.hasLeft || other.index === 0)
    ),
    options: { readonly wipes?: boolean; readonly fault?: FaultClass } = {},
  ): void {
    if (node.isUp) return;
    if (options.wipes) node.disk = "";
    const isBlank = node.disk === "";
    this.#count(options.fault ?? (isBlank ? "restart" : "restartWithState"));
    this.start(node, via);
  }

  /** Starts a node that is down at another address, with an empty disk. */
  relocate(node: SimNode): void {
    if (node.isUp) return;
    this.changeAddress(node);
    this.restart(node, undefined, { wipes: true, fault: "nameReuse" });
  }

  /** Gives the machine of a node another address. A running engine has to be told. */
  changeAddress(node: SimNode): void {
    this.#byAddress.delete(node.address);
    // Connections belong to the old address. Neither end learns that they are gone.
    for (const { connection } of node.connections) connection.isSilent = true;
    const [net = 0, ...host] = node.addr;
    node.moveTo(Uint8Array.of(net + 1, ...host));
    node.hasMoved = true;
    this.#byAddress.set(node.address, node);
  }

  #count(fault: FaultClass): void {
    this.network.counts[fault]++;
  }

  /** Suspends the process: messages wait, and timers fire late. */
  pause(node: SimNode): void {
    if (!node.isUp || node.isPaused) return;
    this.#count("pause");
    node.isPaused = true;
    this.#driver.notifyLifecycle("paused", node);
  }

  /** Lets a paused node go on. It first handles what arrived during the pause. */
  resume(node: SimNode): void {
    if (!node.isUp || !node.isPaused) return;
    node.isPaused = false;
    this.#driver.notifyLifecycle("resumed", node);
    this.#driver.resume(node);
  }

  /** Delays the handling of every message from now on, ms; 0 for no delay. */
  slow(node: SimNode, byMs: number): void {
    node.slowMs = byMs;
  }

  /** Holds back all messages to and from a node until an instant, virtual ms. */
  stall(node: SimNode, untilMs: number): void {
    node.stalledUntilMs = untilMs;
  }

  /** Moves the clock of a node forward. Deadlines that are then due fire immediately. */
  jumpClock(node: SimNode, byMs: number): void {
    this.#count("clockJump");
    node.aheadMs += byMs;
    if (node.isUp) this.#driver.setTimer(node);
  }

  /** Starts a graceful leave; the process ends when it is done. */
  leave(node: SimNode, fault?: FaultClass): void {
    if (!node.isServing) return;
    if (fault !== undefined) this.#count(fault);
    node.isLeaving = true;
    node.hasLeft = true;
    this.#driver.notifyLifecycle("leaving", node);
    this.#agents.leave(node);
  }

  /** Calls the engine of a node that is up, then performs its outputs. */
  call<T>(node: SimNode, use: (engine: SimEngine, nowMs: number) => T): T {
    return this.#driver.call(node, use);
  }

  // --- The network ----------------------------------------------------------

  /** Cuts the network into parts, see `Network.partition`. */
  partition(
    groups: readonly number[],
    options: { readonly bridge?: Bridge; readonly fault?: CutClass } = {},
  ): void {
    this.network.partition(groups, options);
    this.#notifyTopology();
  }

  /** Cuts one direction between two nodes. */
  block(from: SimNode, to: SimNode): void {
    this.network.block(from.index, to.index);
    this.#notifyTopology();
  }

  /** Ends all partitions and blocks. */
  heal(): void {
    this.network.heal();
    this.#notifyTopology();
  }

  #notifyTopology(): void {
    for (const observer of this.observers) observer.onTopology?.();
  }

  // --- Plans and time -------------------------------------------------------

  /** Schedules each step of a plan at its virtual time. */
  schedule(plan: Plan): void {
    for (const { atMs, action } of plan) {
      this.clock.at(atMs, () => this.perform(action));
    }
  }

  /** Performs one action now, or skips it if it is impossible at the moment. */
  perform(action: Action): void {
    for (const observer of this.observers) observer.onAction?.(action);
    switch (action.kind) {
      case "start":
        return this.start(
          this.node(action.node),
          action.via.map((index) => this.node(index)),
        );
      case "crash":
      case "leave":
        return this[action.kind](this.node(action.node), action.fault);
      case "restart": {
        const node = this.node(action.node);
        const { alone } = action;
        const isAlone = alone === "ifSought"
          ? !node.hasLeft && !node.hasMoved
          : alone;
        return this.restart(node, isAlone ? [] : undefined, action);
      }
      case "relocate":
      case "pause":
      case "resume":
        return this[action.kind](this.node(action.node));
      case "slow":
      case "jumpClock":
        return this[action.kind](this.node(action.node), action.byMs);
      case "makeSeed":
        return makeSeed(this, this.node(action.node));
      case "withdrawSeed":
        return withdrawSeed(this, this.node(action.node));
      case "reuseAddress":
        return reuseAddress(
          this,
          this.#agents,
          this.node(action.node),
          action.by,
        );
      case "loseAddress":
        this.#machines.loseAddress(this.node(action.node));
        return this.#notifyTopology();
      case "regainAddress":
        this.#machines.regainAddress(this.node(action.node), action.isNew);
        return this.#notifyTopology();
      case "rotateKeys":
        return rotateKeys(this.#driver, this.nodes, {
          untilMs: action.untilMs,
          onStep: () => this.#count("keyRotation"),
        });
      case "partition":
        return this.partition(action.groups, action);
      case "block":
        return this.block(this.node(action.from), this.node(action.to));
      case "refuse":
        return this.network.refuse(action.link);
      case "firewall":
        this.network.setFirewall(action.node, action.isOn);
        return this.#notifyTopology();
      case "reset":
        return this.#driver.resetStreams(action.isSilent);
      case "accept":
        return this.network.accept();
      case "heal":
        return this.heal();
      case "noise":
        return this.network.setNoise(action.isOn);
      case "userEvent":
        return this.#request(action.node, (engine, nowMs) => {
          const options = { coalesce: false };
          engine.userEvent(action.name, EMPTY_BYTES, options, nowMs);
        });
      case "setTags":
        // A node cannot change its tags while it moves to another address.
        if (this.node(action.node).engine?.state === "leaving") return;
        return this.#request(action.node, (engine, nowMs) => {
          const tags = new Map(action.tags);
          const { clusterName } = this.#options.settings ?? {};
          if (clusterName) tags.set(CLUSTER_TAG, clusterName);
          engine.setTags(tags, nowMs);
        });
      case "forceLeave":
        return this.#request(action.node, (engine, nowMs) => {
          engine.forceLeave(this.node(action.target).name, action, nowMs);
        });
      default:
        return unreachable(action);
    }
  }

  #request(
    index: number,
    use: (engine: SimEngine, nowMs: number) => void,
  ): void {
    const node = this.node(index);
    if (node.isServing) this.call(node, use);
  }

  /** Calls a function after some virtual time, ms; with 0, after the present input. */
  after(delayMs: number, run: () => void): void {
    this.#driver.after(delayMs, run);
  }

  /**
   * Runs until a condition holds, or up to an instant.
   *
   * @param isDone checked after every input, so it must be cheap
   * @returns whether the condition held; without a condition, false
   */
  runUntil(limitMs: number, isDone?: () => boolean): boolean {
    return this.#driver.runUntil(limitMs, isDone);
  }
}
