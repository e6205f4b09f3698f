/**
 * The evidence about one member, and the questions that `theories.ts` asks
 * about it.
 *
 * - The subject is the member that `serf why` is asked about.
 * - The asker is the agent that runs the diagnosis.
 * - A witness is a member that has answered, and its testimony holds the facts
 *   that it recorded about the subject.
 * - A trial is a connectivity test from the asker. Companions are other members
 *   that are tested at the same time, for comparison.
 */

import { FactKind, type FactName } from "../../facts/kinds.ts";
import {
  decodeTestimony,
  type Testimony,
  type TimedFact,
} from "../../facts/testimony.ts";
import type {
  DescribedTraffic,
  FailingCheck,
} from "../../views/traffic_text.ts";
import type { AgentFinding } from "./balancers.ts";
import { isAnswered, isTimely, type Trial } from "./symptoms.ts";

/** Whether the subject gets traffic, and what the asker's plug-ins have to do with it. */
export interface ListedTraffic extends DescribedTraffic {
  /**
   * The asker's plug-ins that select no member at all. It is present only if
   * the asker has lists, and none of them selects the subject.
   */
  readonly emptyLists?: readonly string[];
}

/** Everything that was collected for one diagnosis. */
export interface Case {
  readonly subject: string;
  readonly asker: string;
  /**
   * The testimonies by witness name. The asker's own testimony must be present.
   */
  readonly testimonies: ReadonlyMap<string, Testimony>;
  /** The trials of the subject and its companions by name, if any were run. */
  readonly trials?: ReadonlyMap<string, Trial>;
  /**
   * How long the subject's answer took. Its facts may be older than its
   * testimony says, by up to this time.
   */
  readonly answerMs?: number;
  /** The subject's health checks that fail now, critical ones first. */
  readonly checks?: readonly FailingCheck[];
  readonly traffic?: ListedTraffic | undefined;
  /** What load balancers report about the subject. */
  readonly balancers?: readonly AgentFinding[];
}

/** A summary of the facts of some kinds. */
export interface Sightings {
  readonly count: number;
  readonly witnesses: readonly string[];
  /**
   * How long ago the first and the last fact was seen; `-Infinity` and
   * `Infinity` if there is none.
   */
  readonly firstAgoMs: number;
  readonly lastAgoMs: number;
  readonly newest: TimedFact | undefined;
}

const COMPANIONS_MAX = 8;

/**
 * Chooses the companions, spread evenly over the member list. If a test fails
 * with all of them, the fault is probably the asker's; if it fails with some,
 * the network may be cut. Members that failed long ago are left out, because
 * their silence says nothing about the present.
 */
export function companionsOf(
  members: readonly { readonly name: string; readonly status: string }[],
  own: Testimony,
  { subject, asker }: Pick<Case, "subject" | "asker">,
): string[] {
  const names = members.filter(({ name, status }) =>
    name !== subject && name !== asker &&
    (status === "alive" || own.lost.includes(name))
  ).map(({ name }) => name);
  const step = Math.max(1, names.length / COMPANIONS_MAX);
  return names.filter((_, i) =>
    Math.floor(i / step) > Math.floor((i - 1) / step)
  );
}

export class Evidence {
  readonly subject: string;
  readonly asker: string;
  /** The asker's own testimony. */
  readonly own: Testimony;
  /** The subject's testimony about itself; `undefined` if it did not answer. */
  readonly self: Testimony | undefined;
  /** The testimonies of all witnesses except the subject. */
  readonly others: readonly (readonly [string, Testimony])[];
  readonly trial: Trial | undefined;
  readonly answerMs: number;
  readonly check: FailingCheck | undefined;
  readonly traffic: ListedTraffic | undefined;
  readonly balancers: readonly AgentFinding[];
  /** The trials of the subject and of its companions. */
  readonly trials: readonly Trial[];
  /** The trials of the companions, by name. */
  readonly companions: ReadonlyMap<string, Trial>;
  /**
   * The companions that are completely silent: they answer no ping, and neither
   * accept nor refuse a connection.
   */
  readonly missing: readonly string[];

  constructor(given: Case) {
    const { subject, asker, testimonies } = given;
    const trials = given.trials ?? new Map<string, Trial>();
    this.trial = trials.get(subject);
    this.answerMs = given.answerMs ?? 0;
    this.check = given.checks?.[0];
    this.traffic = given.traffic;
    this.balancers = given.balancers ?? [];
    this.subject = subject;
    this.asker = asker;
    this.own = testimonies.get(asker) as Testimony;
    this.self = testimonies.get(subject);
    this.others = [...testimonies].filter(([name]) => name !== subject);
    this.companions = new Map([...trials].filter(([name]) => name !== subject));
    this.missing = [...this.companions].filter(([, trial]) =>
      !isAnswered(trial) && trial.stream === "failed"
    ).map(([name]) => name);
    this.trials = [...trials.values()];
  }

  /**
   * Whether several members were tried and none answered in time, which points
   * to the asker itself.
   */
  get isLagging(): boolean {
    return this.trials.length >= 2 && !this.trials.some(isTimely);
  }

  /** Whether the asker has contact with no other member. */
  get isAlone(): boolean {
    const hasWitness = this.others.length + Number(this.self !== undefined) >
      1 + Number(this.subject === this.asker);
    return this.own.live === 1 || this.isLagging && !hasWitness;
  }

  /** Whether the subject answers the asker now, over UDP or TCP. */
  get answers(): boolean {
    if (this.subject === this.asker) return true;
    if (this.trial === undefined) return this.own.state === "alive";
    return isAnswered(this.trial);
  }

  /**
   * The outcome of a connection to the subject: from the trial, or from recent
   * facts if there was no trial.
   */
  get stream(): Trial["stream"] {
    if (this.trial?.stream === "refused" && this.#isRefusedByAll) {
      return "failed";
    }
    if (this.trial !== undefined) return this.trial.stream;
    const { newest } = this.seenByOthers("refused", "connected", "undialable");
    if (newest?.kind === FactKind.refused) return "refused";
    return newest?.kind === FactKind.connected ? "connected" : "failed";
  }

  /**
   * Whether running members refuse connections too. A refusal is then no sign
   * of a crash.
   */
  get #isRefusedByAll(): boolean {
    const running = [...this.companions.values()].filter(isAnswered);
    return running.length >= 2 &&
      running.every(({ stream }) => stream === "refused");
  }

  /** What other members recorded about the subject. */
  seenByOthers(...names: FactName[]): Sightings {
    return sightings(this.others, names);
  }

  /** What the subject recorded about itself. */
  notedBySubject(...names: FactName[]): Sightings {
    return sightings([[this.subject, this.self]], names);
  }

  /** What the subject recorded about the asker. */
  notedAboutAsker(...names: FactName[]): Sightings {
    const { self, subject } = this;
    return sightings([[subject, self && { facts: self.back }]], names);
  }

  /**
   * About how many members, apart from the subject, a witness recorded this
   * kind of fact in the last minute.
   */
  static membersWith(testimony: Testimony, name: FactName): number {
    const kind = FactKind[name];
    return testimony.tallies.find((each) => each.kind === kind)?.members ?? 0;
  }
}

function sightings(
  testimonies: readonly (readonly [
    witness: string,
    Pick<Testimony, "facts"> | undefined,
  ])[],
  names: readonly FactName[],
): Sightings {
  const kinds = names.map((name) => FactKind[name] as number);
  let count = 0;
  let firstAgoMs = -Infinity;
  let lastAgoMs = Infinity;
  let newest: TimedFact | undefined;
  const witnesses: string[] = [];
  for (const [witness, { facts } = { facts: [] }] of testimonies) {
    const matching = facts.filter(({ kind }) => kinds.includes(kind));
    if (matching.length > 0) witnesses.push(witness);
    for (const fact of matching) {
      count += fact.count;
      firstAgoMs = Math.max(firstAgoMs, fact.firstAgoMs);
      if (fact.lastAgoMs >= lastAgoMs) continue;
      lastAgoMs = fact.lastAgoMs;
      newest = fact;
    }
  }
  return { count, witnesses, firstAgoMs, lastAgoMs, newest };
}

/** The most witnesses in one diagnosis. Further answers are ignored. */
const WITNESSES_MAX = 1_024;

/**
 * Collects the testimonies about a member, and makes a `Case` of them.
 *
 * A testimony gives the age of each fact at the moment of the answer. Answers
 * arrive at different times, so all ages are converted to the end of the
 * collection. The transit time of an answer is unknown, so its facts may be
 * older, by at most the time since the query was sent.
 */
export class TestimonyCollector {
  readonly #answers = new Map<string, { atMs: number; testimony: Testimony }>();

  constructor(
    readonly subject: string,
    readonly asker: string,
    readonly askedMs: number,
  ) {}

  /**
   * Adds the answer of another member. An answer that cannot be decoded is
   * ignored.
   */
  answered(from: string, payload: Uint8Array, nowMs: number): void {
    const testimony = decodeTestimony(payload);
    if (testimony !== undefined) this.add(from, testimony, nowMs);
  }

  add(from: string, testimony: Testimony, nowMs: number): void {
    if (this.#answers.size >= WITNESSES_MAX) return;
    this.#answers.set(from, { atMs: nowMs, testimony });
  }

  /**
   * Ends the collection.
   *
   * @param own the asker's testimony at this moment
   */
  end(own: Testimony, nowMs: number): Case {
    const { subject, asker, askedMs } = this;
    const answeredMs = this.#answers.get(subject)?.atMs ?? askedMs;
    this.#answers.set(asker, { atMs: nowMs, testimony: own });
    return {
      subject,
      asker,
      testimonies: this.testimonies(nowMs),
      answerMs: subject === asker ? 0 : answeredMs - askedMs,
    };
  }

  testimonies(nowMs: number): Map<string, Testimony> {
    return new Map(
      [...this.#answers].map(([name, { atMs, testimony }]) =>
        [name, olderBy(testimony, nowMs - atMs)] as const
      ),
    );
  }
}

function olderBy(testimony: Testimony, ms: number): Testimony {
  const byMs = Math.round(ms);
  if (byMs === 0) return testimony;
  const older = (fact: TimedFact) => ({
    ...fact,
    firstAgoMs: fact.firstAgoMs + byMs,
    lastAgoMs: fact.lastAgoMs + byMs,
  });
  return {
    ...testimony,
    facts: testimony.facts.map(older),
    back: testimony.back.map(older),
  };
}
