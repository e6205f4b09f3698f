/** Shows what SIGHUP does to a command, with and without `nohup`. */

import assert from "node:assert/strict";
import { SerfProcess } from "./process.ts";
import { run } from "./run.ts";

/**
 * Sends SIGHUP to two monitors of an agent. Only the one under `nohup` may survive it.
 *
 * @param program must have run before, so that its cache is warm
 * @param address of the agent's RPC port
 */
export async function assertNohupProtects(
  program: readonly string[],
  address: string,
  env: Readonly<Record<string, string>> = {},
): Promise<void> {
  const rpc = `-rpc-addr=${address}`;
  const hangUp = async (monitor: SerfProcess): Promise<void> => {
    await monitor.says("EventMemberJoin");
    monitor.signal("SIGHUP");
  };

  // A child of Deno has the default disposition, even if the tests run under `nohup`.
  await using plain = new SerfProcess(["monitor", rpc], { program, env });
  await hangUp(plain);
  assert.equal((await plain.ended()).signal, "SIGHUP");

  await using kept = new SerfProcess(["monitor", rpc], {
    program: ["nohup", ...program],
    env,
  });
  await hangUp(kept);
  await run([...program, "force-leave", rpc, "after-hangup"], { env });
  await kept.says("after-hangup");
  kept.signal("SIGTERM");
  assert.equal((await kept.ended()).signal, "SIGTERM");
}
