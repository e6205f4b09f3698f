/** Checks that commands do what their exit codes say, and the state of the cluster in the end. */

import {
  type Command,
  type CommandKind,
  commandText,
  type History,
  isWithin,
  overlap,
  serversAt,
  type Trouble,
} from "../history.ts";
import { MACHINES, type Name, SERVERS } from "../names.ts";
import type { Findings } from "./findings.ts";
import {
  certainDrains,
  disruptionsOf,
  drainingRollouts,
  extended,
  GRACE_MS,
  isResume,
  possibleDrains,
  separates,
  troublesOf,
  withGrace,
} from "./ground_truth.ts";

export function checkCommands(history: History, findings: Findings): void {
  for (const command of history.commands) {
    checkEffect(history, command, findings);
    checkGoodChange(history, command, findings);
    if (command.kind === "drain" && command.args.includes("-wait")) {
      checkGoodDrain(history, command, findings);
      checkRequestsAfter(history, command, findings);
    }
  }
  checkTraffic(history, findings);
  for (const { program, code, atMs } of history.failures) {
    findings.test("agent ended", atMs, `${program} has exited with ${code}`);
  }
}

/** Lines that claim progress or success. A name in them does not tell of a member missed. */
const SUCCESS_LINES: Partial<Record<CommandKind, RegExp>> = {
  rollout: /^Wave \d+:|^\s*\w+\s+ok\b/,
  push: /^Wave \d+:|^\s*\w+\s+(ok|in use|has it)\b/,
  query: /^\w+\s+ok\b/,
  rotate: /Installing the new key on|Using it on|^\w+(\s+[0-9a-f]{16})+\s*$/,
};

/** Whether the output of a command names a member as one that it has not reached. */
function names({ kind, output }: Command, member: Name): boolean {
  const success = SUCCESS_LINES[kind];
  return success !== undefined &&
    output.split("\n").some((line) =>
      !success.test(line) && line.split(/\W+/).includes(member)
    );
}

/** Whether another command may rightly have changed the same thing meanwhile. */
function hasRival(history: History, command: Command): boolean {
  const isDrain = ({ kind }: Command) => kind === "drain" || kind === "undo";
  const rivals = history.commands.filter((other) =>
    other !== command && overlap(other, command) &&
    other.about.some((member) => command.about.includes(member)) &&
    (isDrain(command) ? isDrain(other) : other.kind === command.kind)
  );
  if (command.kind === "undo") {
    // A member's wave can outlast the rollout's command, and an undo in the wave says that it has
    // left the rollout's drain. Source: `docs/reference/rollouts.md`.
    const waveMs = command.output.includes("is being deployed")
      ? GRACE_MS.abandoned
      : 0;
    rivals.push(
      ...drainingRollouts(history).filter((rollout) =>
        overlap(extended(rollout, waveMs), command)
      ),
    );
  }
  // The run of a handler stays in the history, whatever comes later.
  return !["rollout", "query"].includes(command.kind) && rivals.length > 0;
}

/**
 * Whether the command's agent is a new machine's, and a member has been down or cut off ever since
 * that machine came. A join tells only of live members. Source: `RELIABILITY.md`.
 */
function isUnknown(
  history: History,
  { at, args, fromMs }: Command,
  member: Name,
): boolean {
  // A command that selects a member by name must tell of it anyway.
  if (args.some((arg) => arg.split(/\W+/).includes(member))) return false;
  const joinMs = troublesOf(history, at, ["gone"]).map(({ untilMs }) => untilMs)
    .findLast((untilMs) => untilMs <= fromMs);
  const absences = history.troubles.filter((trouble) =>
    trouble.kind === "cut" || trouble.kind === "firewall"
      ? separates(trouble, member, at)
      : trouble.kind === "agentDown" && trouble.machines.includes(member)
  );
  return joinMs !== undefined &&
    absences.some((absence) =>
      absence.fromMs < joinMs && absence.untilMs > fromMs
    );
}

/** After the exit code 0, each member has it or is named. */
function checkEffect(
  history: History,
  command: Command,
  findings: Findings,
): void {
  const { code, about, notDoneAt, untilMs } = command;
  if (code !== 0 || about.length === 0 || hasRival(history, command)) return;
  const missed = notDoneAt.filter((member) =>
    !names(command, member) && !isUnknown(history, command, member)
  );
  findings.test(
    "not done",
    untilMs,
    missed.length > 0 && `${commandText(command)} exited with 0, and has ` +
        `neither done it at ${missed} nor said so`,
  );
}

/** Whether a command deploys something that works, or changes the key. */
export function isGoodChange(command: Command): boolean {
  return ["push", "rollout", "rotate"].includes(command.kind) &&
    command.worksMs === undefined && command.isGoodFix === undefined &&
    !isResume(command);
}

/** Whether another deploy or a key rotation runs during a command, or still holds members. */
function meetsChange({ commands }: History, command: Command): boolean {
  return commands.some((other) =>
    other !== command && ["push", "rollout", "rotate"].includes(other.kind) &&
    overlap(extended(other, other.code === 0 ? 0 : GRACE_MS.abandoned), command)
  );
}

/** A good change succeeds if nothing is wrong, no server is drained, and no other change runs. */
function checkGoodChange(
  history: History,
  command: Command,
  findings: Findings,
): void {
  if (!isGoodChange(command) || command.isDisturbed) return;
  const isWrong = history.troubles.some((trouble) =>
    trouble.kind !== "clock" && trouble.kind !== "lenient" &&
    overlap(withGrace(trouble), command)
  );
  const isBusy = meetsChange(history, command);
  const drains = MACHINES.flatMap((name) => possibleDrains(history, name));
  const isDrained = drains.some((drain) => overlap(drain, command));
  const isStalled = history.stalls.some((stall) => overlap(stall, command));
  // A rotation waits for a member that has failed or left, which may never return.
  // Source: `docs/reference/keys.md`.
  const missesMember = command.kind === "rotate" &&
    history.troubles.some(({ kind, fromMs }) =>
      (kind === "gone" || kind === "renamed") && fromMs < command.untilMs
    );
  if (isWrong || missesMember || isBusy || isDrained || isStalled) return;
  findings.test(
    "good change refused",
    command.untilMs,
    command.code !== 0 && `${commandText(command)} exited with ${command.code}`,
  );
}

/** A `drain -wait` succeeds if another server is left, and only agents without a balancer are away. */
function checkGoodDrain(
  history: History,
  command: Command,
  findings: Findings,
): void {
  const { at, about, code, untilMs } = command;
  const isHarmless = ({ kind, machines }: Trouble): boolean =>
    kind === "clock" || kind === "lenient" ||
    kind === "agentDown" &&
      machines.every((name) =>
        name !== at && (name === "db" || name === "mon")
      );
  const isWrong = history.troubles.some((trouble) =>
    !isHarmless(trouble) && overlap(withGrace(trouble), command)
  );
  const isBusy = meetsChange(history, command);
  const isLast = SERVERS.every((name) =>
    about.includes(name) ||
    possibleDrains(history, name).some((drain) =>
      overlap(extended(drain, GRACE_MS.gossip), command)
    )
  );
  const isStalled = history.stalls.some((stall) => overlap(stall, command));
  if (isWrong || isBusy || isLast || isStalled) return;
  if (hasRival(history, command)) return;
  findings.test(
    "good drain refused",
    untilMs,
    code !== 0 && `${commandText(command)} exited with ${code}`,
  );
}

/** Whether a command need not wait for the balancer: it was told so, or cannot know of it. */
function isFreeOfBalancer(history: History, command: Command): boolean {
  return command.args.some((arg) => arg.startsWith("-ignore-balancer=")) ||
    isUnknown(history, command, "lb");
}

/** No request that is sent after a successful `drain -wait` reaches the server, until the undo. */
function checkRequestsAfter(
  history: History,
  command: Command,
  findings: Findings,
): void {
  const { about: [server], code, untilMs } = command;
  if (server === undefined || code !== 0) return;
  if (isFreeOfBalancer(history, command)) return;
  const drain = certainDrains(history, server)
    .find(({ fromMs }) => fromMs === untilMs);
  // HAProxy starts with what its file has, which a full disk may have kept from changing.
  const isFileStale = disruptionsOf(history, "lb", ["full"])
    .some((full) => overlap(full, command));
  const restarts = isFileStale
    ? troublesOf(history, "lb", ["off", "gone"])
    : [];
  const endMs = Math.min(
    drain?.untilMs ?? untilMs,
    ...restarts.map(({ fromMs }) => fromMs).filter((ms) => ms > untilMs),
  );
  const since = history.arrivals
    .filter(({ sentMs }) =>
      untilMs < sentMs && sentMs < endMs - GRACE_MS.request
    );
  if (since.length === 0) return;
  const late = since.filter((arrival) => arrival.server === server);
  findings.test(
    "request after drain",
    late[0]?.sentMs ?? 0,
    late.length > 0 && `${commandText(command)} exited with 0, but ${server} ` +
        `got ${late.length} of the next ${since.length} requests`,
  );
}

/**
 * A rollout with `-drain` deploys without requests. A list that is no balancer's may lag if its
 * agent is away, and the output says so.
 */
function checkTraffic(history: History, findings: Findings): void {
  const list = history.lists.find(({ kind, reader }) =>
    kind === "servers-file" && reader === "lb"
  );
  for (const rollout of drainingRollouts(history)) {
    if (rollout.code !== 0 || isFreeOfBalancer(history, rollout)) continue;
    for (const deploy of history.deploys) {
      const { server, release, requests, fromMs } = deploy;
      const isUndone = history.commands.some((undo) =>
        undo.kind === "undo" && undo.about.includes(server) &&
        overlap(undo, rollout)
      );
      if (release !== rollout.value || !overlap(deploy, rollout) || isUndone) {
        continue;
      }
      const isListed = list && !names(rollout, "lb") &&
        serversAt(list, fromMs)?.includes(server);
      findings.test(
        "deploy under traffic",
        fromMs,
        (requests > 0 || isListed === true) &&
          `${commandText(rollout)} exited with 0, but ${server} had traffic ` +
            `during its deploy (${requests} requests)`,
      );
    }
  }
}

/** In the end there is one whole cluster, in which only the wanted drains are left. */
export function checkOutcomes(history: History, findings: Findings): void {
  const { endMs } = history;
  const outcomes = history.outcomes.filter(({ machine }) =>
    troublesOf(history, machine, ["detached"]).length === 0
  );
  const apart = outcomes.filter(({ sees }) =>
    outcomes.some(({ machine }) => !sees.includes(machine))
  );
  const groups = Map.groupBy(apart, ({ sees }) => sees.join() || "no member");
  const views = [...groups].map(([seen, group]) =>
    `${seen} alive at ${group.map(({ machine }) => machine)}`
  );
  if (history.troubles.length > 0 || apart.length > 0) {
    findings.test("locked out", endMs, apart.length > 0 && views.join("; "));
  }
  const hasDrains = drainingRollouts(history).length > 0 ||
    history.commands.some(({ kind }) => kind === "drain");
  for (const { machine, sees, isDrained } of outcomes) {
    // An agent that does not answer says nothing about its tags.
    if (sees.length === 0) continue;
    if (isWithin(endMs, certainDrains(history, machine))) {
      const text = !isDrained && `${machine} is no longer drained`;
      findings.test("drain ended", endMs, text);
    }
    if (isWithin(endMs, possibleDrains(history, machine))) continue;
    if (!hasDrains && !isDrained) continue;
    findings.test(
      "left drained",
      endMs,
      isDrained && `${machine} is drained, and no operator wants that`,
    );
  }
}
