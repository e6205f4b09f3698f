/**
 * `serf rollout`: deploys to the members of a cluster in waves.
 *
 * This file handles flags and results. The rollout itself is run by
 * `lib/parts/rollout/operator/steering.ts`, and the members' side is in
 * `lib/parts/rollout/rollout.ts`.
 */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { pushedNameOf } from "../lib/parts/pushed_files/file_reference.ts";
import { oneLine } from "../lib/kit/visible.ts";
import type { RolloutPlan } from "../lib/parts/rollout/messages.ts";
import { batchSize } from "../lib/parts/rollout/waves.ts";
import { type AgentCall, agentCommand, type Command } from "./command.ts";
import type { PushEnd } from "./config/push.ts";
import {
  booleanFlag,
  durationFlag,
  FlagError,
  integerFlag,
  textFlag,
} from "./flags.ts";
import {
  ClientCluster,
  type RolloutCluster,
} from "../lib/parts/rollout/operator/cluster.ts";
import {
  absenceJson,
  absenceText,
  adviceText,
  countsText,
  doneText,
  membersJson,
  outputsText,
  reportJson,
  statusText,
  steer,
} from "./rollout_output.ts";
import {
  missedMembers,
  takeCensus,
} from "../lib/parts/rollout/operator/away.ts";
import {
  abortRollouts,
  readOutputs,
  readRollout,
} from "../lib/parts/rollout/operator/memory.ts";
import {
  namesIn,
  RolloutError,
  statusList,
} from "../lib/parts/rollout/operator/state.ts";
import type { Task } from "../lib/parts/rollout/operator/steering.ts";
import { planConditions } from "../lib/operator/members.ts";
import {
  type Conditions,
  namesIn as namesListedIn,
  readWhere,
  selectionOf,
  tagKey,
  whereFlag,
} from "./where.ts";

const FLAGS = {
  "where": whereFlag(),
  "batch": textFlag(
    `
    How many members are in one wave: a number, or a
    fraction such as 1/3.`,
    "1",
  ),
  "canary": textFlag(`canary=NODE
    The member that goes first, alone. If it fails, the
    rollout stops.`),
  "max-failed": integerFlag(
    "How many members may fail before no further wave begins.",
  ),
  "drain": booleanFlag(`
    Drain each member before its handlers run, until they
    and its checks have succeeded. A member that was drained
    by 'serf drain' stays drained.`),
  "force": booleanFlag(`
    Run the waves as planned, even if one leaves no server.
    Without -drain, also accept checks that fail afterwards.`),
  "drain-wait": durationFlag(
    `drain-wait=5s
    Time for a drained member to finish open requests.`,
    5_000,
  ),
  "settle": durationFlag(
    `settle=10s
    Pause after each wave, at most 10s after the last one.
    Then its members must be alive and pass their checks.`,
    10_000,
  ),
  "timeout": durationFlag(
    `timeout=10m
    How long the handlers and checks of a member may take.
    After that they keep running, but the result is unknown.`,
    600_000,
  ),
  "resume": booleanFlag(`
    Continue a rollout that has stopped, with its own options.
    No member is deployed twice.`),
  "retry": booleanFlag(`
    With -resume, also run the members again that failed, or
    whose agents have restarted since.`),
  "abort": booleanFlag(`
    End all rollouts of <name>, whoever started them.
    Handlers that still run are killed, and their members
    count as failed.`),
  "status": booleanFlag(`
    Only show how the last rollout went. The exit code is 0
    even if it has failed.`),
};

type Call = AgentCall<typeof FLAGS>;

export const command: Command = agentCommand({
  help: `rollout [options] name [payload]
    Runs the handlers of the query <name> at the members, a wave at a time.
    A member succeeds when its handlers exit with 0 and its checks pass. When
    too many fail, no further wave begins. Members without traffic go first,
    and -drain stops before the last server of a role. The members remember
    what has happened, so any node can show it with -status, continue with
    -resume, or end it with -abort.
    $ serf rollout deploy v1.2 -where=role=web -batch=2
    $ serf rollout -status deploy`,
  flags: FLAGS,
  takesFlagsAnywhere: true,

  async run(call) {
    const { positionals, terminal, values } = call;
    const [name = "", payload = ""] = positionals;
    if (name === "" && !values.status) {
      return call.failUsage("The name of a query must be specified.");
    }
    if (positionals.length > 2) {
      return call.failUsage("Too many command line arguments.");
    }
    if (values.retry && !values.resume) {
      return call.failUsage("-retry is for -resume.");
    }
    const [mode] = ["status", "abort", "resume"]
      .filter((flag) => call.given.includes(flag));
    const others = call.flagsOtherThan(["status", "abort", "resume", "retry"])
      .filter((flag) => flag !== "force" || mode !== "resume");
    if (mode !== undefined && others.length > 0) {
      // This is only a warning, because scripts repeat the original command
      // line with -resume added.
      const names = others.map((name) => `-${name}`).join(", ");
      terminal.err(
        `Ignoring ${names}: -${mode} is about the rollout as it was begun.\n`,
      );
    }
    if (values.status || values.abort) {
      const [errorText, answer] = values.status
        ? ["Error reading the rollout", showStatus] as const
        : ["Error aborting the rollout", abort] as const;
      return await call.withClient(
        errorText,
        (client) =>
          call.askMembers(client, async () => {
            try {
              return await answer(call, new ClientCluster(client, name), name);
            } catch (error) {
              if (!(error instanceof RolloutError)) throw error;
              return call.fail(error.message);
            }
          }),
      );
    }
    let task: Task;
    try {
      task = values.resume
        ? { kind: "resume", name, retries: values.retry }
        : { kind: "new", plan: planOf(name, payload, values) };
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      return call.fail(`Error: ${error.message}`);
    }
    const conditions = await readWhere(values.where, terminal);
    return await call.withClient("Error in the rollout", async (client) => {
      if (task.kind !== "new") return await deploy(call, client, name, task);
      const where = await whereOf(call, conditions, client);
      const plan = { ...task.plan, where };
      return await deploy(call, client, name, { kind: "new", plan });
    });
  },
});

/**
 * Converts `-where` for a plan. `name` and `status` mean tags if members have such tags.
 *
 * @throws {FlagError} if it names a member that does not exist
 */
async function whereOf(
  { terminal }: Call,
  given: Conditions,
  client: RpcClient,
): Promise<RolloutPlan["where"]> {
  const conditions = new Map(given);
  for (const key of ["name", "status"]) {
    const expressions = given.get(key);
    if (expressions === undefined) continue;
    if (!(await client.members()).some(({ tags }) => tags?.has(key))) continue;
    terminal.err(
      `Warning: -where ${key}= means the tag '${key}' here, because members ` +
        `have it. Write ${tagKey(key)}=, which means that in all commands.\n`,
    );
    conditions.delete(key);
    const others = given.get(tagKey(key)) ?? [];
    conditions.set(tagKey(key), [...others, ...expressions]);
  }
  const names = await namesListedIn(conditions.get("name")?.[0], client) ?? [];
  const members = names.length > 0 ? await client.members() : [];
  const unknown = names.filter((name) =>
    !members.some((each) => each.name === name)
  );
  if (unknown.length > 0) {
    throw new FlagError(
      `There is no member ${oneLine(unknown.join(", "))}`,
      "Nothing was deployed.",
    );
  }
  return planConditions(await selectionOf(conditions, client));
}

/**
 * Builds the plan of a new rollout from the flags, except for `-where`.
 *
 * @throws {SyntaxError} if `-batch` or `-max-failed` is invalid
 */
function planOf(
  name: string,
  payload: string,
  values: Call["values"],
): RolloutPlan {
  batchSize(values.batch, 1);
  if (values["max-failed"] < 0) {
    throw new SyntaxError("-max-failed cannot be negative");
  }
  return {
    name,
    payload,
    where: {},
    batch: values.batch,
    canary: values.canary,
    maxFailed: values["max-failed"],
    ...(values.drain && { drainMs: values["drain-wait"] }),
    settleMs: values.settle,
    timeoutMs: values.timeout,
  };
}

/** Starts or resumes a rollout, and prints its report. */
async function deploy(
  call: Call,
  client: RpcClient,
  name: string,
  task: Task,
): Promise<number> {
  let push: PushEnd | undefined;
  // When a staged push is resumed, members that cannot try a file are left out
  // of the waves, as in `serf config push`.
  const pushedName = task.kind === "resume" ? pushedNameOf(name) : undefined;
  const able = pushedName === undefined
    ? undefined
    : await call.askMembers(client, async () => {
      const { membersWithTrials } = await import(
        "../lib/parts/pushed_files/operator/pushed_files.ts"
      );
      return await membersWithTrials(client, pushedName);
    });
  const cluster = new ClientCluster(client, name, able);
  const { steering, error: reason } = await steer(
    call,
    cluster,
    task,
    // The waves of a staged push only try the file, so the real push still has
    // to follow.
    async (plan) => {
      if (pushedNameOf(plan.name) === undefined) return;
      const { completeStagedPush } = await import("./config/push.ts");
      push = await completeStagedPush(call, client, plan);
    },
    call.values.force,
  );
  const { rollout } = steering;
  let error = reason === "Interrupted"
    ? "Interrupted. Members at work finish alone"
    : reason;
  if (rollout === undefined) return call.fail(error ?? "Nothing has begun");
  const advice = error === undefined ? "" : adviceText(rollout, steering);
  if (push?.isFine === false) error ??= "Not all members use the file";
  const outputs = await readOutputs(cluster, rollout);
  return call.conclude({
    text: outputsText(outputs) + (push?.text ?? "") +
      `${error ?? doneText(steering)}: ${
        countsText(rollout.members, rollout.gone)
      }\n${absenceText(rollout, steering)}${advice}`,
    json: {
      ...reportJson(rollout, error, outputs),
      ...absenceJson(steering),
      ...(push && { push: push.json }),
    },
  }, error);
}

/**
 * Aborts all rollouts with this name. The exit code is 1 if a member is still
 * busy.
 *
 * @throws {RolloutError} if a member cannot be reached
 */
async function abort(
  call: Call,
  cluster: RolloutCluster,
  name: string,
): Promise<number> {
  const members = await abortRollouts(cluster, name);
  const text = members.size === 0
    ? `No rollout of ${oneLine(name)} is under way\n`
    : statusText(`Aborted ${name}`, members);
  call.print({ text, json: { name, members: membersJson(members) } });
  return namesIn(members, "draining", "running").length > 0 ? 1 : 0;
}

/**
 * Prints the state of the last rollout.
 *
 * @throws {RolloutError} if no member remembers a rollout
 */
async function showStatus(
  call: Call,
  cluster: RolloutCluster,
  name: string,
): Promise<number> {
  const rollout = await readRollout(cluster, name);
  const { id, plan, members, gone } = rollout;
  const missed = missedMembers(await takeCensus(cluster, plan.where), members);
  const absences = { missed, unconfirmed: new Map<string, string>() };
  const away = missed.size === 0 ? "" : `Away: ${statusList(missed)}\n`;
  const outputs = await readOutputs(cluster, rollout);
  return call.print({
    text: statusText(`Rollout ${id} of ${plan.name}`, members, gone) + away +
      outputsText(outputs),
    json: { ...reportJson(rollout, null, outputs), ...absenceJson(absences) },
  });
}
