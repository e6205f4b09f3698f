/** Each rule can fail, and does not fail where the agents could not have known better. */

import assert from "node:assert/strict";
import type {
  Command,
  History,
  List,
  Outcome,
  ServiceStart,
  Trouble,
} from "../history.ts";
import { MACHINES, type Name, SERVERS } from "../names.ts";
import { guaranteeOf, type Rule, RULES } from "./findings.ts";
import { judge } from "./mod.ts";

/** Asserts which rules are broken by a run of 200 s in which only this has happened. */
function assertBreaks(parts: Partial<History>, ...rules: Rule[]): void {
  const { violations } = judge({
    endMs: 200_000,
    troubles: [],
    stalls: [],
    commands: [],
    deploys: [],
    starts: [],
    handlerRuns: [],
    failures: [],
    lists: [],
    requests: [],
    arrivals: [],
    outcomes: [],
    ...parts,
  });
  assert.deepEqual(violations.map(({ rule }) => rule), rules);
}

function trouble(
  kind: Trouble["kind"],
  machines: readonly Name[],
  fromS: number,
  untilS: number,
): Trouble {
  return { kind, machines, fromMs: fromS * 1_000, untilMs: untilS * 1_000 };
}

/** A command that takes a second, and succeeds. */
function command(
  kind: Command["kind"],
  about: readonly Name[],
  atS: number,
  more: Partial<Command> = {},
): Command {
  return {
    kind,
    about,
    at: "mon",
    args: [kind],
    value: "v1",
    fromMs: atS * 1_000,
    untilMs: (atS + 1) * 1_000,
    code: 0,
    output: "",
    notDoneAt: [],
    ...more,
  };
}

/** A start of the service, by the plug-in unless `more` says otherwise. */
function start(
  server: Name,
  atS: number,
  more: Partial<ServiceStart> = {},
): ServiceStart {
  const atMs = atS * 1_000;
  return {
    server,
    atMs,
    cause: "reload",
    file: "v1",
    release: "v0",
    hasFailed: false,
    ...more,
  };
}

/**
 * HAProxy's list, which begins with all servers.
 *
 * @param changes by second
 */
function haproxy(changes: Record<number, readonly Name[] | null>): List[] {
  const readings = Object.entries({ 0: SERVERS, ...changes })
    .map(([atS, servers]) => ({ atMs: Number(atS) * 1_000, servers }));
  return [{ kind: "haproxy", reader: "lb", readings }];
}

function outcomes(ofW1: Partial<Outcome>): Outcome[] {
  return MACHINES.map((machine) => ({
    machine,
    sees: MACHINES,
    isDrained: false,
    config: "v1",
    ...(machine === "w1" && ofW1),
  }));
}

const OTHERS = ["w2", "w3", "w4"] as const;
const WITH_DRAIN = { args: ["rollout", "-drain"] };

Deno.test("a list may be silent, but not empty", () => {
  assertBreaks({ lists: haproxy({ 10: null, 20: ["w1"] }) });
  assertBreaks({ lists: haproxy({ 10: [], 11: SERVERS }) }, "empty list");
});

Deno.test("a server whose agent is away is still healthy", () => {
  for (const kind of ["agentDown", "firewall"] as const) {
    assertBreaks({
      troubles: [trouble(kind, SERVERS, 10, 12)],
      lists: haproxy({ 10: [], 13: SERVERS }),
    }, "empty list");
  }
});

Deno.test("a list may be empty without a server that can serve", () => {
  const lists = haproxy({ 11: [], 52: SERVERS });
  assertBreaks({ lists, troubles: [trouble("sick", SERVERS, 10, 40)] });
  assertBreaks({ lists, troubles: [trouble("cut", ["lb"], 10, 40)] });
  assertBreaks(
    { lists, troubles: [trouble("cut", ["db"], 10, 40)] },
    "empty list",
  );
  assertBreaks({
    lists,
    commands: [command("drain", SERVERS, 10), command("undo", SERVERS, 50)],
  });
});

Deno.test("the grace after a recovery ends", () => {
  const troubles = [trouble("sick", SERVERS, 10, 40)];
  const lists = haproxy({ 11: [], 90: SERVERS });
  assertBreaks({ troubles, lists }, "empty list");
  troubles.push(trouble("agentDown", ["lb"], 30, 89));
  assertBreaks({ troubles, lists });
});

const THREE_SICK: readonly Rule[] = OTHERS.map(() => "sick server listed");

Deno.test("sick servers are no substitute for a healthy one", () => {
  assertBreaks(
    {
      troubles: [trouble("sick", OTHERS, 10, 100)],
      lists: haproxy({ 50: OTHERS, 60: SERVERS }),
    },
    ...THREE_SICK,
    "no healthy server",
  );
});

Deno.test("a rollout must know of old losses, but not of new ones", () => {
  const parts = {
    commands: [command("rollout", SERVERS, 50, WITH_DRAIN)],
    lists: haproxy({ 50: ["w2"], 52: ["w1"] }),
  };
  const sickFrom = (atS: number) => [trouble("sick", OTHERS, atS, 100)];
  assertBreaks(
    { ...parts, troubles: sickFrom(10) },
    ...THREE_SICK,
    "no healthy server",
  );
  assertBreaks({ ...parts, troubles: sickFrom(45) });
  const lists = haproxy({ 50: [], 52: ["w1"] });
  assertBreaks({ ...parts, lists, troubles: sickFrom(45) }, "empty list");
});

Deno.test("no request fails while all servers are healthy", () => {
  const parts = {
    lists: haproxy({}),
    requests: [{ fromMs: 11_000, untilMs: 11_010, status: 503 }],
  };
  const during = (kind: Trouble["kind"]) => [trouble(kind, ["w1"], 10, 12)];
  assertBreaks({ ...parts, troubles: during("agentDown") }, "failed request");
  assertBreaks({ ...parts, troubles: during("sick") });
});

Deno.test("a command does it, names the member, or fails", () => {
  const rollout = (more: Partial<Command>) => ({
    commands: [command("rollout", SERVERS, 10, { notDoneAt: ["w4"], ...more })],
  });
  assertBreaks(rollout({ output: "Done: 3 ok" }), "not done");
  assertBreaks(rollout({ output: "Done: 3 ok", code: 3 }), "not done");
  assertBreaks(rollout({ output: "Wave 1: w4\n  w4 ok after 1s" }), "not done");
  assertBreaks(rollout({ output: "Done: 3 ok\nAway: w4" }));
  assertBreaks(rollout({ code: 1, isDisturbed: true }));
});

Deno.test("a new machine need not name a member that has been down since before it came", () => {
  const push = command("push", MACHINES, 50, { at: "w4", notDoneAt: ["w1"] });
  const after = (kind: Trouble["kind"], fromS: number, untilS: number) => ({
    commands: [push],
    troubles: [
      trouble(kind, ["w4"], 0, 40),
      trouble("agentDown", ["w1"], fromS, untilS),
    ],
  });
  assertBreaks(after("gone", 20, 60));
  assertBreaks(after("gone", 45, 60), "not done");
  assertBreaks(after("gone", 20, 45), "not done");
  assertBreaks(after("agentDown", 20, 60), "not done");
  const byName = { ...push, args: ["drain", "w1"] };
  assertBreaks({ ...after("gone", 20, 60), commands: [byName] }, "not done");
  const cut = (machines: Name[]) => ({
    commands: [push],
    troubles: [
      trouble("gone", ["w4"], 0, 40),
      trouble("cut", machines, 20, 60),
    ],
  });
  assertBreaks(cut(["w1"]));
  assertBreaks(cut(["w1", "w4"]), "not done");
});

Deno.test("of two pushes at once, one is lost", () => {
  const push = command("push", MACHINES, 10, { notDoneAt: ["w4"] });
  assertBreaks({ commands: [push] }, "not done");
  assertBreaks({ commands: [push, command("push", MACHINES, 10)] });
});

Deno.test("an undo may leave the drain of a killed rollout, if it says so", () => {
  const killed = { ...WITH_DRAIN, code: 137, isDisturbed: true };
  const undoAt = (atS: number, output: string) => ({
    commands: [
      command("rollout", SERVERS, 10, killed),
      command("undo", ["w1"], atS, { value: "", output, notDoneAt: ["w1"] }),
    ],
  });
  assertBreaks(undoAt(12, "w1 is being deployed"));
  assertBreaks(undoAt(12, "w1 gets traffic again"), "not done");
  assertBreaks(undoAt(60, "w1 is being deployed"), "not done");
});

Deno.test("a drained deploy gets no requests, even if the balancer is named", () => {
  const rollout = (output: string): Partial<History> => ({
    commands: [command("rollout", SERVERS, 10, { ...WITH_DRAIN, output })],
    deploys: [
      {
        server: "w1",
        release: "v1",
        isFinished: true,
        fromMs: 10_100,
        untilMs: 10_900,
        requests: 3,
      },
    ],
  });
  assertBreaks(rollout("Done"), "deploy under traffic");
  assertBreaks(rollout("Away, with plug-ins: lb"), "deploy under traffic");
});

const WAIT = { args: ["drain", "-wait"] };

Deno.test("no request reaches a server from a successful drain -wait until its undo", () => {
  const requestAt = (
    atS: number,
    more: Partial<Command>,
    server: Name = "w1",
  ) => ({
    troubles: [trouble("agentDown", ["lb"], 5, 60)],
    commands: [command("drain", ["w1"], 10, more), command("undo", ["w1"], 40)],
    arrivals: [{ server, sentMs: atS * 1_000 }],
  });
  const warned = { ...WAIT, output: "Warning: lb has failed" };
  assertBreaks(requestAt(11.1, warned), "request after drain");
  assertBreaks(requestAt(30, WAIT), "request after drain");
  assertBreaks(requestAt(10.9, WAIT));
  assertBreaks(requestAt(41, WAIT));
  assertBreaks(requestAt(30, WAIT, "w2"));
  assertBreaks(requestAt(30, {}));
  assertBreaks(requestAt(30, { ...WAIT, code: 1 }));
  assertBreaks(requestAt(30, { args: [...WAIT.args, "-ignore-balancer=lb"] }));
});

Deno.test("an absent balancer may fail a drain, and an absent database may not", () => {
  const failsWithout = (name: Name) => ({
    troubles: [trouble("agentDown", [name], 5, 60)],
    commands: [command("drain", ["w1"], 10, { ...WAIT, code: 1 })],
  });
  assertBreaks(failsWithout("lb"));
  assertBreaks(failsWithout("db"), "good drain refused");
  const lastOne = failsWithout("db");
  lastOne.commands.unshift(command("drain", OTHERS, 1));
  assertBreaks(lastOne);
});

Deno.test("a drain gets into each list that can hear of it", () => {
  const commands = [command("drain", ["w1"], 10)];
  const lists = haproxy({ 60: OTHERS });
  assertBreaks({ commands, lists }, "drain not followed");
  assertBreaks({
    commands,
    lists,
    stalls: [{ fromMs: 12_000, untilMs: 50_000 }],
  });
  assertBreaks({
    commands,
    lists,
    troubles: [trouble("agentDown", ["lb"], 5, 59)],
  });
});

Deno.test("no member stays drained without a reason", () => {
  const parts = { outcomes: outcomes({ isDrained: true }) };
  assertBreaks(parts, "left drained");
  assertBreaks({ ...parts, commands: [command("drain", ["w1"], 10)] });
});

Deno.test("a drain lasts until it is undone", () => {
  const commands = [command("drain", ["w1"], 10)];
  const lists = haproxy({ 11: OTHERS, 50: SERVERS });
  assertBreaks({ commands, lists }, "drain ended");
  assertBreaks({ commands, outcomes: outcomes({}) }, "drain ended");
  commands.push(command("undo", ["w1"], 50));
  assertBreaks({ commands, lists, outcomes: outcomes({}) });
});

Deno.test("a drain that a full disk cannot keep needs a warning", () => {
  const drain = (output: string): Partial<History> => ({
    troubles: [trouble("full", ["w1"], 5, 50)],
    commands: [command("drain", ["w1"], 10, { output })],
    outcomes: outcomes({}),
  });
  assertBreaks(drain("w1 gets no new traffic"), "drain ended");
  assertBreaks(drain("w1 gets no new traffic\nWarning: no space left"));
});

/** Pushes, after which all servers run the file. */
function pushes(config: string, ...commands: Command[]): Partial<History> {
  return {
    commands,
    starts: SERVERS.map((name) => start(name, 100, { file: config })),
    outcomes: outcomes({}).map((outcome) => ({ ...outcome, config })),
  };
}

const STAGED = { args: ["config", "push", "-batch=1"], untilMs: 60_000 };
const LOST = SERVERS.map(() => "push lost" as const);

Deno.test("the last pushed file is everywhere in the end", () => {
  const first = command("push", SERVERS, 10);
  const second = command("push", SERVERS, 20, { value: "v2" });
  assertBreaks(pushes("v2", first, second));
  assertBreaks(pushes("v1", first, second), ...LOST);
  assertBreaks(pushes("v1", first, { ...second, fromMs: 10_500 }));
  // A staged push that was running does not come after a plain one.
  assertBreaks(pushes("v1", second, { ...first, ...STAGED }), ...LOST);
});

Deno.test("a refused file does not stay, and the service runs the file on its disk", () => {
  const refused = { ...STAGED, code: 1, worksMs: 0 };
  const push = command("push", SERVERS, 10, refused);
  const parts = { commands: [push], outcomes: outcomes({}).slice(1, 2) };
  assertBreaks({ ...parts, starts: [start("w1", 11)] }, "bad file stays");
  assertBreaks(parts, "file not loaded", "bad file stays");
});

Deno.test("a service is restarted only for a change, or after its agent has ended half-way", () => {
  const starts = [start("w1", 10), start("w1", 30)];
  const crashAt = (atS: number) => [trouble("agentDown", ["w1"], atS, 30)];
  assertBreaks({ starts, troubles: crashAt(25) }, "needless restart");
  assertBreaks({ starts, troubles: crashAt(10.1) });
  assertBreaks({ starts: [start("w1", 10), start("w1", 30, { file: "v2" })] });
});

Deno.test("a reload is repeated only until it has worked", () => {
  const starts = [start("w1", 10, { hasFailed: true }), start("w1", 20)];
  assertBreaks({ starts });
  assertBreaks({ starts: [...starts, start("w1", 30)] }, "needless restart");
});

Deno.test("a server is deployed twice only after -retry", () => {
  const deploy = { cause: "deploy", file: "v0", release: "v1" } as const;
  const starts = [start("w1", 10, deploy), start("w1", 30, deploy)];
  const resume = (...args: string[]) => [command("rollout", [], 29, { args })];
  assertBreaks({ starts, commands: resume("-resume") }, "deployed twice");
  assertBreaks({ starts, commands: resume("-resume", "-retry") });
});

Deno.test("an event runs once, unless the member was away for more than a restart", () => {
  const event = (...machines: Name[]): Partial<History> => ({
    commands: [command("event", [], 10)],
    handlerRuns: machines.map((machine) => (
      { machine, handler: "event", value: "v1", atMs: 11_000 }
    )),
  });
  const withoutLb = event(...MACHINES.slice(1));
  const during = (kind: Trouble["kind"]) => [trouble(kind, ["lb"], 9, 12)];
  assertBreaks(event(...MACHINES));
  assertBreaks(event(...MACHINES, "lb"), "event repeated");
  assertBreaks({ ...withoutLb, troubles: during("restart") }, "event lost");
  assertBreaks({ ...withoutLb, troubles: during("agentDown") });
});

Deno.test("only a handler without resume may miss an event during a shortage", () => {
  const runsOf = (handler: "event" | "job", machines: readonly Name[]) =>
    machines.map((machine) => ({
      machine,
      handler,
      value: "v1",
      atMs: 11_000,
    }));
  const withJobsAt = (machines: readonly Name[]): Partial<History> => ({
    hasJobs: true,
    commands: [command("event", [], 10)],
    troubles: [trouble("nofork", ["lb"], 9, 12)],
    handlerRuns: [
      ...runsOf("event", MACHINES.slice(1)),
      ...runsOf("job", machines),
    ],
  });
  assertBreaks(withJobsAt(MACHINES));
  assertBreaks(withJobsAt(MACHINES.slice(1)), "resumed event lost");
});

Deno.test("a good change succeeds on a calm site", () => {
  const commands = [command("rollout", SERVERS, 50, { code: 1 })];
  const crashUntil = (atS: number) => [trouble("agentDown", ["w1"], 5, atS)];
  assertBreaks({ commands, troubles: crashUntil(20) }, "good change refused");
  assertBreaks({ commands, troubles: crashUntil(45) });
});

Deno.test("no agent ends by itself", () => {
  const failures = [{ program: "w1", atMs: 1_000, code: 1 }];
  assertBreaks({ failures }, "agent ended");
});

Deno.test("all members see each other in the end", () => {
  assertBreaks({ outcomes: outcomes({ sees: ["w1"] }) }, "locked out");
  assertBreaks({ outcomes: outcomes({ sees: [] }) }, "locked out");
});

Deno.test("a server that is gone must leave a list that has something better", () => {
  const gone = trouble("gone", ["w2", "w3", "w4"], 10, 100);
  assertBreaks({ troubles: [gone], lists: haproxy({ 25: ["w1"] }) });
  const stale = haproxy({ 25: ["w1", "w2"] });
  assertBreaks({ troubles: [gone], lists: stale }, "gone server listed");
  assertBreaks({
    troubles: [gone, trouble("reused", ["w2"], 20, 100)],
    lists: stale,
  }, "wrong service listed");
  assertBreaks({
    troubles: [trouble("gone", SERVERS, 10, 100)],
    lists: haproxy({}),
  });
  assertBreaks({
    troubles: [gone, trouble("firewall", ["lb"], 5, 100)],
    lists: stale,
  });
});

Deno.test("a sick server must leave a list, unless the first server has just recovered", () => {
  const lists = haproxy({ 15: ["w1", "w2"] });
  const gone = trouble("gone", ["w3", "w4"], 10, 200);
  assertBreaks(
    { troubles: [gone, trouble("sick", ["w1"], 50, 100)], lists },
    "sick server listed",
  );
  const most = trouble("sick", ["w1", "w2", "w3"], 50, 200);
  assertBreaks({ troubles: [most], lists: haproxy({}) }, ...THREE_SICK);
  // w4 must be known to be healthy at 95 s.
  const troubles = [most, trouble("sick", ["w4"], 50, 60)];
  assertBreaks({ troubles, lists: haproxy({ 124: ["w4"] }) });
  assertBreaks(
    { troubles, lists: haproxy({ 124: ["w1", "w4"], 127: ["w4"] }) },
    "sick server listed",
  );
});

Deno.test("a drain ends with the name of its member", () => {
  const parts = {
    commands: [command("drain", ["w1"], 10)],
    lists: haproxy({ 12: ["w2"], 60: SERVERS }),
  };
  assertBreaks(parts, "drain ended");
  assertBreaks({ ...parts, troubles: [trouble("renamed", ["w1"], 50, 55)] });
});

/** A rollout that ends at 60 s, of a release that works for so long and reaches servers at these times. */
function badRollout(
  code: number,
  worksS: number,
  ...timesS: number[]
): Partial<History> {
  return {
    commands: [
      command("rollout", SERVERS, 0, {
        code,
        untilMs: 60_000,
        worksMs: worksS * 1_000,
      }),
    ],
    starts: timesS.map((atS, i) =>
      start(SERVERS[i] as Name, atS, { cause: "deploy", release: "v1" })
    ),
  };
}

Deno.test("a deploy does not succeed with a release that has failed", () => {
  assertBreaks(badRollout(0, 8, 59), "success with broken servers");
  assertBreaks(badRollout(0, 20, 1, 12, 23), "success with broken servers");
  assertBreaks(badRollout(1, 20, 1, 12, 23));
  // It fails only when the command is about to end.
  assertBreaks(badRollout(0, 20, 38, 49));
});

Deno.test("a release that fails within the settle time reaches only the first wave", () => {
  assertBreaks(badRollout(1, 8, 1, 3));
  assertBreaks(badRollout(1, 8, 1, 12), "bad release spread");
});

Deno.test("a drain excuses a server, unless it is the canary and has failed before", () => {
  const drainAt = (atS: number, canary: Name): Partial<History> => {
    const { commands = [], starts = [] } = badRollout(1, 3, 1, 12);
    const args = ["rollout", `-canary=${canary}`];
    return {
      commands: [
        ...commands.map((rollout) => ({ ...rollout, args })),
        command("drain", ["w1"], atS, { value: "" }),
      ],
      starts,
      troubles: [trouble("sick", ["w1"], 4, 200)],
    };
  };
  assertBreaks(drainAt(8, "w1"), "bad release spread");
  assertBreaks(drainAt(3, "w1"));
  assertBreaks(drainAt(8, "w3"));
});

Deno.test("on a broken site, only a fix that works succeeds", () => {
  const fix = (isGoodFix: boolean, code: number) => ({
    commands: [command("rollout", [], 10, { isGoodFix, code })],
  });
  assertBreaks(fix(false, 0), "success with broken servers");
  assertBreaks(fix(false, 1));
  assertBreaks(fix(true, 0));
  assertBreaks(fix(true, 1), "good fix refused");
});

/** A deploy whose command begins at once, and that changes each server at a time, in seconds. */
function deploy(
  kind: "rollout" | "push",
  value: string,
  [fromS, untilS]: readonly [number, number],
  changes: Partial<Record<Name, number>>,
  more: Partial<Command> = {},
): Pick<History, "commands" | "deploys" | "starts"> {
  const times = Object.entries(changes) as [Name, number][];
  return {
    commands: [command(kind, [], fromS, {
      args: [kind, "-batch=1"],
      value,
      begunMs: fromS * 1_000,
      untilMs: untilS * 1_000,
      ...more,
    })],
    deploys: kind === "push" ? [] : times.map(([server, atS]) => ({
      server,
      release: value,
      fromMs: atS * 1_000,
      untilMs: (atS + 1) * 1_000,
      isFinished: true,
      requests: 0,
    })),
    starts: kind === "rollout"
      ? []
      : times.map(([server, atS]) => start(server, atS, { file: value })),
  };
}

function together(...all: ReturnType<typeof deploy>[]): Partial<History> {
  return {
    commands: all.flatMap(({ commands }) => commands),
    deploys: all.flatMap(({ deploys }) => deploys),
    starts: all.flatMap(({ starts }) => starts).sort((a, b) => a.atMs - b.atMs),
  };
}

const KIND_PAIRS = [
  ["rollout", "rollout"],
  ["rollout", "push"],
  ["push", "rollout"],
  ["push", "push"],
] as const;
const RESUME = { args: ["rollout", "-resume"] };

Deno.test("two deploys do not change servers at the same time", () => {
  for (const [first, second] of KIND_PAIRS) {
    const older = deploy(first, "v1", [0, 60], { w1: 1, w2: 30 });
    const newerAt = (atS: number) =>
      together(older, deploy(second, "v2", [20, 40], { w3: atS }));
    assertBreaks(newerAt(30.1), "two deploys at once");
    assertBreaks(newerAt(32));
  }
  // The members of one wave do.
  assertBreaks(deploy("rollout", "v1", [0, 60], { w1: 1, w2: 1 }));
});

Deno.test("an older deploy changes no server after a newer one has", () => {
  for (const [first, second] of KIND_PAIRS) {
    const older = deploy(first, "v1", [0, 60], { w1: 1, w2: 50 });
    const newer = (changes: Partial<Record<Name, number>>) =>
      together(older, deploy(second, "v2", [20, 40], changes));
    assertBreaks(newer({ w3: 21 }), "older deploy went on");
    assertBreaks(newer({}));
  }
});

Deno.test("a server that a partition has kept from a newer deploy may follow the older one", () => {
  const cut = (side: Name[], untilS: number, changes = {}) => ({
    ...together(
      deploy("rollout", "v1", [0, 99], { w2: 90 }, { at: "db" }),
      deploy("rollout", "v2", [60, 80], { w3: 61, ...changes }),
    ),
    troubles: [trouble("cut", side, 5, untilS)],
  });
  assertBreaks(cut(["db", "w2"], 85));
  assertBreaks(cut(["db"], 85), "older deploy went on");
  assertBreaks(cut(["db", "w2"], 20), "older deploy went on");
  assertBreaks(cut(["db", "w2"], 50, { w2: 70 }), "older deploy went on");
});

Deno.test("a deploy is as old as its begin, not as its command or its first change", () => {
  const begunAt = (atS: number) =>
    together(
      deploy("rollout", "v1", [0, 60], { w1: 50 }, { begunMs: atS * 1_000 }),
      deploy("rollout", "v2", [20, 40], { w1: 21 }),
    );
  assertBreaks(begunAt(1), "older deploy went on");
  assertBreaks(begunAt(49));
});

Deno.test("a resume may follow a newer deploy, unless that has the same name", () => {
  const resumeAfter = (kind: "rollout" | "push") =>
    together(
      deploy("rollout", "v1", [0, 5], { w1: 1 }, { isDisturbed: true }),
      deploy(kind, "v2", [20, 40], { w1: 21 }),
      deploy("rollout", "v1", [50, 60], { w2: 51 }, RESUME),
    );
  assertBreaks(resumeAfter("push"));
  assertBreaks(resumeAfter("rollout"), "older deploy went on");
});

Deno.test("a revert to the file of a push that has ended is no step of that push", () => {
  assertBreaks(together(
    deploy("push", "v1", [0, 22], { w1: 1 }),
    deploy("push", "v2", [20, 40], { w1: 23 }),
    { commands: [], deploys: [], starts: [start("w1", 30)] },
  ));
});

Deno.test("each guarantee is a heading of RELIABILITY.md", () => {
  const url = new URL("../../../RELIABILITY.md", import.meta.url);
  const page = Deno.readTextFileSync(url).toLowerCase();
  for (const guarantee of RULES.map(guaranteeOf)) {
    assert.ok(page.includes(`\n### ${guarantee}\n`), guarantee);
  }
});
