/**
 * The evidence about one member, and the accessors through which `hypotheses.ts` examines it.
 *
 * - The subject is the member that `serf why` explains.
 * - The originator is the agent that runs the diagnosis.
 * - An observer is a member that has responded to the query. Its observations (the type
 *   `Testimony`) are the facts that it recorded about the subject.
 * - The originator runs a connectivity test against the subject. Reference members are other
 *   members that are tested at the same time, for comparison.
 */

import { FactKind, type FactName } from "../../facts/kinds.ts";
import {
  decodeObservations,
  type Testimony,
  type TimedFact,
} from "../../facts/observations.ts";
import type {
  DescribedTraffic,
  FailingCheck,
} from "../../views/traffic_text.ts";
import type { AgentFinding } from "./balancers.ts";
import type { FailedDeploy } from "./failed_deploy.ts";
import { type ConnectivityResult, isAnswered, isTimely } from "./symptoms.ts";

/** Whether the subject gets traffic, and which of the originator's plug-ins list it. */
export interface ListedTraffic extends DescribedTraffic {
  /**
   * The originator's plug-ins that select no member at all. It is present only if
   * the originator has lists, and none of them selects the subject.
   */
  readonly emptyLists?: readonly string[];
  /** The originator's plug-ins whose lists select the subject, but give it no traffic. */
  readonly idleLists?: readonly string[];
}

/** Everything that was collected for one diagnosis. */
export interface DiagnosisInput {
  readonly subject: string;
  readonly originator: string;
  /** The observations by observer name. The originator's own observations must be present. */
  readonly observations: ReadonlyMap<string, Testimony>;
  /** The connectivity tests of the subject and its reference members by name, if any were run. */
  readonly testResults?: ReadonlyMap<string, ConnectivityResult>;
  /**
   * How long the subject's response took. Its facts may be older than their reported ages, by up to
   * this time.
   */
  readonly answerMs?: number;
  /** The subject's health checks that fail now, critical ones first. */
  readonly checks?: readonly FailingCheck[];
  readonly traffic?: ListedTraffic | undefined;
  /** Whether the originator has a server list, in a plug-in or in its DNS server. */
  readonly hasLists?: boolean;
  /** Whether the originator lists the subject as leaving. */
  readonly isLeaving?: boolean;
  readonly failedDeploy?: FailedDeploy | undefined;
  /** The status with which the originator lists the subject, if that is a restored member. */
  readonly restoredText?: string | undefined;
  /** What load balancers report about the subject. */
  readonly balancers?: readonly AgentFinding[];
  /** The live members that have a load balancer. */
  readonly liveBalancers?: readonly string[];
  readonly absentBalancers?: readonly string[];
}

/** Whether a load balancer may have an old list: its agent has not answered, or is not in step. */
export function isUnconfirmed(given: DiagnosisInput): boolean {
  const { balancers = [], liveBalancers = [], absentBalancers = [] } = given;
  return absentBalancers.length > 0 ||
    liveBalancers.some((name) => !given.observations.has(name)) ||
    balancers.some(({ level }) => level === "warn");
}

/** A summary of the facts of some kinds. */
export interface FactSummary {
  readonly count: number;
  readonly observers: readonly string[];
  /**
   * How long ago the first and the last fact was seen; `-Infinity` and
   * `Infinity` if there is none.
   */
  readonly firstAgoMs: number;
  readonly lastAgoMs: number;
  readonly newest: TimedFact | undefined;
}

const REFERENCE_MEMBERS_MAX = 8;

/**
 * Chooses the reference members, spread evenly over the member list. If a test fails with all of
 * them, the fault is probably the originator's; if it fails with some, the network may be
 * partitioned. Members that failed long ago are left out, because their silence says nothing about
 * the present.
 */
export function referenceMembersOf(
  members: readonly { readonly name: string; readonly status: string }[],
  own: Testimony,
  { subject, originator }: Pick<DiagnosisInput, "subject" | "originator">,
): string[] {
  const names = members.filter(({ name, status }) =>
    name !== subject && name !== originator &&
    (status === "alive" || own.lost.includes(name))
  ).map(({ name }) => name);
  const step = Math.max(1, names.length / REFERENCE_MEMBERS_MAX);
  return names.filter((_, i) =>
    Math.floor(i / step) > Math.floor((i - 1) / step)
  );
}

export class Evidence {
  readonly subject: string;
  readonly originator: string;
  /** The originator's own observations. */
  readonly own: Testimony;
  /** The subject's observations about itself; `undefined` if it did not answer. */
  readonly self: Testimony | undefined;
  /** The observations of all observers except the subject. */
  readonly others: readonly (readonly [string, Testimony])[];
  readonly testResult: ConnectivityResult | undefined;
  readonly answerMs: number;
  readonly check: FailingCheck | undefined;
  readonly isLeaving: boolean;
  readonly failedDeploy: FailedDeploy | undefined;
  readonly traffic: ListedTraffic | undefined;
  readonly balancers: readonly AgentFinding[];
  readonly absentBalancers: readonly string[];
  readonly isUnconfirmed: boolean;
  /** The connectivity tests of the subject and of its reference members. */
  readonly testResults: readonly ConnectivityResult[];
  /** The connectivity tests of the reference members, by name. */
  readonly referenceMembers: ReadonlyMap<string, ConnectivityResult>;
  /**
   * The reference members that are completely silent: they answer no ping, and neither
   * accept nor refuse a connection.
   */
  readonly missing: readonly string[];

  constructor(given: DiagnosisInput) {
    const { subject, originator, observations } = given;
    const testResults = given.testResults ??
      new Map<string, ConnectivityResult>();
    this.testResult = testResults.get(subject);
    this.answerMs = given.answerMs ?? 0;
    this.check = given.checks?.[0];
    this.isLeaving = given.isLeaving ?? false;
    this.failedDeploy = given.failedDeploy;
    this.traffic = given.traffic;
    this.balancers = given.balancers ?? [];
    this.absentBalancers = given.absentBalancers ?? [];
    this.isUnconfirmed = isUnconfirmed(given);
    this.subject = subject;
    this.originator = originator;
    this.own = observations.get(originator) as Testimony;
    this.self = observations.get(subject);
    this.others = [...observations].filter(([name]) => name !== subject);
    this.referenceMembers = new Map(
      [...testResults].filter(([name]) => name !== subject),
    );
    this.missing = [...this.referenceMembers].filter(([, testResult]) =>
      !isAnswered(testResult) && testResult.stream === "failed"
    ).map(([name]) => name);
    this.testResults = [...testResults.values()];
  }

  /**
   * Whether several members were tried and none answered in time, which points
   * to the originator itself.
   */
  get isLagging(): boolean {
    return this.testResults.length >= 2 && !this.testResults.some(isTimely);
  }

  /** Whether the originator has contact with no other member. */
  get isAlone(): boolean {
    const hasObserver = this.others.length + Number(this.self !== undefined) >
      1 + Number(this.subject === this.originator);
    return this.own.live === 1 || this.isLagging && !hasObserver;
  }

  /** Whether the subject answers the originator now, over UDP or TCP. */
  get answers(): boolean {
    if (this.subject === this.originator) return true;
    if (this.testResult === undefined) return this.own.state === "alive";
    return isAnswered(this.testResult);
  }

  /**
   * The outcome of a connection to the subject: from the connectivity test, or from recent
   * facts if there was no connectivity test.
   */
  get stream(): ConnectivityResult["stream"] {
    if (this.testResult?.stream === "refused" && this.#isRefusedByAll) {
      return "failed";
    }
    if (this.testResult !== undefined) return this.testResult.stream;
    const { newest } = this.seenByOthers("refused", "connected", "undialable");
    if (newest?.kind === FactKind.refused) return "refused";
    return newest?.kind === FactKind.connected ? "connected" : "failed";
  }

  /**
   * Whether running members refuse connections too. A refusal is then no sign
   * of a crash.
   */
  get #isRefusedByAll(): boolean {
    const running = [...this.referenceMembers.values()].filter(isAnswered);
    return running.length >= 2 &&
      running.every(({ stream }) => stream === "refused");
  }

  /** What other members recorded about the subject. */
  seenByOthers(...names: FactName[]): FactSummary {
    return summarizeFacts(this.others, names);
  }

  /** What the subject recorded about itself. */
  notedBySubject(...names: FactName[]): FactSummary {
    return summarizeFacts([[this.subject, this.self]], names);
  }

  /** What the subject recorded about the originator. */
  notedAboutOriginator(...names: FactName[]): FactSummary {
    const { self, subject } = this;
    return summarizeFacts([[subject, self && { facts: self.back }]], names);
  }

  /**
   * The number of members, apart from the subject, about which an observer recorded this kind of
   * fact in the last minute.
   */
  static membersWith(observed: Testimony, name: FactName): number {
    const kind = FactKind[name];
    return observed.tallies.find((each) => each.kind === kind)?.members ?? 0;
  }
}

function summarizeFacts(
  observations: readonly (readonly [
    witness: string,
    Pick<Testimony, "facts"> | undefined,
  ])[],
  names: readonly FactName[],
): FactSummary {
  const kinds = names.map((name) => FactKind[name] as number);
  let count = 0;
  let firstAgoMs = -Infinity;
  let lastAgoMs = Infinity;
  let newest: TimedFact | undefined;
  const observers: string[] = [];
  for (const [observer, { facts } = { facts: [] }] of observations) {
    const matching = facts.filter(({ kind }) => kinds.includes(kind));
    if (matching.length > 0) observers.push(observer);
    for (const fact of matching) {
      count += fact.count;
      firstAgoMs = Math.max(firstAgoMs, fact.firstAgoMs);
      if (fact.lastAgoMs >= lastAgoMs) continue;
      lastAgoMs = fact.lastAgoMs;
      newest = fact;
    }
  }
  return { count, observers, firstAgoMs, lastAgoMs, newest };
}

/** The maximum number of observers in one diagnosis. Further responses are ignored. */
const OBSERVERS_MAX = 1_024;

/**
 * Collects the observations about a member, and builds a `DiagnosisInput` from them.
 *
 * Each observer reports the age of each fact at the moment of the response. Responses arrive at
 * different times, so all ages are converted to the end of the collection. The transit time of a
 * response is unknown, so its facts may be older, by at most the time since the query was sent.
 */
export class ObservationCollector {
  readonly #answers = new Map<string, { atMs: number; observed: Testimony }>();

  constructor(
    readonly subject: string,
    readonly originator: string,
    readonly askedMs: number,
  ) {}

  /**
   * Adds the response of another member. A response that cannot be decoded is
   * ignored.
   */
  answered(from: string, payload: Uint8Array, nowMs: number): void {
    const observed = decodeObservations(payload);
    if (observed !== undefined) this.add(from, observed, nowMs);
  }

  add(from: string, observed: Testimony, nowMs: number): void {
    if (this.#answers.size >= OBSERVERS_MAX) return;
    this.#answers.set(from, { atMs: nowMs, observed });
  }

  /**
   * Ends the collection.
   *
   * @param own the originator's observations at this moment
   */
  end(own: Testimony, nowMs: number): DiagnosisInput {
    const { subject, originator, askedMs } = this;
    const answeredMs = this.#answers.get(subject)?.atMs ?? askedMs;
    this.#answers.set(originator, { atMs: nowMs, observed: own });
    return {
      subject,
      originator,
      observations: this.observations(nowMs),
      answerMs: subject === originator ? 0 : answeredMs - askedMs,
    };
  }

  observations(nowMs: number): Map<string, Testimony> {
    return new Map(
      [...this.#answers].map(([name, { atMs, observed }]) =>
        [name, olderBy(observed, nowMs - atMs)] as const
      ),
    );
  }
}

function olderBy(observed: Testimony, ms: number): Testimony {
  const byMs = Math.round(ms);
  if (byMs === 0) return observed;
  const older = (fact: TimedFact) => ({
    ...fact,
    firstAgoMs: fact.firstAgoMs + byMs,
    lastAgoMs: fact.lastAgoMs + byMs,
  });
  return {
    ...observed,
    facts: observed.facts.map(older),
    back: observed.back.map(older),
  };
}
