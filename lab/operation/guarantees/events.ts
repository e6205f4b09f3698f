/**
 * A member that is alive and connected throughout runs each event once, and none runs one twice.
 * Only a handler with `resume` gets the events that arrive while no script can start.
 */

import { type History, overlap } from "../history.ts";
import { MACHINES, type Name } from "../names.ts";
import type { Findings } from "./findings.ts";
import { disruptionsOf, extended, GRACE_MS } from "./ground_truth.ts";

export function checkEvents(history: History, findings: Findings): void {
  const runs = Map.groupBy(history.handlerRuns, ({ value }) => value);
  const disruptions = new Map(MACHINES.map((name) => [
    name,
    disruptionsOf(history, name, ["agentDown", "detached", "cut", "firewall"]),
  ]));
  const shortagesOf = (name: Name) =>
    disruptionsOf(history, name, ["nofork", "nofiles"]);
  const restartsOf = (name: Name) => disruptionsOf(history, name, ["restart"]);
  for (const command of history.commands) {
    const { kind, code, at, value, untilMs } = command;
    if (kind !== "event" || code !== 0) continue;
    const spreading = extended(command, GRACE_MS.gossip);
    const isDisrupted = (name: Name) =>
      disruptions.get(name)?.some((span) => overlap(span, spreading));
    for (const name of MACHINES) {
      const own = (runs.get(value) ?? []).filter(({ machine }) =>
        machine === name
      );
      const times = own.filter(({ handler }) => handler === "event").map((
        { atMs },
      ) => atMs);
      const what =
        `${name} ran the event ${value} of ${at} ${times.length} times`;
      const [first, second] = times;
      if (first !== undefined) {
        findings.test("event repeated", second ?? 0, times.length > 1 && what);
      }
      if (isDisrupted(name) || isDisrupted(at)) continue;
      if (history.hasJobs) {
        findings.test(
          "resumed event lost",
          untilMs,
          own.every(({ handler }) => handler !== "job") &&
            `the handler with resume at ${name} never got the event ${value} of ${at}`,
        );
      }
      if (shortagesOf(name).some((span) => overlap(span, spreading))) continue;
      const isRestarting = restartsOf(name).some((restart) =>
        overlap(restart, spreading)
      );
      findings.test(
        "event lost",
        untilMs,
        first === undefined &&
          what + (isRestarting ? ", across a restart" : ""),
      );
    }
  }
}
