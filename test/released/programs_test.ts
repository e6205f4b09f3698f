/**
 * Programs as users of the last release wrote them still work. Each checks what it gets. Their
 * types are checked in `outsider_test.ts`, which also runs those that need no agent.
 * `test/packaging/npm_library_test.ts` runs them on Node and Bun.
 */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { runAgentPrograms } from "./agent_programs.ts";
import { recordedPath } from "./releases.ts";

/** Longer than any of them takes on a busy machine. */
const LIMIT_MS = 120_000;

async function run(path: string, ...args: readonly string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", path, ...args],
    env: { NO_COLOR: "1" },
    signal: AbortSignal.timeout(LIMIT_MS),
  }).output();
  const [out, err] = [stdout, stderr].map((bytes) =>
    new TextDecoder().decode(bytes)
  );
  assert.ok(success, `${path}\n${out}${err}`);
}

testCluster(
  "programs for the agents of the last release work",
  (cluster) =>
    runAgentPrograms(
      cluster,
      (path, ...args) => run(recordedPath(path), ...args),
    ),
);
