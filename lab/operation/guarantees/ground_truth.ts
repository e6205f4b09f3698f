/**
 * The ground truth of a run, and the time from which agents could detect each change. It is derived
 * from the test's actions, never from agent output.
 */

import {
  type Command,
  type History,
  type List,
  overlap,
  type Span,
  type Trouble,
} from "../history.ts";
import { type Name, SERVERS } from "../names.ts";

/** The time that the agents get to learn of a change, ms. */
export const GRACE_MS = {
  /** That a server has failed. A check takes 12 s, a silent machine 5 to 9 s. */
  detection: 20_000,
  /** That a service works again. A check takes 11 s, and longer if it failed before. */
  recovery: 35_000,
  /** After a time without a healthy server, the others keep their traffic for this long. */
  firstRecovery: 30_000,
  /** That a cut has healed. Agents try failed members and their seeds every 30 s. */
  reunion: 35_000,
  /** That an agent has started and joined. */
  start: 10_000,
  /** That a drain has begun or ended. */
  gossip: 5_000,
  /** That a disk has room again. Plug-ins try again after 30 s at most. */
  disk: 35_000,
  /** That the command of a rollout is gone. Drained members wait 30 s for it. */
  abandoned: 35_000,
  /** From the last checks of a deploy to the end of its command. */
  report: 5_000,
  /** From the end of a deploy's handler until its checks have failed for good. */
  verification: 22_000,
  /** That a server has failed in the settle time, in which its checks run every second. */
  watch: 2_000,
  /** From the end of a plug-in's command until the agent has noted that on its disk. */
  install: 500,
  /** From the sending of a request until HAProxy has chosen its server, with its retries. */
  request: 3_000,
  /** From a line of a command's output until the operator has read it. */
  reading: 100,
  /** After the machine that runs the test was overloaded. Agents suffer more than a timer. */
  stall: 15_000,
} as const;

const GRACE_AFTER: Readonly<Record<Trouble["kind"], number>> = {
  agentDown: GRACE_MS.start,
  restart: GRACE_MS.start,
  detached: 0,
  off: GRACE_MS.recovery,
  sick: GRACE_MS.recovery,
  cut: GRACE_MS.reunion,
  firewall: GRACE_MS.reunion,
  full: GRACE_MS.disk,
  nofork: GRACE_MS.gossip,
  nofiles: GRACE_MS.disk,
  gone: GRACE_MS.start,
  reused: 0,
  renamed: GRACE_MS.start,
  backup: GRACE_MS.gossip,
  lenient: 0,
  clock: 0,
};

/** The troubles in which an agent ends. */
export const AGENT_DOWN = ["agentDown", "restart"] as const;

export function extended({ fromMs, untilMs }: Span, byMs: number): Span {
  return { fromMs, untilMs: untilMs + byMs };
}

export function withGrace(trouble: Trouble): Span {
  return extended(trouble, GRACE_AFTER[trouble.kind]);
}

export function troublesOf(
  { troubles }: History,
  machine: Name,
  kinds: readonly Trouble["kind"][],
): Trouble[] {
  return troubles.filter(({ kind, machines }) =>
    kinds.includes(kind) && machines.includes(machine)
  );
}

/** The same, each with the time that the agents get afterwards. */
export function disruptionsOf(
  history: History,
  machine: Name,
  kinds: readonly Trouble["kind"][],
): Span[] {
  return troublesOf(history, machine, kinds).map(withGrace);
}

export function isResume({ args }: Command): boolean {
  return args.includes("-resume");
}

/** Whether a deploy goes in waves. Only a plain push does not. */
export function isStaged({ args }: Command): boolean {
  return args.some((arg) => /^rollout$|^-(batch|canary)=/.test(arg));
}

/** Whether a cut or a firewall is between two machines. */
export function separates({ machines }: Trouble, a: Name, b: Name): boolean {
  return machines.includes(a) !== machines.includes(b);
}

/** The faults that keep a server from serving the requests of a machine. */
export function faultsOf(
  { troubles }: History,
  server: Name,
  reader: Name,
): Trouble[] {
  return troubles.filter((trouble) =>
    trouble.kind === "cut"
      ? separates(trouble, server, reader)
      : ["off", "sick", "gone"].includes(trouble.kind) &&
        trouble.machines.includes(server)
  );
}

function commandsAbout(
  { commands }: History,
  kind: "drain" | "undo",
  server: Name,
): Command[] {
  return commands.filter((command) =>
    command.kind === kind && command.about.includes(server)
  );
}

/** When a member next ends for good, and its drain with it; `undefined` if it does not. */
function nextEndOf(
  { troubles }: History,
  server: Name,
  afterMs: number,
): Span | undefined {
  return troubles.filter(({ kind, machines, untilMs }) =>
    (kind === "gone" || kind === "renamed") && machines.includes(server) &&
    untilMs >= afterMs
  ).sort((a, b) => a.fromMs - b.fromMs)[0];
}

/** The rollouts with `-drain`, and their resumes. */
export function drainingRollouts({ commands }: History): Command[] {
  const releases = commands.filter(({ args }) => args.includes("-drain"))
    .map(({ value }) => value);
  return commands.filter(({ value }) => releases.includes(value));
}

/**
 * When a server may be drained on purpose, until an undo has succeeded. A `serf drain`
 * that failed may have done it, too. So may a deploy during which the agent ended or the
 * service was sick, because a member whose deploy has failed stays drained.
 *
 * @returns `doneMs`: when the command or the deploy had ended
 */
export function possibleDrains(
  history: History,
  server: Name,
): (Span & { readonly doneMs: number })[] {
  const releases = drainingRollouts(history).filter(({ code }) => code !== 0)
    .map(({ value }) => value);
  const brokenDeploys = history.deploys.filter((deploy) =>
    deploy.server === server && releases.includes(deploy.release) &&
    history.troubles.some((trouble) =>
      [...AGENT_DOWN, "sick"].includes(trouble.kind) &&
      trouble.machines.includes(server) &&
      overlap(trouble, extended(deploy, GRACE_MS.gossip))
    )
  );
  const undos = commandsAbout(history, "undo", server);
  const spanOf = ({ fromMs, untilMs }: Span, undoableMs: number) => ({
    fromMs,
    doneMs: untilMs,
    untilMs: Math.min(
      undos.find((undo) => undo.code === 0 && undo.fromMs >= undoableMs)
        ?.untilMs ?? Infinity,
      nextEndOf(history, server, untilMs)?.untilMs ?? Infinity,
    ),
  });
  return [
    ...commandsAbout(history, "drain", server)
      .map((drain) => spanOf(drain, drain.untilMs)),
    // An undo does not end the drain of a deploy that is still waiting for its checks.
    ...brokenDeploys
      .map((deploy) => spanOf(deploy, deploy.untilMs + GRACE_MS.verification)),
  ];
}

/**
 * When a server must be drained: from a drain that succeeded until any undo begins. A drain
 * on a full disk cannot be stored, and does not count if the command has warned.
 */
export function certainDrains(history: History, server: Name): Span[] {
  const undos = commandsAbout(history, "undo", server);
  const isUnstored = (drain: Command) =>
    /warning/i.test(drain.output) &&
    history.troubles.some((trouble) =>
      trouble.kind === "full" && trouble.machines.includes(server) &&
      overlap(trouble, drain)
    );
  return commandsAbout(history, "drain", server)
    .filter((drain) => drain.code === 0 && !isUnstored(drain))
    .map(({ fromMs, untilMs }) => ({
      fromMs: untilMs,
      untilMs: Math.min(
        undos.find((undo) => undo.untilMs >= fromMs)?.fromMs ?? Infinity,
        nextEndOf(history, server, untilMs)?.fromMs ?? Infinity,
      ),
    }));
}

/** When updates about a server cannot reach a server list, with the time to catch up afterwards. */
export function blindSpans(
  { troubles, stalls }: History,
  server: Name,
  { kind, reader }: List,
): Span[] {
  const isFile = kind === "haproxy.cfg" || kind === "servers-file";
  // HAProxy starts with what its file has.
  const restartsAfter = (full: Trouble) =>
    kind === "haproxy" &&
    troubles.some((off) =>
      off.kind === "off" && off.machines.includes(reader) &&
      overlap(off, withGrace(full))
    );
  return troubles.filter((trouble) => {
    const { machines } = trouble;
    switch (trouble.kind) {
      case "agentDown":
      case "restart":
      case "detached":
        return machines.includes(server) || machines.includes(reader);
      case "cut":
      case "firewall":
        return separates(trouble, server, reader);
      case "full":
      case "nofiles":
        return machines.includes(reader) && (isFile || restartsAfter(trouble));
      default:
        return false;
    }
  }).map(withGrace)
    .concat(stalls.map((stall) => extended(stall, GRACE_MS.stall)));
}

/** When a server keeps its traffic although it is sick, because a check that warns takes none away. */
function lenientSpans(history: History, server: Name): Span[] {
  return troublesOf(history, server, ["lenient"]);
}

/** Extends a span to the end of all blind spans that continue it. */
export function extendThrough(span: Span, blind: readonly Span[]): Span {
  let { untilMs } = span;
  for (const next of blind.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (next.fromMs <= untilMs) untilMs = Math.max(untilMs, next.untilMs);
  }
  return { fromMs: span.fromMs, untilMs };
}

/** When a server must not, or cannot, serve the requests of a machine. */
export function unfitSpans(
  history: History,
  server: Name,
  reader: Name,
): Span[] {
  return [
    ...faultsOf(history, server, reader),
    ...certainDrains(history, server),
  ];
}

/**
 * When a list must have noticed that a server is gone or unhealthy, until it is back. The reader
 * notices by itself that a machine is gone, unless it is cut off too.
 */
export function noticedSpans(
  history: History,
  server: Name,
  list: List,
  kind: "gone" | "sick",
): Span[] {
  const cutOff = history.troubles.filter(({ kind, machines }) =>
    (kind === "cut" || kind === "firewall") && machines.includes(list.reader)
  ).map(withGrace);
  const blind = [
    ...blindSpans(history, kind === "sick" ? server : list.reader, list),
    ...cutOff,
    ...kind === "sick" ? lenientSpans(history, server) : [],
  ];
  return history.troubles.filter((each) =>
    each.kind === kind && each.machines.includes(server)
  )
    .map(({ fromMs, untilMs }) => ({
      fromMs:
        extendThrough({ fromMs, untilMs: fromMs + GRACE_MS.detection }, blind)
          .untilMs,
      untilMs,
    }));
}

/** The ways to lose a server. */
export type Loss = "fault" | "drain";

/** For each time that a server was lost to a list: from then until the list must know. */
function lossesOf(
  history: History,
  server: Name,
  list: List,
  loss: Loss,
): Span[] {
  const noticed = ({ fromMs }: Span, afterMs: number, source: Name) =>
    extendThrough(
      { fromMs, untilMs: fromMs + afterMs },
      blindSpans(history, source, list),
    );
  if (loss === "drain") {
    return possibleDrains(history, server).map((drain) =>
      noticed(drain, drain.doneMs - drain.fromMs + GRACE_MS.gossip, server)
    );
  }
  // The reader notices by itself that a machine is gone. An unhealthy server reports its own state.
  return faultsOf(history, server, list.reader).map((fault) =>
    noticed(
      fault,
      GRACE_MS.detection,
      fault.kind === "sick" ? server : list.reader,
    )
  );
}

/**
 * When a list need not count on a server. That is so while the server is unfit, and until
 * its recovery can have reached the list.
 *
 * A healthy server whose agent is away, or that a rollout drains, still counts. But it may
 * be taken out while others serve. If one of those is lost at that time, or was lost too
 * shortly before to be noticed, the list cannot know better.
 *
 * @param excuses the losses of other servers that count for this
 */
export function excusedSpans(
  history: History,
  server: Name,
  list: List,
  excuses: readonly Loss[],
): Span[] {
  const blind = blindSpans(history, server, list);
  const unfit = [
    ...faultsOf(history, server, list.reader).map(withGrace),
    ...possibleDrains(history, server).map((drain) =>
      extended(drain, GRACE_MS.gossip)
    ),
  ];
  const rollouts = drainingRollouts(history).map((rollout) =>
    extended(rollout, rollout.code === 0 ? GRACE_MS.gossip : GRACE_MS.abandoned)
  );
  const losses = SERVERS.filter((other) => other !== server)
    .flatMap((other) =>
      excuses.flatMap((loss) => lossesOf(history, other, list, loss))
    );
  const unlucky = [...blind, ...rollouts].map((span) =>
    extendThrough(span, blind)
  )
    .flatMap((absence) =>
      losses.filter((loss) => overlap(loss, absence)).map((loss) => ({
        fromMs: Math.max(loss.fromMs, absence.fromMs),
        untilMs: absence.untilMs,
      }))
    );
  // A backup stands by until the list has noticed that the others are lost.
  const standingBy = history.troubles
    .filter(({ kind, machines }) =>
      kind === "backup" && machines.includes(server)
    )
    .flatMap((backup) =>
      losses.filter((loss) => overlap(loss, withGrace(backup)))
    );
  return [
    ...unfit.map((span) => extendThrough(span, blind)),
    ...unlucky,
    ...standingBy,
  ];
}
