/**
 * Describes what `serf why` has checked and what it has not, so that users know how much "is
 * healthy" means.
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
    seen.push(`the network paths from ${asker} (${pathText(trial)})`);
    unseen.push("the network paths from other members");
  } else {
    if (subject === asker && trials.size > 0) {
      const answered = [...trials.values()].filter(isAnswered).length;
      seen.push(
        `its network paths to others (${answered} of ${trials.size} answer)`,
      );
    }
    unseen.push("the network paths from other members to it");
  }
  seen.push("the results of its checks, if it has any");
  (testimonies.has(subject) ? seen : unseen).push("what it recorded itself");
  const hasWitnesses = testimonies.keys().some((name) =>
    name !== subject && name !== asker
  );
  (hasWitnesses ? seen : unseen).push("what the other members saw");
  (balancers.length > 0 ? seen : unseen).push("what load balancers report");
  unseen.push("its disk and log");
  return `Checked: ${seen.join("; ")}. Not checked: ${unseen.join("; ")}.`;
}

function pathText(trial: Trial): string {
  const { pings, longMs, stream } = trial;
  const count = pings === undefined
    ? ""
    : `${pings.answered} of ${pings.sent} `;
  return [
    `${count}pings answered${isLate(trial) ? " late" : ""}`,
    longMs === undefined ? "no long ping" : "a long ping too",
    stream === "answered" ? "TCP works" : "no answer over TCP",
  ].join(", ");
}
