/**
 * The program's own timers. They use a part of Deno that is not public, so after an
 * upgrade of Deno these tests say whether `KNOWN_DENO` in `lib/platform/timers.ts` may follow.
 */

import assert from "node:assert/strict";
import pinned from "../../build/deno/package.json" with { type: "json" };
import { type Outcome, run as runProgram } from "../tools/run.ts";

const TIMERS = new URL("../../lib/platform/timers.ts", import.meta.url).href;

/** Runs a script in a process with our timers. */
function run(script: string): Promise<Outcome> {
  const program =
    `import { useCoreTimers } from "${TIMERS}"; useCoreTimers(); ${script}`;
  const env = { NO_COLOR: "1" };
  return runProgram([Deno.execPath(), "eval", program], { env });
}

Deno.test("timers fire with their arguments until they are cleared", async () => {
  const { stdout, code } = await run(`
    const say = (...words) => console.log(...words);
    clearTimeout(setTimeout(say, 1, "cleared"));
    clearTimeout(undefined);
    clearTimeout(null);
    setTimeout(say, 20, "second", 2);
    setTimeout(say, 10, "first");
    let rounds = 0;
    const interval = setInterval(() => {
      say("round", ++rounds);
      if (rounds === 3) clearInterval(interval);
    }, 30);
    const done = setTimeout(() => {
      clearTimeout(done);
      say("itself");
    });
  `);
  // On a busy machine the order may differ.
  assert.deepEqual([code, stdout.trim().split("\n").sort()], [0, [
    ...["first", "itself"],
    ...["round 1", "round 2", "round 3", "second 2"],
  ]]);
});

Deno.test("an error in a timer ends the process, as with Deno's own", async () => {
  const { code, stderr } = await run(
    `setTimeout(() => { throw new Error("oops") }); setTimeout(() => {}, 1e6);`,
  );
  assert.equal(code, 1);
  assert.match(stderr, /Uncaught Error: oops/);
});

Deno.test("timers load nothing of Node", {
  // Every other version keeps its own timers.
  ignore: Deno.version.deno !== pinned.dependencies.deno,
}, async () => {
  const { stdout } = await run(
    `setTimeout(() => console.log(new Error().stack)); `,
  );
  assert.match(stdout, /core\/02_timers/);
  assert.ok(!stdout.includes("deno_node"), stdout);
});
