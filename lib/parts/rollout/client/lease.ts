/** The command's side of the lease that `state_machine.ts` describes. */

import { shortList } from "../../../kit/visible.ts";
import { OperationError } from "../../../operations/error.ts";
import { POLL_MS_MAX, pollUntilClear } from "../../../operations/polling.ts";
import { newRunId } from "../../../system/entropy.ts";
import { isLeaving } from "../../../views/member.ts";
import { RENEW_LEASE } from "../messages.ts";
import { LEASE_MS } from "../state_machine.ts";
import type { RolloutCluster } from "./cluster.ts";
import { refusalError } from "./state.ts";

type Sender = { readonly id: string; readonly by: string };

/**
 * Waits until a member says that no rollout has its lease, at most until `endMs`. An agent of 0.3.0
 * does not say that, and then counts as free.
 *
 * @param name that of our own rollout, by which the agent checks our scopes
 */
export async function awaitFreeLease(
  cluster: RolloutCluster,
  node: string,
  name: string,
  endMs: number,
): Promise<void> {
  while (cluster.now() < endMs) {
    // The pause is random, so that queued commands do not begin at once again.
    const share = parseInt(newRunId().slice(0, 2), 16) / 256;
    await cluster.pause(
      Math.min(POLL_MS_MAX * (1 + share), endMs - cluster.now()),
    );
    const { answers } = await cluster.ask(
      { do: "look", name },
      { targets: [node] },
    );
    if (answers.get(node)?.code !== "busy") return;
  }
}

/**
 * Renews a command's lease every few seconds.
 *
 * @returns what stops that
 */
export function keepLease(
  cluster: RolloutCluster,
  sender: Sender,
): () => void {
  const stop = new AbortController();
  const renew = async () => {
    while (!stop.signal.aborted) {
      // A busy agent may refuse one query. If the connection has ended, the next step fails too.
      await cluster.broadcast({ do: RENEW_LEASE, ...sender }).catch(() => {});
      await cluster.pause(LEASE_MS / 3, stop.signal);
    }
  };
  renew().catch(reportError);
  return () => stop.abort();
}

/**
 * Confirms the lease just before the last step of a staged push. Members cannot refuse that step:
 * the file reaches them when a partition ends, even in the middle of a later rollout.
 *
 * @param groups the members that use the file, and all that have granted the lease. Those that have
 *   left do not count
 * @throws {OperationError} if one of them refuses, or if at most half of each group answer
 */
export async function requireLease(
  cluster: RolloutCluster,
  sender: Sender,
  groups: readonly (readonly string[])[],
): Promise<void> {
  const present = new Set(
    (await cluster.members()).filter((each) => !isLeaving(each)).map((
      { name },
    ) => name),
  );
  const sets = groups.map((names) => present.intersection(new Set(names)));
  const silent = new Set(sets.flatMap((names) => [...names]));
  const isCutOff = await pollUntilClear(LEASE_MS, async () => {
    const { answers } = await cluster.ask(
      { do: "note", ...sender, notes: {} },
      { targets: [...silent], broadcast: "always" },
    );
    for (const [node, answer] of answers) {
      if (silent.delete(node) && answer.refused) {
        throw refusalError(node, answer);
      }
    }
    return sets.every((names) =>
      2 * names.intersection(silent).size >= names.size
    ) || undefined;
  }, cluster);
  if (!isCutOff) return;
  const names = shortList([...silent].sort());
  throw new OperationError(
    `Stopped, because this agent has lost contact with ${names}`,
  );
}
