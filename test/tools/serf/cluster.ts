/**
 * A few Serf engines on the simulated network, with everything that they put out.
 *
 * Every hop takes one millisecond and nothing is lost, except across a partition or
 * a block. Equal calls give equal runs.
 */

import type { CompileExpression } from "../../../lib/selection/expression.ts";
import { compileExpression } from "../../../lib/selection/re2.ts";
import { Random } from "../../../lib/kit/random.ts";
import { type SerfConfig, serfConfig } from "../../../lib/serf/config.ts";
import { SerfEngine, type SerfSeeds } from "../../../lib/serf/engine.ts";
import type { QueryEvent } from "../../../lib/serf/event.ts";
import type { OperationResult, Output } from "../../../lib/serf/output.ts";
import { readSnapshot } from "../../../lib/serf/snapshot/file.ts";
import { Cluster as Simulation } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import type { SwimConfig } from "../../../lib/swim/config.ts";

type SerfOptions = Omit<Parameters<typeof serfConfig>[0], "swim">;
type SwimOptions = Partial<SwimConfig>;

/** An engine that reports its outputs when they are drained. */
class ReportingEngine extends SerfEngine {
  constructor(
    config: SerfConfig,
    seeds: SerfSeeds,
    readonly onOutput: (output: Output) => void,
    readonly saveError: () => string | undefined,
  ) {
    super(config, seeds);
  }

  override drain(): Output[] {
    const outputs = super.drain();
    for (const output of outputs) this.onOutput(output);
    return outputs;
  }

  /** The simulator saves every keyring; a test may have it fail. */
  override keyringSaved(
    saveId: number,
    error: string | undefined,
    nowMs: number,
  ): void {
    super.keyringSaved(saveId, error ?? this.saveError(), nowMs);
  }
}

/** One life of a node: an engine, and everything that came out of it. */
export class Node {
  /** One line per event, such as `member-join: a(alive)` or `user: deploy@3`. */
  readonly events: string[] = [];
  readonly log: string[] = [];
  readonly results = new Map<number, OperationResult>();
  /** One line per reply to a query of this node, as `replyLine` makes them. */
  readonly replies: string[] = [];
  /** Keyrings to save: keys in base64, one line per save. */
  readonly saved: string[] = [];
  /** If set, saving a keyring fails with this. */
  saveError: string | undefined;
  /** If set, answers each query. */
  answer: ((query: QueryEvent) => string | undefined) | undefined;
  /** Whether a lost vote about its name has stopped it. */
  hasStopped = false;
  /** How long its machine has slept while virtual time stood still, ms. */
  sleptMs = 0;
  readonly engine: SerfEngine;
  readonly #cut: (group: number) => void;

  constructor(
    readonly place: SimNode,
    config: SerfConfig,
    options: {
      readonly seeds: SerfSeeds;
      readonly onOutput: (node: Node, output: Output) => void;
      /** Puts the node into a group of the network; groups cannot reach each other. */
      readonly cut: (group: number) => void;
    },
  ) {
    this.#cut = options.cut;
    const seeds = { ...options.seeds, sleptMs: () => this.sleptMs };
    this.engine = new ReportingEngine(config, seeds, (output) => {
      options.onOutput(this, output);
      this.#record(output);
    }, () => this.saveError);
  }

  get name(): string {
    return this.place.name;
  }

  get address(): string {
    return this.place.address;
  }

  /** The contents of its snapshot file. */
  get disk(): string {
    return this.place.disk;
  }

  set disk(text: string) {
    this.place.disk = text;
  }

  /** Nodes with different numbers cannot reach each other; 0 at the start. */
  set partition(group: number) {
    this.#cut(group);
  }

  /** Whether any other node can reach it. */
  set isUp(isUp: boolean) {
    this.#cut(isUp ? 0 : -1);
  }

  /** `name: status` of every member, sorted by name. */
  statuses(): string[] {
    return this.engine.members().map(({ name, status }) =>
      `${name}: ${status}`
    );
  }

  #record(output: Output): void {
    switch (output.kind) {
      case "log":
        this.log.push(`[${output.level}] ${output.text}`);
        return;
      case "event":
        this.events.push(eventLine(output.event));
        return;
      case "queryReply":
        this.replies.push(replyLine(output));
        return;
      case "saveKeyring":
        this.saved.push(output.keys.map((key) => key.toBase64()).join(" "));
        return;
      case "stopped":
        this.hasStopped = true;
        return;
      case "done":
        if (this.results.has(output.operation)) {
          throw new Error(`Operation ${output.operation} ended twice`);
        }
        this.results.set(output.operation, output);
    }
  }
}

/** What a test may look into. */
export interface ClusterOptions {
  /** Whether the nodes have a wall clock, which shows the simulated time. */
  readonly hasWallClock?: boolean;
  /** Compiler for the filters of queries, by the name of the node that evaluates them. */
  readonly compilerOf?: (name: string) => CompileExpression;
  /** Sees every output before it is performed. */
  readonly onOutput?: (node: Node, output: Output) => void;
}

export class EngineCluster {
  readonly #options: ClusterOptions;
  readonly #nodes = new Map<SimNode, Node>();
  readonly #groups: number[] = [];
  readonly #simulation = new Simulation({
    seed: 1,
    link: { latencyMs: 1, jitterMs: 0, tailChance: 0 },
    packetReadMs: 0,
    answer: (place, query) => {
      const text = this.#nodes.get(place)?.answer?.(query);
      return text === undefined ? undefined : new TextEncoder().encode(text);
    },
  });

  constructor(options: ClusterOptions = {}) {
    this.#options = options;
  }

  get nowMs(): number {
    return this.#simulation.nowMs;
  }

  /** Starts a node; it knows no other yet. */
  start(name: string, options?: SerfOptions, swim?: SwimOptions): Node {
    const node = this.make(name, options, swim);
    this.call(node, (engine, nowMs) => engine.start(nowMs));
    return node;
  }

  /**
   * Makes a node that has yet to be started.
   *
   * @param old a crashed node whose address it takes over
   */
  make(
    name: string,
    options: SerfOptions = {},
    swim: SwimOptions = {},
    old?: Node,
  ): Node {
    const place = old?.place ?? this.#simulation.addNode(name);
    const number = place.index + 1;
    const config = serfConfig({
      swim: {
        name,
        advertiseAddr: place.addr,
        advertisePort: place.port,
        logLevel: "DEBUG",
        ...swim,
      },
      ...options,
    });
    let nonces = 0;
    const node = new Node(place, config, {
      seeds: {
        random: new Random(number),
        nextNonce: () => new Uint8Array(12).fill(++nonces),
        compileExpression: this.#options.compilerOf?.(name) ??
          compileExpression,
        ...(this.#options.hasWallClock && { wallMs: () => this.nowMs }),
      },
      onOutput: (node, output) => this.#options.onOutput?.(node, output),
      cut: (group) => {
        this.#groups[place.index] = group;
        this.#simulation.partition(this.#groups);
      },
    });
    this.#groups[place.index] = 0;
    place.engine = node.engine;
    place.life++;
    this.#nodes.set(place, node);
    return node;
  }

  /**
   * Starts a crashed node again, at its address, with the snapshot on its disk.
   *
   * @param options.disk what the disk holds, if a crash has changed it
   */
  revive(
    old: Node,
    options: {
      readonly rejoinAfterLeave?: boolean;
      readonly disk?: Uint8Array;
      readonly serf?: SerfOptions;
    } = {},
  ): Node {
    const { rejoinAfterLeave = false, serf } = options;
    const disk = options.disk ?? new TextEncoder().encode(old.disk);
    const restored = readSnapshot(disk, { rejoinAfterLeave });
    // Its driver has cut off what is not a complete line.
    old.place.disk = new TextDecoder().decode(disk.subarray(0, restored.bytes));
    const snapshot = { restored };
    const node = this.make(old.name, { ...serf, snapshot }, {}, old);
    this.call(node, (engine, nowMs) => engine.start(nowMs));
    return node;
  }

  /** Gives the machine of a running node another address, which its driver has to notice. */
  changeAddress({ place }: Node): void {
    this.#simulation.changeAddress(place);
  }

  /** Makes a request to a node, and performs its outputs. */
  call<T>(node: Node, request: (engine: SerfEngine, nowMs: number) => T): T {
    const { engine, place } = node;
    if (place.engine === engine) {
      return this.#simulation.call(place, (_, nowMs) => request(engine, nowMs));
    }
    // It was shut down or has crashed, so there is nothing left but its disk.
    const result = request(engine, this.nowMs);
    for (const output of engine.drain()) {
      if (output.kind === "persist") place.persist(output);
    }
    return result;
  }

  /** Starts a join of `node` through `other`. */
  join(node: Node, other: Node, ignoreOld = false): number {
    const targets = [{ address: other.address }];
    return this.call(
      node,
      (engine, nowMs) => engine.join(targets, { ignoreOld }, nowMs),
    );
  }

  /** Runs until no node has anything left to gossip. */
  settle(): void {
    const queues = ["intent_queue", "event_queue", "query_queue"];
    const isQuiet = () =>
      [...this.#nodes].every(([place, { engine }]) => {
        const stats = engine.stats();
        return !place.isUp || queues.every((queue) => stats.get(queue) === "0");
      });
    this.runUntil(isQuiet, 60_000, "nothing left to gossip");
  }

  /** Ends a node without a word. */
  crash(node: Node): void {
    this.#simulation.crash(node.place);
  }

  /** From now on, nothing that `from` sends reaches `to`. */
  block(from: Node, to: Node): void {
    this.#simulation.block(from.place, to.place);
  }

  /** Runs until the condition holds, which must be within `limitMs`. */
  runUntil(condition: () => boolean, limitMs: number, what: string): void {
    if (!this.#simulation.runUntil(this.nowMs + limitMs, condition)) {
      throw new Error(`Not within ${limitMs} ms: ${what}`);
    }
  }

  /** Lets `durationMs` pass. */
  run(durationMs: number): void {
    this.#simulation.runUntil(this.nowMs + durationMs);
  }

  /** Runs until the operation has ended, and returns its result. */
  finish(node: Node, operation: number, limitMs = 60_000): OperationResult {
    this.runUntil(
      () => node.results.has(operation),
      limitMs,
      "operation ended",
    );
    return node.results.get(operation) as OperationResult;
  }
}

type EventOutput = Extract<Output, { kind: "event" }>["event"];

/** An event as one line of text. */
export function eventLine(event: EventOutput): string {
  if (event.type === "user") {
    const payload = new TextDecoder().decode(event.payload);
    return `user: ${event.name}@${event.ltime}=${payload}`;
  }
  if (event.type === "query") {
    const payload = new TextDecoder().decode(event.payload);
    return `query: ${event.name}@${event.ltime}=${payload}`;
  }
  const members = event.members.map(({ name, status }) => `${name}(${status})`);
  return `${event.type}: ${members.join(",")}`;
}

/** A reply to a query, or its end, as one line of text. */
export function replyLine(
  output: Extract<Output, { kind: "queryReply" | "done" }>,
): string {
  if (output.kind === "done") return output.error ?? "done";
  const { reply } = output;
  if (reply.kind === "ack") return `ack ${reply.from}`;
  const payload = new TextDecoder().decode(reply.payload);
  return `${reply.from}: ${payload}`;
}

/** A cluster in which all named nodes know each other; their events are cleared. */
export function joined(
  names: readonly string[],
  options: SerfOptions | ((name: string) => SerfOptions) = {},
  clusterOptions: ClusterOptions = {},
): { cluster: EngineCluster; nodes: Node[] } {
  const cluster = new EngineCluster(clusterOptions);
  const optionsOf = typeof options === "function" ? options : () => options;
  const nodes = names.map((name) => cluster.start(name, optionsOf(name)));
  const [first, ...others] = nodes;
  if (first === undefined) throw new Error("A cluster needs a node");
  for (const node of others) {
    const operation = cluster.join(node, first);
    cluster.finish(node, operation);
  }
  const isComplete = () =>
    nodes.every(({ engine }) => engine.members().length === names.length);
  cluster.runUntil(isComplete, 10_000, "all know each other");
  cluster.settle();
  for (const node of nodes) {
    node.events.length = 0;
    node.log.length = 0;
  }
  return { cluster, nodes };
}
