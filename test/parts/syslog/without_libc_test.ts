/**
 * `-syslog` in a process that cannot load the C library, and so opens no socket.
 *
 * @slow it starts the agent from source
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { SerfProcess } from "../../tools/process.ts";
import { run } from "../../tools/run.ts";

const MAIN = fileURLToPath(new URL("../../../main.ts", import.meta.url));
const PROGRAM = [Deno.execPath(), "run", "-A", "--deny-ffi", MAIN];
const ARGS = ["agent", "-syslog", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
const WARNING =
  "Nothing is sent to syslog, because the C library cannot be loaded";

Deno.test("an agent with -syslog starts without the C library, and warns", async () => {
  const { code, stdout } = await run([...PROGRAM, ...ARGS, "-check"]);
  assert.equal(code, 0, stdout);
  assert.ok(stdout.includes(`Warning: ${WARNING}`), stdout);
  await using agent = new SerfProcess(ARGS, { program: PROGRAM });
  await agent.ready();
  await agent.says(`[WARN] agent: ${WARNING}`);
});
