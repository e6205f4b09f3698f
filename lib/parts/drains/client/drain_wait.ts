/**
 * `serf drain -wait`: drains one member as a rollout does, or ends its drain. The dashboard's
 * actions run this code too, inside the agent.
 *
 *     another server? ──▶ drain ──▶ all load balancers confirm ──▶ their open connections end
 *                                     └──no other server any more──▶ undo
 */

import type { RpcClient } from "../../../api/rpc_client.ts";
import { OperationError } from "../../../operations/error.ts";
import { pollUntilClear } from "../../../operations/polling.ts";
import { oneLine } from "../../../kit/visible.ts";
import { healthOf, roleOfMember, viewMemberOf } from "../../../views/member.ts";
import {
  drain,
  type DrainClient,
  type DrainOutcome,
  type DrainRequest,
  drainStorageOf,
  lastServerWarning,
  setDrain,
} from "./drain_request.ts";
import { DRAIN } from "../../query_definitions.ts";
import { Balancers } from "./balancers.ts";
import { DrainCluster, expectedMembers } from "./cluster.ts";
import {
  groupThatNeeds,
  LastServerError,
  listText,
  otherServerMs,
} from "./group_in_need.ts";
import {
  BalancerError,
  type BalancerWait,
  pollBalancers,
  waitedText,
} from "./verdict.ts";
import {
  absenceText,
  connectionsText,
  type OpenConnections,
  unconfirmedText,
} from "./wording.ts";

export { BalancerError, LastServerError, OperationError };

/** How long a drain waits for open connections by default, ms. */
export const CONNECTIONS_MS = 60_000;
/** How long a load balancer may take to close them, ms. */
const CLOSE_MS = 3_000;

/** The member's agent cannot store its drain, so a restart would give it traffic again. */
export class TemporaryDrainError extends OperationError {
  /** @param storage as in `DrainReport` */
  constructor(message: string, readonly storage: string) {
    super(message);
  }
}

export interface DrainWaitOptions {
  /** Whether to drain the last available server, too. */
  readonly isForced: boolean;
  /** Whether a drain will do that ends when the member's agent stops. */
  readonly acceptsTemporary: boolean;
  /** The agents whose load balancers count for nothing. */
  readonly ignoredBalancers?: readonly string[];
  /** How long to wait for open connections, ms. The default is `CONNECTIONS_MS`. */
  readonly timeoutMs?: number;
  /** Whether the load balancers then close those that remain. */
  readonly closes?: boolean;
  /** Gets the reason each time that the command has to wait. */
  onWait(reason: string): void;
}

/** What `drainAndWait` would find if it began now. */
export interface DrainPreview {
  /** Whether it would need `isForced`. The first warning then says why. */
  readonly isLastServer: boolean;
  /** Whether it would need `acceptsTemporary`. A warning then says why. */
  readonly isTemporary: boolean;
  readonly warnings: readonly string[];
}

/** Makes the checks of `drainAndWait`, but neither waits nor changes anything. */
export async function previewDrain(
  client: DrainClient,
  node: string,
  isDraining: boolean,
): Promise<DrainPreview> {
  const [checks, storage] = await Promise.all([
    beginChecks(client, node, isDraining),
    isDraining ? drainStorageOf(client, node) : undefined,
  ]);
  const isTemporary = storage !== undefined;
  const group = await checks.groupInNeed();
  const absent = await checks.balancers.absent();
  const doubt = isDraining ? ", and the drain cannot be confirmed" : "";
  const warnings = [
    ...absent.length === 0 ? [] : [oneLine(absenceText(absent) + doubt)],
    ...isTemporary ? [temporaryText(node, storage)] : [],
    ...await checks.warnings(),
  ];
  if (group === undefined) {
    return { isLastServer: false, isTemporary, warnings };
  }
  const warning = lastServerWarning(node, group, "before");
  return { isLastServer: true, isTemporary, warnings: [warning, ...warnings] };
}

/**
 * Like `drainStorageOf`, but does not ask a member that is drained already. There is no change to
 * prevent then, and members answer only a few queries of one sender each second.
 */
async function storageBefore(
  client: DrainClient,
  node: string,
): Promise<string | undefined> {
  const member = (await client.members()).find(({ name }) => name === node);
  return member === undefined || viewMemberOf(member).service.isDraining
    ? undefined
    : await drainStorageOf(client, node);
}

/** @param storage as in `DrainReport` */
function temporaryText(node: string, storage: string): string {
  const cause = storage === "none"
    ? "has no snapshot_path"
    : "cannot write its drain file";
  return oneLine(
    `the agent of ${node} ${cause}, so a restart would end the drain`,
  );
}

/**
 * Changes a member's drain, and waits until all load balancers have applied that.
 *
 * @throws {LastServerError} if the member is needed; it is then not drained
 * @throws {TemporaryDrainError} if the agent cannot store the drain. The member is then drained
 *   only if it was before, or if the agent has a drain file and could not write it
 * @throws {BalancerError} if a load balancer does not confirm. The change stays, because the other
 *   load balancers should follow it, and the caller may stop the server anyway
 * @throws {OperationError} if somebody has undone the drain
 * @throws {DrainError} if another member refuses or does not answer
 */
export async function drainAndWait(
  client: DrainClient,
  order: DrainRequest,
  options: DrainWaitOptions,
): Promise<DrainOutcome> {
  const { isForced, acceptsTemporary, ignoredBalancers, onWait } = options;
  const { timeoutMs = CONNECTIONS_MS, closes = false } = options;
  const { isDraining } = order;
  const node = order.node ??
    (await client.stats()).get("agent")?.get("name") ?? "";
  const [checks, storage] = await Promise.all([
    beginChecks(client, node, isDraining && !isForced, ignoredBalancers),
    isDraining && !acceptsTemporary ? storageBefore(client, node) : undefined,
  ]);
  if (storage === "none") {
    throw new TemporaryDrainError(
      `Nothing was done: ${temporaryText(node, storage)}`,
      storage,
    );
  }
  const { cluster, balancers, groupInNeed } = checks;
  const refusal = (group: string) =>
    new LastServerError(
      `${node} is the last available server${group}, so it is not drained. ` +
        "-force drains it anyway",
    );
  const group = await pollUntilClear(
    () => otherServerMs(balancers),
    async () => {
      await balancers.refreshDown();
      const group = await groupInNeed(true);
      if (group !== undefined) {
        onWait(`${node} is the last available server${group}`);
      }
      return group;
    },
  );
  if (group !== undefined) throw refusal(group);

  const outcome = await (isForced ? drain : setDrain)(client, order)
    .catch(async (error) => {
      if (isDraining) await balancers.release([node]).catch(() => {});
      throw error;
    });
  const check = balancers.check(isDraining, true);
  // A load balancer is asked only until it confirms, so only the tag shows a later undo.
  const lacksDrain = async () =>
    isDraining &&
    (await cluster.members()).some(({ name, status, service }) =>
      name === node && status === "alive" && !service.isDraining
    );
  // The tag of another member may still be on its way.
  let hasArrived = !await lacksDrain();
  const requireDrain = async (wait: BalancerWait | undefined) => {
    if (!await lacksDrain()) hasArrived = true;
    else if (hasArrived) {
      throw new OperationError(
        `The drain of ${node} has ended while the command waited, so it may get traffic`,
      );
    } else wait = { is: "wait", text: "this agent has not seen the drain yet" };
    const group = await checks.groupInNeedAfterDrain();
    if (wait !== undefined) onWait(wait.text);
    if (group === undefined) return wait;
    await setDrain(client, { node, isDraining: false, reason: "" });
    throw refusal(group);
  };
  const late = await pollBalancers(async () =>
    await requireDrain(
      await check([node]) ??
        (isDraining ? undefined : await criticalWait(cluster, node)),
    )
  );
  if (!hasArrived) {
    throw new OperationError(
      `${node} has accepted the drain, but this agent does not see it. Somebody may have undone it`,
    );
  }
  if (late !== undefined && (isDraining || !late.areAbsent)) {
    const waited = waitedText(late);
    throw new BalancerError(
      `${node} is ${isDraining ? "drained" : "no longer drained"}, ` +
        `but${waited && `${waited},`} ${late.text}`,
      late,
    );
  }
  const { temporary } = outcome;
  if (temporary !== undefined && !acceptsTemporary) {
    throw new TemporaryDrainError(
      `${node} is drained, but ${temporary.warning}`,
      temporary.storage,
    );
  }
  const awaitConnections = (limitMs: number, closes: boolean) =>
    pollUntilClear(limitMs, async (): Promise<OpenConnections | undefined> => {
      const open = await balancers.openConnections([node], closes);
      if (open) await requireDrain({ is: "wait", text: connectionsText(open) });
      return open;
    });
  let open = await awaitConnections(timeoutMs, false);
  if (open && closes) open = await awaitConnections(CLOSE_MS, true);
  const uncounted = closes ? balancers.uncounted : [];
  const warnings = [
    // The caller has accepted that, and the result says it.
    ...outcome.warnings.filter((text) => text !== temporary?.warning),
    ...await checks.warnings(),
    ...uncounted.map((agent) =>
      oneLine(`the agent of ${agent} is too old to close connections`)
    ),
  ];
  const absent = isDraining ? [] : late?.agents ?? await balancers.absent();
  return {
    ...outcome,
    warnings,
    coverage: balancers.coverage,
    ...(open && { open }),
    ...(absent.length > 0 && { absent }),
  };
}

interface DrainChecks {
  readonly cluster: DrainCluster;
  readonly balancers: Balancers;
  /** Names the group whose last available server the member is; see `groupThatNeeds`. */
  groupInNeed(reserves?: boolean): Promise<string | undefined>;
  /** Like `groupInNeed`, for a member that the command has drained. */
  groupInNeedAfterDrain(): Promise<string | undefined>;
  /** The warnings of the load balancers so far, and of those that cannot be asked. */
  warnings(): Promise<string[]>;
}

/** @param protectsLast whether `groupInNeed` looks for a group at all */
async function beginChecks(
  client: DrainClient,
  node: string,
  protectsLast: boolean,
  ignored?: readonly string[],
): Promise<DrainChecks> {
  const cluster = new DrainCluster(client as RpcClient, DRAIN.name);
  const warnings: string[] = [];
  const balancers = new Balancers(cluster, {
    isAwaited: (agent) => agent !== node,
    ignored,
    warn: (text) => warnings.push(text),
  });
  // This finds the load balancers, and fails early if the token does not allow it.
  await balancers.refreshDown(await cluster.alive());
  const member = (await cluster.members()).find(({ name }) => name === node);
  const isGuarded = protectsLast && member?.service.isDraining === false;
  // Agents report no drained member as down, so a dead server would look needed after its drain.
  const wasDown = balancers.down.has(node);
  const groupInNeed = async (reserves = false) =>
    isGuarded
      ? await groupThatNeeds(
        node,
        await cluster.members(),
        balancers,
        wasDown,
        reserves,
      )
      : undefined;
  return {
    cluster,
    balancers,
    groupInNeed,
    async groupInNeedAfterDrain() {
      if (!wasDown || !isGuarded) return await groupInNeed();
      // Only the lists in which the member was a server can need it.
      const needed = await balancers.neededServer([node], false);
      return needed && listText(needed);
    },
    async warnings() {
      const role = member === undefined ? "" : roleOfMember(member);
      const absent = await balancers
        .unconfirmed(await absentOutside(cluster, role));
      return absent.length === 0
        ? warnings
        : [...warnings, oneLine(unconfirmedText(absent))];
    },
  };
}

/** Says why a member is critical. While no server is healthy, load balancers use it all the same. */
async function criticalWait(
  cluster: DrainCluster,
  node: string,
): Promise<BalancerWait | undefined> {
  const member = (await cluster.members()).find(({ name }) => name === node);
  const health = member && healthOf(member);
  return health?.state === "critical"
    ? { is: "wait", text: `it is critical: ${health.checks.join(", ")}` }
    : undefined;
}

/** The absent members that do not have this role. Each of them may run a load balancer. */
async function absentOutside(
  cluster: DrainCluster,
  role: string,
): Promise<string[]> {
  return (await expectedMembers(cluster)).filter((each) =>
    each.status !== "alive" && (role === "" || roleOfMember(each) !== role)
  ).map(({ name }) => name).sort();
}
