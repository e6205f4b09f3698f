/**
 * What the trial of a member shows, and whose fault that is.
 *
 * A symptom is seen on the way between two members, so it alone blames neither. The trials of
 * other members at the same moment decide: the fault is where the ways with the symptom meet.
 */

import type { OperationResult } from "../../serf/output.ts";

/** Which ways from the asker to a member work. */
export type Trial = NonNullable<OperationResult["trial"]> & {
  /** The asker's own system has refused to send to this address during the trial. */
  readonly sendError?: { readonly address: string; readonly text: string };
};

/** What can be wrong with a member that answers. The names are those of the causes. */
export type Symptom =
  | "udpFiltered"
  | "tcpFiltered"
  | "refusal"
  | "mtu"
  | "lossy";

/** Answers that take longer are late in any network, ms. */
const LATE_MS = 500;
/** Fewer pings without an answer are chance. */
const LOST_MIN = 3;

/** Whether the member has answered in any way. */
export function isAnswered({ shortMs, longMs, stream }: Trial): boolean {
  return (shortMs ?? longMs) !== undefined || stream === "answered";
}

function firstAnswerMs({ shortMs, longMs }: Trial): number {
  return Math.min(shortMs ?? Infinity, longMs ?? Infinity);
}

/** Whether a member, or at least its machine, answers as fast as a healthy one. */
export function isTimely(trial: Trial): boolean {
  return trial.stream === "refused" || firstAnswerMs(trial) <= LATE_MS;
}

/** Whether pings were answered, but none in time. No answer at all is not late. */
export function isLate(trial: Trial): boolean {
  const ms = firstAnswerMs(trial);
  return ms > LATE_MS && ms < Infinity;
}

function unansweredPings({ pings }: Trial): number {
  return pings === undefined ? 0 : pings.sent - pings.answered;
}

/** Whether short pings were answered in time, and nearly all of them. */
export function isSteady(trial: Trial): boolean {
  return firstAnswerMs(trial) <= LATE_MS && unansweredPings(trial) < LOST_MIN;
}

export function hasSymptom(trial: Trial, symptom: Symptom): boolean {
  const { shortMs, longMs, stream, isTurnedAway = false } = trial;
  if (shortMs === undefined) {
    return symptom === "udpFiltered" && longMs === undefined &&
      stream === "answered";
  }
  switch (symptom) {
    case "udpFiltered":
      return false;
    case "lossy":
      // Pings that are only missing at the end may wait at a member that stands still.
      return unansweredPings(trial) >= LOST_MIN && (trial.pings?.lost ?? 0) > 0;
    case "refusal":
      return stream === "refused" || isTurnedAway;
    // Where short pings are lost or late, connections and long pings fail by chance.
    case "tcpFiltered":
      return isSteady(trial) && stream === "failed";
    case "mtu":
      return isSteady(trial) && longMs === undefined;
  }
}

/**
 * Where the cause of a symptom lies. Members that do not answer at all are not compared.
 *
 * @param trial of the member in question; `undefined` if that is the asker itself
 * @param companions the trials of other members
 * @returns "several" if some companions have it too, and "either" if there is none to compare
 */
export function whoseSymptom(
  symptom: Symptom,
  trial: Trial | undefined,
  companions: readonly Trial[],
): "nobody" | "member" | "asker" | "several" | "either" {
  const others = companions.filter(isAnswered);
  const all = trial !== undefined && isAnswered(trial)
    ? [trial, ...others]
    : others;
  const has = (each: Trial) => hasSymptom(each, symptom);
  const isEverywhere = all.every((each) =>
    has(each) || hasTraceOf(each, symptom)
  );
  if (all.filter(has).length >= 2 && isEverywhere) return "asker";
  if (trial === undefined || !has(trial)) return "nobody";
  if (others.length === 0) return "either";
  const traces = others.filter((each) => hasTraceOf(each, symptom)).length;
  return others.some(has) || traces * 2 >= others.length ? "several" : "member";
}

/** Loss is a matter of chance, so a way that shares it may show only a little. */
export function hasTraceOf(trial: Trial, symptom: Symptom): boolean {
  return symptom === "lossy" && trial.shortMs !== undefined &&
    unansweredPings(trial) > 0;
}

/** `9 of 24 pings got no answer in time`, summed over the members that answered any. */
export function lossText(trials: readonly (Trial | undefined)[]): string {
  let [lost, sent] = [0, 0];
  for (const trial of trials) {
    if (trial?.shortMs === undefined) continue;
    lost += unansweredPings(trial);
    sent += trial.pings?.sent ?? 0;
  }
  return `${lost} of ${sent} pings got no answer in time`;
}
