/** Why a node is alone, as its program hears it. */

import assert from "node:assert/strict";
import { watchIsolation } from "../../lib/api/isolation_warnings.ts";
import { until } from "../tools/until.ts";
import { Nodes } from "./serf_nodes.ts";

/** A node without others, and the lines about it. */
function lonely() {
  const lines: string[] = [];
  const state = {
    namesake: undefined as string | undefined,
    seedErrors: ["connection refused"],
    isAlone: true,
  };
  const look = watchIsolation({
    name: "web",
    obstacles: () => state,
    isAlone: () => state.isAlone,
    lookupErrors: () => [],
    complain: (text) => lines.push(text),
  });
  return { look, lines, state };
}

Deno.test("silent seeds are named once, after the time that members need to start", () => {
  const { look, lines } = lonely();
  look(1_000);
  look(5_999);
  assert.deepEqual(lines, []);
  for (const nowMs of [6_000, 7_000, 1e9]) look(nowMs);
  assert.deepEqual(lines, [
    "No seed has answered yet, and this node keeps trying: connection refused",
  ]);
});

Deno.test("a node that has found others does not complain of seeds", () => {
  const { look, lines, state } = lonely();
  state.isAlone = false;
  look(0);
  look(10_000);
  assert.deepEqual(lines, []);
});

Deno.test("each node with our name is named once", () => {
  const { look, lines, state } = lonely();
  for (const address of ["10.0.0.2:1", "10.0.0.2:1", "10.0.0.3:1"]) {
    state.namesake = address;
    look(0);
  }
  assert.deepEqual(
    lines,
    ["10.0.0.2:1", "10.0.0.3:1"].map((address) =>
      `The node at ${address} is called "web" as well. ` +
      "Give each member a name of its own"
    ),
  );
});

Deno.test("a program hears of a name that another node has, without reading the log", async () => {
  const { error } = console;
  const shown: string[] = [];
  console.error = (text: string) => shown.push(text);
  try {
    await using nodes = new Nodes();
    const [a, b] = [await nodes.start("twin"), await nodes.start("twin")];
    const about = (address: string) =>
      `The node at ${address} is called "twin" as well. ` +
      "Give each member a name of its own";
    await assert.rejects(b.join(a.address), {
      name: "JoinError",
      errors: [about(a.address)],
    });
    await until("both lines", () => shown.length >= 2);
    assert.deepEqual(shown.sort(), [about(a.address), about(b.address)].sort());
  } finally {
    console.error = error;
  }
});
