/**
 * Finds symptoms in the connectivity test of one member, and locates their cause.
 *
 * A symptom appears on the path between two members, so by itself it blames neither. The
 * connectivity tests of other members at the same moment decide: if all paths show the symptom, the
 * fault is at the originator, and if only one path does, it is at that member.
 */

import type { OperationResult } from "../../serf/output.ts";

/**
 * The result of testing a member with short pings, a long ping and a TCP
 * connection.
 */
export type ConnectivityResult = NonNullable<OperationResult["trial"]> & {
  /**
   * Present if the originator's own system refused to send to this address during
   * the connectivity test.
   */
  readonly sendError?: { readonly address: string; readonly text: string };
};

/**
 * What can be wrong with a member that answers. Each symptom is also the name
 * of a `Cause`.
 */
export type Symptom =
  | "udpFiltered"
  | "tcpFiltered"
  | "refusal"
  | "mtu"
  | "lossy";

/** A faster response is not late, whatever the profile. This is the timeout of `lan`. */
const LATE_MS_MIN = 500;
/** Fewer unanswered pings than this may be random loss. */
const LOST_MIN = 3;

/** Whether the member answered over UDP or TCP. */
export function isAnswered(
  { shortMs, longMs, stream }: ConnectivityResult,
): boolean {
  return (shortMs ?? longMs) !== undefined || stream === "answered";
}

function lateMs({ timeoutMs = 0 }: ConnectivityResult): number {
  return Math.max(LATE_MS_MIN, timeoutMs);
}

/**
 * Whether the response was late for our profile, but would have been in time with `-profile=wan`.
 */
export function wantsWanProfile(testResult: ConnectivityResult): boolean {
  // A connectivity test takes three timeouts, so with `lan` and `local` it ends before the timeout
  // of `wan`.
  return isLate(testResult) && lateMs(testResult) === LATE_MS_MIN;
}

function firstAnswerMs({ shortMs, longMs }: ConnectivityResult): number {
  return Math.min(shortMs ?? Infinity, longMs ?? Infinity);
}

/**
 * Whether the member answered a ping in time, or its machine refused the
 * connection.
 */
export function isTimely(testResult: ConnectivityResult): boolean {
  return testResult.stream === "refused" ||
    firstAnswerMs(testResult) <= lateMs(testResult);
}

/**
 * Whether pings were answered, but none in time. A member that never answers is
 * not late.
 */
export function isLate(testResult: ConnectivityResult): boolean {
  const ms = firstAnswerMs(testResult);
  return ms > lateMs(testResult) && ms < Infinity;
}

function unansweredPings({ pings }: ConnectivityResult): number {
  return pings === undefined ? 0 : pings.sent - pings.answered;
}

/**
 * Whether the first ping was answered in time, and nearly all pings were
 * answered.
 */
export function isSteady(testResult: ConnectivityResult): boolean {
  return firstAnswerMs(testResult) <= lateMs(testResult) &&
    unansweredPings(testResult) < LOST_MIN;
}

export function hasSymptom(
  testResult: ConnectivityResult,
  symptom: Symptom,
): boolean {
  const { shortMs, longMs, stream, isTurnedAway = false } = testResult;
  if (shortMs === undefined) {
    return symptom === "udpFiltered" && longMs === undefined &&
      stream === "answered";
  }
  switch (symptom) {
    case "udpFiltered":
      return false;
    case "lossy":
      // If only the last pings are unanswered, they may be waiting at a stalled
      // member instead of being lost.
      return unansweredPings(testResult) >= LOST_MIN &&
        (testResult.pings?.lost ?? 0) > 0;
    case "refusal":
      return stream === "refused" || isTurnedAway;
    // The next two need a steady path: where short pings are lost or late,
    // connections and long pings fail by chance.
    case "tcpFiltered":
      return isSteady(testResult) && stream === "failed";
    case "mtu":
      return isSteady(testResult) && longMs === undefined;
  }
}

/**
 * Decides where the cause of a symptom lies. Members that do not answer at all
 * are not compared.
 *
 * @param testResult the connectivity test of the subject; `undefined` if the subject is the
 *   originator itself
 * @param referenceMembers the connectivity tests of other members
 * @returns "several" if some reference members have the symptom too, and "either" if
 *   there is no reference member to compare with
 */
export function locateSymptom(
  symptom: Symptom,
  testResult: ConnectivityResult | undefined,
  referenceMembers: readonly ConnectivityResult[],
): "nobody" | "member" | "originator" | "several" | "either" {
  const others = referenceMembers.filter(isAnswered);
  const all = testResult !== undefined && isAnswered(testResult)
    ? [testResult, ...others]
    : others;
  const has = (each: ConnectivityResult) => hasSymptom(each, symptom);
  const isEverywhere = all.every((each) =>
    has(each) || hasTraceOf(each, symptom)
  );
  if (all.filter(has).length >= 2 && isEverywhere) return "originator";
  if (testResult === undefined || !has(testResult)) return "nobody";
  if (others.length === 0) return "either";
  const traces = others.filter((each) => hasTraceOf(each, symptom)).length;
  return others.some(has) || traces * 2 >= others.length ? "several" : "member";
}

/**
 * Whether a connectivity test shows any packet loss. Loss is random, so a path that shares
 * the fault may lose only a few pings.
 */
export function hasTraceOf(
  testResult: ConnectivityResult,
  symptom: Symptom,
): boolean {
  return symptom === "lossy" && testResult.shortMs !== undefined &&
    unansweredPings(testResult) > 0;
}

/**
 * Sums up the members that answered any ping, as in `9 of 24 pings got no
 * answer in time`.
 */
export function lossText(
  testResults: readonly (ConnectivityResult | undefined)[],
): string {
  let lost = 0;
  let sent = 0;
  for (const testResult of testResults) {
    if (testResult?.shortMs === undefined) continue;
    lost += unansweredPings(testResult);
    sent += testResult.pings?.sent ?? 0;
  }
  return `${lost} of ${sent} pings got no answer in time`;
}
