/**
 * Takes a member out of the load balancers, or puts it back. `serf drain` and the dashboard share
 * this code, and so its warnings. `drained_member.ts` is the side that answers.
 */

import type { RpcClient } from "../../../api/rpc_client.ts";
import { suggestionFor } from "../../../kit/nearest.ts";
import type { RpcStats } from "../../../rpc/protocol.ts";
import type { RpcTagChanges } from "../../../rpc/requests.ts";
import { DRAIN_REASON_TAG } from "../../../kit/drain_tags.ts";
import { oneLine } from "../../../kit/visible.ts";
import {
  type ListedMember,
  type ViewMember,
  viewMemberOf,
} from "../../../views/member.ts";
import { queryMembers, type QuerySender } from "../../query_members.ts";
import { DRAIN, DRAIN_REASON_QUERY } from "../../query_definitions.ts";
import {
  DRAIN_DONE,
  drainChanges,
  type DrainReport,
  drainReportOf,
} from "../report.ts";
import { Balancers } from "./balancers.ts";
import { aliveIn, DrainCluster } from "./cluster.ts";
import { explainSilence } from "./silence.ts";
import {
  absenceText,
  connectionsText,
  type Coverage,
  listsText,
  type OpenConnections,
} from "./wording.ts";
import { groupThatNeeds } from "./group_in_need.ts";

export { connectionsText, uncoveredNotes } from "./wording.ts";

/** Timeout for the answer of another member, which first broadcasts its new tags, ms. */
export const DRAIN_MS_MAX = 10_000;
/** Timeout for a report, which agents give at once, ms. HashiCorp's send none. */
const REPORT_MS_MAX = 2_000;

/** The requests to an agent that a drain needs. An `RpcClient` has them. */
export interface DrainClient extends QuerySender {
  stats(): Promise<RpcStats>;
  members(): Promise<readonly ListedMember[]>;
  changeTags(changes: RpcTagChanges): Promise<void>;
}

/** Another member has not confirmed a change of its drain. */
export class DrainError extends Error {
  /** @param kind `unsupported` if it runs HashiCorp's agent, or is an embedded node */
  constructor(
    readonly kind: "notAllowed" | "unsupported" | "silent" | "failed",
    message: string,
  ) {
    super(message);
  }
}

export interface DrainRequest {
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
  /** Present if the agent says that the drain will end with it. Its `warning` is also in `warnings`. */
  readonly temporary?: { readonly storage: string; readonly warning: string };
  /** Warnings for the operator, each one line without a period. */
  readonly warnings: readonly string[];
  /** Present if the load balancers have confirmed the change. */
  readonly coverage?: Coverage;
  /** The connections that have outlasted the wait after a drain. */
  readonly open?: OpenConnections;
  /** The agents with load balancers that are down, and have missed the end of the drain. */
  readonly absent?: readonly string[];
}

/**
 * Drains a member, or ends its drain. Draining the last available server only causes a warning.
 *
 * @throws {DrainError} if another member refuses or does not answer
 */
export async function drain(
  client: DrainClient,
  order: DrainRequest,
): Promise<DrainOutcome> {
  const members = await listMembers(client);
  const outcome = await setDrain(client, order);
  const { node } = outcome;
  // The load balancers are asked afterwards, so that they do not delay the drain.
  const group = order.isDraining
    ? await groupThatLoses(client, node, members, true)
    : undefined;
  if (group === undefined) return outcome;
  const warnings = [lastServerWarning(node, group), ...outcome.warnings];
  return { ...outcome, warnings };
}

/**
 * Like `drain`, but does not look at other servers.
 *
 * @throws {DrainError} if another member refuses or does not answer
 */
export async function setDrain(
  client: DrainClient,
  order: DrainRequest,
): Promise<DrainOutcome> {
  const { isDraining, reason } = order;
  const stats = await client.stats();
  const own = stats.get("agent")?.get("name") ?? "";
  const node = order.node ?? own;
  const critical = isDraining ? [] : await criticalChecks(client, node);
  const report = node === own
    ? await drainOwn(client, order, stats.get("tags")?.has(DRAIN_REASON_TAG))
    : await drainOther(client, own, order);
  const warnings = report === undefined ? [] : drainWarnings(report, true);
  if (report === undefined && isDraining) {
    const cause = node === own
      ? ". HashiCorp's agent forgets it at a restart unless it has a tags file"
      : reason && ", or that it has stored the reason";
    warnings.push(
      `the agent did not confirm that the drain survives a restart${cause}`,
    );
  }
  const isUnhealthy = critical.length > 0;
  if (isUnhealthy) warnings.push(criticalWarning(node, critical));
  const isHeldByRollout = !isDraining &&
    (report?.rollout ?? report?.hold) !== undefined;
  const { storage, warning = "" } = report ?? {};
  return {
    node,
    isHeldByRollout,
    isUnhealthy,
    ...(isDraining && storage &&
      { temporary: { storage, warning: oneLine(warning) } }),
    warnings,
  };
}

/** Returns the warnings that `drain` would give, as far as the members' tags show them. */
export async function warningsBefore(
  client: DrainClient,
  node: string,
  isDraining: boolean,
): Promise<string[]> {
  if (isDraining) {
    const members = await listMembers(client);
    const group = await groupThatLoses(client, node, members, false);
    return group === undefined
      ? []
      : [lastServerWarning(node, group, "before")];
  }
  const critical = await criticalChecks(client, node);
  return critical.length === 0 ? [] : [criticalWarning(node, critical)];
}

/** Whether the request would begin or end a drain, or give it another reason. */
export async function changesDrain(
  client: DrainClient,
  { node, isDraining, reason }: DrainRequest,
): Promise<boolean> {
  const stats = await client.stats();
  const own = stats.get("agent")?.get("name") ?? "";
  const member = await findMember(client, node ?? own);
  if (!member?.service.isDraining) return isDraining;
  // A rollout sets the same tag. HashiCorp's agent has no report, and no rollout drains it.
  const { isByOperator = true, rollout } =
    (member.name === own
      ? reportIn(stats)
      : await askForReport(client, member.name)) ?? {};
  if (!isDraining) return isByOperator || rollout === undefined;
  return !isByOperator ||
    (reason !== "" && reason !== member.tags.get(DRAIN_REASON_TAG));
}

/** Whether another member says that it would refuse a drain. */
export async function refusesDrains(
  client: DrainClient,
  node: string,
): Promise<boolean> {
  return (await askForReport(client, node))?.isAllowed === false;
}

/**
 * Asks whether a member's agent can store a drain, and changes nothing.
 *
 * @returns see `storage` in `DrainReport`; `undefined` also if the agent does not say
 */
export async function drainStorageOf(
  client: DrainClient,
  node: string,
): Promise<string | undefined> {
  const stats = await client.stats();
  const report = node === stats.get("agent")?.get("name")
    ? reportIn(stats)
    : await askForReport(client, node);
  return report?.storage;
}

/** Describes the outcome of a drain, or of its end, in one line without a period. */
export function outcomeText(
  outcome: DrainOutcome,
  isDraining: boolean,
): string {
  const { isHeldByRollout, isUnhealthy, temporary, coverage, open, absent } =
    outcome;
  const node = oneLine(outcome.node);
  if (absent) return `${node} is no longer drained, but ${absenceText(absent)}`;
  const lists = listsText(coverage?.lists ?? []);
  const until = temporary === undefined ? "" : " until its agent stops";
  if (open) {
    return `${node} is drained${until}, but can still get requests over ${
      connectionsText(open)
    }`;
  }
  const result = isDraining
    ? lists !== ""
      ? `gets no new traffic from ${lists}${until}`
      : coverage?.ignored.length === 0
      ? `is drained${until}, and no plug-in has it in a list`
      : `is drained${until}`
    : isHeldByRollout
    ? "is being deployed, and gets traffic again when that has succeeded"
    : isUnhealthy || coverage === undefined
    ? "is no longer drained"
    : `gets traffic again${lists && ` from ${lists}`}`;
  return `${node} ${result}`;
}

async function listMembers(client: DrainClient): Promise<ViewMember[]> {
  return (await client.members()).map((member) => viewMemberOf(member));
}

/** Returns `undefined` if the client's agent knows no such member. */
async function findMember(
  client: DrainClient,
  node: string,
): Promise<ViewMember | undefined> {
  return (await listMembers(client)).find(({ name }) => name === node);
}

/** Returns the names of a member's critical checks, including those of single services. */
async function criticalChecks(
  client: DrainClient,
  node: string,
): Promise<string[]> {
  const member = await findMember(client, node);
  return [...member?.service.checks.values() ?? []]
    .flatMap(({ state, checks }) => state === "critical" ? checks : []);
}

function criticalWarning(node: string, checks: readonly string[]): string {
  return oneLine(`${node} has a critical health check: ${checks.join(", ")}`);
}

/** Returns the warning that is due once a member is drained, judging by tags alone. */
export async function lastServerWarningByTags(
  client: DrainClient,
  node: string,
): Promise<string | undefined> {
  const members = await listMembers(client);
  const group = await groupThatLoses(client, node, members, false);
  return group && lastServerWarning(node, group);
}

/**
 * Names the role or list that a drain leaves without an available server; see `groupThatNeeds`.
 *
 * @param members as they were before the drain
 */
async function groupThatLoses(
  client: DrainClient,
  node: string,
  members: readonly ViewMember[],
  asksBalancers: boolean,
): Promise<string | undefined> {
  const member = members.find(({ name }) => name === node);
  if (member === undefined || member.service.isDraining) return undefined;
  const byTags = await groupThatNeeds(node, members);
  if (byTags !== undefined || !asksBalancers) return byTags;
  const cluster = new DrainCluster(client as RpcClient, DRAIN.name);
  const balancers = new Balancers(cluster, { isAwaited: () => false });
  try {
    await balancers.refreshDown(aliveIn(members));
    return await groupThatNeeds(node, members, balancers);
  } catch {
    // A token that may drain its own agent need not allow queries.
    return undefined;
  }
}

/** @param when whether the operator reads the warning before or after the drain */
export function lastServerWarning(
  node: string,
  group: string,
  when: "before" | "after" = "after",
): string {
  return oneLine(
    when === "before"
      ? `${node} is the last server${group} that gets traffic. ` +
        "Without it, requests will fail or go to unhealthy servers"
      : `${node} was the last server${group} that got traffic. ` +
        "Lists now use servers that are not healthy, or are empty",
  );
}

/** Returns `undefined` if the agent has nothing to report, or is HashiCorp's. */
export async function ownDrainReport(
  client: DrainClient,
): Promise<DrainReport | undefined> {
  return reportIn(await client.stats());
}

function reportIn(stats: RpcStats): DrainReport | undefined {
  const lines = new Map(stats.get("drain"));
  const storage = stats.get("agent")?.get("drain_storage");
  if (storage !== undefined) lines.set("storage", storage);
  return lines.size === 0 ? undefined : drainReportOf(lines);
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
 * @param hasReason whether the member has a reason tag, which HashiCorp's agent does not delete by
 *   itself
 */
async function drainOwn(
  client: DrainClient,
  { isDraining, reason }: DrainRequest,
  hasReason = false,
): Promise<DrainReport | undefined> {
  const { set, delete: deleted } = drainChanges(isDraining, reason);
  const stale = hasReason && !isDraining ? [DRAIN_REASON_TAG] : [];
  await client.changeTags({ set, delete: [...deleted, ...stale] });
  return await ownDrainReport(client);
}

/** Asks another member to change its drain, and then sends the reason and asks for its report. */
async function drainOther(
  client: DrainClient,
  own: string,
  { node = own, isDraining, reason }: DrainRequest,
): Promise<DrainReport | undefined> {
  const targets = [node];
  const options = { targets, timeoutMs: DRAIN_MS_MAX };
  const { acks, answers } = await queryMembers(
    client,
    DRAIN,
    isDraining,
    options,
  );
  const answer = answers.get(node);
  if (answer === undefined) {
    const cluster = new DrainCluster(client as RpcClient, DRAIN.name);
    const { foreign } = await explainSilence(
      cluster,
      [...acks],
      new Map([[own, {}]]),
    );
    if (foreign.has(node)) {
      const message = `${node}: its agent does not know this request`;
      throw new DrainError("unsupported", message);
    }
    const names = (await client.members()).map(({ name }) => name);
    throw names.includes(node)
      ? new DrainError("silent", `${node} did not answer`)
      : new DrainError(
        "failed",
        `There is no member ${node}${suggestionFor(node, names)}`,
      );
  }
  if (answer !== DRAIN_DONE) {
    const report = await askForReport(client, node, "", DRAIN_MS_MAX);
    const kind = report?.isAllowed === false ? "notAllowed" : "failed";
    throw new DrainError(kind, oneLine(`${node}: ${answer}`));
  }
  return await askForReport(client, node, reason, DRAIN_MS_MAX);
}

/** Sends the reason for a drain, unless it is empty, and asks for the member's report. */
async function askForReport(
  client: DrainClient,
  node: string,
  reason = "",
  timeoutMs = REPORT_MS_MAX,
): Promise<DrainReport | undefined> {
  const options = { targets: [node], timeoutMs };
  try {
    return (await queryMembers(client, DRAIN_REASON_QUERY, reason, options))
      .answers.get(node);
  } catch {
    // The agent may refuse this query because of the token's scopes.
    return undefined;
  }
}
