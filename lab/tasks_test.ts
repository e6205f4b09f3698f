/**
 * Each task that runs a program of `lab/` is in the table of `README.md`, with its short form. It
 * answers `--help`, and refuses wrong arguments.
 *
 * @slow it starts each task several times
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { tablesOf } from "../build/markdown.ts";
import { ROOT, runLabTask } from "../test/tools/run.ts";
import { WAIT_TIMEOUT_MS } from "../test/tools/until.ts";

function read(path: string): string {
  return Deno.readTextFileSync(join(ROOT, path));
}

function codeIn(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);
}

const [, ...ROWS] = tablesOf(read("lab/README.md"))
  .find(([header]) => header?.[0] === "`deno task lab`") ?? [];

Deno.test("the README has a row for each task of lab/, and for no other", () => {
  const { tasks } = JSON.parse(read("lab/tasks.json"));
  const ofLab = Object.entries<{ command: string }>(tasks)
    .filter(([, { command }]) => command.includes(" lab/"))
    .map(([name]) => name);
  const named = ROWS.flatMap(([task = ""]) => codeIn(task));
  assert.ok(ofLab.length > 0);
  assert.deepEqual(named.toSorted(), ofLab.toSorted());
  // Each task says what it is for, unless it is the short name of a task of lab/.
  const all = [JSON.parse(read("deno.json")).tasks, tasks]
    .flatMap(Object.entries<string | { description?: string }>);
  for (const [name, task] of all) {
    if (typeof task === "string") {
      assert.equal(task, `deno task --quiet lab ${name}`);
      assert.ok(name in tasks, name);
    } else assert.ok(task.description, name);
  }
});

Deno.test("each task of lab/ has a short form in the suite", () => {
  for (const [task, , shortForms = ""] of ROWS) {
    const files = codeIn(shortForms);
    assert.ok(files.length > 0, `${task} has none`);
    for (const file of files) {
      assert.match(file, /_test\.ts$/);
      assert.match(read(`lab/${file}`), /\bassert\b/, file);
    }
  }
});

/** Wrong arguments for each task. With most of them, a careless task would run nothing and pass. */
const WRONG: Readonly<Record<string, readonly string[]>> = {
  "bench:cluster": ["-rounds=0"],
  "bench:crowd": ["-rounds=ten"],
  "bench:site": ["-servers=1", "-jobs=nonsense"],
  "bench:working": ["-seconds=0"],
  "bench:executable": ["a b"],
  "bench:overhead": ["--nonsense"],
  "sim": ["--seeds 0", "--scenario extensions --only nonsense"],
  "sim:queries": ["--seeds 1", "0"],
  "sim:reloads": ["--only nonsense", "--compare nonsense"],
  "sim:restarts": ["--seeds ten"],
  "sim:traffic": ["--runs ten"],
  "campaign": ["--runs 0", "--first 0"],
  "fuzz": ["1 ten", "1 1 nonsense"],
  "fuzz:work": ["1 0"],
  "faults": ["--nonsense"],
  "faults:compare": ["--far --seconds ten"],
  "faults:troubles": ["nonsense"],
  "floods": ["--only nonsense", "--rounds 0"],
  "soak": ["--minute=1", "--age --only=nonsense", "--age --scale=0"],
  "stutter": ["--seconds 0", "--program nonsense"],
  "operation": ["--seeds 0", "--virtual --traffic"],
  "mutations": ["nonsense", "lib --count 0"],
  "record": ["-only=nonsense"],
  "screenshots": ["--nonsense"],
};

Deno.test("each task of lab/ answers --help, and refuses wrong arguments with its usage", async (t) => {
  for (const task of ROWS.flatMap(([task = ""]) => codeIn(task))) {
    await t.step(task, async () => {
      const wrong = WRONG[task];
      assert.ok(wrong, `Add wrong arguments for ${task} to WRONG`);
      await Promise.all(["--help", ...wrong].map(async (line) => {
        const { code, stdout, stderr } = await runLabTask(
          task,
          line.split(" "),
          {
            env: { NO_COLOR: "1" },
            signal: AbortSignal.timeout(WAIT_TIMEOUT_MS),
          },
        );
        const said = `deno task lab ${task} ${line}: ${stdout}${stderr}`;
        assert.ok(
          (stdout + stderr).includes(`Usage: deno task lab ${task}`),
          said,
        );
        if (line !== "--help") assert.notEqual(code, 0, said);
      }));
    });
  }
});
