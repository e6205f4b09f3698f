/** The situations in which a plug-in's `reload` or `verify` can fail. */

const AXES = {
  /** How the content arrives. */
  kind: ["template", "push", "staged"],
  /** The commands besides `reload`. The check accepts all content; `template` has no `verify`. */
  guards: ["none", "check", "verify", "check+verify"],
  /** A `restart` stops the service first. A `signal` needs a running one, which survives a refusal. */
  style: ["restart", "signal"],
  /** Without an old file, the service either `needs` one, or runs without it (`optional`). */
  old: ["good", "needs", "optional"],
  /** The service cannot load a `fatal` file. It loads a `sick` one, and then does not serve. */
  content: ["good", "fatal", "sick"],
  trouble: [
    "none",
    // The reload fails, and does nothing.
    ...["busy 1s", "busy 5m"],
    // The service is stopped, and starts by itself afterwards.
    ...["stopped 1s", "stopped 5m"],
    // Only the new file cannot be loaded, as if a name in it did not resolve.
    ...["name 1s", "name 5m"],
    // The service does not serve, with any file or only with the new one.
    ...["database 10s", "database 5m", "new-database 5m"],
    // A start takes longer than `verify` waits, or longer than a command may run.
    ...["slow 8s", "slow 40s"],
    // After a bad file, starts are refused for 10 s, as by systemd.
    "start-limit",
    // The command does its work, but always exits with 1.
    ...["wrong-reload", "wrong-verify"],
  ],
  /** What happens two minutes after the change. A SIGHUP or a `serf reload` is repeated every two minutes. */
  between: ["nothing", "agent restart", "reboot", "SIGHUP", "serf reload"],
} as const;

export type Situation = {
  readonly [Axis in keyof typeof AXES]: typeof AXES[Axis][number];
};

export const SITUATIONS: readonly Situation[] = allSituations();

function allSituations(): Situation[] {
  let all: object[] = [{}];
  for (const [axis, values] of Object.entries(AXES)) {
    all = all.flatMap((each) => values.map((v) => ({ ...each, [axis]: v })));
  }
  // A situation's index is its seed. New ones come last, so that earlier totals stay comparable.
  const rank = ({ between }: Situation): number =>
    Number(between === "serf reload");
  return (all as Situation[]).filter(isWorthPlaying)
    .sort((a, b) => rank(a) - rank(b));
}

export function nameOf(situation: Situation): string {
  return Object.values(situation).join(", ");
}

function isWorthPlaying(each: Situation): boolean {
  const { kind, guards, style, old, content, trouble, between } = each;
  const verifies = guards.includes("verify");
  if (verifies && kind === "template") return false;
  // Nothing notices these without `verify`.
  const needsVerify = content === "sick" || /database|8s|-verify/.test(trouble);
  if (needsVerify && !verifies) return false;
  if (style === "signal" && /slow|limit/.test(trouble)) return false;
  if (content === "good" && trouble === "start-limit") return false;
  if (content !== "good" && !/none|busy 5m|stopped 5m|limit/.test(trouble)) {
    return false;
  }
  // A service that has no file yet does not run, and no signal starts it.
  if (old === "needs" && style === "signal" && !/stopped/.test(trouble)) {
    return false;
  }
  if (kind === "staged") {
    return between === "nothing" && guards === "check+verify";
  }
  if (between === "nothing") return true;
  if (between === "serf reload") {
    return content !== "good" && trouble === "none" && old !== "needs";
  }
  if (between === "SIGHUP" && trouble !== "none") return false;
  return old === "good" && /none|5m/.test(trouble) && guards !== "verify";
}
