/**
 * The testimonies about one member, with the questions that `theories.ts` asks of them.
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

export interface Case {
  readonly subject: string;
  readonly asker: string;
  /** By the name of the witness. The asker's own must be there. */
  readonly testimonies: ReadonlyMap<string, Testimony>;
  /** Which ways from the asker to the member, and to some others, work now, if that was tried. */
  readonly trials?: ReadonlyMap<string, Trial>;
  /**
   * How long the member's answer took, ms. What it notes about itself may be older than
   * its testimony says, by up to this.
   */
  readonly answerMs?: number;
  /** The checks of its services that fail now, the critical ones first. */
  readonly checks?: readonly FailingCheck[];
  readonly traffic?: DescribedTraffic | undefined;
  /** What load balancers that should send it traffic say of it. */
  readonly balancers?: readonly AgentFinding[];
}

export interface Sightings {
  readonly count: number;
  readonly witnesses: readonly string[];
  /** When the first and the last of them was seen, ms ago. */
  readonly firstAgoMs: number;
  readonly lastAgoMs: number;
  readonly newest: TimedFact | undefined;
}

const COMPANIONS_MAX = 8;

/**
 * Members to try with the one in question: what fails with all of them is trouble of the
 * asker, what fails with some is a cut. Those that failed long ago tell nothing.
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
  /** What the asker knows. */
  readonly own: Testimony;
  /** What the member says about itself; `undefined` if it did not answer. */
  readonly self: Testimony | undefined;
  /** Everybody but the member itself. */
  readonly others: readonly (readonly [string, Testimony])[];
  readonly trial: Trial | undefined;
  readonly answerMs: number;
  readonly check: FailingCheck | undefined;
  readonly traffic: DescribedTraffic | undefined;
  readonly balancers: readonly AgentFinding[];
  /** All trials of this moment, of the member and of its companions. */
  readonly trials: readonly Trial[];
  /** The trials of the companions, by name. */
  readonly companions: ReadonlyMap<string, Trial>;
  /** Companions that are silent, as opposed to those that answer, refuse or hang. */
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

  /** Whether no member answers the asker in time, so that the trouble is its own. */
  get isLagging(): boolean {
    return this.trials.length >= 2 && !this.trials.some(isTimely);
  }

  get isAlone(): boolean {
    const hasWitness = this.others.length + Number(this.self !== undefined) >
      1 + Number(this.subject === this.asker);
    return this.own.live === 1 || this.isLagging && !hasWitness;
  }

  /** Whether the member answers the asker now, in any way. */
  get answers(): boolean {
    if (this.subject === this.asker) return true;
    if (this.trial === undefined) return this.own.state === "alive";
    return isAnswered(this.trial);
  }

  /** What became of connections to the member: now, or lately if it was not tried. */
  get stream(): Trial["stream"] {
    if (this.trial?.stream === "refused" && this.#isRefusedByAll) {
      return "failed";
    }
    if (this.trial !== undefined) return this.trial.stream;
    const { newest } = this.seenByOthers("refused", "connected", "undialable");
    if (newest?.kind === FactKind.refused) return "refused";
    return newest?.kind === FactKind.connected ? "connected" : "failed";
  }

  /** If the members that run refuse connections, too, a refusal is no sign of a crash. */
  get #isRefusedByAll(): boolean {
    const running = [...this.companions.values()].filter(isAnswered);
    return running.length >= 2 &&
      running.every(({ stream }) => stream === "refused");
  }

  /** What others saw of the member. */
  seenByOthers(...names: FactName[]): Sightings {
    return sightings(this.others, names);
  }

  /** What the member noted about itself. */
  notedBySubject(...names: FactName[]): Sightings {
    return sightings([[this.subject, this.self]], names);
  }

  /** What the member noted about the asker. */
  notedAboutAsker(...names: FactName[]): Sightings {
    const { self, subject } = this;
    return sightings([[subject, self && { facts: self.back }]], names);
  }

  /** Of how many members other than the one in question a witness saw a kind in the last minute. */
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
  let [count, firstAgoMs, lastAgoMs] = [0, -Infinity, Infinity];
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

/** Witnesses in one inquiry; further answers are left out. */
const WITNESSES_MAX = 1_024;

/**
 * Collects testimonies about a member until it can be explained.
 *
 * Facts have ages, which count from the moment of each answer. The answers come one
 * after the other, so all ages are moved to the end of the inquiry. How long an answer was
 * on its way is unknown, so its facts may be older, by at most the time since the question.
 */
export class TestimonyCollector {
  readonly #answers = new Map<string, { atMs: number; testimony: Testimony }>();

  constructor(
    readonly subject: string,
    readonly asker: string,
    readonly askedMs: number,
  ) {}

  /** Takes the answer of another member, which may be anything. */
  answered(from: string, payload: Uint8Array, nowMs: number): void {
    const testimony = decodeTestimony(payload);
    if (testimony !== undefined) this.add(from, testimony, nowMs);
  }

  add(from: string, testimony: Testimony, nowMs: number): void {
    if (this.#answers.size >= WITNESSES_MAX) return;
    this.#answers.set(from, { atMs: nowMs, testimony });
  }

  /** @param own what the asking node itself knows now */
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
