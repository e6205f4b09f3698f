/**
 * Prints and parses plans. A plan is the schedule of a run: what operators do, and what goes wrong.
 *
 *     0s sick w3,w4 for 30s; 16s rollout mon -drain -batch=2; 20s drain w1 via lb
 *
 * A step includes its own end (`for`), so every part of a plan is a plan, too. A command waits
 * until the agent of its machine runs.
 */

import { isName, isServer, MACHINES, type Name, SERVERS } from "./names.ts";
import { type CheckKind, CHECKS, STATE_FILES } from "./settings.ts";

/** The kinds of steps at a site whose machines stay. */
export const FIXED_KINDS = [
  /** `serf drain` for servers, with flags such as `-wait`, and `serf drain -undo` at the end, if the step has one. */
  "drain",
  /** `serf rollout` to all servers, or to those of `-where`, typed at the machine. */
  "rollout",
  /** `serf config push` of a new file. */
  "push",
  /** `serf keys -rotate`, and `-resume` if it was interrupted. */
  "rotate",
  /** A tag changes in the configuration, then `serf reload`. */
  "reload",
  /** `serf event -coalesce=false`, again and again until the end of the step. */
  "events",
  /** `serf query -results`, whose handler on the servers takes seconds. */
  "query",
  /** `systemctl restart serf`. */
  "restart",
  /** The same after the new release was installed. */
  "upgrade",
  /** The agent leaves, and starts again at the end. */
  "stop",
  /** All programs stop, the machine is off, and all programs start again. */
  "reboot",
  /** The agent is killed, and started again at the end. */
  "crash",
  /** The machine sends and receives nothing. */
  "silence",
  /** No packet passes between these machines and the others. */
  "cut",
  /** The same for the ports of the agents only. Requests still pass. */
  "firewall",
  /** The web service answers everything with the status 500. */
  "sick",
  /** The disk with the files of the agent, and of HAProxy, is full. */
  "full",
] as const;

/**
 * The kinds of steps at a site whose machines come and go. A new machine is made from the
 * image of the old one, and has its address and another name.
 */
const SCALING_KINDS = [
  /**
   * The machine is gone without a leave, and a new one comes at the end. Meanwhile a member of
   * another role has its address with `-api`, and a machine without an agent with `-stranger`.
   */
  "terminate",
  /** The same after a clean shutdown, as in a scale-in. */
  "retire",
  /** The other servers are replaced by new ones, and then these are terminated. */
  "bluegreen",
  /** The agent restarts with another name. */
  "rename",
  /** The server has the tag `backup`. */
  "backup",
] as const;

/** The kinds of steps around deploys. */
const DEPLOY_KINDS = [
  /** `serf rollout` of a release that works only for the time of `for`. With 0s, it does not start. */
  "badrollout",
  /** `serf config push` of such a file. */
  "badpush",
  /** All servers are sick for the time of `for`. A rollout that does not help follows, then one that does. */
  "fixrollout",
  /** The same with staged pushes. */
  "fixpush",
  /** The deploys that run at the machine get a Ctrl-C. */
  "cancel",
  /** They are killed; `crash` does that to an agent. */
  "kill",
  /** They are suspended, and continued at the end. */
  "suspend",
  /** `serf rollout -resume` of the last rollout or staged push of this machine, or else of any. */
  "resume",
  /** The wall clock is ahead from now on, by as many seconds as `-by=60` says. */
  "clock",
  /** The servers get the checks that a flag names, such as `-exec`; see `CHECKS`. */
  "checks",
] as const;

/**
 * The kinds of steps with passing errors of the system, which need virtual time. With them, the
 * agents have an event log, and a handler with `resume`.
 */
const ERROR_KINDS = [
  /** The agent cannot start programs. */
  "nofork",
  /** Nor can it open files. */
  "nofiles",
  /** The next read of the state that a flag names fails, such as `-drain`; see `STATE_FILES`. */
  "misread",
] as const;

/** The kinds of steps in random plans. */
export const RANDOM_KINDS = [
  ...FIXED_KINDS,
  ...SCALING_KINDS,
  ...DEPLOY_KINDS,
  ...ERROR_KINDS,
] as const;

const KINDS = [
  ...RANDOM_KINDS,
  /** The agent leaves for good, and starts again without seeds. */
  "detach",
] as const;

export type Kind = typeof KINDS[number];

/** Whether machines come and go in a plan. */
export function isScaling(plan: Plan): boolean {
  return plan.some(({ kind }) => SCALING_KINDS.some((each) => each === kind));
}

export function isErrorStep({ kind }: Step): boolean {
  return ERROR_KINDS.some((each) => each === kind);
}

export interface Step {
  readonly atS: number;
  readonly kind: Kind;
  /** The machines that it happens to, or at which the command is typed. */
  readonly machines: readonly Name[];
  /** Where a drain is typed, if not at the server itself. */
  readonly via?: Name;
  /** How long it lasts. A drain without it is never undone. */
  readonly forS?: number;
  /** Further flags of a command, or those that the kind describes. */
  readonly flags?: readonly string[];
}

/** Steps in the order of their times. */
export type Plan = readonly Step[];

/** Kinds that cannot do without `for`. */
const LASTING: readonly Kind[] = [
  ...["events", "stop", "reboot", "crash", "silence", "cut"] as const,
  ...["firewall", "sick", "full", "terminate", "retire", "bluegreen"] as const,
  ...["backup", "badrollout", "badpush", "fixrollout", "fixpush"] as const,
  ...["suspend", "nofork", "nofiles"] as const,
];
const WITH_FLAGS =
  /drain|rollout|push|resume|clock|checks|terminate|retire|misread/;
const OF_SERVERS: readonly Kind[] = [
  "drain",
  "sick",
  "bluegreen",
  "backup",
  "checks",
];

/** Returns the checks of a step `checks`, or `undefined` if its flag names none. */
export function checkKindOf({ flags = [] }: Step): CheckKind | undefined {
  const kinds = Object.keys(CHECKS) as CheckKind[];
  return kinds.find((kind) => flags[0] === `-${kind}`);
}

/** Returns the paths of a step `misread`, or `undefined` if its flag names none. */
export function misreadPathOf({ flags = [] }: Step): RegExp | undefined {
  return Object.entries(STATE_FILES).find(([name]) => flags[0] === `-${name}`)
    ?.[1];
}

/** Returns the seconds of a step `clock`, or `NaN` if its flag has none. */
export function clockErrorOf({ flags = [] }: Step): number {
  return Number(/^-by=(-?\d+)$/.exec(flags[0] ?? "")?.[1]);
}

export function planText(plan: Plan): string {
  return plan.map(stepText).join("; ");
}

export function stepText(
  { atS, kind, machines, via, forS, flags = [] }: Step,
): string {
  return [
    `${atS}s ${kind} ${machines.join(",")}`,
    ...(via === undefined ? [] : [`via ${via}`]),
    ...(forS === undefined ? [] : [`for ${forS}s`]),
    ...flags,
  ].join(" ");
}

const STEP =
  /^(\d+)s (\w+) ([\w,]+)(?: via (\w+))?(?: for (\d+)s)?((?: -\S+)*)$/;

/** @throws {SyntaxError} unless the text is what `planText` prints */
export function parsePlan(text: string): Plan {
  return text.replace(/;\s*$/, "").split(";").map((part) =>
    parseStep(part.trim())
  )
    .sort((a, b) => a.atS - b.atS);
}

function parseStep(text: string): Step {
  const syntaxError = (why: string) =>
    new SyntaxError(`Cannot read the step "${text}": ${why}`);
  const nameIn = (word: string): Name => {
    if (isName(word)) return word;
    throw syntaxError(`the machines are ${MACHINES.join(", ")}`);
  };
  const [, atS, word, names = "", via, forS, flags] = STEP.exec(text) ?? [];
  if (atS === undefined) {
    throw syntaxError(`write it like "5s crash w1 for 10s"`);
  }
  const kind = KINDS.find((each) => each === word);
  if (kind === undefined) {
    throw syntaxError(`the kinds are ${KINDS.join(", ")}`);
  }
  if (forS === undefined && LASTING.includes(kind)) {
    throw syntaxError(`it needs an end, such as "for 10s"`);
  }
  if (forS !== undefined && !LASTING.includes(kind) && kind !== "drain") {
    throw syntaxError(`it takes no "for"`);
  }
  if (flags && !WITH_FLAGS.test(kind)) throw syntaxError("it takes no flags");
  if (via !== undefined && kind !== "drain") {
    throw syntaxError(`only a drain takes "via"`);
  }
  const machines = names.split(",").map(nameIn);
  if (OF_SERVERS.includes(kind) && !machines.every(isServer)) {
    throw syntaxError(`the servers are ${SERVERS.join(", ")}`);
  }
  const step = {
    atS: Number(atS),
    kind,
    machines,
    ...(via !== undefined && { via: nameIn(via) }),
    ...(forS !== undefined && { forS: Number(forS) }),
    ...(flags && { flags: flags.trim().split(" ") }),
  };
  if (kind === "checks" && checkKindOf(step) === undefined) {
    throw syntaxError(`it needs one of -${Object.keys(CHECKS).join(", -")}`);
  }
  if (kind === "misread" && misreadPathOf(step) === undefined) {
    throw syntaxError(
      `it needs one of -${Object.keys(STATE_FILES).join(", -")}`,
    );
  }
  if (kind === "clock" && Number.isNaN(clockErrorOf(step))) {
    throw syntaxError(`it needs the seconds, such as "-by=60"`);
  }
  return step;
}
