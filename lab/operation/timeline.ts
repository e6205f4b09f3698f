/** Renders the history of a run as a text timeline, and counts its events. */

import { type History, timeText } from "./history.ts";
import type { Plan } from "./plan.ts";
import { type Violation, violationText } from "./guarantees.ts";

/** Troubles, commands with their output, changes of lists and violations, by time. */
export function timelineOf(
  { troubles, stalls, commands, deploys, badInstalls, lists }: History,
  violations: readonly Violation[],
): string {
  const lines: (readonly [atMs: number, text: string])[] = [
    ...troubles.flatMap(({ kind, machines, fromMs, untilMs }) =>
      [
        [fromMs, `${kind} ${machines} begins`],
        [untilMs, `${kind} ${machines} ends`],
      ] as const
    ),
    ...stalls.map(({ fromMs, untilMs }) =>
      [
        fromMs,
        `this machine is overloaded for ${timeText(untilMs - fromMs)}`,
      ] as const
    ),
    ...commands.flatMap(({ at, args, code, output, fromMs, untilMs }) => {
      const typed = `${at}$ serf ${args.join(" ")}`;
      const printed = output.trimEnd().replaceAll(/^/gm, "           | ");
      return [
        [fromMs, typed],
        [untilMs, `${typed}: exit code ${code}\n${printed}`],
      ] as const;
    }),
    ...deploys.map(({ server, release, requests, fromMs }) =>
      [
        fromMs,
        `${server} deploys ${release}, and gets ${requests} requests`,
      ] as const
    ),
    ...badInstalls.map(({ server, value, worksMs, fromMs }) =>
      [
        fromMs,
        `${server} has ${value}, which works for ${timeText(worksMs)}`,
      ] as const
    ),
    ...lists.flatMap(({ kind, reader, readings }) =>
      readings.slice(1).map(({ atMs, servers }) =>
        [
          atMs,
          `    ${kind} at ${reader}: ${servers ? `[${servers}]` : "no answer"}`,
        ] as const
      )
    ),
    ...violations.map((each) =>
      [each.atMs, `BROKEN: ${violationText(each)}`] as const
    ),
  ];
  return lines.sort(([a], [b]) => a - b)
    .map(([atMs, text]) => `${timeText(atMs).padStart(7)}  ${text}\n`).join("");
}

/**
 * The kinds of steps that have really happened, one entry for each time. A command counts
 * only if it exited with 0. `undo` counts apart from `drain`.
 */
export function happenedIn(plan: Plan, { commands }: History): string[] {
  const isCommand = (kind: string) =>
    ["drain", "rollout", "push", "rotate", "reload"].includes(kind);
  return [
    ...plan.map(({ kind }) => kind).filter((kind) => !isCommand(kind)),
    ...commands.filter(({ code }) => code === 0).map(({ kind }) => kind),
  ];
}
