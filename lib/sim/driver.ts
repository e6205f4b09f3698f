/**
 * The driver of all simulated engines, as `lib/net` is the driver of one real
 * engine: it feeds them inputs, performs their outputs in order, and keeps one
 * timer per node, in virtual time.
 *
 * It knows nothing of the protocol. `cluster.ts` decides which nodes run, and
 * what happens to them.
 */

import { assert, defined, unreachable } from "../kit/assert.ts";
import type { QueryEvent } from "../serf/event.ts";
import type { Output } from "../serf/output.ts";
import type { VirtualClock } from "./clock.ts";
import type {
  ClusterObserver,
  ClusterOptions,
  Lifecycle,
} from "./cluster_options.ts";
import { addEvent, type Fingerprint } from "./fingerprint.ts";
import type { Network } from "./network.ts";
import type { NodeInput, SimNode } from "./node.ts";
import type { SimEngine } from "./sim_engine.ts";
import { SimStreams } from "./streams.ts";

/** More timeouts than this of one node at one instant mean an endless loop. */
const TIMEOUTS_AT_ONCE_MAX = 10_000;

/** What the driver needs of a cluster. */
interface DrivenCluster {
  readonly clock: VirtualClock<() => void>;
  readonly network: Network;
  readonly fingerprint: Fingerprint;
  readonly observers: readonly ClusterObserver[];
}

export class SimDriver {
  #inputs = 0;

  readonly #cluster: DrivenCluster;
  readonly #nodesByAddress: ReadonlyMap<string, SimNode>;
  readonly #answer: ClusterOptions["answer"];
  readonly #streams: SimStreams;
  /** The latest timeout, and how many its node has had at that instant. */
  #latest = { node: undefined as SimNode | undefined, atMs: 0, count: 0 };

  /**
   * @param nodesByAddress by `ip:port`; the cluster changes it
   * @param answer the application's answers to queries
   */
  constructor(
    cluster: DrivenCluster,
    nodesByAddress: ReadonlyMap<string, SimNode>,
    answer: ClusterOptions["answer"],
  ) {
    this.#cluster = cluster;
    this.#nodesByAddress = nodesByAddress;
    this.#answer = answer;
    this.#streams = new SimStreams(
      this.#cluster.clock,
      this.#cluster.network,
      (input, node) => this.#offer(input, node),
    );
  }

  /** How many inputs the engines have handled so far. */
  get inputs(): number {
    return this.#inputs;
  }

  get nowMs(): number {
    return this.#cluster.clock.nowMs;
  }

  // --- The process of a node ------------------------------------------------

  start(node: SimNode, engine: SimEngine): void {
    node.engine = engine;
    this.notifyLifecycle("started", node);
    this.call(node, (started, nowMs) => started.start(nowMs));
  }

  /** Ends the process of a node; the engine sends nothing more. */
  stop(node: SimNode): void {
    node.takeInbox();
    this.#streams.crash(node);
    node.engine = undefined;
    this.setTimer(node);
    node.isPaused = false;
    this.notifyLifecycle("stopped", node);
  }

  /** See the action `reset`. */
  resetStreams(isSilent: boolean): void {
    for (const node of this.#nodesByAddress.values()) {
      this.#streams.reset(node, isSilent);
    }
  }

  /** Delivers the inputs that arrived while a node was paused. */
  resume(node: SimNode): void {
    for (const input of node.takeInbox()) this.#take(input, node);
    this.#settle(node);
  }

  /** Calls the engine of a node that is up, then performs its outputs. */
  call<T>(node: SimNode, use: (engine: SimEngine, nowMs: number) => T): T {
    const engine = defined(node.engine, `engine of ${node.name}`);
    const result = use(engine, node.clockMs(this.nowMs));
    this.#settle(node);
    return result;
  }

  /** Records what happened to the process of a node, and notifies the observers. */
  notifyLifecycle(change: Lifecycle, node: SimNode): void {
    this.#cluster.fingerprint.addText(change);
    for (const observer of this.#observersOf(node)) {
      observer.onLifecycle?.(node, change);
    }
  }

  #observersOf(node: SimNode): readonly ClusterObserver[] {
    const { observers } = this.#cluster;
    if (node.stranger === undefined) return observers;
    return observers.map((observer) => ({
      onEvent: (_, event) => observer.onStrangerEvent?.(node, event),
    }));
  }

  // --- Time -----------------------------------------------------------------

  after(delayMs: number, run: () => void): void {
    this.#cluster.clock.at(this.nowMs + delayMs, run);
  }

  runUntil(limitMs: number, isDone?: () => boolean): boolean {
    if (isDone?.()) return true;
    while (true) {
      const run = this.#cluster.clock.next(limitMs);
      if (run === undefined) return false;
      run();
      if (isDone?.()) return true;
    }
  }

  #onTimer(node: SimNode): void {
    const { engine } = node;
    // A paused node gets its timers when it resumes.
    if (engine === undefined || node.isPaused) return;
    this.#checkProgress(node);
    this.#inputs++;
    engine.handleTimeout(node.clockMs(this.nowMs));
    this.#settle(node);
  }

  /** Detects an engine whose next deadline never moves past the present instant. */
  #checkProgress(node: SimNode): void {
    const { nowMs } = this;
    if (this.#latest.node !== node || this.#latest.atMs !== nowMs) {
      this.#latest = { node, atMs: nowMs, count: 0 };
      return;
    }
    assert(
      ++this.#latest.count < TIMEOUTS_AT_ONCE_MAX,
      `the deadline of ${node.name} moves past ${nowMs} ms`,
    );
  }

  /** Sets the timer of a node to the next deadline of its engine. */
  setTimer(node: SimNode): void {
    const { clock } = this.#cluster;
    const deadlineMs = node.engine?.nextDeadlineMs() ?? Infinity;
    const atMs = deadlineMs - node.aheadMs;
    node.timerEvent ??= () => this.#onTimer(node);
    node.timer ??= clock.at(Infinity, node.timerEvent);
    if (node.timer.atMs !== atMs) clock.move(node.timer, atMs);
  }

  // --- Inputs ---------------------------------------------------------------

  /** Delivers an input to a node: now, late if it is busy or slow, or after its pause. */
  #offer(input: NodeInput, node: SimNode): void {
    if (node.engine === undefined) return;
    const { nowMs } = this;
    const atMs = node.handlingMs(nowMs);
    if (atMs !== undefined && !node.addLate(input)) return;
    node.reserve(input, atMs ?? nowMs);
    if (atMs === undefined) return this.#takeOrKeep(input, node);
    if (node.slowMs > 0 || node.stalledUntilMs > nowMs) {
      this.#cluster.network.counts.slow++;
    }
    const { life } = node;
    this.#cluster.clock.at(atMs, () => {
      node.removeLate(input);
      if (node.life === life) this.#takeOrKeep(input, node);
    });
  }

  #takeOrKeep(input: NodeInput, node: SimNode): void {
    if (node.isPaused) node.keep(input);
    else this.#take(input, node);
  }

  #take(input: NodeInput, node: SimNode): void {
    if (node.engine === undefined) return;
    this.#inputs++;
    const isTaken = input.deliver(node.engine, node.clockMs(this.nowMs));
    if (isTaken) this.#settle(node);
  }

  // --- Outputs --------------------------------------------------------------

  /** Performs the engine's outputs and sets the node's timer. */
  #settle(node: SimNode): void {
    const { engine } = node;
    if (engine === undefined) return;
    let outputs: Output[];
    while ((outputs = engine.drain()).length > 0) {
      // Log lines depend on the log level, so they are not part of the run.
      if (outputs.some(({ kind }) => kind !== "log")) {
        this.#cluster.fingerprint.addNumber(this.nowMs);
        this.#cluster.fingerprint.addWord(node.index);
      }
      for (const output of outputs) {
        this.#perform(node, output);
        // An event can end the process that gets it.
        if (node.engine !== engine) return;
      }
    }
    this.setTimer(node);
    for (const observer of this.#observersOf(node)) observer.onSettled?.(node);
    if (engine.state === "shutdown") this.stop(node);
  }

  #perform(node: SimNode, output: Output): void {
    const { fingerprint } = this.#cluster;
    const observers = this.#observersOf(node);
    switch (output.kind) {
      case "packet":
        fingerprint.addBytes(output.bytes);
        return this.#sendPacket(node, output.to, output.bytes);
      case "dial":
        fingerprint.addText(output.to);
        return this.#streams.dial(
          node,
          output.streamId,
          this.#nodesByAddress.get(output.to),
        );
      case "write":
        fingerprint.addBytes(output.bytes);
        return this.#streams.write(node, output.streamId, output.bytes);
      case "close":
        fingerprint.addWord(output.streamId);
        return this.#streams.close(node, output.streamId);
      case "log":
        for (const each of observers) {
          each.onLog?.(node, output.level, output.text);
        }
        return;
      case "event":
        addEvent(fingerprint, output.event);
        for (const each of observers) each.onEvent?.(node, output.event);
        if (output.event.type === "query") this.#respond(node, output.event);
        return;
      case "persist":
        fingerprint.addText(output.text);
        return node.persist(output);
      case "queryReply":
        fingerprint.addWord(output.operation);
        fingerprint.addText(output.reply.from);
        for (const each of observers) {
          each.onReply?.(node, output.operation, output.reply);
        }
        return;
      case "saveKeyring":
        node.savedKeys = output.keys;
        node.engine?.keyringSaved(
          output.saveId,
          undefined,
          node.clockMs(this.nowMs),
        );
        return;
      case "compilerWanted":
      case "stopped":
        // The engine was made with a compiler, and `#settle` sees that it stopped.
        return;
      case "done":
        fingerprint.addWord(output.operation);
        for (const each of observers) each.onDone?.(node, output);
        return;
      default:
        return unreachable(output);
    }
  }

  #sendPacket(node: SimNode, to: string, bytes: Uint8Array): void {
    node.traffic.packetsOut++;
    node.traffic.bytesOut += bytes.length;
    if (node.stalledUntilMs <= this.nowMs) this.#carry(node, to, bytes);
    else {
      const { life } = node;
      this.#cluster.clock.at(node.stalledUntilMs, () => {
        if (node.life === life && node.isUp) this.#carry(node, to, bytes);
      });
    }
  }

  /** Asks the network what happens to a packet, and schedules the arrival of each copy. */
  #carry(node: SimNode, to: string, bytes: Uint8Array): void {
    const target = this.#nodesByAddress.get(to);
    if (target === undefined) return;
    const fate = this.#cluster.network.packetFate(node.index, target.index);
    if (fate.copies === 0) return;
    const from = node.address;
    const packet: NodeInput = {
      kind: "packet",
      bytes: bytes.length,
      deliver(engine, clockMs) {
        // The target may have moved since.
        if (to !== target.address) return false;
        target.traffic.packetsIn++;
        target.traffic.bytesIn += bytes.length;
        engine.handlePacket(from, bytes, clockMs);
        return true;
      },
    };
    const arrive = () => this.#offer(packet, target);
    this.after(fate.delayMs, arrive);
    if (fate.copies === 2) this.after(fate.secondDelayMs, arrive);
  }

  /** Sends the application's answer, after the engine has been drained. */
  #respond(node: SimNode, query: QueryEvent): void {
    const payload = this.#answer?.(node, query);
    if (payload === undefined) return;
    const { life } = node;
    this.after(0, () => {
      if (node.life !== life || !node.isUp) return;
      this.call(node, (engine, nowMs) => engine.respond(query, payload, nowMs));
    });
  }
}
