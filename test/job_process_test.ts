import assert from "node:assert/strict";
import { isAlive, PidFile } from "./agent/processes.ts";
import { runJobProcess } from "./job_process.ts";
import { resultOf, type TestOutput } from "./results.ts";
import { tempFolder } from "./tools/folder.ts";
import { endProcess } from "./tools/process_tree.ts";

/**
 * Ignores the signals that ask it to end, and appends its id to the file in `$0`. It is Deno, in
 * `$1`, because macOS may hide the environment of its own programs.
 */
const STUBBORN =
  `trap "" INT TERM; echo $$ >> "$0"; exec "$1" eval --no-config "setTimeout(() => {}, 1e6)"`;
/** Commands that start a stubborn process each. */
const STARTS = {
  child: `sh -c '${STUBBORN}' "$0" "$1" &`,
  childWithoutVariables:
    `env -i PATH="$PATH" HOME="$HOME" sh -c '${STUBBORN}' "$0" "$1" &`,
  orphan: `(sh -c '${STUBBORN}' "$0" "$1" &);`,
};

/** Runs a job whose test starts a script in a session of its own, and then goes on with `rest`. */
async function runJob(
  { script, rest, pids }: { script: string; rest: string; pids: PidFile },
  { interrupt = new AbortController(), timeout = new AbortController() } = {},
): Promise<TestOutput> {
  const options = {
    args: ["-c", script, pids.path, Deno.execPath()],
    detached: true,
  };
  using folder = tempFolder({
    "a_test.ts": `Deno.test("passes", () => {});
      Deno.test("is stuck", async () => {
        const child = new Deno.Command("sh", ${
          JSON.stringify(options)
        }).spawn();
        ${rest}
      });`,
  });
  const args = ["test", "-A", "--no-check", "--no-config", "--parallel"];
  return await runJobProcess([...args, folder.at("a_test.ts")], {
    env: {},
    onOutput() {},
    interrupt: interrupt.signal,
    timeout: timeout.signal,
  });
}

const HANGS = { waits: "await child.status;", spins: "for (;;);" };

for (const [how, rest] of Object.entries(HANGS)) {
  Deno.test(`a job that ${how} forever is ended with all its processes, and its test is named`, async () => {
    await using pids = new PidFile();
    const timeout = new AbortController();
    const script = `${Object.values(STARTS).join(" ")} wait`;
    const output = runJob({ script, rest, pids }, { timeout });
    await pids.has(3);
    timeout.abort();
    const { counts, failedTests, hasHung } = resultOf(await output, 0);
    assert.deepEqual([hasHung, counts.failed], [true, 1]);
    assert.match(failedTests.join("\n"), /^is stuck => .*a_test\.ts:2:\d+$/);
    await pids.allEnded();
  });
}

Deno.test("an interrupt ends the processes of its job, and no others", async () => {
  await using pids = new PidFile();
  await using otherPids = new PidFile();
  const [interrupt, otherInterrupt] = [1, 2].map(() => new AbortController());
  const job = { script: `${STARTS.orphan} ${STUBBORN}`, rest: HANGS.waits };
  const output = runJob({ ...job, pids }, { interrupt });
  const otherOutput = runJob(
    { ...job, pids: otherPids },
    { interrupt: otherInterrupt },
  );
  await Promise.all([pids.has(2), otherPids.has(2)]);
  interrupt?.abort();
  assert.equal((await output).hasHung, false);
  await pids.allEnded();
  const areAlive = await Promise.all(otherPids.pids.map(isAlive));
  otherInterrupt?.abort();
  await otherOutput;
  assert.deepEqual(areAlive, [true, true]);
});

Deno.test("a job that passes leaves no process behind", async () => {
  await using pids = new PidFile();
  const script = `${STARTS.orphan} until [ -s "$0" ]; do sleep 0.05; done`;
  const output = await runJob({ script, rest: HANGS.waits, pids });
  assert.deepEqual([output.success, pids.pids.length], [true, 1]);
  await pids.allEnded();
});

Deno.test("endProcess() kills a process that ignores the signal, and its children", async () => {
  await using pids = new PidFile();
  const child = new Deno.Command("sh", {
    args: ["-c", `${STARTS.child} ${STUBBORN}`, pids.path, Deno.execPath()],
  }).spawn();
  await pids.has(2);
  assert.equal((await endProcess(child, "SIGTERM", 0)).signal, "SIGKILL");
  await pids.allEnded();
});
