/**
 * Describes what `serf why` has checked and what it has not, so that users know how much "is
 * healthy" means.
 */

import type { DiagnosisInput } from "./evidence.ts";
import { type ConnectivityResult, isAnswered, isLate } from "./symptoms.ts";
import { patternOf } from "../../kit/wording.ts";

const CHECKS = "the results of its checks, if it has any";
const OWN_RECORDS = "what it recorded itself";
const OBSERVERS = "what the other members saw";
const BALANCERS = "what load balancers report";
const CHECKED = "Checked: ";
const ANSWERED = "pings answered";
const LONG_PING = "a long ping too";
const TCP_WORKS = "TCP works";
const NOT_CHECKED = " Not checked: ";

/** The short form of each phrase of `examinedText`. A test that had a bad result keeps its words. */
const SHORT_FORMS: readonly (readonly [string | RegExp, string])[] = [
  [
    new RegExp(`^${CHECKED}${patternOf(pathsText, "(.*)", "(.*)")}`),
    "Checked from $1: $2",
  ],
  [`${ANSWERED}, ${LONG_PING}`, "pings"],
  [TCP_WORKS, "TCP"],
  [CHECKS, "its checks"],
  [OWN_RECORDS, "its own records"],
  [OBSERVERS, "other members"],
  [BALANCERS, "load balancers"],
  [/; /g, ", "],
];

/** Shortens a result of `examinedText` to what was checked. Agents send only the long form. */
export function shortExaminedText(examined: string): string {
  const [checked = ""] = examined.split(NOT_CHECKED);
  return SHORT_FORMS.reduce(
    (text, [long, short]) => text.replace(long, short),
    checked,
  );
}

export function examinedText(given: DiagnosisInput): string {
  const { subject, originator, observations, balancers = [] } = given;
  const testResults = given.testResults ??
    new Map<string, ConnectivityResult>();
  const testResult = testResults.get(subject);
  const seen: string[] = [];
  const unseen: string[] = [];
  if (testResult !== undefined) {
    seen.push(pathsText(originator, pathText(testResult)));
    unseen.push("the network paths from other members");
  } else {
    if (subject === originator && testResults.size > 0) {
      const answered = [...testResults.values()].filter(isAnswered).length;
      seen.push(
        `its network paths to others (${answered} of ${testResults.size} answer)`,
      );
    }
    unseen.push("the network paths from other members to it");
  }
  seen.push(CHECKS);
  (observations.has(subject) ? seen : unseen).push(OWN_RECORDS);
  const hasObservers = observations.keys().some((name) =>
    name !== subject && name !== originator
  );
  (hasObservers ? seen : unseen).push(OBSERVERS);
  (balancers.length > 0 ? seen : unseen).push(BALANCERS);
  unseen.push("its disk and log");
  return `${CHECKED}${seen.join("; ")}.${NOT_CHECKED}${unseen.join("; ")}.`;
}

function pathsText(originator: string, results: string): string {
  return `the network paths from ${originator} (${results})`;
}

function pathText(testResult: ConnectivityResult): string {
  const { pings, longMs, stream } = testResult;
  const count = pings === undefined
    ? ""
    : `${pings.answered} of ${pings.sent} `;
  return [
    `${count}${ANSWERED}${isLate(testResult) ? " late" : ""}`,
    longMs === undefined ? "no long ping" : LONG_PING,
    stream === "answered" ? TCP_WORKS : "no answer over TCP",
  ].join(", ");
}
