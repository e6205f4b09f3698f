/**
 * What the machine may do to programs, for each of their users: handlers, checks, plug-ins
 * and seeds. `test/parts/handlers/invoke_test.ts` has the details of a single run.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES, utf8Text } from "../../lib/kit/bytes.ts";
import { seedsFromCommand } from "../../lib/agent/providers/lists.ts";
import { runScript } from "../../lib/parts/handlers/invoke.ts";
import { runCommand } from "../../lib/parts/plugins/command.ts";
import { KIND } from "../../lib/parts/plugins/kinds/exec.ts";
import type { PluginTools } from "../../lib/parts/plugins/plugin.ts";
import { HeldTimers } from "../agent/held_timers.ts";
import { PidFile, refuseKills } from "../agent/processes.ts";
import { run } from "../tools/run.ts";

const ON_UNIX = { ignore: Deno.build.os === "windows" };
/** A time limit that is over when the test fires it. */
const HOUR_MS = 3_600_000;

Deno.test(
  "programs start although the working directory is gone",
  ON_UNIX,
  async () => {
    const before = Deno.cwd();
    const folder = await Deno.makeTempDir();
    Deno.chdir(folder);
    try {
      await Deno.remove(folder);
      const { output } = await runScript({
        script: "pwd",
        env: {},
        input: EMPTY_BYTES,
      });
      assert.equal(utf8Text(output), "/\n");
      assert.equal(await runCommand(["/bin/sh", "-c", "pwd"]), "/");
      const options = {
        defaultPort: 0,
        signal: new AbortController().signal,
        warn: assert.fail,
      };
      assert.deepEqual(
        await seedsFromCommand({ command: "echo 10.0.0.1" }, options),
        ["10.0.0.1"],
      );
      // In the root directory, this path would name another program.
      await assert.rejects(runCommand(["bin/sh"]), /no such program$/);
    } finally {
      Deno.chdir(before);
    }
  },
);

Deno.test(
  "the time limit of a plug-in's command kills its children",
  ON_UNIX,
  async () => {
    await using file = new PidFile();
    using timers = new HeldTimers(HOUR_MS / 2);
    const script = `sleep 1000 & echo $! >>${file.path}; wait`;
    const ran = runCommand(["/bin/sh", "-c", script], { timeoutMs: HOUR_MS });
    await file.has(1);
    timers.fire();
    await assert.rejects(ran, { message: "/bin/sh: killed after 1h0m0s" });
    await file.allEnded();
  },
);

Deno.test(
  "a plug-in that stays and does not answer is killed with its children",
  ON_UNIX,
  async () => {
    await using file = new PidFile();
    const script = `sleep 1000 & echo $! >>${file.path}; wait`;
    using timers = new HeldTimers(60_000);
    const plugin = KIND.open(
      { command: ["/bin/sh", "-c", script], stays: true, timeout: 60_000 },
      { log() {}, wake() {} } as unknown as PluginTools,
    );
    const applied = Promise.resolve(plugin.apply?.([]));
    await file.has(1);
    timers.fire();
    await assert.rejects(applied, { message: "No answer within 1m0s" });
    await file.allEnded();
  },
);

Deno.test(
  "a seed's command that cannot be killed only fails its question",
  ON_UNIX,
  async () => {
    await using file = new PidFile();
    using _ = refuseKills();
    const late = new AbortController();
    const warnings: string[] = [];
    const asked = seedsFromCommand(
      { command: `echo $$ >>${file.path}; exec sleep 1000` },
      {
        defaultPort: 0,
        signal: late.signal,
        warn: (text) => warnings.push(text),
      },
    );
    await file.has(1);
    late.abort();
    await assert.rejects(asked, { name: "AbortError" });
    assert.deepEqual(warnings, [
      "its process group could not be killed: operation not permitted",
    ]);
  },
);

Deno.test(
  "a plug-in's program whose exit status is lost only fails its change",
  {
    // Only the `env` of GNU can ignore a signal.
    ignore: Deno.build.os !== "linux",
  },
  async () => {
    const kind = import.meta.resolve("../../lib/parts/plugins/kinds/exec.ts");
    const script = `import { KIND } from "${kind}";
    for (const stays of [false, true]) {
      const options = { command: ["sh", "-c", "read x"], stays, timeout: 60_000 };
      const plugin = KIND.open(options, { log() {}, wake() {} });
      await plugin.apply([]).catch((error) => console.log(error.message));
    }`;
    const { code, stdout, stderr } = await run([
      "env",
      "--ignore-signal=CHLD",
      Deno.execPath(),
      "eval",
      "--no-check",
      script,
    ]);
    assert.equal(code, 0, stderr);
    assert.equal(
      stdout,
      "sh: wait: no child processes\nIt ended: wait: no child processes\n",
    );
  },
);
