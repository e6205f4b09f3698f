/**
 * The observations of one node (the observer) about a member. They are the response to the internal
 * query `_serf_why`, and their type is `Testimony`.
 *
 * They consist of the facts about that member, and a summary of the facts about all others: which
 * other members failed or missed a probe, and how often responses were missing in general. So the
 * query's originator can distinguish an unhealthy member from an unhealthy network. Times are sent
 * as ages, because clocks differ.
 *
 * Encoded as JSON, they must fit into one query response, which is 1,024 bytes by default. The
 * oldest facts are left out until the rest fits; the tallies are never shortened.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { parseJson } from "../kit/schema.ts";
import { type FactKind, FactKind as Kind, factName } from "./kinds.ts";
import type { Fact, FactRing } from "./fact_ring.ts";

const STATES = ["none", "alive", "suspect", "dead", "left"] as const;

/**
 * The state of a member in the SWIM layer; "none" if it is unknown.
 *
 * @internal
 */
export type SeenState = "none" | "alive" | "suspect" | "dead" | "left";

/**
 * A fact about one member, and when it was seen.
 *
 * @internal
 */
export interface TimedFact {
  readonly kind: FactKind;
  /** How long ago it was first and last seen, whole ms. */
  readonly firstAgoMs: number;
  readonly lastAgoMs: number;
  readonly count: number;
  readonly other: string;
  readonly value: number;
}

/**
 * How often a kind of fact was seen in the last minute.
 *
 * @internal
 */
export interface Tally {
  readonly kind: FactKind;
  readonly count: number;
  /** How many different members these facts were about, not counting the member in question. */
  readonly members: number;
}

/**
 * The observations that one node (the observer) has made about a member in the last minutes.
 *
 * @internal
 */
export interface Testimony {
  readonly state: SeenState;
  /** How many live members the observer knows, and how many in all. Both include the observer. */
  readonly live: number;
  readonly known: number;
  /** The facts about the member in question, newest first. */
  readonly facts: readonly TimedFact[];
  /** The counts of the facts about all other members. */
  readonly tallies: readonly Tally[];
  /** Other members that failed or did not answer a probe from the observer, the latest first. */
  readonly lost: readonly string[];
  /**
   * The facts about the query's originator, newest first. Only the member in question sends them.
   */
  readonly back: readonly TimedFact[];
}

/** Facts older than this are left out, ms, because they no longer explain the present. */
export const WINDOW_MS = 10 * 60_000;
/**
 * Only facts younger than this are tallied, ms, so that tallies describe the network as it is now.
 */
const TALLIED_MS = 60_000;
/** Maximum number of entries in `facts`, `lost` and `back`. */
const FACTS_MAX = 64;
const LOST_MAX = 12;
const BACK_MAX = 16;
/** The share of `facts`, `lost` and `back` that is kept each time the encoding is too long. */
const KEPT_SHARE = 0.8;

/**
 * Collects this node's observations about a member from its recorded facts.
 *
 * @param member its name, and the addresses (`ip:port` or `ip`) that belong to no other member
 * @param originator the name of the querying node if the query is about this node, else empty
 */
export function collectObservations(
  recorded: FactRing | undefined,
  member: { readonly name: string; readonly addresses: readonly string[] },
  seen: Pick<Testimony, "state" | "live" | "known">,
  nowMs: number,
  originator = "",
): Testimony {
  const facts: TimedFact[] = [];
  const back: TimedFact[] = [];
  const lost = new Set<string>();
  const tallies = new Map<FactKind, { count: number; whos: Set<string> }>();
  for (const fact of recorded?.newestFirst() ?? []) {
    if (nowMs - fact.lastMs > WINDOW_MS) continue;
    const isAbout = fact.who === ""
      ? member.addresses.includes(fact.other)
      : fact.who === member.name;
    if (isAbout) {
      if (facts.length < FACTS_MAX) facts.push(timed(fact, nowMs));
      continue;
    }
    if (
      originator !== "" && fact.who === originator && back.length < BACK_MAX
    ) {
      back.push(timed(fact, nowMs));
    }
    const isLoss = fact.kind === Kind.failed || fact.kind === Kind.silent;
    if (isLoss && lost.size < LOST_MAX) lost.add(fact.who);
    if (nowMs - fact.lastMs > TALLIED_MS) continue;
    const tally = tallies.get(fact.kind) ?? { count: 0, whos: new Set() };
    tallies.set(fact.kind, tally);
    tally.count += fact.count;
    tally.whos.add(fact.who);
  }
  return {
    ...seen,
    facts,
    tallies: [...tallies].map(([kind, { count, whos }]) => ({
      kind,
      count,
      members: whos.size,
    })),
    lost: [...lost],
    back,
  };
}

function timed(fact: Fact, nowMs: number): TimedFact {
  const { kind, firstMs, lastMs, count, other, value } = fact;
  return {
    kind,
    firstAgoMs: Math.max(0, Math.round(nowMs - firstMs)),
    lastAgoMs: Math.max(0, Math.round(nowMs - lastMs)),
    count,
    other,
    value: Math.round(value),
  };
}

/**
 * Encodes observations, and drops the oldest facts until the result fits.
 *
 * @param fits whether an answer of these bytes can be sent
 * @returns `undefined` if not even the shortest encoding fits
 */
export function encodeObservations(
  observations: Testimony,
  fits: (bytes: Uint8Array) => boolean,
): Uint8Array | undefined {
  let { facts, lost, back } = observations;
  while (true) {
    const bytes = encode({ ...observations, facts, lost, back });
    if (fits(bytes)) return bytes;
    if (facts.length + lost.length + back.length === 0) return undefined;
    facts = newest(facts);
    lost = newest(lost);
    back = newest(back);
  }
}

function newest<T>(items: readonly T[]): readonly T[] {
  return items.slice(0, Math.floor(items.length * KEPT_SHARE));
}

/** Encodes observations as a JSON array, whose first element is the version of the format. */
function encode(observations: Testimony): Uint8Array {
  const { state, live, known, facts, tallies, lost, back } = observations;
  return utf8Bytes(JSON.stringify([
    1,
    STATES.indexOf(state),
    live,
    known,
    facts.map(encodeFact),
    tallies.map(({ kind, count, members }) => [kind, count, members]),
    lost,
    back.map(encodeFact),
  ]));
}

function encodeFact(fact: TimedFact): (number | string)[] {
  const { kind, firstAgoMs, lastAgoMs, count, other, value } = fact;
  const fields = [kind, firstAgoMs, firstAgoMs - lastAgoMs, count, value];
  return other === "" ? fields : [...fields, other];
}

/**
 * Decodes the answer of another member, which is not trusted.
 *
 * @returns `undefined` if the encoding is invalid; facts of unknown kinds are left out
 */
export function decodeObservations(bytes: Uint8Array): Testimony | undefined {
  let value: unknown;
  try {
    value = parseJson(utf8Text(bytes));
  } catch {
    return undefined;
  }
  if (!Array.isArray(value) || value[0] !== 1) return undefined;
  const [, state, live, known, facts, tallies, lost, back] = value as unknown[];
  const seen = STATES[Number(state)];
  const isValid = seen !== undefined && isCount(live) && isCount(known) &&
    isArrayOfArrays(facts) && isArrayOfArrays(tallies) &&
    isArrayOfArrays(back) && Array.isArray(lost) &&
    lost.every((name) => typeof name === "string");
  if (!isValid) return undefined;
  return {
    state: seen,
    live,
    known,
    facts: facts.slice(0, FACTS_MAX).flatMap(decodeFact),
    tallies: tallies.flatMap(([kind, count, members]) =>
      isKind(kind) && isCount(count) && isCount(members)
        ? [{ kind, count, members }]
        : []
    ),
    lost: lost.slice(0, LOST_MAX),
    back: back.slice(0, BACK_MAX).flatMap(decodeFact),
  };
}

function decodeFact(fields: readonly unknown[]): TimedFact[] {
  const [kind, firstAgoMs, lastedMs, count, value, other = ""] = fields;
  const isValid = isKind(kind) && isCount(firstAgoMs) && isCount(lastedMs) &&
    isCount(count) && Number.isFinite(value) && typeof other === "string";
  if (!isValid) return [];
  const lastAgoMs = Math.max(0, firstAgoMs - lastedMs);
  return [{ kind, firstAgoMs, lastAgoMs, count, other, value: Number(value) }];
}

function isArrayOfArrays(value: unknown): value is unknown[][] {
  return Array.isArray(value) && value.every((fields) => Array.isArray(fields));
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isKind(value: unknown): value is FactKind {
  return typeof value === "number" && factName(value) !== undefined;
}
