/**
 * Queries in a large cluster on a bad network: which members they reach, and
 * how many of the acks and answers reach the originator.
 *
 * The cluster forms without loss, since forming is not measured. Then packets
 * are lost, and several members send queries shortly after one another, with
 * one relay factor and then the next. All members ack and answer without delay.
 *
 * The chance that an ack or an answer is lost, with a share `loss` of lost
 * packets:
 *
 *     direct -------------------------> originator     loss
 *     copy to a relay ----> relay ----> originator     1 - (1 - loss)²
 *
 * The direct packet and each copy through one of `relays` members are lost
 * independently, so all are lost with the chance loss * (1 - (1 -
 * loss)²)^relays. The query itself travels by gossip, which repeats each
 * message often enough for all members to get it.
 */

import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import type { SerfEvent } from "../../../lib/serf/event.ts";
import type { OperationResult, QueryReply } from "../../../lib/serf/output.ts";
import { retransmitLimit } from "../../../lib/swim/protocol/broadcast_queue.ts";
import type { OperationId } from "../../../lib/swim/output.ts";
import type { Cluster, ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import {
  type ScenarioOptions,
  type ScenarioReport,
  ScenarioRun,
} from "./scenarios.ts";

/** Chance that neither a direct packet nor any relayed copy of it arrives. */
export function missChance(loss: number, relays: number): number {
  return loss * (1 - (1 - loss) ** 2) ** relays;
}

/** The results of the queries with one relay factor. */
export interface QueryTally {
  readonly relayFactor: number;
  readonly queries: number;
  /**
   * Members other than the originator that the query was for, all queries together.
   */
  readonly asked: number;
  /** How many of those were handed the query, */
  readonly received: number;
  /** and of how many the ack and the answer reached the originator. */
  readonly acks: number;
  readonly answers: number;
  /** Repeated acks and answers of the same member. */
  readonly duplicates: number;
}

export interface QueryScenarioReport extends ScenarioReport {
  readonly tallies: readonly QueryTally[];
}

export interface QueryScenarioOptions extends ScenarioOptions {
  /** Share of packets lost while queries run, 0 to 1. */
  readonly loss: number;
  /** Relay factors to compare. */
  readonly relayFactors: readonly number[];
  /** Queries with each relay factor, each of another member. */
  readonly queries: number;
}

/** Time from one start to the next while the cluster forms, ms. */
const START_EVERY_MS = 40;
/** Time from one query to the next, ms. */
const ASK_EVERY_MS = 500;
/** Members that gossip may miss, of all those asked by all queries together. */
const UNHEARD_MAX = 1;
/** A number this many standard deviations off is no accident. */
const DEVIATIONS_MAX = 5;

/**
 * A query of one member, with the other members that had part in it, by name.
 */
class ObservationCollector {
  readonly received = new Set<string>();
  readonly ackedBy = new Set<string>();
  readonly answeredBy = new Set<string>();
  duplicates = 0;
  isDone = false;

  constructor(readonly operation: OperationId, readonly relayFactor: number) {}

  note(reply: QueryReply): void {
    const senders = reply.kind === "ack" ? this.ackedBy : this.answeredBy;
    if (senders.has(reply.from)) this.duplicates++;
    senders.add(reply.from);
  }
}

/** Follows the queries of a run, of which each member asks one at most. */
class Collectors implements ClusterObserver {
  readonly #byOriginator = new Map<string, ObservationCollector>();

  get all(): readonly ObservationCollector[] {
    return [...this.#byOriginator.values()];
  }

  get areDone(): boolean {
    return this.all.every(({ isDone }) => isDone);
  }

  add(originator: SimNode, collector: ObservationCollector): void {
    this.#byOriginator.set(originator.name, collector);
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (event.type !== "query" || event.sourceNode === node.name) return;
    this.#byOriginator.get(event.sourceNode)?.received.add(node.name);
  }

  onReply(node: SimNode, operation: OperationId, reply: QueryReply): void {
    // The originator's own ack and answer take no packet.
    if (reply.from === node.name) return;
    this.#of(node, operation)?.note(reply);
  }

  onDone(node: SimNode, { operation }: OperationResult): void {
    const collector = this.#of(node, operation);
    if (collector !== undefined) collector.isDone = true;
  }

  #of(node: SimNode, operation: OperationId): ObservationCollector | undefined {
    const collector = this.#byOriginator.get(node.name);
    return collector?.operation === operation ? collector : undefined;
  }
}

/** Sums up the queries with one relay factor. */
function tallyOf(
  collectors: readonly ObservationCollector[],
  relayFactor: number,
  nodes: number,
): QueryTally {
  const those = collectors.filter((collector) =>
    collector.relayFactor === relayFactor
  );
  const sum = (countOf: (collector: ObservationCollector) => number) =>
    those.reduce((total, collector) => total + countOf(collector), 0);
  return {
    relayFactor,
    queries: those.length,
    asked: those.length * (nodes - 1),
    received: sum(({ received }) => received.size),
    acks: sum(({ ackedBy }) => ackedBy.size),
    answers: sum(({ answeredBy }) => answeredBy.size),
    duplicates: sum(({ duplicates }) => duplicates),
  };
}

/** Several members ask everybody, while packets are lost. */
export function queryScenario(
  options: QueryScenarioOptions,
): QueryScenarioReport {
  const { loss, relayFactors, queries, ...rest } = options;
  const stage = new ScenarioRun({
    ...rest,
    link: { loss },
    answer: (node) => utf8Bytes(node.name),
  });
  const { cluster } = stage;
  const collectors = new Collectors();
  cluster.observers.push(collectors);

  cluster.network.setNoise(false);
  stage.playStart(START_EVERY_MS);
  cluster.network.setNoise(true);

  const count = relayFactors.length * queries;
  const originators = Array.from(
    { length: count },
    (_, i) => cluster.node(Math.floor(i * options.nodes / count)),
  );
  for (const [i, originator] of originators.entries()) {
    const relayFactor = relayFactors[Math.floor(i / queries)] as number;
    cluster.call(originator, (engine, nowMs) => {
      const operation = engine.query(
        { name: "load", requestAck: true, relayFactor },
        nowMs,
      );
      collectors.add(
        originator,
        new ObservationCollector(operation, relayFactor),
      );
    });
    cluster.runUntil(cluster.nowMs + ASK_EVERY_MS);
  }
  stage.play("answers", queryTimeoutMs(cluster), () => collectors.areDone);

  const tallies = relayFactors.map((relayFactor) =>
    tallyOf(collectors.all, relayFactor, options.nodes)
  );
  for (const tally of tallies) {
    for (const text of complaints(tally, loss)) {
      stage.checkers.report("story", text);
    }
  }
  return { ...stage.report(), tallies };
}

/** The results that chance does not explain, as sentences. */
function* complaints(tally: QueryTally, loss: number): Generator<string> {
  const { relayFactor, asked, received, duplicates } = tally;
  if (asked - received > UNHEARD_MAX) {
    yield `only ${received} of ${asked} members got the query`;
  }
  if (duplicates > 0) yield `${duplicates} acks and answers came twice`;
  const chance = 1 - missChance(loss, relayFactor);
  const deviation = Math.sqrt(received * chance * (1 - chance));
  for (const what of ["acks", "answers"] as const) {
    const off = tally[what] - received * chance;
    if (Math.abs(off) <= DEVIATIONS_MAX * deviation) continue;
    yield `${tally[what]} ${what} of ${received} with ${relayFactor} relays, ` +
      `expected ${received * chance} ± ${deviation}`;
  }
}

/** How long a query runs that does not say. Source: serf `query.go`. */
function queryTimeoutMs(cluster: Cluster): number {
  const { swim, queryTimeoutMult } = cluster.configOf(cluster.node(0));
  return swim.profile.gossipIntervalMs *
    retransmitLimit(cluster.nodes.length, queryTimeoutMult);
}
