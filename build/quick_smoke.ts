/**
 * Quick smoke test of a new executable, which takes a few seconds: two agents form an encrypted
 * cluster on loopback, and their handlers respond to a query. `smoke/main.ts` is the full test.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { Agent } from "./smoke/agent.ts";

/** The executable does not work. The message says how, with the logs of its agents. */
export class SmokeTestError extends Error {
  override name = "SmokeTestError";
}

/**
 * Tries an executable for this system, and leaves no process and no file behind.
 *
 * @returns a line for the user: that it works, or why this machine cannot tell
 * @throws {SmokeTestError}
 */
export async function smokeTest(path: string): Promise<string> {
  const folder = Deno.makeTempDirSync({ prefix: "serf_trial_" });
  try {
    const obstacle = await obstacleIn(folder);
    if (obstacle !== undefined) {
      return `Smoke test skipped, because ${obstacle}`;
    }
    await runTwoAgents(path, folder);
    return "It works: two agents have formed a cluster and answered a query";
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

/** Says why even a good executable would fail here, as in a build without a network. */
async function obstacleIn(folder: string): Promise<string | undefined> {
  try {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    // Linux lets us listen although the loopback is down.
    const { hostname, port } = listener.addr;
    (await Deno.connect({ hostname, port })).close();
  } catch (error) {
    return `no port of 127.0.0.1 can be used: ${(error as Error).message}`;
  }
  if (Deno.build.os === "windows") return undefined;
  const script = join(folder, "script");
  Deno.writeTextFileSync(script, "#!/bin/sh\n", { mode: 0o700 });
  try {
    new Deno.Command(script).outputSync();
    return undefined;
  } catch {
    return "programs cannot run in the directory for temporary files (TMPDIR)";
  }
}

async function runTwoAgents(path: string, folder: string): Promise<void> {
  const env = {
    // A self-extracting file must not run what another one has unpacked.
    SERF_CACHE_DIR: join(folder, "cache"),
    // The user may have set these for a real cluster.
    SERF_LOCAL_CONFIG: "",
    SERF_RPC_AUTH: "",
    SERF_RPC_CA: "",
  };
  await using one = new Agent([path], folder, "one", env);
  await using two = new Agent([path], folder, "two", env);
  const key = crypto.getRandomValues(new Uint8Array(32)).toBase64();
  one.install(key);
  two.install(key);
  let step = "the first agent does not start";
  try {
    await one.start();
    step = "the second agent does not join";
    await two.start(`-join=${one.address}`);
    await one.sees(two, "alive");
    step = "the agents do not answer a query";
    const text = await one.ask("query", "-results", "-timeout=60s", "greet");
    const answers = text.match(/ ok .* good day from (one|two)\s*$/gm);
    assert.ok(answers?.length === 2, text);
  } catch (error) {
    const logs = [one, two].filter(({ log }) => log !== "")
      .map(({ name, log }) => `Log of ${name}:\n${log.trimEnd()}`);
    const reason = (error as Error).message.trimEnd();
    throw new SmokeTestError([step, reason, ...logs].join("\n"), {
      cause: error,
    });
  }
}
