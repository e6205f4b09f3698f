/**
 * Describes what `serf why` has checked and what it has not, so that readers
 * know how much "is healthy" means.
 */

import type { Case } from "./evidence.ts";
import { isAnswered, isLate, type Trial } from "./symptoms.ts";

export function examinedText(given: Case): string {
  const { subject, asker, testimonies, balancers = [] } = given;
  const trials = given.trials ?? new Map<string, Trial>();
  const trial = trials.get(subject);
  const seen: string[] = [];
  const unseen: string[] = [];
  if (trial !== undefined) {
    seen.push(`the ways from ${asker} (${pathText(trial)})`);
    unseen.push("the ways from other members");
  } else {
    if (subject === asker && trials.size > 0) {
      const answered = [...trials.values()].filter(isAnswered).length;
      seen.push(`its ways to others (${answered} of ${trials.size} answer)`);
    }
    unseen.push("the ways from other members to it");
  }
  seen.push("the results of its checks, if it has any");
  (testimonies.has(subject) ? seen : unseen).push("what it noted itself");
  const hasWitnesses = testimonies.keys().some((name) =>
    name !== subject && name !== asker
  );
  (hasWitnesses ? seen : unseen).push("what the other members saw");
  (balancers.length > 0 ? seen : unseen).push("what balancers make of it");
  unseen.push("its disk and log");
  return `Looked at: ${seen.join("; ")}. Not at: ${unseen.join("; ")}.`;
}

function pathText(trial: Trial): string {
  const { pings, longMs, stream } = trial;
  const count = pings === undefined
    ? ""
    : `${pings.answered} of ${pings.sent} `;
  return [
    `${count}pings answered${isLate(trial) ? " late" : ""}`,
    longMs === undefined ? "no long one" : "a long one too",
    stream === "answered" ? "TCP works" : "no answer over TCP",
  ].join(", ");
}
