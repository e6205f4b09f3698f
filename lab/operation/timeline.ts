/** Renders the history of a run as a text timeline. */

import { type History, timeText } from "./history.ts";
import { type Violation, violationText } from "./guarantees/findings.ts";

/** Troubles, commands with their output, changes of lists and violations, by time. */
export function timelineOf(
  { troubles, stalls, commands, deploys, starts, handlerRuns, lists }: History,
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
    ...commands.filter(({ kind, code }) => kind !== "event" || code !== 0)
      .flatMap(({ at, args, code, output, fromMs, untilMs }) => {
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
    ...starts.map(({ server, cause, file, release, atMs }) =>
      [
        atMs,
        `${server} starts its service (${cause}) with the release ${release} and the file ${file}`,
      ] as const
    ),
    ...[...Map.groupBy(handlerRuns, (run) => `${run.handler} ${run.value}`)]
      .map(([what, runs]) =>
        [
          runs[0]?.atMs ?? 0,
          `    handlers for ${what}: ${runs.map(({ machine }) => machine)}`,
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
