/** Each rule can fail, and does not fail where the agents could not have known better. */

import assert from "node:assert/strict";
import type { Command, History, List, Outcome, Trouble } from "./history.ts";
import { MACHINES, type Name, SERVERS } from "./names.ts";
import { type Rule, violationsIn } from "./guarantees.ts";

/** Asserts which rules are broken by a run of 200 s in which only this has happened. */
function assertBreaks(parts: Partial<History>, ...rules: Rule[]): void {
  const violations = violationsIn({
    endMs: 200_000,
    troubles: [],
    stalls: [],
    commands: [],
    deploys: [],
    badInstalls: [],
    lists: [],
    requests: [],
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

Deno.test("promise 1: a list may be silent, but not empty", () => {
  assertBreaks({ lists: haproxy({ 10: null, 20: ["w1"] }) });
  assertBreaks({ lists: haproxy({ 10: [], 11: SERVERS }) }, "empty list");
});

Deno.test("promise 1: a server whose agent is away is still healthy", () => {
  for (const kind of ["agentDown", "firewall"] as const) {
    assertBreaks({
      troubles: [trouble(kind, SERVERS, 10, 12)],
      lists: haproxy({ 10: [], 13: SERVERS }),
    }, "empty list");
  }
});

Deno.test("promise 1: a list may be empty without a server that can serve", () => {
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

Deno.test("promise 1: the grace after a recovery ends", () => {
  const troubles = [trouble("sick", SERVERS, 10, 40)];
  const lists = haproxy({ 11: [], 90: SERVERS });
  assertBreaks({ troubles, lists }, "empty list");
  troubles.push(trouble("agentDown", ["lb"], 30, 89));
  assertBreaks({ troubles, lists });
});

Deno.test("promise 1: sick servers are no substitute for a healthy one", () => {
  assertBreaks({
    troubles: [trouble("sick", OTHERS, 10, 100)],
    lists: haproxy({ 50: OTHERS, 60: SERVERS }),
  }, "no healthy server");
});

Deno.test("promise 1: a rollout must know of old losses, but not of new ones", () => {
  const parts = {
    commands: [command("rollout", SERVERS, 50, WITH_DRAIN)],
    lists: haproxy({ 50: ["w2"], 52: ["w1"] }),
  };
  const sickFrom = (atS: number) => [trouble("sick", OTHERS, atS, 100)];
  assertBreaks({ ...parts, troubles: sickFrom(10) }, "no healthy server");
  assertBreaks({ ...parts, troubles: sickFrom(45) });
  const lists = haproxy({ 50: [], 52: ["w1"] });
  assertBreaks({ ...parts, lists, troubles: sickFrom(45) }, "empty list");
});

Deno.test("promise 1: no request fails while all servers are healthy", () => {
  const parts = {
    lists: haproxy({}),
    requests: [{ fromMs: 11_000, untilMs: 11_010, status: 503 }],
  };
  const during = (kind: Trouble["kind"]) => [trouble(kind, ["w1"], 10, 12)];
  assertBreaks({ ...parts, troubles: during("agentDown") }, "failed request");
  assertBreaks({ ...parts, troubles: during("sick") });
});

Deno.test("promise 2: a command does it, names the member, or fails", () => {
  const rollout = (more: Partial<Command>) => ({
    commands: [command("rollout", SERVERS, 10, { notDoneAt: ["w4"], ...more })],
  });
  assertBreaks(rollout({ output: "Done: 3 ok" }), "not done");
  assertBreaks(rollout({ output: "Wave 1: w4\n  w4 ok after 1s" }), "not done");
  assertBreaks(rollout({ output: "Done: 3 ok\nAway: w4" }));
  assertBreaks(rollout({ code: 1 }));
});

Deno.test("promise 2: of two pushes at once, one is lost", () => {
  const push = command("push", MACHINES, 10, { notDoneAt: ["w4"] });
  assertBreaks({ commands: [push] }, "not done");
  assertBreaks({ commands: [push, command("push", MACHINES, 10)] });
});

Deno.test("promise 2: a drained deploy gets no requests, unless the balancer is named", () => {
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
  assertBreaks(rollout("Away, with plug-ins: lb"));
});

Deno.test("promise 2: a drain gets into each list that can hear of it", () => {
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

Deno.test("promise 2: no member stays drained without a reason", () => {
  const parts = { outcomes: outcomes({ isDrained: true }) };
  assertBreaks(parts, "left drained");
  assertBreaks({ ...parts, commands: [command("drain", ["w1"], 10)] });
});

Deno.test("promise 3: a drain lasts until it is undone", () => {
  const commands = [command("drain", ["w1"], 10)];
  const lists = haproxy({ 11: OTHERS, 50: SERVERS });
  assertBreaks({ commands, lists }, "drain ended");
  assertBreaks({ commands, outcomes: outcomes({}) }, "drain ended");
  commands.push(command("undo", ["w1"], 50));
  assertBreaks({ commands, lists, outcomes: outcomes({}) });
});

Deno.test("promise 3: a drain that a full disk cannot keep needs a warning", () => {
  const drain = (output: string): Partial<History> => ({
    troubles: [trouble("full", ["w1"], 5, 50)],
    commands: [command("drain", ["w1"], 10, { output })],
    outcomes: outcomes({}),
  });
  assertBreaks(drain("w1 gets no new traffic"), "drain ended");
  assertBreaks(drain("w1 gets no new traffic\nWarning: no space left"));
});

Deno.test("promise 3: the last pushed file is everywhere in the end", () => {
  const commands = [command("push", MACHINES, 10)];
  assertBreaks({ commands, outcomes: outcomes({}) });
  assertBreaks({ commands, outcomes: outcomes({ config: "" }) }, "push lost");
});

Deno.test("promise 4: all members see each other in the end", () => {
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

Deno.test("a sick server must leave a list, unless the sick ones are more than half", () => {
  const lists = haproxy({ 15: ["w1", "w2"] });
  const gone = trouble("gone", ["w3", "w4"], 10, 200);
  assertBreaks(
    { troubles: [gone, trouble("sick", ["w1"], 50, 100)], lists },
    "sick server listed",
  );
  assertBreaks({
    troubles: [trouble("sick", ["w1", "w2", "w3"], 50, 100)],
    lists: haproxy({}),
  });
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
    commands: [command("rollout", SERVERS, 0, { code, untilMs: 60_000 })],
    badInstalls: timesS.map((atS, i) => ({
      server: SERVERS[i] as Name,
      value: "v1",
      worksMs: worksS * 1_000,
      fromMs: atS * 1_000,
      untilMs: 70_000,
    })),
  };
}

Deno.test("promise 6: a deploy does not succeed with a release that has failed", () => {
  assertBreaks(badRollout(0, 8, 59), "success with broken servers");
  assertBreaks(badRollout(0, 20, 1, 12, 23), "success with broken servers");
  assertBreaks(badRollout(1, 20, 1, 12, 23));
  // It fails only when the command is about to end.
  assertBreaks(badRollout(0, 20, 38, 49));
});

Deno.test("promise 6: a release that fails within the settle time reaches only the first wave", () => {
  assertBreaks(badRollout(1, 8, 1, 3));
  assertBreaks(badRollout(1, 8, 1, 12), "bad release spread");
});

Deno.test("promise 6: on a broken site, only a fix that works succeeds", () => {
  const fix = (isGoodFix: boolean, code: number) => ({
    commands: [command("rollout", [], 10, { isGoodFix, code })],
  });
  assertBreaks(fix(false, 0), "success with broken servers");
  assertBreaks(fix(false, 1));
  assertBreaks(fix(true, 0));
  assertBreaks(fix(true, 1), "good fix refused");
});
