/** `serf simulate`: its output, and the settings that it refuses. */

import assert from "node:assert/strict";
import { memoryError, needsText } from "../../cmd/simulate.ts";
import { curveNeeds } from "../../lib/sim/runs/curves.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";

const simulate = (...args: string[]) => serf(["simulate", ...args]);

Deno.test("simulate prints times, curves and traffic, the same for one seed", async () => {
  const first = await simulate("-nodes=20", "-loss=0.1", "-seed=3");
  assert.deepEqual([first.code, first.stderr], [0, ""]);
  assert.match(
    first.stdout,
    /^20 nodes, profile lan: every 200ms gossip to 3 nodes,\n10% of packets lost, 1 node crashed after the events, seed 3\n/,
  );
  for (const head of ["a join", "an event", "an event, busy", "a failure"]) {
    assert.match(
      first.stdout,
      new RegExp(`^${head}( +\\d+\\.\\d\\ds){4}$`, "m"),
    );
  }
  assert.match(first.stdout, /^ {2}0\.20s( +\d+\.\d%){4}( {2}#+)?$/m);
  assert.match(first.stdout, /^by the formula 42000 bytes at most/m);
  assert.deepEqual(await simulate("-nodes=20", "-loss=0.1", "-seed=3"), first);
  assert.notDeepEqual(await simulate("-nodes=20", "-loss=0.1"), first);
});

Deno.test("simulate -format=json prints one document with all curves", async () => {
  const { code, stdout } = await simulate(
    ...["-nodes=20", "-profile=local", "-interval=50ms", "-fanout=2"],
    ...["-failed=0.2", "-format=json"],
  );
  assert.equal(code, 0);
  const result = JSON.parse(stdout);
  assert.deepEqual(
    [result.nodes, result.profile, result.interval_ms, result.fanout],
    [20, "local", 50, 2],
  );
  for (const name of ["join", "event", "event_busy", "failure"]) {
    const { of, reached, p50_ms, all_ms, curve } = result[name];
    assert.equal(reached, of, name);
    assert.ok(p50_ms <= all_ms, name);
    assert.equal(curve.at(-1).share, 1, name);
    assert.ok(curve.at(-1).ms >= all_ms, name);
  }
  // 16 that live, and 4 that crashed.
  assert.deepEqual([result.event.of, result.failure.of], [16, 64]);
  assert.equal(result.failure.first_ms.length, 4);
  assert.ok(result.formula.curve.length > 5);
  assert.ok(result.quiet.bytes_per_second > 0);
});

Deno.test("simulate -plot draws the curves into a file", async () => {
  using folder = tempFolder();
  const drawn = await simulate("-nodes=10", `-plot=${folder.at("a.svg")}`);
  assert.equal(drawn.code, 0);
  const svg = folder.read("a.svg");
  assert.match(
    svg,
    /^<svg [^]*<title>10 nodes, profile lan, 0% [^]*<\/svg>\n$/,
  );
  // Each of the ten nodes raises the curve of the event by a step.
  const [, event = ""] = /class="k1"><path d="([^"]*)"/.exec(svg) ?? [];
  assert.equal(event.match(/L/g)?.length, 20);
  assert.doesNotMatch(svg, /NaN|Infinity|undefined/);
  const { code, stdout } = await simulate("-nodes=3", "-plot=/no/such/x.svg");
  assert.equal(code, 1);
  assert.equal(
    stdout,
    "Error writing the plot: open /no/such/x.svg: no such file or directory\n",
  );
});

Deno.test("simulate refuses invalid settings with exit code 1", async () => {
  const cases: [args: string[], complaint: RegExp][] = [
    [["-nodes=2"], /^The number of nodes must be from 3 to 10000\.\n\nUsage:/],
    [["-nodes=10001"], /^The number of nodes/],
    [["-profile=moon"], /^Unknown profile: moon\n/],
    [["-nodes=5", "-fanout=6"], /^The fanout must be/],
    [["five"], /^This command takes no arguments/],
    [["-format=xml"], /^Encoding error: Invalid output format "xml"/],
  ];
  for (const [args, complaint] of cases) {
    const { code, stdout } = await simulate(...args);
    assert.equal(code, 1, args.join());
    assert.match(stdout, complaint);
  }
  for (const loss of ["1", "-0.1", "much", ""]) {
    const { code, stderr } = await simulate(`-loss=${loss}`);
    assert.equal(code, 1);
    assert.match(
      stderr,
      /^invalid value ".*" for flag -loss: must be at least 0/,
    );
  }
  const { stdout } = await simulate("-nodes=2", "-format=json");
  assert.match(JSON.parse(stdout).error, /^The number of nodes/);
});

Deno.test("simulate says what a large cluster needs, and how to allow it", async () => {
  const needs = curveNeeds(10_000, 0);
  const text = "10000 nodes need about 11 minutes and 6.9 GB of memory.";
  assert.equal(needsText(10_000, needs), text);
  assert.equal(memoryError(10_000, needs, 8e9), undefined);
  const complaint =
    `${text} This process may use only 4.4 GB. To allow more, ` +
    "run it in a checkout: DENO_V8_FLAGS=--max-old-space-size=7000 deno task start simulate ...";
  assert.equal(memoryError(10_000, needs, 4.4e9), complaint);
  // Each crash is reported to every node.
  assert.ok(curveNeeds(10_000, 0.5).heapBytes > 3 * needs.heapBytes);
  assert.match(
    needsText(900, curveNeeds(900, 0)),
    /about 81 seconds and 0.6 GB/,
  );
  // No test has so much memory.
  const { code, stdout } = await simulate("-nodes=10000", "-failed=0.9");
  assert.equal(code, 1);
  assert.match(stdout, /^10000 nodes need about .*This process may use only/);
});

Deno.test("simulate fails when an update does not reach all nodes", async () => {
  // Nobody is reached through such a network.
  const { code, stdout } = await simulate("-nodes=3", "-loss=0.99");
  assert.equal(code, 1);
  assert.match(stdout, /did not all find each other|never/);
});
