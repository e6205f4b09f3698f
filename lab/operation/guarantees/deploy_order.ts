/**
 * Checks that rollouts and staged pushes take turns: two never act at once, and an older one never
 * acts after a newer one. Source: "Only one rollout runs at a time" in `docs/reference/rollouts.md`.
 *
 * A rollout acts while its handler runs, and a staged push while a service restarts with its file.
 * Their age counts from the line in which the command says that it has begun.
 */

import {
  type Command,
  commandText,
  type History,
  isWithin,
  overlap,
  type Span,
  timeText,
} from "../history.ts";
import type { Name } from "../names.ts";
import { DURATION_MS } from "../service.ts";
import type { Findings } from "./findings.ts";
import { GRACE_MS, isStaged, separates, withGrace } from "./ground_truth.ts";

/** The time in which a deploy changes a server. */
interface Action extends Span {
  readonly server: Name;
}

/** A command that has begun or resumed a deploy, and what it has done. */
interface Attempt {
  readonly command: Command;
  readonly begunMs: number;
  /** When the first command of its deploy has begun. */
  readonly firstBegunMs: number;
  readonly actions: readonly Action[];
}

export function checkDeployOrder(history: History, findings: Findings): void {
  const attempts = attemptsIn(history);
  for (const older of attempts) {
    for (const newer of attempts.filter((each) => isNewer(each, older))) {
      checkPair(history, older, newer, findings);
    }
  }
}

function attemptsIn(history: History): Attempt[] {
  const begun = history.commands.flatMap((command) => {
    const { begunMs, value } = command;
    const isDeploy = begunMs !== undefined && value !== "" && isStaged(command);
    return isDeploy ? [{ command, begunMs }] : [];
  }).sort((a, b) => a.begunMs - b.begunMs);
  const deploys = Map.groupBy(begun, ({ command }) => command.value);
  return [...deploys.values()].flatMap((own) => {
    const actions = actionsOf(history, own.map(({ command }) => command));
    // The first action can come just before the operator reads that the command has begun.
    const indexOf = ({ fromMs }: Action) =>
      Math.max(
        0,
        own.findLastIndex(({ begunMs }) =>
          begunMs <= fromMs + GRACE_MS.reading
        ),
      );
    return own.map((attempt, i) => ({
      ...attempt,
      firstBegunMs: own[0]!.begunMs,
      actions: actions.filter((action) => indexOf(action) === i),
    }));
  });
}

/** @param commands the command that began a deploy, and its resumes */
function actionsOf(
  { deploys, starts }: History,
  commands: readonly Command[],
): Action[] {
  const [{ kind, value }] = commands as [Command];
  if (kind === "rollout") {
    return deploys.filter(({ release }) => release === value);
  }
  // Later, the file is the current version, which members fetch or revert to by themselves.
  return starts.filter(({ cause, file, atMs }) =>
    cause === "reload" && file === value && isWithin(atMs, commands)
  ).map(({ server, atMs }) => (
    { server, fromMs: atMs, untilMs: atMs + DURATION_MS.restart }
  ));
}

/**
 * "`-resume` continues the most recent rollout with that name", so a resume makes its deploy newer
 * than those of another name, but not newer than those of its own.
 */
function isNewer(a: Attempt, b: Attempt): boolean {
  return a.command.kind === b.command.kind
    ? a.firstBegunMs > b.firstBegunMs
    : a.begunMs > b.begunMs;
}

/**
 * Whether a partition has kept a deploy from the server of an action. "A member can refuse the first
 * command only if it has heard of the later rollout." Source: `docs/internals/guarantees.md`.
 */
function isUnheardOf(
  { troubles }: History,
  { command, begunMs, actions }: Attempt,
  { server, fromMs }: Action,
): boolean {
  const partitions = troubles.filter((trouble) =>
    (trouble.kind === "cut" || trouble.kind === "firewall") &&
    separates(trouble, server, command.at)
  );
  return isWithin(begunMs, partitions.map(withGrace)) &&
    !actions.some((own) => own.server === server && own.fromMs <= fromMs);
}

function checkPair(
  history: History,
  older: Attempt,
  newer: Attempt,
  findings: Findings,
): void {
  const [first] = newer.actions;
  if (first === undefined) return;
  const lastMs = Math.max(
    older.command.untilMs,
    ...older.actions.map(({ untilMs }) => untilMs),
  );
  // These two never met, so they must not count as a test.
  if (lastMs < newer.command.fromMs) return;
  const [olderText, newerText] = [older, newer]
    .map(({ command }) => commandText(command));
  const actions = older.actions
    .filter((action) => !isUnheardOf(history, newer, action));
  const shared = actions.find((action) =>
    newer.actions.some((other) => overlap(action, other))
  );
  findings.test(
    "two deploys at once",
    shared?.fromMs ?? 0,
    shared !== undefined &&
      `${olderText} changed ${shared.server} while ${newerText} changed a server`,
  );
  const late = actions.filter(({ fromMs }) => fromMs > first.fromMs);
  findings.test(
    "older deploy went on",
    late[0]?.fromMs ?? 0,
    late.length > 0 &&
      `${olderText} changed ${late.map(({ server }) => server)}, although ` +
        `${newerText} had changed ${first.server} at ${timeText(first.fromMs)}`,
  );
}
