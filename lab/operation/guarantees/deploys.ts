/** Checks what rollouts and pushes do to the web service. */

import {
  type Command,
  commandText,
  type History,
  isWithin,
  overlap,
  type ServiceStart,
  type Span,
} from "../history.ts";
import { type Name, SERVERS } from "../names.ts";
import { DURATION_MS } from "../service.ts";
import { FIRST_VERSION, SETTLE_MS } from "../settings.ts";
import type { Findings } from "./findings.ts";
import {
  AGENT_DOWN,
  disruptionsOf,
  extended,
  GRACE_MS,
  isResume,
  isStaged,
  troublesOf,
} from "./ground_truth.ts";

/** The time for which a server ran a release or a file. */
interface Install extends Span {
  readonly server: Name;
}

export function checkDeploys(history: History, findings: Findings): void {
  for (const command of history.commands) {
    if (command.kind !== "push" && command.kind !== "rollout") continue;
    checkDefect(history, command, findings);
    checkFix(history, command, findings);
  }
  for (const server of SERVERS) checkRestarts(history, server, findings);
}

/** The command that began a deploy, and its resumes. */
function attemptsOf({ commands }: History, value: string): Command[] {
  return commands.filter((command) => command.value === value)
    .sort((a, b) => a.fromMs - b.fromMs);
}

function flagOf({ args }: Command, name: string): string | undefined {
  return args.findLast((arg) => arg.startsWith(`-${name}=`))?.split("=")[1];
}

function settleMsOf(command: Command): number {
  return 1_000 * parseInt(flagOf(command, "settle") ?? `${SETTLE_MS / 1_000}`);
}

function startsOf({ starts }: History, server: Name): ServiceStart[] {
  return starts.filter((start) => start.server === server);
}

/** In the order of their times. A restart with the same value continues an install. */
function installsOf(history: History, value: string): Install[] {
  const has = (start: ServiceStart | undefined) =>
    start?.file === value || start?.release === value;
  return SERVERS.flatMap((server) =>
    startsOf(history, server).flatMap((start, i, all) => {
      if (!has(start) || has(all[i - 1])) return [];
      const next = all.slice(i).find((later) => !has(later));
      return { server, fromMs: start.atMs, untilMs: next?.atMs ?? Infinity };
    })
  ).sort((a, b) => a.fromMs - b.fromMs);
}

/** Whether a member's checks could not stop a bad deploy. Source: `docs/reference/rollouts.md`. */
function escapesDetection(
  history: History,
  { server, fromMs }: Install,
  [first, ...resumes]: readonly [Command, ...Command[]],
): boolean {
  const untilMs = (resumes.at(-1) ?? first).untilMs;
  const during = { fromMs, untilMs };
  // "A member that was already broken does not stop a bad release."
  const wasBroken = disruptionsOf(history, server, ["sick", "off"])
    .some((span) => span.fromMs < first.fromMs && fromMs <= span.untilMs) ||
    troublesOf(history, server, ["sick"]).some((sick) =>
      first.fromMs <= sick.fromMs && sick.fromMs < fromMs &&
      !installsOf(history, first.value).some((own) =>
        own.server === server && isWithin(sick.fromMs, [own])
      )
    );
  // "A member that you drain after its deploy has begun is not checked any further."
  const isDrained = history.commands.some((drain) =>
    drain.kind === "drain" && drain.about.includes(server) &&
    overlap(drain, { fromMs: first.fromMs, untilMs }) &&
    !isFailedCanary(history, server, [first, ...resumes], drain.fromMs)
  );
  // "A member whose agent has restarted", and in the last wave "a graceful leave is allowed".
  const hasRestarted = first.kind === "rollout" &&
    troublesOf(history, server, AGENT_DOWN).some((down) =>
      overlap(down, during)
    );
  return wasBroken || isDrained || hasRestarted;
}

/**
 * Whether a server is the canary, and its check has seen the deploy fail by a time. "A drain does not
 * excuse an earlier failure", if the check was critical and watched. Source: `docs/reference/rollouts.md`.
 */
function isFailedCanary(
  history: History,
  server: Name,
  attempts: readonly [Command, ...Command[]],
  atMs: number,
): boolean {
  const [first] = attempts;
  const isWatched = attempts.length === 1 && !first.isDisturbed;
  return flagOf(first, "canary") === server && isWatched &&
    troublesOf(history, server, ["lenient"]).length === 0 &&
    troublesOf(history, server, ["sick"]).some(({ fromMs, untilMs }) =>
      first.fromMs < fromMs && fromMs + GRACE_MS.watch <= atMs && atMs < untilMs
    );
}

/**
 * After the exit code 0, the servers of a deploy answer. A release that fails within the settle time
 * reaches only the first wave. The next wave cannot begin before that time is over.
 */
function checkDefect(
  history: History,
  command: Command,
  findings: Findings,
): void {
  const { value, worksMs, code, untilMs } = command;
  // "A plain push ignores health checks." Source: `docs/reference/pushed-files.md`.
  if (worksMs === undefined || !isStaged(command) && worksMs > 0) return;
  const attempts = attemptsOf(history, value) as [Command, ...Command[]];
  const installs = installsOf(history, value);
  const isExcused = (install: Install) =>
    escapesDetection(history, install, attempts);
  const broken = installs.filter((install) =>
    // The last wave settles for 10 s at most, so a later failure may come after the end.
    (worksMs < SETTLE_MS ||
      install.fromMs + worksMs + GRACE_MS.report <= untilMs) &&
    // A plain push does not wait for the members that it lists as absent.
    (isStaged(command) || !listsAsAbsent(command, install.server)) &&
    !isExcused(install)
  );
  if (broken.length > 0) {
    const servers = new Set(broken.map(({ server }) => server));
    findings.test(
      "success with broken servers",
      untilMs,
      code === 0 && `${commandText(command)} exited with 0, although ` +
          `${value} fails at ${[...servers]}`,
    );
  }
  const settleMs = settleMsOf(attempts[0]);
  const [first] = installs;
  if (!first || !isStaged(command) || command !== attempts[0]) return;
  // "If that member was the canary, another member is deployed alone first" after `-retry`.
  // A push also begins again once all members have undone it.
  const firstWaves = attempts
    .filter((attempt) =>
      attempt.args.includes("-retry") ||
      installs.every(({ fromMs, untilMs }) =>
        fromMs >= attempt.fromMs || untilMs <= attempt.fromMs
      )
    )
    .flatMap((attempt) =>
      installs.find(({ fromMs }) => fromMs >= attempt.fromMs) ?? []
    )
    .map(({ fromMs }) => ({ fromMs, untilMs: fromMs + settleMs }));
  const tried = installs.filter(({ fromMs }) => isWithin(fromMs, firstWaves));
  if (worksMs >= settleMs || tried.some(isExcused)) return;
  const later = installs.filter(({ server }) =>
    !tried.some((each) => each.server === server)
  );
  findings.test(
    "bad release spread",
    later[0]?.fromMs ?? 0,
    later.length > 0 && `${value} of ${commandText(command)} went on to ` +
        `${later.map(({ server }) => server)}, after ${first.server} had it`,
  );
}

function listsAsAbsent({ output }: Command, server: Name): boolean {
  return new RegExp(`^Temporarily absent.*\\b${server}\\b`, "m").test(output);
}

/** On a broken site, the exit code says whether the fix has worked. */
function checkFix(
  { stalls }: History,
  command: Command,
  findings: Findings,
): void {
  const { isGoodFix, code, untilMs } = command;
  const text = `${commandText(command)} exited with ${code}`;
  if (isGoodFix === false) {
    findings.test(
      "success with broken servers",
      untilMs,
      code === 0 && `${text}, although no server answers`,
    );
  } else if (isGoodFix && !stalls.some((stall) => overlap(stall, command))) {
    findings.test("good fix refused", untilMs, code !== 0 && text);
  }
}

/** The plug-in restarts the service only for another file, and a rollout deploys a server once. */
function checkRestarts(
  history: History,
  server: Name,
  findings: Findings,
): void {
  const ends = troublesOf(history, server, AGENT_DOWN);
  let before = { atMs: -Infinity, file: FIRST_VERSION, hasFailed: false };
  const deployed = new Set<string>();
  for (const start of startsOf(history, server)) {
    const { atMs, cause, file, release } = start;
    // An agent that ends during a change cannot know whether the service has loaded the file.
    const last = { fromMs: before.atMs, untilMs: before.atMs };
    const isOwed = ends.some((end) =>
      end.fromMs < atMs &&
      overlap(end, extended(last, DURATION_MS.restart + GRACE_MS.install))
    );
    // "A member loses it if its agent restarts", and may then get the same file by the push.
    const hasLostStaged = attemptsOf(history, file).filter(isStaged).some((
      push,
    ) =>
      ends.some((end) =>
        before.atMs < end.fromMs && end.fromMs < atMs && overlap(end, push)
      )
    );
    // The agent repeats a `reload` that has failed. Source: `docs/reference/plugins.md`.
    if (cause === "reload" && !isOwed && !hasLostStaged && !before.hasFailed) {
      findings.test(
        "needless restart",
        atMs,
        file === before.file &&
          `the service of ${server} was restarted, and already ran ${file}`,
      );
    }
    const isRetried = attemptsOf(history, release)
      .some(({ args }) => args.includes("-retry"));
    if (cause === "deploy" && !isRetried) {
      findings.test(
        "deployed twice",
        atMs,
        deployed.has(release) && `${server} has deployed ${release} twice`,
      );
      deployed.add(release);
    }
    if (cause === "reload" || cause === "boot" && file !== before.file) {
      before = start;
    }
  }
}

/** In the end, all servers run the file of the last push that has succeeded, or a later one. */
export function checkFinalFiles(history: History, findings: Findings): void {
  const { endMs, outcomes, commands } = history;
  const pushes = commands.filter(({ kind }) => kind === "push");
  if (pushes.length === 0) return;
  for (const { machine, sees, config } of outcomes) {
    if (!SERVERS.some((name) => name === machine)) continue;
    if (sees.length < outcomes.length) continue;
    const has = `${machine} has "${config}"`;
    const [pushed, ...resumes] = attemptsOf(history, config);
    // A member that was absent refuses a file that does not work at all.
    const successes = pushes.filter(({ code, value, worksMs }) =>
      code === 0 && value && worksMs !== 0
    );
    // A refused version is still the current one, so an absent member gets only that.
    const isOvertaken = (push: Command) =>
      listsAsAbsent(push, machine) &&
      pushes.some((later) =>
        later.worksMs === 0 && !isStaged(later) && later.fromMs > push.untilMs
      );
    const newer = successes.findLast((push) =>
      push.value !== config && !isOvertaken(push) &&
      (!pushed ||
        isReplacedBy([pushed, ...resumes], push) &&
          !doClocksDecide(history, pushed, push))
    );
    if (successes.length > 0) {
      const text = newer !== undefined && `${has}, not "${newer.value}"`;
      findings.test("push lost", endMs, text);
    }
    const loaded = startsOf(history, machine).at(-1)?.file ?? FIRST_VERSION;
    findings.test(
      "file not loaded",
      endMs,
      loaded !== config && `${has}, but its service runs "${loaded}"`,
    );
    for (const push of pushes) {
      const { value, worksMs } = push;
      if (worksMs === undefined || isResume(push)) continue;
      if (attemptsOf(history, value).some(({ code }) => code === 0)) continue;
      findings.test(
        "bad file stays",
        endMs,
        config === value && `${has}, although ${commandText(push)} has failed`,
      );
    }
  }
}

/** "If its agent could not know the one before, as during a partition, their clocks decide." */
function doClocksDecide(
  history: History,
  earlier: Command,
  later: Command,
): boolean {
  return listsAsAbsent(earlier, later.at) &&
    [earlier, later].some((push) =>
      troublesOf(history, push.at, ["clock"]).some((clock) =>
        overlap(clock, push)
      )
    );
}

/**
 * Whether a push must win over an earlier one. Of two that overlap, either may win, except that "a
 * plain push cancels a staged push that is running", and a resume "fails if another version has been
 * pushed since". Source: `docs/reference/pushed-files.md`.
 */
function isReplacedBy(
  attempts: readonly [Command, ...Command[]],
  push: Command,
): boolean {
  const [first] = attempts;
  return isStaged(first) && !isStaged(push)
    ? first.fromMs + GRACE_MS.gossip < push.fromMs
    : attempts.every(({ untilMs }) => untilMs < push.fromMs);
}
