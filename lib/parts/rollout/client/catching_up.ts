/** The command's side of `catch_up.ts`: it waits for members that catch up, and has a rollout recorded. */

import { formatDuration } from "../../../kit/duration.ts";
import { shortList } from "../../../kit/visible.ts";
import { OperationError } from "../../../operations/error.ts";
import { conditionsOfPlan } from "../../../operations/members.ts";
import { pollUntilClear } from "../../../operations/polling.ts";
import { listedNames } from "../../../selection/query_filters.ts";
import type { RolloutAnswer, RolloutPlan } from "../messages.ts";
import type { RolloutCluster } from "./cluster.ts";

/** How many members are asked in turn to record a rollout. */
const RECORDERS_MAX = 3;
/** How long each may take, ms. It compares and copies the file first. */
const RECORD_MS = 20_000;

export type Recording =
  /** No member has `catch_up` for it, or it is for a list of names. */
  | { readonly is: "unwanted" }
  /** It is recorded only if it succeeds. */
  | { readonly is: "pending" | "recorded" }
  | { readonly is: "failed"; readonly text: string };

/** @param nodes the members that have `catch_up` for the rollout */
export function firstRecording(
  { where }: RolloutPlan,
  nodes: readonly string[],
): Recording {
  const isWanted = nodes.length > 0 && !listedNames(conditionsOfPlan(where));
  return { is: isWanted ? "pending" : "unwanted" };
}

/**
 * Waits until these members no longer catch up.
 *
 * @param requireRunning throws if the command was interrupted
 * @throws {OperationError} if that takes longer than the plan's timeout
 */
export async function awaitCatchUps(
  cluster: RolloutCluster,
  { name, timeoutMs }: RolloutPlan,
  nodes: readonly string[],
  requireRunning: () => void,
): Promise<void> {
  let busy = nodes;
  await pollUntilClear(timeoutMs, async () => {
    if (busy.length === 0) return undefined;
    requireRunning();
    const { answers } = await cluster.ask(
      { do: "look", name },
      { targets: busy },
    );
    const alive = new Set(await cluster.alive());
    busy = busy.filter((node) =>
      answers.has(node) ? answers.get(node)?.isCatchingUp : alive.has(node)
    );
    return busy.length === 0 ? undefined : busy;
  }, cluster);
  if (busy.length === 0) return;
  throw new OperationError(
    `Stopped after ${formatDuration(timeoutMs)}, because ${
      shortList(busy)
    } has not finished catching up`,
  );
}

/**
 * Has a rollout recorded that has succeeded. The command must still hold the lease.
 *
 * @param nodes the members that have `catch_up` for it
 */
export async function recordSuccess(
  cluster: RolloutCluster,
  sender: { readonly id: string; readonly by: string },
  nodes: readonly string[],
): Promise<Recording> {
  const alive = new Set(await cluster.alive());
  let text: string | undefined;
  for (
    const node of nodes.filter((each) => alive.has(each)).slice(
      0,
      RECORDERS_MAX,
    )
  ) {
    const { answers } = await cluster.ask(
      { do: "record", ...sender },
      { targets: [node], timeoutMs: RECORD_MS },
    );
    const answer = answers.get(node);
    if (answer?.isRecorded) return { is: "recorded" };
    text ??= `${node}: ${answer?.refused ?? answer?.text ?? "no answer"}`;
  }
  return { is: "failed", text: text ?? "no member with catch_up is alive" };
}

/** Returns the members that are behind, sorted, each with a phrase that says why. */
export function behindIn(
  answers: ReadonlyMap<string, RolloutAnswer>,
): { readonly name: string; readonly reason: string }[] {
  return [...answers.keys()].sort().flatMap((name) => {
    const reason = answers.get(name)?.behind;
    return reason === undefined ? [] : [{ name, reason }];
  });
}

/** The lines of `serf rollout -status` about the members that are behind. */
export function behindLines(
  answers: ReadonlyMap<string, RolloutAnswer>,
): string[] {
  return behindIn(answers).map(({ name, reason }) =>
    `Behind: ${name} ${reason}`
  );
}
