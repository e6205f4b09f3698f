/**
 * Generates, prints and parses plans. A plan is the schedule of a run, derived from a seed.
 *
 *     0s sick w3,w4 for 30s; 16s rollout mon -drain -batch=2; 20s drain w1 via lb
 *
 * A step includes its own end (`for`), so every part of a plan is a plan, too.
 */

import { Random } from "../../lib/kit/random.ts";
import {
  isName,
  isServer,
  MACHINES,
  type Name,
  READERS,
  SERVERS,
} from "./names.ts";

/**
 * The kinds of steps, each with its weight when a plan is drawn. A step that lasts is more
 * often the first of a round, and the others then happen while it lasts.
 */
const WEIGHTS = {
  /** `serf drain` for servers, and `serf drain -undo` at the end, if the step has one. */
  drain: { first: 5, later: 3 },
  /** `serf rollout` to all servers, typed at the machine. */
  rollout: { first: 1, later: 6 },
  /** `serf config push` of a new file. */
  push: { first: 0, later: 2 },
  /** `serf keys -rotate`, and `-resume` if it was interrupted. */
  rotate: { first: 1, later: 4 },
  /** A tag changes in the configuration, then `serf reload`. */
  reload: { first: 0, later: 2 },
  /** The agent leaves and starts again, as with `systemctl restart`. */
  restart: { first: 0, later: 4 },
  /** The same on all servers, or on all machines, at once. */
  upgrade: { first: 1, later: 3 },
  /** All programs stop, the machine is off, and all programs start again. */
  reboot: { first: 4, later: 1 },
  /** The agent is killed, and started again at the end. */
  crash: { first: 2, later: 2 },
  /** The machine sends and receives nothing. */
  silence: { first: 2, later: 1 },
  /** No packet passes between these machines and the others. */
  cut: { first: 2, later: 1 },
  /** The same for the ports of the agents only. Requests still pass. */
  firewall: { first: 2, later: 1 },
  /** The web service answers everything with the status 500. */
  sick: { first: 4, later: 1 },
  /** The disk with the files of the agent, and of HAProxy, is full. */
  full: { first: 2, later: 1 },
} as const;

type FixedKind = keyof typeof WEIGHTS;
/** The kinds of steps at a site whose machines stay. */
export const FIXED_KINDS = Object.keys(WEIGHTS) as readonly FixedKind[];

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

/** The kinds of steps that deploy something bad, which works only for the time of `for`. */
const RELEASE_KINDS = [
  /** `serf rollout` of such a release, and then of a good one. */
  "badrollout",
  /** A staged `serf config push` of such a file, and then a push of a good one. */
  "badpush",
] as const;

/** The kinds of steps in which all servers are sick for the time of `for`, and then get fixes. */
const FIX_KINDS = [
  /** `serf rollout` of a fix that does not help, and then of one that does. */
  "fixrollout",
  /** The same with staged pushes. */
  "fixpush",
] as const;

export type Kind =
  | FixedKind
  | typeof SCALING_KINDS[number]
  | typeof RELEASE_KINDS[number]
  | typeof FIX_KINDS[number];
export const KINDS: readonly Kind[] = [
  ...FIXED_KINDS,
  ...SCALING_KINDS,
  ...RELEASE_KINDS,
  ...FIX_KINDS,
];

export function hasBadRelease(plan: Plan): boolean {
  const kinds: readonly Kind[] = [...RELEASE_KINDS, ...FIX_KINDS];
  return plan.some(({ kind }) => kinds.includes(kind));
}

/** Whether machines come and go in a plan. */
export function isScaling(plan: Plan): boolean {
  return plan.some(({ kind }) => SCALING_KINDS.some((each) => each === kind));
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
  /** Further flags of a rollout or a push, or who gets the address of a machine that is gone. */
  readonly flags?: readonly string[];
}

/** Steps in the order of their times. */
export type Plan = readonly Step[];

const ROUNDS = 3;
/** Kinds that cannot do without `for`. */
const LASTING: readonly Kind[] = [
  "reboot",
  "crash",
  "silence",
  "cut",
  "firewall",
  "sick",
  "full",
  "terminate",
  "retire",
  "bluegreen",
  "backup",
  ...RELEASE_KINDS,
  ...FIX_KINDS,
];
const OF_SERVERS: readonly Kind[] = ["drain", "sick", "bluegreen", "backup"];

/**
 * In the plan of every third seed, machines come and go. Every sixth has a bad release, and every
 * twelfth deploys onto a broken site.
 */
export function planOf(seed: number): Plan {
  const random = new Random(seed);
  if (seed % 12 === 5) {
    return fixPlanOf(random, seed % 24 === 5 ? "fixrollout" : "fixpush");
  }
  if (seed % 6 === 2) {
    return releasePlanOf(random, seed % 12 === 2 ? "badrollout" : "badpush");
  }
  return seed % 3 === 0 ? scalingPlanOf(random) : fixedPlanOf(random);
}

/** The checks have noticed that the site is down, with one probe or with enough for the tag. */
function fixPlanOf(random: Random, kind: Kind): Plan {
  const one = <T>(...items: T[]) => items[random.below(items.length)] as T;
  const flags = [
    ...random.chance(0.4) ? [`-canary=${one<Name>(...SERVERS)}`] : [],
    `-batch=${one("1", "2", "1/1")}`,
    ...kind === "fixrollout" && random.chance(0.3) ? ["-drain"] : [],
  ];
  const machines = [one<Name>("mon", ...SERVERS)];
  return [{ atS: 0, kind, machines, forS: one(7, 20), flags }];
}

/**
 * One release that fails late. Meanwhile something happens that must not weaken the promise: the
 * canary is drained, or a member that is not a server has trouble.
 */
function releasePlanOf(random: Random, kind: Kind): Plan {
  const one = <T>(...items: T[]) => items[random.below(items.length)] as T;
  const canary = one<Name>(...SERVERS);
  const isDrained = random.chance(0.3);
  const flags = [
    ...isDrained || random.chance(0.5) ? [`-canary=${canary}`] : [],
    `-batch=${one("1", "2", "1/2", "1/1")}`,
    ...kind === "badrollout" && random.chance(0.5) ? ["-drain"] : [],
  ];
  const forS = one(3, 5, 8, 8, 20);
  const machines = [one<Name>("mon", ...SERVERS)];
  const drain: Step = { atS: 0, kind: "drain", machines: [canary], forS: 60 };
  const during = {
    atS: 4 + random.below(20),
    machines: [one<Name>("lb", "db")],
  };
  return [
    ...isDrained ? [drain] : [],
    { atS: 3, kind, machines, forS, flags },
    one<Step>(
      { ...during, kind: "restart" },
      { ...during, kind: "reload" },
      { ...during, kind: "crash", forS: 10 },
    ),
  ];
}

/**
 * Two rounds. In each, machines go, and when the lists have had time to follow, something
 * happens to a server that is left.
 */
function scalingPlanOf(random: Random): Plan {
  const one = <T>(...items: T[]) => items[random.below(items.length)] as T;
  return [0, 1].flatMap((round): Step[] => {
    const atS = round * 70;
    const shuffled: Name[] = [...SERVERS];
    random.shuffle(shuffled);
    const left = shuffled.slice(0, one(0, 1, 1, 1, 2, 2)).sort();
    const gone = SERVERS.filter((name) => !left.includes(name));
    const kind = left.length === 0
      ? one<Kind>("terminate", "retire")
      : one<Kind>("terminate", "terminate", "retire", "bluegreen");
    const first: Step = kind === "bluegreen"
      ? { atS, kind, machines: gone, forS: 55 }
      : {
        atS,
        kind,
        // With these two, more than half of the cluster goes.
        machines: left.length === 2 ? [...gone, "db", "mon"] : gone,
        forS: 55,
        ...(random.chance(0.6) && { flags: [one("-api", "-stranger")] }),
      };
    const later = { atS: atS + 26, machines: left.slice(0, 1) };
    const backup: Step = {
      atS,
      kind: "backup",
      machines: later.machines,
      forS: 55,
    };
    const steps = left.length === 0
      ? [{ ...later, kind: "restart", machines: ["lb"] } as const]
      : one<Step[]>(
        [{ ...later, kind: "sick", forS: 28 }],
        [{ ...later, kind: "sick", forS: 28 }],
        [{ ...later, kind: one("crash", "firewall"), forS: 15 }],
        [{ ...later, kind: "restart", machines: [...left, "lb"] }],
        [backup, { ...later, kind: "restart" }],
        [backup, { ...later, kind: one("sick", "crash"), forS: 10 }],
        [{ ...later, kind: "rename" }, {
          ...later,
          atS: atS + 36,
          kind: "drain",
          forS: 15,
        }],
      );
    return [first, ...steps];
  }).sort((a, b) => a.atS - b.atS);
}

/** Three rounds, each with two or three steps that overlap. */
function fixedPlanOf(random: Random): Plan {
  const steps: Step[] = [];
  let startS = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const first = drawStep(random, "first", startS, 15 + random.below(21));
    // A command is over after about that long.
    const lengthS = first.forS ?? 10;
    steps.push(first);
    for (let more = 1 + random.below(2); more > 0; more--) {
      const atS = startS + 1 + random.below(lengthS - 5);
      steps.push(drawStep(random, "later", atS, 5 + random.below(11)));
    }
    startS += lengthS + 5 + random.below(6);
  }
  return steps.sort((a, b) => a.atS - b.atS);
}

function drawStep(
  random: Random,
  place: "first" | "later",
  atS: number,
  forS: number,
): Step {
  const one = <T>(items: readonly T[]) =>
    items[random.below(items.length)] as T;
  const some = (names: readonly Name[], countMax: number) => {
    const shuffled = [...names];
    random.shuffle(shuffled);
    const chosen = shuffled.slice(0, 1 + random.below(countMax));
    return names.filter((name) => chosen.includes(name));
  };
  const kind = one(
    FIXED_KINDS.flatMap((kind) =>
      Array<FixedKind>(WEIGHTS[kind][place]).fill(kind)
    ),
  );
  // Most depends on the balancer, so it is hit more often than the others.
  const anyMachine = [one([...MACHINES, "lb", "lb"] as const)];
  const step = { atS, kind, machines: anyMachine };
  switch (kind) {
    case "drain":
      return {
        ...step,
        machines: some(SERVERS, 3),
        ...(random.chance(0.6) && { via: one(READERS) }),
        ...(random.chance(0.8) && { forS }),
      };
    case "rollout": {
      const batch = `-batch=${one(["1", "2", "1/2", "3", "4"])}`;
      return {
        ...step,
        flags: random.chance(0.75) ? ["-drain", batch] : [batch],
      };
    }
    case "push":
      return random.chance(0.3) ? { ...step, flags: ["-batch=1/2"] } : step;
    case "rotate":
      return step;
    case "reload":
      return { ...step, machines: some(MACHINES, 4) };
    case "restart":
      return random.chance(0.5)
        ? step
        : { ...step, machines: some(SERVERS, 2) };
    case "upgrade":
      return { ...step, machines: random.chance(0.5) ? SERVERS : MACHINES };
    case "reboot":
    case "silence":
      return { ...step, forS };
    case "crash":
    case "full":
    case "firewall":
      return random.chance(0.6)
        ? { ...step, forS }
        : { ...step, machines: some(SERVERS, 4), forS };
    case "cut":
      return { ...step, machines: some(MACHINES, 3), forS };
    case "sick":
      return { ...step, machines: some(SERVERS, 3), forS };
  }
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
  return text.split(";").map((part) => parseStep(part.trim()))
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
  const machines = names.split(",").map(nameIn);
  if (OF_SERVERS.includes(kind) && !machines.every(isServer)) {
    throw syntaxError(`the servers are ${SERVERS.join(", ")}`);
  }
  return {
    atS: Number(atS),
    kind,
    machines,
    ...(via !== undefined && { via: nameIn(via) }),
    ...(forS !== undefined && { forS: Number(forS) }),
    ...(flags && { flags: flags.trim().split(" ") }),
  };
}
