/** Draws the plan of a seed. */

import { Random } from "../../lib/kit/random.ts";
import { MACHINES, type Name, READERS, SERVERS } from "./names.ts";
import { FIXED_KINDS, type Kind, type Plan, type Step } from "./plan.ts";
import { STATE_FILES } from "./settings.ts";

/** How often each kind is the first step of a round, and how often it happens during the first. */
const WEIGHTS: Readonly<
  Record<typeof FIXED_KINDS[number], { first: number; later: number }>
> = {
  drain: { first: 5, later: 3 },
  rollout: { first: 1, later: 6 },
  push: { first: 0, later: 2 },
  rotate: { first: 1, later: 4 },
  reload: { first: 0, later: 2 },
  events: { first: 4, later: 2 },
  query: { first: 0, later: 2 },
  restart: { first: 0, later: 4 },
  upgrade: { first: 1, later: 3 },
  stop: { first: 1, later: 2 },
  reboot: { first: 4, later: 1 },
  crash: { first: 2, later: 2 },
  silence: { first: 2, later: 1 },
  cut: { first: 2, later: 1 },
  firewall: { first: 2, later: 1 },
  sick: { first: 4, later: 1 },
  full: { first: 2, later: 1 },
};
const ROUNDS = 3;

/**
 * Of 24 seeds in a row, 8 have a series of deploys, one of them during a long outage. In 3, a second
 * operator works during the deploy of the first. 2 have events while agents restart, 2 have any
 * steps at a site whose machines stay, and in 4 machines come and go. Two have one bad release,
 * one deploys onto a broken site, and one drains servers while the balancer's agent is away. One has
 * errors of the system.
 */
export function planOf(seed: number): Plan {
  return drawPlan(new Random(seed), seed).toSorted((a, b) => a.atS - b.atS);
}

function drawPlan(random: Random, seed: number): Plan {
  if (seed % 24 === 1) return duringOutage(random, deploysPlanOf(random));
  if (seed % 24 === 5) return drainsPlanOf(random);
  if (seed % 96 === 46) return fullDiskPlanOf(random);
  if (seed % 24 === 22) return errorsPlanOf(random);
  if (seed % 8 === 7) return twoOperatorsPlanOf(random);
  if (seed % 2 === 1) return deploysPlanOf(random);
  if (seed % 12 === 2) return eventsPlanOf(random);
  if (seed % 24 === 10) {
    return fixPlanOf(random, seed % 48 === 10 ? "fixrollout" : "fixpush");
  }
  if (seed % 12 === 4) {
    return releasePlanOf(random, seed % 24 === 4 ? "badrollout" : "badpush");
  }
  return seed % 6 === 0 ? scalingPlanOf(random) : fixedPlanOf(random);
}

/** Returns a function that draws one of its arguments. */
function chooserOf(random: Random): <T>(...items: T[]) => T {
  return (...items) => items[random.below(items.length)]!;
}

/** Two or three deploys, good and bad, that may overlap. Each has up to two disturbances. */
function deploysPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const isPush = random.chance(0.7);
  const operators = [one<Name>("db", "mon"), one<Name>("lb", "db", ...SERVERS)];
  const steps: Step[] = [];
  const addAtStart = (chance: number, step: Omit<Step, "atS">) =>
    random.chance(chance) && steps.push({ atS: 0, ...step });
  addAtStart(0.4, {
    kind: "checks",
    machines: one<readonly Name[]>(SERVERS, ["w1", "w2"], [one(...SERVERS)]),
    flags: [one("-exec", "-lenient", "-tcp", "-ttl")],
  });
  addAtStart(0.3, {
    kind: "clock",
    machines: [one(...operators, one(...MACHINES))],
    flags: [`-by=${one(-3_600, -60, 60, 3_600)}`],
  });
  addAtStart(isPush ? 0.8 : 0, { kind: "push", machines: ["lb"] });
  let atS = 15;
  for (let count = 2 + random.below(2); count > 0; count--) {
    const deploy = drawDeploy(random, isPush, atS, one(...operators));
    steps.push(deploy);
    for (let more = random.below(3); more > 0; more--) {
      steps.push(...drawDisturbance(random, deploy));
    }
    atS += one(4, 15, 30, 60);
  }
  return steps;
}

/** Lets a machine be away for so long before the deploys that all agents have drawn their conclusions. */
function duringOutage(random: Random, plan: Plan): Plan {
  const one = chooserOf(random);
  const machines = one(...plan.filter(({ atS }) => atS > 0)).machines;
  return [
    { atS: 5, kind: one("cut", "cut", "crash"), machines, forS: one(130, 170) },
    ...plan.map((step) =>
      step.atS > 0 ? { ...step, atS: step.atS + 100 } : step
    ),
  ];
}

function drawDeploy(
  random: Random,
  isPush: boolean,
  atS: number,
  operator: Name,
): Step {
  const one = chooserOf(random);
  const step = { atS, machines: [operator] };
  if (isPush && random.chance(0.3)) {
    return random.chance(0.85)
      ? { ...step, kind: "push" }
      : { ...step, kind: "badpush", forS: 0 };
  }
  const flags = [
    ...one(
      ["-batch=1"],
      ["-batch=2"],
      ["-canary=w1", "-batch=2"],
      ["-canary=w1", "-batch=3"],
    ),
    ...!isPush && random.chance(0.5) ? ["-drain"] : [],
  ];
  if (random.chance(0.45)) {
    const kind = isPush ? "push" : "rollout";
    return { ...step, kind, flags: [...flags, "-settle=10s"] };
  }
  const kind = isPush ? "badpush" : "badrollout";
  const forS = one(0, 1, 1, 6, 25);
  if (forS === 25) flags.push("-settle=40s");
  return { ...step, kind, forS, flags };
}

/** Something that begins before a deploy or during it, and perhaps a resume afterwards. */
function drawDisturbance(random: Random, deploy: Step): Step[] {
  const one = chooserOf(random);
  const [operator] = deploy.machines as [Name];
  const forS = one(2, 10, 20, 40);
  const toCommand = {
    atS: deploy.atS + random.below(30),
    machines: [operator],
  };
  const toMachine = {
    // In the first case, the agents have had time to notice it when the deploy begins.
    atS: deploy.atS +
      one(-14 + random.below(5), random.below(30), random.below(30)),
    machines: [one(operator, "w1", one(...MACHINES))],
  };
  const hitsCommand = random.chance(0.35);
  const step = hitsCommand
    ? one<Step>(
      { ...toCommand, kind: one("cancel", "kill") },
      { ...toCommand, kind: one("cancel", "kill") },
      { ...toCommand, kind: "suspend", forS },
    )
    : one<Step>(
      { ...toMachine, kind: one("restart", "upgrade", "rotate", "query") },
      { ...toMachine, kind: one("stop", "crash", "reboot", "terminate"), forS },
      { ...toMachine, kind: "cut", forS },
      one<Step>(
        { ...toMachine, kind: "events", forS: 10 },
        { ...toMachine, kind: "drain", machines: [one(...SERVERS)], forS },
        { ...toMachine, kind: "cut", forS },
      ),
    );
  if (!random.chance(hitsCommand ? 0.7 : 0.1)) return [step];
  return [step, {
    atS: step.atS + forS,
    kind: "resume",
    machines: [one(...MACHINES)],
    ...(random.chance(0.5) && { flags: ["-retry"] }),
  }];
}

/**
 * One operator deploys. A second one, at another machine, deploys and drains while the first one's
 * command runs, is suspended, is cut off, or has been killed. The first one may resume.
 */
function twoOperatorsPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const first = one<Name>("db", "db", "mon", "lb", one(...SERVERS));
  const second = one(...MACHINES.filter((name) => name !== first));
  const deploy = drawStagedDeploy(random, 15, first);
  const atS = deploy.atS + random.below(12);
  // Members wait 15 s for a command, and drained members 30 s.
  const forS = one(10, 20, 25, 40, 60);
  const resumeAt = (atS: number): Step => ({
    atS,
    kind: "resume",
    machines: [first],
    ...(random.chance(0.5) && { flags: ["-retry"] }),
  });
  const toFirst = { atS, machines: [first] };
  const withServer = [...new Set([first, one(...SERVERS)])];
  const interruption = one<Step[]>(
    [],
    [{ ...toFirst, kind: "suspend", forS }],
    [{ ...toFirst, kind: "suspend", forS }],
    [{ ...toFirst, kind: one("cut", "firewall"), forS }],
    [{ atS, kind: "cut", machines: withServer, forS }],
    [{ ...toFirst, kind: "kill" }, resumeAt(atS + 1 + random.below(15))],
  );
  // Most can go wrong when the members stop waiting, and when the interruption ends.
  const drawTimeS = () =>
    atS + one(
      random.below(forS + 5),
      12 + random.below(5),
      forS - random.below(8),
    );
  const deploys = Array.from(
    { length: one(1, 2, 3) },
    () => drawStagedDeploy(random, drawTimeS(), second),
  );
  const drains = Array.from({ length: one(0, 0, 1, 2) }, (): Step => ({
    atS: one(drawTimeS(), deploy.atS + random.below(15)),
    kind: "drain",
    machines: [one<Name>("w1", ...SERVERS)],
    via: second,
    ...(random.chance(0.8) && { forS: one(5, 20, 40) }),
  }));
  const resumes = random.chance(0.3)
    ? [resumeAt(atS + random.below(forS + 20))]
    : [];
  // To drain the first server is a natural reaction to a bad release.
  if (deploy.forS !== undefined && random.chance(0.5)) {
    drains.push({
      atS: deploy.atS + deploy.forS + random.below(15),
      kind: "drain",
      machines: ["w1"],
      via: second,
    });
  }
  return [
    { atS: 0, kind: "push", machines: ["lb"] },
    deploy,
    ...interruption,
    ...deploys,
    ...drains,
    ...resumes,
  ];
}

/** A rollout or a staged push, mostly a good one. Some rollouts select only two servers. */
function drawStagedDeploy(random: Random, atS: number, operator: Name): Step {
  const one = chooserOf(random);
  const isPush = random.chance(0.4);
  const flags = [
    ...one(["-batch=1"], ["-batch=2"], ["-canary=w1", "-batch=2"]),
    ...!isPush && random.chance(0.5) ? ["-drain"] : [],
    ...!isPush && random.chance(0.2) ? ["-where=name=w1|w3"] : [],
  ];
  const step = { atS, machines: [operator], flags };
  if (random.chance(0.2)) {
    const kind = isPush ? "badpush" : "badrollout";
    return { ...step, kind, forS: one(0, 1, 6) };
  }
  const settle = `-settle=${one(1, 5, 10)}s`;
  return {
    ...step,
    kind: isPush ? "push" : "rollout",
    flags: [...flags, settle],
  };
}

/**
 * Three rounds, each with a `drain -wait` or a `rollout -drain` while an agent is away. In the first,
 * the balancer's agent has crashed, and HAProxy runs on. In one of the others, only the database's
 * agent is away, which must block nothing.
 */
function drainsPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const later: Name[] = ["lb", "db"];
  random.shuffle(later);
  return (["lb", ...later] as const).flatMap((machine, round): Step[] => {
    const atS = 2 + round * 45;
    const kind = round === 0
      ? "crash"
      : one<Kind>("crash", "crash", "stop", "firewall");
    // The command begins just before the fault, before the agents notice it, or afterwards.
    const commandS = atS + (round === 0 ? one(1, 14) : one(-1, 0, 1, 14));
    const command: Step = random.chance(0.65)
      ? {
        atS: commandS,
        kind: "drain",
        machines: [one<Name>(...SERVERS)],
        ...(random.chance(0.5) && { via: "mon" }),
        forS: 20,
        flags: ["-wait"],
      }
      : {
        atS: commandS,
        kind: "rollout",
        machines: ["mon"],
        flags: ["-drain", "-batch=2"],
      };
    return [{ atS, kind, machines: [machine], forS: 30 }, command];
  });
}

/** Events from one or two machines, and meanwhile slow queries and agents that come and go. */
function eventsPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const machines = [...new Set([one(...MACHINES), one(...MACHINES)])];
  const during = (): Step => {
    const step = { atS: random.below(12), machines: [one(...MACHINES)] };
    return one<Step>(
      { ...step, kind: "query" },
      { ...step, kind: "restart" },
      { ...step, kind: "upgrade", machines: SERVERS },
      { ...step, kind: one("reload", "rotate") },
      { ...step, kind: one("stop", "crash", "cut"), forS: one(1, 5) },
    );
  };
  return [
    { atS: 0, kind: "events", machines, forS: 15 },
    ...Array.from({ length: 2 + random.below(3) }, during),
  ];
}

/** Disks stay full until even the snapshot's last block is, and then their agents restart. */
function fullDiskPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const machines = [...new Set([one(...SERVERS), one(...MACHINES)])];
  const restartAt = (atS: number) =>
    one<Step>(
      { atS, kind: "restart", machines },
      { atS, kind: "crash", machines, forS: 2 },
    );
  return [
    { atS: 0, kind: "full", machines, forS: 200 },
    { atS: 0, kind: "events", machines: [one(...MACHINES)], forS: 150 },
    { atS: 160, kind: "crash", machines, forS: 2 },
    restartAt(180),
  ];
}

/**
 * A pushed file, a drain and events. Agents run short of processes and of files, and some restart with
 * waiting events, while single reads of their state fail.
 */
function errorsPlanOf(random: Random): Plan {
  const one = chooserOf(random);
  const drained = one<Name>(...SERVERS);
  const rounds = (["nofork", "nofiles"] as const).flatMap((kind, i): Step[] => {
    const atS = 15 + i * 40;
    const machines = [...new Set([drained, one(...MACHINES)])];
    const forS = one(3, 10, 20);
    const misreads = Array.from({ length: one(1, 2, 3) }, (): Step => ({
      atS,
      kind: "misread",
      machines,
      flags: [`-${one(...Object.keys(STATE_FILES))}`],
    }));
    return [
      { atS: atS - 2, kind: "events", machines: [one(...MACHINES)], forS: 10 },
      { atS, kind, machines, forS },
      ...misreads,
      { atS: atS + one(2, forS, forS + 8), kind: "restart", machines },
    ];
  });
  return [
    { atS: 0, kind: "push", machines: ["lb"] },
    { atS: 5, kind: "drain", machines: [drained] },
    ...rounds,
  ];
}

/** The checks have noticed that the site is down, with one probe or with enough for the tag. */
function fixPlanOf(random: Random, kind: Kind): Plan {
  const one = chooserOf(random);
  const flags = [
    ...random.chance(0.4) ? [`-canary=${one<Name>(...SERVERS)}`] : [],
    `-batch=${one("1", "2", "1/1")}`,
    ...kind === "fixrollout" && random.chance(0.3) ? ["-drain"] : [],
  ];
  const machines = [one<Name>("mon", ...SERVERS)];
  return [{ atS: 0, kind, machines, forS: one(7, 20), flags }];
}

/**
 * One release that fails late, and then a good one. Meanwhile something happens that must not weaken
 * the promise: the canary is drained, or a member that is not a server has trouble.
 */
function releasePlanOf(random: Random, kind: Kind): Plan {
  const one = chooserOf(random);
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
    { atS: 75, kind: kind === "badpush" ? "push" : "rollout", machines },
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
  const one = chooserOf(random);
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
        [
          { ...later, kind: "rename" },
          { ...later, atS: atS + 36, kind: "drain", forS: 15 },
        ],
      );
    return [first, ...steps];
  });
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
  return steps;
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
      Array<typeof kind>(WEIGHTS[kind][place]).fill(kind)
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
        ...(atS % 2 === 0 && { flags: ["-wait"] }),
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
    case "query":
      return step;
    case "reload":
      return { ...step, machines: some(MACHINES, 4) };
    case "restart":
      return random.chance(0.5)
        ? step
        : { ...step, machines: some(SERVERS, 2) };
    case "upgrade":
      return { ...step, machines: random.chance(0.5) ? SERVERS : MACHINES };
    case "events":
    case "reboot":
    case "silence":
      return { ...step, forS };
    case "stop":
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
