/**
 * Checks the six end-to-end guarantees of `RELIABILITY.md` against the history of a run. `ground_truth.ts`
 * defines the grace periods.
 */

import {
  type Command,
  type CommandKind,
  type History,
  isWithin,
  type List,
  overlap,
  serversAt,
  type Span,
  timeText,
  type Trouble,
} from "./history.ts";
import { MACHINES, type Name, SERVERS } from "./names.ts";
import { SETTLE_MS } from "./settings.ts";
import {
  blindSpans,
  certainDrains,
  drainingRollouts,
  excusedSpans,
  extendThrough,
  faultsOf,
  GRACE_MS,
  noticedSpans,
  possibleDrains,
  unfitSpans,
} from "./ground_truth.ts";

/** The ways to break a promise, each with the number of the promise. */
export const RULES = {
  "empty list": 1,
  "no healthy server": 1,
  "failed request": 1,
  "not done": 2,
  "deploy under traffic": 2,
  "drain not followed": 2,
  "left drained": 2,
  "drain ended": 3,
  "push lost": 3,
  "locked out": 4,
  "gone server listed": 5,
  "wrong service listed": 5,
  "sick server listed": 5,
  "success with broken servers": 6,
  "bad release spread": 6,
  "good fix refused": 6,
} as const;

export type Rule = keyof typeof RULES;

export interface Violation {
  readonly rule: Rule;
  readonly atMs: number;
  readonly text: string;
}

/** How often the lists are compared with the truth, ms. */
const TICK_MS = 100;

/** All violations, in the order of their times. One that lasts is reported once. */
export function violationsIn(history: History): Violation[] {
  return [
    ...history.lists.flatMap((list) => checkList(history, list)),
    ...checkRequests(history),
    ...history.commands.flatMap((command) => checkCommand(history, command)),
    ...history.commands.flatMap((command) => checkRelease(history, command)),
    ...history.commands.flatMap((command) => checkFix(history, command)),
    ...checkDeploys(history),
    ...history.lists.flatMap((list) => checkDrains(history, list)),
    ...checkOutcomes(history),
    ...history.lists.flatMap((list) => checkStale(history, list)),
  ].sort((a, b) => a.atMs - b.atMs);
}

export function violationText({ rule, atMs, text }: Violation): string {
  return `promise ${RULES[rule]}, ${rule}, at ${timeText(atMs)}: ${text}`;
}

function ticksOf({ fromMs, untilMs }: Span): number[] {
  const length = Math.max(0, Math.ceil((untilMs - fromMs) / TICK_MS));
  return Array.from({ length }, (_, i) => fromMs + i * TICK_MS);
}

function listName({ kind, reader }: List): string {
  return `${kind} at ${reader}`;
}

/** Promise 1: a list that answers has a server that can serve, if there is one. */
function checkList(history: History, list: List): Violation[] {
  const servers = SERVERS.map((name) => ({
    name,
    excused: {
      "no healthy server": excusedSpans(history, name, list, [
        "fault",
        "drain",
      ]),
      // A list may be wrong about which servers have failed, but never drops them all.
      "empty list": excusedSpans(history, name, list, ["drain"]),
    },
    unfit: unfitSpans(history, name, list.reader),
  }));
  const found: { rule: Rule; ticks: number[]; text: string }[] = [];
  for (const atMs of ticksOf({ fromMs: 0, untilMs: history.endMs })) {
    const listed = serversAt(list, atMs);
    if (listed === null) continue;
    const rule = listed.length === 0 ? "empty list" : "no healthy server";
    const healthy = servers.filter(({ excused }) =>
      !isWithin(atMs, excused[rule])
    );
    const hasFit = servers.some(({ name, unfit }) =>
      listed.includes(name) && !isWithin(atMs, unfit)
    );
    if (hasFit || healthy.length === 0) continue;
    const last = found.at(-1);
    if (last?.rule === rule && last.ticks.at(-1) === atMs - TICK_MS) {
      last.ticks.push(atMs);
      continue;
    }
    const text = `${listName(list)} had ${
      listed.length === 0 ? "no server" : `only ${listed}`
    } while ${healthy.map(({ name }) => name)} could serve`;
    found.push({ rule, ticks: [atMs], text });
  }
  return found.map(({ rule, ticks, text }) => ({
    rule,
    atMs: ticks[0] as number,
    text: `${text}, for ${timeText(ticks.length * TICK_MS)}`,
  }));
}

/** Promise 1, as clients see it: no request fails while no server and no balancer does. */
function checkRequests(history: History): Violation[] {
  const list = history.lists.find(({ kind }) => kind === "haproxy");
  if (list === undefined) return [];
  const faults = [
    ...SERVERS.flatMap((server) => faultsOf(history, server, list.reader)),
    ...history.troubles.filter(({ kind, machines }) =>
      kind === "off" && machines.includes(list.reader)
    ),
  ].map(({ fromMs, untilMs }) => ({
    fromMs,
    // HAProxy's own checks have to rise.
    untilMs: untilMs + GRACE_MS.start,
  }));
  const excused = SERVERS.map((server) =>
    excusedSpans(history, server, list, ["fault", "drain"])
  );
  const failed = history.requests.filter((request) =>
    request.status !== 200 &&
    !faults.some((fault) => overlap(fault, request)) &&
    excused.some((spans) => !spans.some((span) => overlap(span, request)))
  );
  return failed.slice(0, 1).map(({ fromMs, status }) => ({
    rule: "failed request",
    atMs: fromMs,
    text:
      `${failed.length} failed while all servers were healthy, the first with status ${status}`,
  }));
}

/** Lines that claim progress or success. A name in them does not tell of a member missed. */
const SUCCESS_LINES: Partial<Record<CommandKind, RegExp>> = {
  rollout: /^Wave \d+:|^\s*\w+\s+ok\b/,
  push: /^Wave \d+:|^\s*\w+\s+(ok|in use|has it)\b/,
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

function commandText({ args, at }: Command): string {
  return `"serf ${args.join(" ")}" at ${at}`;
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
    rivals.push(
      ...drainingRollouts(history).filter((rollout) =>
        overlap(rollout, command)
      ),
    );
  }
  // A release that was deployed stays in the log, whatever comes later.
  return command.kind !== "rollout" && rivals.length > 0;
}

/** Promise 2: after the exit code 0, each member has it or is named. */
function checkCommand(history: History, command: Command): Violation[] {
  if (command.code !== 0 || hasRival(history, command)) return [];
  const missed = command.notDoneAt.filter((member) => !names(command, member));
  return missed.length === 0 ? [] : [{
    rule: "not done",
    atMs: command.untilMs,
    text: `${commandText(command)} exited with 0, and has neither done it at ` +
      `${missed} nor said so`,
  }];
}

/** Promise 2: a rollout with `-drain` deploys without traffic, or names the balancer. */
function checkDeploys(history: History): Violation[] {
  return drainingRollouts(history).flatMap((rollout) => {
    if (rollout.code !== 0 || names(rollout, "lb")) return [];
    const isUndone = (server: Name) =>
      history.commands.some((undo) =>
        undo.kind === "undo" && undo.about.includes(server) &&
        overlap(undo, rollout)
      );
    return history.deploys.filter(({ release, requests, server }) =>
      release === rollout.value && requests > 0 && !isUndone(server)
    ).map(({ fromMs, server, requests }) => ({
      rule: "deploy under traffic" as const,
      atMs: fromMs,
      text: `${commandText(rollout)} exited with 0, but ${server} got ` +
        `${requests} requests during its deploy`,
    }));
  });
}

/** Promises 2 and 3: a drained server leaves a list, and stays out until the undo. */
function checkDrains(history: History, list: List): Violation[] {
  return SERVERS.flatMap((server) =>
    certainDrains(history, server).flatMap(({ fromMs, untilMs }) => {
      const knownMs = extendThrough(
        { fromMs, untilMs: fromMs + GRACE_MS.gossip },
        blindSpans(history, server, list),
      ).untilMs;
      const ticks = ticksOf({
        fromMs,
        untilMs: Math.min(untilMs, history.endMs),
      });
      const isListed = (atMs: number) =>
        serversAt(list, atMs)?.includes(server);
      const atMs = ticks.find((atMs) => atMs >= knownMs && isListed(atMs));
      if (atMs === undefined) return [];
      const wasOut = ticks.some((ms) => ms < atMs && isListed(ms) === false);
      return [{
        rule: wasOut ? "drain ended" : "drain not followed",
        atMs,
        text: `${listName(list)} had ${server}, which was drained at ${
          timeText(fromMs)
        }`,
      }] satisfies Violation[];
    })
  );
}

/**
 * Promise 5: a server that is gone leaves a list that has something better. So does a sick
 * server, unless the sick and doubtful servers outnumber the healthy ones.
 */
function checkStale(history: History, list: List): Violation[] {
  const during = (kind: Trouble["kind"], server: Name) =>
    history.troubles.filter((each) =>
      each.kind === kind && each.machines.includes(server)
    );
  const servers = SERVERS.map((name) => ({
    name,
    gone: noticedSpans(history, name, list, "gone"),
    sick: noticedSpans(history, name, list, "sick"),
    excused: excusedSpans(history, name, list, ["fault", "drain"]),
    // A server whose agent is away may serve, but does not count as healthy.
    doubtful: [...blindSpans(history, name, list), ...during("backup", name)],
  }));
  const found = new Map<string, Violation>();
  for (const atMs of ticksOf({ fromMs: 0, untilMs: history.endMs })) {
    const better = servers.filter(({ excused }) => !isWithin(atMs, excused));
    if (better.length === 0) continue;
    const healthy = better.filter(({ doubtful }) => !isWithin(atMs, doubtful));
    const running = servers.filter(({ gone }) => !isWithin(atMs, gone));
    const hasEnough = 2 * healthy.length >= running.length;
    for (const { name, gone, sick } of servers) {
      const rule = isWithin(atMs, gone)
        ? isWithin(atMs, during("reused", name))
          ? "wrong service listed"
          : "gone server listed"
        : hasEnough && isWithin(atMs, sick) && "sick server listed";
      if (
        !rule || found.has(rule + name) ||
        !serversAt(list, atMs)?.includes(name)
      ) continue;
      const text = `${listName(list)} had ${name} while ${
        better.map(({ name }) => name)
      } could serve`;
      found.set(rule + name, { rule, atMs, text });
    }
  }
  return [...found.values()];
}

/**
 * Promise 6: after the exit code 0, the servers of a deploy answer. A release that fails within
 * the settle time reaches only the first wave. The next wave cannot begin before that time is over.
 */
function checkRelease(history: History, command: Command): Violation[] {
  const installs = history.badInstalls
    .filter(({ value }) => value === command.value)
    .sort((a, b) => a.fromMs - b.fromMs);
  const [first] = installs;
  if (first === undefined) return [];
  const violations: Violation[] = [];
  const add = (rule: Rule, atMs: number, what: string) =>
    violations.push({ rule, atMs, text: `${commandText(command)} ${what}` });
  const broken = installs.filter(({ fromMs, worksMs }) =>
    // A command must wait long enough to see a failure within the settle time.
    worksMs < SETTLE_MS || fromMs + worksMs + GRACE_MS.report <= command.untilMs
  ).map(({ server }) => server);
  if (command.code === 0 && broken.length > 0) {
    const what = `exited with 0, although its release fails at ${broken}`;
    add("success with broken servers", command.untilMs, what);
  }
  const later = installs.filter(({ fromMs }) =>
    fromMs >= first.fromMs + SETTLE_MS
  );
  if (first.worksMs < SETTLE_MS && later[0] !== undefined) {
    const what = `went on to ${
      later.map(({ server }) => server)
    }, after its release had failed at ${first.server}`;
    add("bad release spread", later[0].fromMs, what);
  }
  return violations;
}

/** Promise 6 on a broken site: the exit code says whether the fix has worked. */
function checkFix({ stalls }: History, command: Command): Violation[] {
  const { isGoodFix, code, untilMs: atMs } = command;
  const text = `${commandText(command)} exited with ${code}`;
  if (isGoodFix === false && code === 0) {
    const rule = "success with broken servers";
    return [{ rule, atMs, text: `${text}, although no server answers` }];
  }
  const isExcused = stalls.some((stall) => overlap(stall, command));
  return isGoodFix && code !== 0 && !isExcused
    ? [{ rule: "good fix refused", atMs, text }]
    : [];
}

/** Promises 2, 3 and 4 at the end: drains, the pushed file, and one whole cluster. */
export function checkOutcomes(history: History): Violation[] {
  const { endMs, outcomes, commands } = history;
  const violations: Violation[] = [];
  const add = (rule: Rule, text: string) =>
    violations.push({ rule, atMs: endMs, text });
  const apart = outcomes.filter(({ sees }) => sees.length < MACHINES.length);
  if (apart.length > 0) {
    const groups = Map.groupBy(apart, ({ sees }) => sees.join() || "no member");
    const views = [...groups].map(([seen, group]) =>
      `${seen} alive at ${group.map(({ machine }) => machine)}`
    );
    add("locked out", views.join("; "));
  }
  const pushes = commands.filter(({ kind }) => kind === "push");
  const lastPush = pushes.findLast(({ code }) => code === 0);
  const configs = pushes.filter(({ untilMs }) =>
    untilMs >= (lastPush?.fromMs ?? 0)
  ).map(({ value }) => value);
  for (const { machine, sees, isDrained, config } of outcomes) {
    // An agent that does not answer says nothing about its tags.
    if (sees.length === 0) continue;
    if (!isDrained && isWithin(endMs, certainDrains(history, machine))) {
      add("drain ended", `${machine} is no longer drained`);
    }
    if (isDrained && !isWithin(endMs, possibleDrains(history, machine))) {
      add("left drained", `${machine} is drained, and no operator wants that`);
    }
    if (lastPush && apart.length === 0 && !configs.includes(config)) {
      add("push lost", `${machine} has "${config}", not "${lastPush.value}"`);
    }
  }
  return violations;
}
