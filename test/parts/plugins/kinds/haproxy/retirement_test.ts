import assert from "node:assert/strict";
import type {
  HaproxyServer,
  Mode,
} from "../../../../../lib/parts/plugins/kinds/haproxy/process.ts";
import {
  keptSlots,
  nextRetirementStep,
  type RetirementInput,
  type Retirements,
} from "../../../../../lib/parts/plugins/kinds/haproxy/retirement.ts";
import { runningServers, wantedServer } from "./values.ts";

/** What HAProxy reports of the server a at a time, and the command that must follow. */
type Step = readonly [
  nowMs: number,
  mode: Mode,
  connections: number,
  command?: string,
];

const MAINT = "set server web/a state maint";
const DELETE = "del server web/a";

const CASES: readonly (readonly [string, Step[], Partial<RetirementInput>?])[] =
  [
    ["deletes a server that was idle for 30 s", [
      [0, "drain", 1],
      [5, "drain", 0, MAINT],
      [10, "maint", 0],
      [30_009, "maint", 0],
      [30_010, "maint", 0, DELETE],
    ]],
    ["ends a drain after 30 s", [
      [0, "drain", 1],
      [29_999, "drain", 1],
      [30_000, "drain", 1, MAINT],
    ]],
    ["counts from the last connection", [
      [0, "maint", 0],
      [30_000, "maint", 1],
      [59_999, "maint", 0],
      [60_000, "maint", 0, DELETE],
    ]],
    ["starts again after the server was ready", [
      [0, "maint", 0],
      [1, "ready", 0],
      [30_000, "maint", 0],
    ]],
    ["keeps a wanted server", [[0, "drain", 0]], {
      wanted: [wantedServer("a")],
    }],
    ["disables a surplus slot, but never deletes it", [
      [0, "drain", 0, MAINT],
      [1, "maint", 0],
      [60_000, "maint", 0],
    ], { hasSlots: true }],
    ["keeps a foreign server", [[0, "drain", 0]], { isForeign: () => true }],
    ["cuts no connection to a replaced server", [
      [0, "drain", 1],
      [60_000, "drain", 1],
      [60_001, "drain", 0, MAINT],
    ], {
      wanted: [wantedServer("a:1", "on-marked-down shutdown-sessions")],
    }],
  ];

for (const [rule, steps, more] of CASES) {
  Deno.test(`nextRetirementStep() ${rule}`, () => {
    let state: Retirements = new Map();
    for (const [nowMs, mode, connections, command] of steps) {
      const { commands, retirements } = nextRetirementStep(state, {
        backend: "web",
        hasSlots: false,
        wanted: [],
        running: runningServers({ a: { mode, connections } }),
        isForeign: () => false,
        ...more,
      }, nowMs);
      assert.deepEqual(commands, command ? [[command]] : [], `at ${nowMs}`);
      state = retirements;
    }
  });
}

const OF_A = { ...wantedServer("slot1"), id: undefined, member: "a" };
const FREE = {
  ...wantedServer("slot1"),
  ip: "0.0.0.0",
  mode: "maint",
} as const;

const SURPLUS: [string, HaproxyServer, HaproxyServer[], string[]][] = [
  ["has moved", OF_A, [], ["slot2 a ready"]],
  ["has moved and drains", { ...OF_A, mode: "drain" }, [], ["slot2 a drain"]],
  ["has moved and is down", { ...OF_A, mode: "maint" }, [], []],
  ["has no other slot", FREE, [{ ...OF_A, name: "a" }], ["slot2 a ready"]],
  ["has left", FREE, [], []],
];

for (const [situation, slot1, leftOut, kept] of SURPLUS) {
  const outcome = kept.length > 0 ? "keeps" : "does not keep";
  Deno.test(`keptSlots() ${outcome} a surplus slot whose member ${situation}`, () => {
    const found = keptSlots(leftOut, {
      wanted: [slot1],
      running: runningServers({ slot1: {}, slot2: {}, byHand: {} }),
      isForeign: (name) => name === "byHand",
    });
    assert.deepEqual(
      found.map(({ name, member, mode }) => `${name} ${member} ${mode}`),
      kept,
    );
  });
}
