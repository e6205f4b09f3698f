/** `serf query -results`: one result for each member that is asked, and an exit code. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import type { QueryResultsOptions } from "../lib/api/requests.ts";
import { formatDuration } from "../lib/kit/duration.ts";
import { shortList, visibleLine } from "../lib/kit/visible.ts";
import {
  haveAllSucceeded,
  type MemberResult,
  resultJson,
  RESULTS_TIMEOUT_MS,
} from "../lib/control/member_results.ts";
import type { AgentCall } from "./command.ts";
import { renderColumns } from "./format.ts";

const INDENT = "    ";
/** Wide enough for `999ms`, so that the columns are the same in most runs. */
const TIME_WIDTH_MIN = 5;
const DAY_MS = 86_400_000;

/**
 * Sends the query and prints the results. After Ctrl-C it prints the results
 * received so far.
 */
export async function askForResults(
  call: Pick<AgentCall, "conclude" | "countDown" | "terminal">,
  client: RpcClient,
  name: string,
  options: QueryResultsOptions,
): Promise<number> {
  const interrupt = new AbortController();
  const stopListening = call.terminal.onInterrupt(() => interrupt.abort());
  let waiting: ReadonlySet<string> = new Set();
  const wait = {
    what: () => `Waiting for ${shortList([...waiting])}`,
    limitMs: options.timeoutMs || RESULTS_TIMEOUT_MS,
  };
  try {
    const results = await call.countDown(wait, () =>
      client.queryResults(name, {
        ...options,
        signal: interrupt.signal,
        onProgress: (members) => waiting = members,
      }));
    return call.conclude({
      text: renderResults(results, new Date()),
      json: { results: results.map(resultJson) },
    }, haveAllSucceeded(results) ? undefined : summaryOf(results));
  } finally {
    stopListening();
  }
}

/**
 * Renders one row for each member, and a summary. A single line of output is
 * shown in the row. Longer output is indented below it, so that it cannot
 * imitate another member's row.
 */
export function renderResults(
  results: readonly MemberResult[],
  now: Date,
): string {
  const times = results.map(({ ms }) =>
    ms === undefined ? "" : ms === 0 ? "0ms" : formatDuration(ms)
  );
  const width = times.reduce(
    (most, { length }) => Math.max(most, length),
    TIME_WIDTH_MIN,
  );
  // The empty cell pads the state.
  const heads = renderColumns(
    results.map(({ node, state }) => [node, state, ""]),
  ).split("\n");
  const lines = results.flatMap((result, i) => {
    const { remark, below } = detailsOf(result, now);
    const time = (times[i] ?? "").padStart(width);
    return [
      `${heads[i]}${time}  ${visibleLine(remark)}`.trimEnd(),
      ...below.map((line) => `${INDENT}${visibleLine(line)}`),
    ];
  });
  return [...lines, summaryOf(results), ""].join("\n");
}

function summaryOf(results: readonly MemberResult[]): string {
  if (results.length === 0) return "No member matches, so none was asked";
  const succeeded = results.filter(({ state }) => state === "ok");
  return `${succeeded.length} of ${results.length} succeeded`;
}

/**
 * Returns the remark at the end of a member's row, and the lines below the row.
 */
function detailsOf(
  result: MemberResult,
  now: Date,
): { remark: string; below: readonly string[] } {
  const { state, error, failedSinceMs, isTruncated } = result;
  if (failedSinceMs !== undefined) {
    const time = timeText(new Date(failedSinceMs), now);
    return { remark: `failed since ${time}`, below: [] };
  }
  // This state needs no explanation.
  if (state === "no-handler") return { remark: "", below: [] };
  const output = linesOf(result.output);
  const stderr = linesOf(result.stderr);
  const all = [
    ...(isTruncated ? ["[output truncated]"] : []),
    ...output,
    ...stderr.map((line) => `stderr: ${line}`),
  ];
  if (state !== "ok") {
    // The error already ends with the handler's last line, so do not repeat a
    // single line.
    const [only] = [...output, ...stderr];
    const isRepeated = all.length === 1 && only !== undefined &&
      error.endsWith(only);
    return { remark: error, below: isRepeated ? [] : all };
  }
  return output.length === 1 && !isTruncated
    ? { remark: all[0] ?? "", below: all.slice(1) }
    : { remark: "", below: all };
}

function linesOf(text: string): string[] {
  return text === "" ? [] : text.replace(/\r?\n$/, "").split(/\r?\n/);
}

/**
 * Formats the local time of day, and adds the date if the time is at least a
 * day ago.
 */
function timeText(time: Date, now: Date): string {
  const twoDigits = (number: number) => `${number}`.padStart(2, "0");
  const clock = [time.getHours(), time.getMinutes()].map(twoDigits).join(":");
  if (now.getTime() - time.getTime() < DAY_MS) return clock;
  const date = [time.getFullYear(), time.getMonth() + 1, time.getDate()];
  return `${date.map(twoDigits).join("-")} ${clock}`;
}
