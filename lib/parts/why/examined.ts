/**
 * Describes what `serf why` has checked and what it has not, so that users know how much "is
 * healthy" means.
 */

import type { DiagnosisInput } from "./evidence.ts";
import { type ConnectivityResult, isAnswered, isLate } from "./symptoms.ts";

export function examinedText(given: DiagnosisInput): string {
  const { subject, originator, observations, balancers = [] } = given;
  const testResults = given.testResults ??
    new Map<string, ConnectivityResult>();
  const testResult = testResults.get(subject);
  const seen: string[] = [];
  const unseen: string[] = [];
  if (testResult !== undefined) {
    seen.push(`the network paths from ${originator} (${pathText(testResult)})`);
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
  seen.push("the results of its checks, if it has any");
  (observations.has(subject) ? seen : unseen).push("what it recorded itself");
  const hasObservers = observations.keys().some((name) =>
    name !== subject && name !== originator
  );
  (hasObservers ? seen : unseen).push("what the other members saw");
  (balancers.length > 0 ? seen : unseen).push("what load balancers report");
  unseen.push("its disk and log");
  return `Checked: ${seen.join("; ")}. Not checked: ${unseen.join("; ")}.`;
}

function pathText(testResult: ConnectivityResult): string {
  const { pings, longMs, stream } = testResult;
  const count = pings === undefined
    ? ""
    : `${pings.answered} of ${pings.sent} `;
  return [
    `${count}pings answered${isLate(testResult) ? " late" : ""}`,
    longMs === undefined ? "no long ping" : "a long ping too",
    stream === "answered" ? "TCP works" : "no answer over TCP",
  ].join(", ");
}
