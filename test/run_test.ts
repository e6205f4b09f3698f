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
import { NOT_ON_WINDOWS, notOnWindowsText } from "./not_on_windows.ts";
import { phasesOf, type Plan, planOf } from "./plan.ts";
import { lastLine, type Result, resultOf, slowestOf, sum } from "./results.ts";
import { forbiddenSkips } from "./skips.ts";
import { tierOf } from "./tiers.ts";
import { keyOf, TIMES, timesAfter } from "./times.ts";
import { filesIn } from "./tools/files_in.ts";
import { tempFolder } from "./tools/folder.ts";
import { type Outcome, run } from "./tools/run.ts";

const TOOLS = new URL("tools", import.meta.url);
const TEST_COMMAND = [
  Deno.execPath(),
  "run",
  "-A",
  "test/run.ts",
  "--no-check",
];

function resultOfText(stdout: string, success = true, stderr = ""): Result {
  return resultOf({ success, hasHung: false, stdout, stderr }, 0);
}

function filesOf({ jobs }: Pick<Plan, "jobs">): string[] {
  return jobs.flatMap(({ files }) => files).sort();
}

function runTests(...args: readonly string[]): Promise<Outcome> {
  return run([...TEST_COMMAND, ...args]);
}

Deno.test("resultOf() reads the last summary of Deno", () => {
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
      resultOfText(`a test ... ok\n\n${output}\n\n`).counts,
      { passed, failed, skipped },
      output,
    );
  }
});

Deno.test("resultOf() counts a process that ends without a report as a failure", () => {
  const { counts, errors } = resultOfText("a ... ok\n", false, "out of memory");
  assert.equal(counts.failed, 1);
  assert.equal(errors, "out of memory");
});

Deno.test("resultOf() shows the errors of a job that was ended, from its JUnit report", () => {
  const junit = `<testcase name="a &gt; b" line="4">
    <failure message="Uncaught">Error: &quot;1&quot; &amp;lt; 2</failure></testcase>
    <testcase name="hangs"><error message="Cancelled"/></testcase>`;
  const output = { success: false, hasHung: true, stdout: "", stderr: "" };
  assert.equal(
    resultOf({ ...output, junit }, 0).errors,
    'a > b\nerror: Error: "1" &lt; 2',
  );
});

Deno.test("resultOf() finds skipped tests, alone and beside others", () => {
  const output = `a ... ok (1ms)
b, with colours ... \x1b[33mignored\x1b[0m (0ms)
./test/x_test.ts => c ... ignored (0ms)
  a step ... ignored
the test was ignored`;
  assert.deepEqual(resultOfText(output).skippedTests, [
    "b, with colours",
    "c",
    "a step",
  ]);
});

Deno.test("slowestOf() lists jobs in descending order", () => {
  const results = new Map([
    ["a", { seconds: 1.2 }],
    ["b", { seconds: 100.4 }],
    ["c", { seconds: 12 }],
  ]);
  assert.deepEqual(slowestOf(results), [" 100 s  b", "  12 s  c", "   1 s  a"]);
});

Deno.test("tierOf() follows the directory, and what a file declares", () => {
  const tiers = {
    "test/wire/packet_test.ts": "short",
    "test/smoke/cluster_test.ts": "short",
    // It needs only more loopback addresses.
    "test/net/tcp_test.ts": "short",
    "test/e2e/console_text_test.ts": "long",
    "test/parts/plugins/kinds/nginx_test.ts": "long",
    // Its helper declares HAProxy.
    "test/parts/plugins/kinds/haproxy_test.ts": "long",
    "test/cmd/why_test.ts": "long",
    "lab/sim/faults_sweep_test.ts": "slow",
  };
  for (const [file, tier] of Object.entries(tiers)) {
    assert.equal(tierOf(file), tier, file);
  }
});

Deno.test("planOf() has each file in exactly one tier, and the longest job first", () => {
  const [short, long, all] = [
    planOf([], "short"),
    planOf([], "long"),
    planOf([], "all"),
  ];
  const files = ["lab", "test"].flatMap(filesIn)
    .filter((file) => file.endsWith("_test.ts")).sort();
  assert.deepEqual(filesOf(all), files);
  assert.deepEqual([...filesOf(short), ...filesOf(long)].sort(), files);
  assert.deepEqual(short.omitted, filesOf(long));
  assert.deepEqual([short.examples, long.examples], [[], all.examples]);
  assert.ok(all.examples.includes("lib/mod.ts"));
  const times = all.jobs.map(({ name }) => TIMES[keyOf(name)] ?? 0);
  assert.deepEqual(times, times.toSorted((a, b) => b - a));
});

Deno.test("planOf() leaves out the listed files, and only on Windows", () => {
  const linux = planOf([], "short", "linux");
  const windows = planOf([], "short", "windows");
  const { unportable } = windows;
  assert.deepEqual(linux.unportable, []);
  assert.deepEqual(unportable, Object.values(NOT_ON_WINDOWS).flat().sort());
  assert.deepEqual([...filesOf(windows), ...unportable].sort(), filesOf(linux));
  assert.ok(filesOf(windows).includes("test/smoke/smoke_test.ts"));
  const file = "./test/net/endpoint_test.ts";
  assert.deepEqual(filesOf(planOf([file], "all", "windows")), [file]);
  assert.match(
    notOnWindowsText([file]),
    /^Not run on Windows: .*\n {2}files that use Unix sockets: 1\n$/,
  );
});

Deno.test("planOf() lets only short files share a process", () => {
  const paths = [
    "./test/facts/",
    "test/e2e/cli_test.ts",
    "test/e2e/top_test.ts",
  ];
  const namesOf = ({ jobs }: Plan) => jobs.map(({ name }) => name).sort();
  assert.deepEqual(namesOf(planOf(paths, "all")), [
    ...paths.slice(1),
    "test/facts",
  ]);
  assert.deepEqual(namesOf(planOf(paths, "short")), ["test/facts"]);
});

Deno.test("forbiddenSkips() allows only the listed tests and programs", () => {
  const allowed = [{ test: "on ARM", program: "qemu-aarch64-static" }] as const;
  assert.deepEqual(
    forbiddenSkips(
      ["on ARM (wants qemu)", "haproxy: a drain"],
      ["qemu-aarch64-static", "haproxy", "haproxy"],
      allowed,
    ),
    ["haproxy: a drain", "the tests that need haproxy"],
  );
});

Deno.test("a skipped test is listed, and with --ci it fails the run", async () => {
  using folder = tempFolder({
    "a_test.ts": `Deno.test("runs", () => {});
      Deno.test("is skipped", { ignore: true }, () => {});`,
    "b_test.ts": `Deno.test("has a step", async (t) => {
        await t.step({ name: "left out", ignore: true, fn() {} });
      });`,
  });
  const [plain, ci] = await Promise.all([
    runTests(folder.path),
    runTests("--ci", folder.path),
  ]);
  assert.match(plain.stdout, /a_test.ts: is skipped\n/);
  assert.match(plain.stdout, /\n2 passed, 0 failed, 1 skipped\n$/);
  assert.match(ci.stdout, /\n2 passed, 2 failed, 1 skipped\n$/);
  assert.deepEqual([plain.code, ci.code], [0, 1]);
});

Deno.test("the short tier leaves no temporary file, and refuses a hidden need", async () => {
  using folder = tempFolder({
    "litter_test.ts": `Deno.test("it", () =>
      Deno.writeTextFileSync(new URL("litter", import.meta.url), Deno.makeTempDirSync()));`,
    "hidden_test.ts":
      `import { lacksAbility as misses } from "${TOOLS}/programs.ts";
      Deno.test("it", { ignore: misses("root", true) }, () => {});`,
  });
  const { stdout } = await runTests(folder.path);
  assert.match(stdout, /A test of the short tier needs root/);
  assert.match(stdout, /\n1 passed, 1 failed\n$/);
  assert.throws(
    () => Deno.statSync(folder.read("litter")),
    Deno.errors.NotFound,
  );
});

Deno.test("a test does not get the variables that would steer the program", async () => {
  const env = { SERF_RPC_AUTH: "mine", KUBERNETES_SERVICE_PORT: "443" };
  using folder = tempFolder({
    "a_test.ts": `Deno.test("it", () => {
      for (const name of ${JSON.stringify(Object.keys(env))}) {
        if (Deno.env.has(name)) throw new Error(name);
      }
    });`,
  });
  const { stdout } = await run([...TEST_COMMAND, folder.path], { env });
  assert.match(stdout, /\n1 passed, 0 failed\n$/);
});

Deno.test("a job that hangs is named and fails the run, in both tiers", async () => {
  const test =
    `Deno.test("it", () => new Promise(() => setInterval(() => {}, 1_000)));`;
  using folder = tempFolder({
    "a_test.ts": test,
    "b_test.ts": `/**\n * @slow it never ends\n */\n${test}`,
  });
  const { code, stdout } = await runTests("--job-limit=1", folder.path);
  assert.match(
    stdout,
    /\nJobs that were ended at their time limit .*\n( {2}.*[ab]_test.ts, after \d+ s\n){2}\n0 passed, 2 failed\n$/,
  );
  assert.equal(code, 1);
});

Deno.test("timesAfter() keeps a time until it has changed much, and long files alone", () => {
  const old = { "a_test.ts": 20, "b_test.ts": 20, "gone_test.ts": 90 };
  const seconds = {
    "a_test.ts": 38,
    "b_test.ts": 41,
    "c_test.ts": 6.4,
    "d_test.ts": 2.9,
    "test/serf 1/2": 30,
    "test/serf 2/2": 10,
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

Deno.test("each file runs once; errors and leaks fail it, and are listed", async () => {
  using folder = tempFolder({ pids: "" });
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
      `import { testAtOnce } from "${TOOLS}/steps.ts";
      Deno.writeTextFileSync("${
        folder.at("pids")
      }", Deno.pid + "\\n", { append: true });
      ${test};`,
    );
  }
  const { code, stdout } = await runTests(folder.path);
  const reasonOf = (name: string): string =>
    stdout.split("\n--- ").find((part) => part.startsWith(folder.at(name))) ??
      "";
  assert.match(reasonOf("throws"), /on purpose/);
  assert.match(reasonOf("file"), /Leaks detected:\n.* file was opened/);
  assert.match(reasonOf("timer"), /Leaks detected:\n.* timer was started/);
  assert.match(reasonOf("step"), /Leaks detected:\n.* file was opened/);
  assert.match(
    stdout,
    /\nFailed tests:\n( {2}it => \S+\n){4}\n1 passed, 4 failed\n$/,
  );
  assert.equal(code, 1);
  const pids = folder.read("pids").trim().split("\n");
  assert.deepEqual([pids.length, new Set(pids).size], [5, 5]);
});

Deno.test("each kind of failure leaves its cause in the log of CI", {
  // It sends signals.
  ignore: Deno.build.os === "windows",
}, async () => {
  // Deno quotes the line that throws, so the source must not have the words that are looked for.
  const helper =
    `const fail = (text, cause) => { throw new Error(text.toUpperCase(), { cause }); };\n`;
  const tests = {
    errors: `
      Deno.test("prints", () => {
        console.log("printed".toUpperCase());
        fail("outer", new Error("inner".toUpperCase()));
      });
      Deno.test("steps", async (t) => {
        await t.step("a", async (t) => void await t.step("b", () => fail("nested")));
      });
      Deno.test("disposes", () => {
        using _ = { [Symbol.dispose]: () => fail("disposal") };
        fail("body");
      });
      Deno.test("is long", () => fail("head" + "-".repeat(200_000) + "tail"));
      Deno.test("quotes", () => fail("\\n errors \\n failures \\nfailed | quoted"));`,
    uncaught: `
      Deno.test("throws later", () => new Promise(() => setTimeout(() => fail("uncaught"))));`,
    killed: `Deno.test("is killed", () => Deno.kill(Deno.pid, "SIGKILL"));`,
    interrupted: `
      Deno.test("is ended", async (t) => {
        await t.step("first", () => fail("earlier"));
        Deno.kill(Deno.pid, "SIGINT");
        await new Promise(() => setInterval(() => {}, 1_000));
      });`,
  };
  using folder = tempFolder();
  for (const [name, text] of Object.entries(tests)) {
    folder.write(`${name}_test.ts`, helper + text);
  }
  const { code, stdout } = await runTests("--ci", folder.path);
  const causes = [
    ...[
      "PRINTED",
      "OUTER",
      "INNER",
      "NESTED",
      "DISPOSAL",
      "BODY",
      "HEAD",
      "TAIL",
      "QUOTED",
    ],
    ...["UNCAUGHT", "ended by SIGKILL", "EARLIER"],
  ];
  assert.deepEqual(causes.filter((cause) => !stdout.includes(cause)), []);
  assert.match(stdout, /\n {2}steps ... a ... b => /);
  assert.ok(stdout.length < 100_000, `${stdout.length} characters`);
  assert.equal(code, 1);
});

Deno.test("listOfSkipped() counts tests for each program, in descending order", () => {
  assert.deepEqual(listOfSkipped([]), []);
  const lines = listOfSkipped([
    "zsh",
    "serf",
    "the right to mount a disk",
    "serf",
  ]);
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
    listOfSkipped(["systemd-analyze", "the right to mount"]).length,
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

Deno.test("phasesOf() runs no browser beside another test's network", () => {
  const [, ...browsing] = phasesOf(planOf([], "all").jobs);
  assert.deepEqual(browsing.map((jobs) => filesOf({ jobs })), [[
    "test/faults/dashboard_test.ts",
  ], [
    "lab/faults/troubles_test.ts",
    "lab/screenshots/screenshots_test.ts",
    "test/e2e/dashboard_actions_test.ts",
    "test/e2e/dashboard_incidents_test.ts",
    "test/e2e/dashboard_slips_test.ts",
    "test/e2e/dashboard_test.ts",
    "test/parts/http/ui/handling_test.ts",
    "test/parts/http/ui/large_cluster_test.ts",
    "test/parts/http/ui/outage_test.ts",
    "test/tools/browser_test.ts",
  ]]);
});

Deno.test("arguments that would run other tests than intended are refused", async () => {
  const refusals = {
    "test/kit --filter ring": "write --filter=NAME",
    "test/swimm": 'there is no file or directory "test/swimm"',
    "--job-limit=soon": "write --job-limit=SECONDS, from 1 to 999999",
    "--quick --long": "--quick and --long exclude each other",
  };
  for (const [args, reason] of Object.entries(refusals)) {
    const { code, stderr } = await runTests(...args.split(" "));
    assert.deepEqual([code, stderr.split("\n")[0]], [1, `error: ${reason}`]);
  }
});
