/**
 * The client side of `serf drain`, which takes a member out of the load balancers or puts it back.
 * `lib/parts/rollout/drain.ts` describes the queries.
 */

import type { RpcClient } from "../../../api/rpc_client.ts";
import { DRAIN_REASON_TAG } from "../../../kit/drain_tags.ts";
import { oneLine } from "../../../kit/visible.ts";
import { DRAIN, DRAIN_NOTE } from "../../questions.ts";
import {
  DRAIN_DONE,
  drainChanges,
  type DrainReport,
  drainReportOf,
} from "../drain.ts";
import { neededServer } from "../servers.ts";
import { roleOfMember, type ViewMember } from "../../../views/member.ts";
import { ask } from "../../../operator/ask.ts";
import { listMembers } from "../../../operator/members.ts";

/** Timeout for the answer of another member, which first broadcasts its new tags, ms. */
export const DRAIN_MS_MAX = 10_000;
/** Timeout for its report, in each of two rounds, ms. Earlier releases send no report. */
const REPORT_MS_MAX = 2_000;

export interface DrainOrder {
  /** The member to drain. The default is the member of the agent that the client talks to. */
  readonly node: string | undefined;
  readonly isDraining: boolean;
  /** Why the member is drained. It may be empty. */
  readonly reason: string;
}

export interface DrainOutcome {
  readonly node: string;
  /** Whether a rollout keeps the member drained, although the operator's drain has ended. */
  readonly isHeldByRollout: boolean;
  /** Whether a critical health check may keep traffic away, although the drain has ended. */
  readonly isUnhealthy: boolean;
  /** Warnings for the operator, each one line without a period. */
  readonly warnings: readonly string[];
}

/**
 * Drains a member, or ends its drain. Draining the last server of a role only causes a warning.
 *
 * @throws {Error} if the member refuses or does not answer
 */
export async function drain(
  client: RpcClient,
  order: DrainOrder,
): Promise<DrainOutcome> {
  const { isDraining, reason } = order;
  const stats = await client.stats();
  const own = stats.get("agent")?.get("name") ?? "";
  const node = order.node ?? own;
  const role = isDraining ? await roleThatNeeds(client, node) : undefined;
  const critical = isDraining ? [] : await criticalChecks(client, node);
  const report = node === own
    ? await drainOwn(client, order, stats.get("tags")?.has(DRAIN_REASON_TAG))
    : await drainOther(client, node, order);
  const warnings = report === undefined ? [] : drainWarnings(report, true);
  if (report === undefined && isDraining) {
    const lost = reason === "" || node === own ? "" : ", and takes no reason";
    warnings.push(
      "the agent did not say that the drain will last. An agent before " +
        `0.2.1 forgets it at a restart unless it has a tags file${lost}`,
    );
  }
  if (role !== undefined) warnings.unshift(lastServerWarning(node, role));
  const isUnhealthy = critical.length > 0;
  if (isUnhealthy) {
    warnings.push(
      oneLine(`${node} has a critical health check: ${critical.join(", ")}`),
    );
  }
  const isHeldByRollout = !isDraining && report?.rollout !== undefined;
  return { node, isHeldByRollout, isUnhealthy, warnings };
}

/** Returns `undefined` if the client's agent knows no such member. */
async function findMember(
  client: RpcClient,
  node: string,
): Promise<ViewMember | undefined> {
  return (await listMembers(client)).find(({ name }) => name === node);
}

/** Returns the names of a member's critical checks, including those of single services. */
async function criticalChecks(
  client: RpcClient,
  node: string,
): Promise<string[]> {
  const member = await findMember(client, node);
  return [...member?.service.checks.values() ?? []]
    .flatMap(({ state, checks }) => state === "critical" ? checks : []);
}

/** Returns a member's role if the member is the last server of that role that gets traffic. */
export async function roleThatNeeds(
  client: RpcClient,
  node: string,
): Promise<string | undefined> {
  const members = await listMembers(client);
  const member = members.find(({ name }) => name === node);
  const role = member === undefined ? "" : roleOfMember(member);
  if (role === "") return undefined;
  const peers = members.filter((each) => roleOfMember(each) === role);
  return neededServer(peers, new Set([node])) === node ? role : undefined;
}

export function lastServerWarning(node: string, role: string): string {
  return oneLine(
    `${node} was the last server of role ${role} that got traffic. Lists ` +
      "now use servers that are not healthy, or are empty",
  );
}

/** Returns `undefined` if the agent is not drained, or if its release has no such report. */
export async function ownDrainReport(
  client: RpcClient,
): Promise<DrainReport | undefined> {
  const section = (await client.stats()).get("drain");
  return section && drainReportOf(section);
}

/**
 * Returns what the operator should know after a change of the drain.
 *
 * @param isExpected whether the operator already knows that the member is now drained
 */
export function drainWarnings(
  { rollout, warning, refused }: DrainReport,
  isExpected: boolean,
): string[] {
  const warnings: string[] = [];
  if (refused !== undefined) {
    warnings.push(`the reason was not set: ${refused}`);
  }
  if (rollout !== undefined && !isExpected) {
    warnings.push(`the rollout of ${rollout} keeps the member drained for now`);
  }
  if (warning !== undefined) warnings.push(warning);
  return warnings.map(oneLine);
}

/**
 * Changes the tags of the client's own agent.
 *
 * @param hasReason whether the member has a reason tag, which earlier releases do not delete by
 *   themselves
 */
async function drainOwn(
  client: RpcClient,
  { isDraining, reason }: DrainOrder,
  hasReason = false,
): Promise<DrainReport | undefined> {
  const { set, delete: deleted } = drainChanges(isDraining, reason);
  const stale = hasReason && !isDraining ? [DRAIN_REASON_TAG] : [];
  await client.changeTags({ set, delete: [...deleted, ...stale] });
  return await ownDrainReport(client);
}

/** Asks another member to change its drain, and then sends the reason and asks for its report. */
async function drainOther(
  client: RpcClient,
  node: string,
  { isDraining, reason }: DrainOrder,
): Promise<DrainReport | undefined> {
  const of = [node];
  const options = { of, timeoutMs: DRAIN_MS_MAX };
  const { acks, answers } = await ask(client, DRAIN, isDraining, options);
  const answer = answers.get(node);
  if (answer === undefined) {
    throw new Error(
      acks.has(node)
        ? `${node}: its agent does not know this request`
        : await findMember(client, node) === undefined
        ? `There is no member ${node}`
        : `${node} did not answer`,
    );
  }
  if (answer !== DRAIN_DONE) throw new Error(oneLine(`${node}: ${answer}`));
  try {
    const briefly = { of, rounds: 2, timeoutMs: REPORT_MS_MAX };
    return (await ask(client, DRAIN_NOTE, reason, briefly)).answers.get(node);
  } catch {
    // The drain has succeeded. An agent of an earlier release may refuse this query to a token.
    return undefined;
  }
}
