/**
 * Which members and states a node refuses; see sections 4.5 and 4.10 of
 * `docs/internals/protocol/memberlist.md`.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import {
  problemOf,
  stateProblem,
} from "../../../lib/swim/protocol/acceptance.ts";
import { Claims } from "../../../lib/swim/protocol/claims.ts";
import type {
  NodeDescriptor,
  NodeState,
  PushPull,
} from "../../../lib/wire/messages.ts";
import { coreOf } from "../arena.ts";
import { alive } from "./lone_engine.ts";

Deno.test("problemOf() accepts a member at each limit, and names the problem beyond it", () => {
  const vsn = (...own: number[]) => ({ vsn: Uint8Array.of(...own, 2, 5, 5) });
  const rows: [Partial<NodeDescriptor>, RegExp][] = [
    [{ name: "n".repeat(512) }, /^none$/],
    [{ name: "n".repeat(513) }, /name has 513 characters, at most 512/],
    [{ name: "caf\udce9" }, /member at 10\.0\.0\.2:7946 is not UTF-8/],
    [{ addr: new Uint8Array(16) }, /^none$/],
    [{ addr: new Uint8Array(5) }, /5 bytes is not either 4 or 16/],
    [{ meta: new Uint8Array(512) }, /^none$/],
    [{ meta: new Uint8Array(513) }, /meta has 513 bytes, at most 512/],
    [{ vsn: Uint8Array.of(1, 5, 2, 2, 5) }, /^Vsn is not present$/],
    [vsn(2, 2, 2), /^none$/],
    [vsn(1, 5, 9), /^none$/],
    [vsn(0, 5, 2), /wrong: 0 <= 2 <= 5 should be >0/],
    [vsn(1, 0, 2), /wrong: 1 <= 2 <= 0 should be >0/],
    [vsn(3, 2, 2), /wrong: 3 <= 2 <= 2 should be >0/],
  ];
  for (const [change, expected] of rows) {
    assert.match(problemOf(alive("b", 1, change).node) ?? "none", expected);
  }
});

function entry(
  name: string,
  vsn: number[],
  state: NodeState["state"] = "alive",
): NodeState {
  const { node } = alive(name, 1, { vsn: Uint8Array.from(vsn) });
  return { node, incarnation: 1, state };
}

function pushPull(join: boolean, states: NodeState[]): PushPull {
  return { kind: "pushPull", join, states, userState: EMPTY_BYTES };
}

/** A node that announces the versions 1, 5, 2 and 2, 5, 4. */
function start(): ReturnType<typeof coreOf> {
  const delegateVersion = { min: 2, max: 5, current: 4 };
  const started = coreOf("a", { delegateVersion });
  new Claims(started.core).announce();
  return started;
}

Deno.test("stateProblem() demands that every member speaks a version that all alive ones understand", () => {
  const rows: [NodeState, string | undefined][] = [
    [entry("b", [1, 5, 1, 2, 5, 2]), undefined],
    [entry("b", [1, 5, 5, 2, 5, 5]), undefined],
    [entry("b", [2, 2, 2, 4, 4, 4]), undefined],
    [
      entry("b", [1, 6, 6, 2, 5, 4]),
      "Node 'b' protocol version (6) is incompatible: [1, 5]",
    ],
    [
      entry("b", [3, 5, 3, 2, 5, 4]),
      "Node 'a' protocol version (2) is incompatible: [3, 5]",
    ],
    [
      entry("b", [1, 5, 2, 1, 5, 1]),
      "Node 'b' delegate protocol version (1) is incompatible: [2, 5]",
    ],
    [
      entry("b", [1, 5, 2, 2, 3, 3]),
      "Node 'a' delegate protocol version (4) is incompatible: [2, 3]",
    ],
    // A member that is not alive does not narrow the range, but must be within it.
    [entry("b", [3, 5, 3, 2, 3, 3], "dead"), undefined],
    [
      entry("b", [1, 6, 6, 2, 5, 4], "left"),
      "Node 'b' protocol version (6) is incompatible: [1, 5]",
    ],
    [entry("b", []), "Node 'b' protocol version (0) is incompatible: [1, 5]"],
  ];
  const { core } = start();
  for (const [remote, expected] of rows) {
    for (const isJoin of [false, true]) {
      assert.equal(stateProblem(core, pushPull(isJoin, [remote])), expected);
    }
  }
});

Deno.test("stateProblem() lets the layer above refuse a join for one member, but no other push/pull", () => {
  const { core, host } = start();
  const states = ["b", "c", "d"].map((name) => entry(name, [1, 5, 2, 2, 5, 4]));
  host.refuseMember = ({ name }) => name === "c" ? "c is unwanted" : undefined;
  assert.equal(stateProblem(core, pushPull(true, states)), "c is unwanted");
  assert.equal(stateProblem(core, pushPull(false, states)), undefined);
});
