/**
 * Key rotation: an encrypted cluster gets a new key while it is busy. Each step
 * starts at a different node.
 *
 *     install --all have it--> use --all seal with it--> remove the old one
 *
 * User events and probes continue all the time. Every node can decrypt with
 * both keys before any node seals with the new one. So nothing may be lost, and
 * no node may be called failed.
 */

import type { LogLevel } from "../../../lib/kit/log.ts";
import type { KeyRequestParams } from "../../../lib/serf/engine.ts";
import type { KeyReport, OperationResult } from "../../../lib/serf/output.ts";
import type { OperationId } from "../../../lib/swim/output.ts";
import { repairMs } from "../../../lib/sim/check/bounds.ts";
import type { Cluster, ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import {
  type ScenarioOptions,
  type ScenarioReport,
  ScenarioRun,
} from "./scenarios.ts";

type Step = "install" | "use" | "remove" | "list";

/** One step, and how it ended. */
export interface KeyChange {
  readonly kind: KeyRequestParams["kind"];
  /** Name of the node that asked. */
  readonly by: string;
  readonly error: string | undefined;
  readonly report: KeyReport;
}

export interface KeyRotationReport extends ScenarioReport {
  readonly changes: readonly KeyChange[];
  /** By name of each user event, how many nodes delivered it. */
  readonly delivered: ReadonlyMap<string, number>;
  /** Log lines about failures that nodes believed in. */
  readonly suspicions: readonly string[];
  /** Log lines of nodes that could not make use of something. */
  readonly complaints: readonly string[];
  /** Nodes that hold the new key and no other. */
  readonly renewed: number;
}

/** Time between user events, ms. */
const EVENT_EVERY_MS = 400;
/** A time after each step in which only events flow, ms. */
const PAUSE_MS = 3_000;
/** AES-128, the cheapest to seal with. */
const KEY_BYTES = 16;

const OLD_KEY = new Uint8Array(KEY_BYTES).fill(1);
const NEW_KEY = new Uint8Array(KEY_BYTES).fill(2);

/** The steps in order, and a look at the end. */
const ROTATION = ["install", "use", "remove", "list"] as const;

/** An encrypted cluster changes its key under load. */
export function keyRotationScenario(
  options: ScenarioOptions,
): KeyRotationReport {
  const { nodes, settings } = options;
  const stage = new ScenarioRun({
    ...options,
    keys: [OLD_KEY],
    // Suspicions are logged at this level.
    settings: {
      ...settings,
      swim: { ...settings?.swim, logLevel: "INFO" },
    },
  });
  const { cluster, views } = stage;
  stage.playStart();
  const witness = new Witness(cluster);
  witness.sendEvents();
  for (const [i, kind] of ROTATION.entries()) {
    // Far from each other, and never the same.
    const originator = cluster.node(
      Math.floor((i + 0.5) / ROTATION.length * nodes),
    );
    witness.ask(originator, requestOf(kind));
    stage.play(
      `${kind} by all`,
      queryMs(cluster),
      () => witness.changes.length > i,
    );
    stage.play("a pause", PAUSE_MS);
  }
  witness.stopEvents();
  const isDelivered = () =>
    witness.eventNames.every((name) => views.delivered(name) === nodes);
  stage.play(
    "the last event has reached all",
    repairMs(cluster.configOf(cluster.node(0)), nodes),
    isDelivered,
  );
  return {
    ...stage.report(),
    changes: witness.changes,
    delivered: new Map(
      witness.eventNames.map((name) => [name, views.delivered(name)]),
    ),
    suspicions: witness.suspicions,
    complaints: witness.complaints,
    renewed: cluster.nodes.filter(isRenewed).length,
  };
}

function requestOf(kind: Step): KeyRequestParams {
  if (kind === "list") return { kind };
  return { kind, key: kind === "remove" ? OLD_KEY : NEW_KEY };
}

/** Longer than any query with the default timeout. */
function queryMs(cluster: Cluster): number {
  return repairMs(cluster.configOf(cluster.node(0)), cluster.nodes.length);
}

function isRenewed({ keyring }: SimNode): boolean {
  const [key, ...more] = keyring?.keys() ?? [];
  return key !== undefined && more.length === 0 &&
    key.every((byte, i) => byte === NEW_KEY[i]);
}

/** Sends events, asks for changes, and hears what becomes of them. */
class Witness implements ClusterObserver {
  readonly changes: KeyChange[] = [];
  readonly eventNames: string[] = [];
  readonly suspicions: string[] = [];
  readonly complaints: string[] = [];
  readonly #cluster: Cluster;
  readonly #asked = new Map<OperationId, {
    readonly node: SimNode;
    readonly kind: KeyRequestParams["kind"];
  }>();
  #isSending = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.observers.push(this);
  }

  ask(node: SimNode, params: KeyRequestParams): void {
    this.#cluster.call(node, (engine, nowMs) => {
      const operation = engine.changeKeys(params, nowMs);
      this.#asked.set(operation, { node, kind: params.kind });
    });
  }

  onDone(node: SimNode, result: OperationResult): void {
    const { operation, error, keys } = result;
    const asked = this.#asked.get(operation);
    if (keys === undefined || asked?.node !== node) return;
    this.#asked.delete(operation);
    const { kind } = asked;
    this.changes.push({ kind, by: node.name, error, report: keys });
  }

  onLog(node: SimNode, level: LogLevel, text: string): void {
    const line = `${node.name} [${level}] ${text}`;
    if (text.includes("uspect")) this.suspicions.push(line);
    else if (level === "ERR") this.complaints.push(line);
  }

  /** From now on, one node after the other sends an event. */
  sendEvents(): void {
    this.#isSending = true;
    this.#sendNext();
  }

  stopEvents(): void {
    this.#isSending = false;
  }

  #sendNext(): void {
    if (!this.#isSending) return;
    const cluster = this.#cluster;
    const count = this.eventNames.length;
    const name = `event-${count}`;
    // A step that shares no factor with most sizes, so that all kinds of nodes send.
    const node = count * 37 % cluster.nodes.length;
    this.eventNames.push(name);
    cluster.perform({ kind: "userEvent", node, name });
    cluster.clock.at(cluster.nowMs + EVENT_EVERY_MS, () => this.#sendNext());
  }
}
