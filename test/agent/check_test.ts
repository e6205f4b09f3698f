import assert from "node:assert/strict";
import { engineProblems } from "../../lib/agent/config/engine_config.ts";
import { mergeSettings } from "../../lib/agent/config/settings.ts";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import {
  checkConfiguration,
  environmentProblems,
} from "../../lib/agent/check.ts";
import { tempFolder } from "../tools/folder.ts";

Deno.test("engineProblems() reports each problem once", () => {
  const merged = mergeSettings(
    [DEFAULT_SETTINGS, { nodeName: "n".repeat(513), protocolVersion: 9 }],
    { hostname: () => "host" },
  );
  assert.deepEqual(
    engineProblems(merged).map(({ message, setting }) => [setting, message]),
    [
      [
        "protocolVersion",
        "Failed to start the Serf agent: Error creating Serf: " +
        "Protocol version '9' too high. Must be in range: [2, 5]",
      ],
      [
        "nodeName",
        "Failed to start the Serf agent: Error creating Serf: " +
        "Node name is 513 characters. Valid length is between 1 and 512 characters",
      ],
    ],
  );
});

Deno.test("engineProblems() finds what any setting of the engine may not be", () => {
  const merged = { ...DEFAULT_SETTINGS, nodeName: "a", label: "l".repeat(256) };
  assert.deepEqual(engineProblems(merged).map(({ setting }) => setting), [
    "label",
  ]);
});

Deno.test("environmentProblems() finds the event log of a newer release", async () => {
  using folder = tempFolder({ runs: "format 9 serf 9.1.0\n" });
  const merged = mergeSettings(
    [DEFAULT_SETTINGS, { eventLog: folder.path }],
    { hostname: () => "host" },
  );
  const [problem, ...others] = await environmentProblems(merged);
  assert.deepEqual(others, []);
  assert.equal(problem?.setting, "eventLog");
  assert.match(
    problem.message,
    /^Error opening the event log: \S+\/runs was written by Serf 9\.1\.0 /,
  );
});

Deno.test("checkConfiguration() notes what a source says in vain", async () => {
  const { notes, problems } = await checkConfiguration({
    paths: [],
    flags: { warnings: ["'x' is ignored"] },
    flagErrors: [],
    world: { hostname: () => "host" },
  });
  assert.deepEqual([notes, problems], [["Warning: 'x' is ignored"], []]);
});
