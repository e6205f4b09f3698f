/**
 * The `results` list in the JSON of `serf rollout` and `serf config push`. It has the fields and
 * states of `serf query -results`, so that one filter in a script reads all three.
 */

import type { MemberResultJson } from "../../lib/rpc/member_results.ts";
import { compareText } from "../../lib/kit/json_writer.ts";
import type { PrintedText } from "../../lib/parts/rollout/messages.ts";
import type {
  MemberReport,
  Rollout,
} from "../../lib/parts/rollout/client/state.ts";

export type ResultJson = Pick<
  MemberResultJson,
  "node" | "state" | "output" | "stderr" | "error" | "ms"
>;

/** Builds a result whose other fields are empty. */
export function resultOf(
  node: string,
  state: ResultJson["state"],
  fields: Partial<ResultJson>,
): ResultJson {
  return {
    node,
    state,
    output: "",
    stderr: "",
    error: "",
    ms: null,
    ...fields,
  };
}

export function sortedResults(results: readonly ResultJson[]): ResultJson[] {
  return results.toSorted((a, b) => compareText(a.node, b.node));
}

/**
 * Converts the members of a rollout, or of the waves of a push.
 *
 * @param outputs what the handlers of failed members have printed
 * @param missed the statuses of members that were wanted, but not reached
 */
export function rolloutResults(
  members: Rollout["members"],
  outputs: ReadonlyMap<string, PrintedText> = new Map(),
  missed: ReadonlyMap<string, string> = new Map(),
): ResultJson[] {
  return sortedResults([
    ...[...members].map(([node, report]) => ({
      ...memberResult(node, report),
      ...outputs.get(node),
    })),
    ...[...missed].map(([node, status]) =>
      resultOf(node, "no-answer", { error: `it was away (${status})` })
    ),
  ]);
}

function memberResult(
  node: string,
  { state, text = "", ms: knownMs }: MemberReport,
): ResultJson {
  const ms = knownMs ?? null;
  switch (state) {
    case "ok":
      return resultOf(node, state, { output: text, ms });
    case "failed":
    case "unknown":
      return resultOf(node, state, {
        error: text || "it has not succeeded",
        ms,
      });
    case "running":
      return resultOf(node, "unknown", { error: "it is still running" });
    case "waiting":
    case "draining":
      return resultOf(node, "not-started", { error: "its turn has not come" });
  }
}
