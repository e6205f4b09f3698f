/**
 * The test command, its summary, and its list of missing programs. How it looks for
 * them is in `programs_test.ts`.
 */

import assert from "node:assert/strict";
import {
  describe,
  isDebian,
  listOfSkipped,
  packagesOf,
} from "./tools/programs.ts";
import { planOf } from "./plan.ts";
import { countsOf, lastLine, skippedIn, slowestOf, sum } from "./run.ts";
import { TIMES, timesAfter } from "./times.ts";
import { tempFolder } from "./tools/folder.ts";
import { run } from "./tools/run.ts";

Deno.test("countsOf() reads the last summary of Deno", () => {
  const cases: readonly (readonly [string, number[]])[] = [
    ["ok | 12 passed | 0 failed (1s)", [12, 0, 0]],
    ["ok | 12 passed (3 steps) | 0 failed | 2 ignored (1s)", [12, 0, 2]],
    ["FAILED | 1 passed | 2 failed (1 step) | 3 ignored (1 step) (1s)", [
      ...[1, 2, 3],
    ]],
    ["ok | 0 passed | 0 failed | 6 ignored | 4 filtered out (1ms)", [0, 0, 6]],
    ["ok | 9 passed | 0 failed (1s)\nok | 1 passed | 0 failed (1s)", [1, 0, 0]],
    ["\x1b[32mok\x1b[0m | 7 passed | 0 failed | 1 ignored (1s)", [7, 0, 1]],
    ["error: no such file", [0, 0, 0]],
  ];
  for (const [output, [passed, failed, skipped]] of cases) {
    assert.deepEqual(
      countsOf(`a test ... ok\n\n${output}\n\n`),
      { passed, failed, skipped },
      output,
    );
  }
});

Deno.test("skippedIn() finds skipped tests, alone and beside others", () => {
  const output = `a ... ok (1ms)
b, with colours ... \x1b[33mignored\x1b[0m (0ms)
./test/x_test.ts => c ... ignored (0ms)
  a step ... ignored
the test was ignored`;
  assert.deepEqual(skippedIn(output), ["b, with colours", "c", "a step"]);
});

Deno.test("slowestOf() lists files in descending order", () => {
  const results = new Map([
    ["a", { seconds: 1.2 }],
    ["b", { seconds: 100.4 }],
    ["c", { seconds: 12 }],
  ]);
  assert.deepEqual(slowestOf(results), [
    ...["   100 s  b", "    12 s  c", "     1 s  a"],
  ]);
});

Deno.test("planOf() has each file once, the longest first, whole programs apart", () => {
  const { programs, examples, ...rest } = planOf([]);
  const units = rest.units.flatMap(({ files }) => files);
  const all = [...units, ...programs];
  assert.equal(new Set(all).size, all.length);
  const timeOf = (file: string | undefined) => TIMES[`${file}`] ?? 0;
  for (const files of [units, programs]) {
    assert.equal(timeOf(files[0]), Math.max(...files.map(timeOf)));
  }
  assert.ok(units.includes("test/run_test.ts"));
  assert.ok(programs.includes("test/e2e/cli_test.ts"));
  assert.ok(examples.includes("lib/mod.ts"));
  assert.deepEqual(planOf(["test/e2e/cli_test.ts"]).programs, [
    "test/e2e/cli_test.ts",
  ]);
  const quick = planOf(["test"], true);
  assert.deepEqual(quick.programs, []);
  const short = quick.units.flatMap(({ files }) => files);
  assert.ok(short.length < units.length && !short.includes(`${units[0]}`));
  assert.deepEqual(planOf(["test/facts"]).units.map(({ name }) => name), [
    "test/facts",
  ]);
});

Deno.test("timesAfter() keeps a time until it has changed much, and long files alone", () => {
  const old = { "a_test.ts": 20, "b_test.ts": 20, "gone_test.ts": 90 };
  const seconds = {
    "a_test.ts": 38,
    "b_test.ts": 41,
    "c_test.ts": 6.4,
    "d_test.ts": 2.9,
    "test/serf": 30,
  };
  const results = new Map(
    Object.entries(seconds).map(([file, seconds]) => [file, { seconds }]),
  );
  assert.deepEqual(timesAfter(old, results), {
    "a_test.ts": 20,
    "b_test.ts": 41,
    "c_test.ts": 6,
    "test/serf": 30,
  });
});

Deno.test("the last line has the totals of all phases, with skipped tests if there are any", () => {
  assert.equal(
    lastLine(sum([
      { passed: 1, failed: 0, skipped: 0 },
      { passed: 20, failed: 2, skipped: 0 },
    ])),
    "21 passed, 2 failed",
  );
  assert.equal(
    lastLine(sum([
      { passed: 1, failed: 0, skipped: 3 },
      { passed: 0, failed: 0, skipped: 4 },
    ])),
    "1 passed, 0 failed, 7 skipped",
  );
});

Deno.test("each file runs once, in a process of its own; errors and leaks fail it, and are listed", async () => {
  using folder = tempFolder({ pids: "" });
  const steps = new URL("tools/steps.ts", import.meta.url);
  const tests = {
    passes:
      `testAtOnce("it", [{ name: "a", fn() {} }, { name: "b", fn() {} }])`,
    throws: `Deno.test("it", () => { throw new Error("on purpose"); })`,
    file: `Deno.test("it", () => void Deno.openSync("deno.json"))`,
    timer: `Deno.test("it", () => void setTimeout(() => {}, 60_000))`,
    step:
      `testAtOnce("it", [{ name: "a", fn: () => void Deno.openSync("deno.json") }])`,
  };
  for (const [name, test] of Object.entries(tests)) {
    folder.write(
      `${name}_test.ts`,
      `import { testAtOnce } from "${steps}";
      Deno.writeTextFileSync("${
        folder.at("pids")
      }", Deno.pid + "\\n", { append: true });
      ${test};`,
    );
  }
  const command = [Deno.execPath(), "run", "-A", "test/run.ts", "--no-check"];
  const { code, stdout } = await run([...command, folder.path]);
  const reasonOf = (name: string): string =>
    stdout.split("\n--- ").find((part) => part.startsWith(folder.at(name))) ??
      "";
  assert.match(reasonOf("throws"), /on purpose/);
  assert.match(reasonOf("file"), /Leaks detected:\n.* file was opened/);
  assert.match(reasonOf("timer"), /Leaks detected:\n.* timer was started/);
  assert.match(reasonOf("step"), /Leaks detected:\n.* file was opened/);
  assert.match(
    stdout,
    /\nFiles with failed tests:\n( {2}\S+_test.ts\n){4}\n1 passed, 4 failed\n$/,
  );
  assert.equal(code, 1);
  const pids = folder.read("pids").trim().split("\n");
  assert.deepEqual([pids.length, new Set(pids).size], [5, 5]);
});

Deno.test("listOfSkipped() counts tests for each program, in descending order", () => {
  assert.deepEqual(listOfSkipped(""), []);
  const lines = listOfSkipped("zsh\nserf\nthe right to mount a disk\nserf\n");
  assert.deepEqual(
    lines.slice(0, 4),
    [
      "Tests skipped because something is missing:",
      `  ${describe("serf")}: 2 tests`,
      "  the right to mount a disk: 1 test",
      "  zsh (Debian package zsh), for completion in zsh: 1 test",
    ],
  );
  assert.equal(
    /^ {2}(sudo )?sh test\/install_packages.sh zsh serf$/.test(
      lines.at(-1) ?? "",
    ),
    isDebian(),
  );
  // A right cannot be installed, and systemd is not to be.
  assert.equal(
    listOfSkipped("systemd-analyze\nthe right to mount\n").length,
    3,
  );
});

Deno.test("packagesOf() names each package of Debian once", () => {
  assert.deepEqual(packagesOf(["serf", "nft", "unshare", "prlimit"]), [
    "serf",
    "nftables",
    "util-linux",
  ]);
});
