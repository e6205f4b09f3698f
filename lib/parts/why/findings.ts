/**
 * The longer predicates behind the table in `hypotheses.ts`. Each examines the evidence for one
 * pattern, and most return a `CauseFinding` if they see it.
 */

import { FactKind, type FactName } from "../../facts/kinds.ts";
import { Evidence } from "./evidence.ts";
import {
  hasTraceOf,
  isAnswered,
  isLate,
  locateSymptom,
  type Symptom,
} from "./symptoms.ts";
import type { Verdict } from "./words.ts";

/** The fields of a verdict that differ from the defaults in `hypotheses.ts`. */
export type CauseFinding = Partial<Omit<Verdict, "cause">>;

/** An ongoing problem causes a fact to be recorded at least this often. */
export const ONGOING_MS = 30_000;

/**
 * The tolerance for the moments at which different members notice the same
 * thing.
 */
export const SLACK_MS = 5_000;

/** Other members do not notice a stall that is shorter than this. */
const STALL_MS = 2_000;

/** Other members always notice a member that does not answer for this long. */
const NOTICED_MS = 30_000;

/** The minimum number of events of one kind that counts as a pattern. */
const PATTERN_COUNT_MIN = 3;

/** If one in this many observers has a problem, it is a problem of the network. */
const OBSERVER_SHARE_DIVISOR = 4;

/**
 * Decides who is at fault for a symptom in the current connectivity tests; `undefined` if
 * it does not appear.
 */
export function blameFor(
  e: Evidence,
  symptom: Symptom,
): CauseFinding | undefined {
  const { originator, testResult, referenceMembers } = e;
  const detail = originator;
  switch (locateSymptom(symptom, testResult, [...referenceMembers.values()])) {
    case "nobody":
      return undefined;
    case "member":
      return { detail };
    case "originator":
      return { detail, blamed: [originator], isOriginatorFault: true };
    case "either":
      return { detail, blamed: [], doubt: uncomparedText(originator) };
    case "several":
      return {
        detail,
        blamed: [],
        doubt:
          `other members show the same symptom from ${originator}, so the cause may be on a network path that they share`,
      };
  }
}

export function uncomparedText(originator: string): string {
  return `no other member could be compared, so the cause may also be at ${originator}`;
}

/**
 * Returns the finding about a member that does not answer. If all reference members fail in the
 * same way, it returns an uncertain finding instead.
 */
export function unlessAllAlike(
  e: Evidence,
  finding: CauseFinding,
): CauseFinding {
  const { referenceMembers, stream, originator } = e;
  const isAlike = referenceMembers.size >= 2 &&
    referenceMembers.values().every((each) =>
      !isAnswered(each) && each.stream === stream
    );
  const doubt =
    `all members show this symptom, so look first for a firewall or a proxy at ${originator}`;
  return isAlike ? { blamed: [], doubt } : finding;
}

/**
 * Finds that the originator itself is slow: several members answer it late, and none
 * in time.
 */
export function originatorIsSlow(e: Evidence): CauseFinding | undefined {
  // A member that is cut off declares the others failed. A slow member still
  // counts most of them as alive.
  const isConfirmed = e.isLagging && e.own.live * 2 > e.own.known &&
    Evidence.membersWith(e.own, "answeredLate") +
        e.testResults.filter(isLate).length >= 2;
  if (!isConfirmed) return undefined;
  const finding = { blamed: [e.originator], detail: "0" };
  if (e.testResults.some(isAnswered) || e.others.length > 1) return finding;
  return {
    ...finding,
    doubt: "nothing answers it now, so it may also be cut off",
  };
}

/**
 * Finds that the subject is slow: it has answered late recently, and the connectivity test
 * does not contradict that.
 */
export function subjectIsSlow(e: Evidence): CauseFinding | undefined {
  const { testResult, self, own } = e;
  if (testResult === undefined) return undefined;
  const late = e.seenByOthers("answeredLate");
  const wasLate = late.lastAgoMs < ONGOING_MS;
  const refuted = e.notedBySubject("refuted").count;
  const finding = {
    isCertain: refuted >= PATTERN_COUNT_MIN,
    detail: String(refuted),
  };
  if (isLate(testResult)) return wasLate ? finding : undefined;
  // A slow member may look silent, because its response is still to come. Any
  // timely reaction rules slowness out.
  const isContradicted = testResult.shortMs !== undefined ||
    testResult.longMs !== undefined || testResult.stream === "refused" ||
    testResult.isTurnedAway;
  if (isContradicted || !wasLate) return undefined;
  if (self !== undefined) return finding;
  const isGone = own.state !== "alive" && own.state !== "suspect";
  if (isGone || late.count < 2) return undefined;
  return {
    ...finding,
    doubt: "it does not answer now, so it may also have stopped since",
  };
}

/** A certain finding about a problem that has ended, and therefore blames no member. */
export function pastFinding(agoMs: number, detail = ""): CauseFinding {
  return { isCertain: true, blamed: [], agoMs, detail };
}

/**
 * Whether the subject is running now, although the originator gets no answer from
 * it.
 */
export function isReachedByOthers(e: Evidence): boolean {
  if (e.answers || e.stream === "connected") return false;
  // The subject has answered the query. If it has only just started, it may
  // have been down during the connectivity test.
  if (e.self !== undefined) {
    return e.notedBySubject("started").lastAgoMs > 2 * SLACK_MS;
  }
  const around = e.seenByOthers("answeredAround").lastAgoMs;
  const isLast = around < 2 * ONGOING_MS &&
    around < e.seenByOthers("silent", "failed", "joined").lastAgoMs;
  // A crash also causes refusals, but then no indirect ping succeeds
  // afterwards.
  return isLast &&
    (e.stream === "failed" ||
      e.seenByOthers("refused").firstAgoMs > around + SLACK_MS &&
        e.seenByOthers("refused").firstAgoMs <
          e.seenByOthers("joined").lastAgoMs);
}

/**
 * Finds that the subject was restarted.
 *
 * @param remembers whether to look for a restart with a snapshot, or for one
 *   without
 */
export function restartFinding(
  e: Evidence,
  remembers: boolean,
): CauseFinding | undefined {
  const started = e.notedBySubject("started");
  const stillMs = e.notedBySubject("late").newest?.value ?? 0;
  const agoMs = started.lastAgoMs + e.answerMs;
  // Other members knew the subject before its start, so it has run before. The
  // margin allows for a clock that has jumped since.
  const knew = e.others.filter(([, { facts }]) =>
    facts.some(({ firstAgoMs }) => firstAgoMs > agoMs + 1_000 + stillMs)
  );
  const wasKnown = knew.length * 2 > e.others.length &&
    stillMs < STALL_MS;
  const hasMemory = (started.newest?.value ?? 0) > 0;
  const isAgain = started.newest !== undefined && (hasMemory || wasKnown);
  if (!isAgain || hasMemory !== remembers) return undefined;
  const others = Evidence.membersWith(e.own, "failed");
  const isPlanned =
    e.seenByOthers("left").lastAgoMs < e.seenByOthers("failed").lastAgoMs;
  return {
    ...pastFinding(started.lastAgoMs, others === 0 ? "" : String(others)),
    ...(isPlanned && { advice: "Nothing to do: it had left gracefully." }),
  };
}

/**
 * Detects that the originator recently marked the subject unreachable, although it responds now.
 */
export function unreachableFinding(e: Evidence): CauseFinding | undefined {
  const marks = e.own.facts.filter(({ kind }) => kind === FactKind.unreachable);
  if (!e.answers || marks.length === 0) return undefined;
  const count = marks.reduce((sum, each) => sum + each.count, 0);
  const agoMs = Math.max(1, Math.min(...marks.map((each) => each.lastAgoMs)));
  const ago = `${Math.round(agoMs / 1_000)} s ago`;
  return pastFinding(
    agoMs,
    `${e.originator} removed it from its server lists as unreachable ` +
      (count === 1 ? ago : `${count} times, last ${ago}`),
  );
}

export function pauseFinding(e: Evidence): CauseFinding | undefined {
  const { newest, lastAgoMs } = e.notedBySubject("late");
  if (newest === undefined || newest.value < STALL_MS) return undefined;
  return pastFinding(lastAgoMs, String(newest.value));
}

/**
 * Whether other members failed to reach the subject during a gap in its clock. If they did, it was
 * paused; if not, its clock jumped. Returns `undefined` if the evidence cannot decide.
 */
export function wasMissed(e: Evidence): boolean | undefined {
  const { newest, lastAgoMs } = e.notedBySubject("late");
  if (newest === undefined || e.others.length === 0) return undefined;
  const silence = e.seenByOthers("unanswered", "silent", "accused", "failed");
  const overlaps = silence.count > 0 &&
    silence.firstAgoMs >= lastAgoMs - SLACK_MS &&
    silence.lastAgoMs <= lastAgoMs + newest.value + SLACK_MS;
  return overlaps || (newest.value < NOTICED_MS ? undefined : false);
}

/**
 * Finds packet loss in the whole network. Loss that observers recorded earlier counts as ended if
 * the current connectivity tests show none.
 */
export function networkWideLoss(e: Evidence): CauseFinding | undefined {
  const isNow = e.testResults.some((each) => hasTraceOf(each, "lossy"));
  return isNow ? networkWideFinding(e, "answeredAround") : undefined;
}

/**
 * Finds that several observers recently had the same problem with several
 * members. One observer alone cannot tell a bad network from its own bad cable.
 */
export function networkWideFinding(
  { own, others, self, answers }: Evidence,
  name: FactName,
  membersMin = 2,
): CauseFinding | undefined {
  const all = others.map(([, observed]) => observed);
  if (self !== undefined && self !== own) all.push(self);
  const members = Evidence.membersWith;
  // Members that have failed or stalled cause these facts at every observer,
  // although the network is fine.
  const paused = all.filter((each) => members(each, "late") > 0).length;
  const affected = all.filter((each) =>
    members(each, name) - members(each, "failed") - paused >= membersMin
  );
  const count = affected.flatMap(({ tallies }) => tallies)
    .filter(({ kind }) => kind === FactKind[name])
    .reduce((sum, tally) => sum + tally.count, 0);
  const isConfirmed = answers && count >= PATTERN_COUNT_MIN &&
    affected.length >= 2 &&
    affected.length * OBSERVER_SHARE_DIVISOR >= all.length;
  return isConfirmed ? { blamed: [], agoMs: 1 } : undefined;
}
