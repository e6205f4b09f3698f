import assert from "node:assert/strict";
import { poolLines } from "../../../../lib/parts/plugins/kinds/twemproxy.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import { worstFinding } from "../../../../lib/parts/plugins/findings.ts";
import { poolOf } from "../../../../lib/parts/plugins/lists/pool.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { PluginBench, rawEntry } from "../../../tools/plugins/harness.ts";

Deno.test("poolLines() gives a slot to the member that is most alive", () => {
  const cache = (name: string, slot: string, status = "alive", tags = {}) =>
    viewMember(
      name,
      { port: "11211", slot, ...tags },
      { ip: `10.0.0.${name}`, status: status as "alive" },
    );
  assert.deepEqual(
    poolLines(
      poolOf([
        cache("1", "b", "failed"),
        cache("2", "b"),
        cache("3", "a", "alive", { drain: "yes" }),
        cache("4", "a"),
        cache("5", "c", "failed"),
        cache("9", "b", "alive", { check: "critical:memory" }),
        cache("6", "c", "left", { drain: "yes" }),
        cache("7", "d e"),
        viewMember("8", {}, { ip: "fd00::8" }),
      ], "11212").members,
      "11212",
    ),
    [
      "servers:",
      "  - fd00::8:11212:1 8",
      "  - 10.0.0.4:11212:1 a",
      "  - 10.0.0.2:11212:1 b",
      "  - 10.0.0.5:11212:1 c",
      "  - 10.0.0.7:11212:1 d-e-40fcb2",
    ],
  );
});

Deno.test("a pool without a healthy server is an alarm, and says nothing about traffic", async () => {
  using folder = tempFolder({ "pool.yml": "cache:\n" });
  const cache = (status: "alive" | "failed") =>
    viewMember("c1", { port: "11211", drain: "yes" }, { status });
  await using plugin = await PluginBench.start({
    use: "twemproxy",
    pool: "cache",
    file: folder.at("pool.yml"),
    pid_file: folder.at("pid"),
    nutcracker: ["false"],
  }, [cache("alive")]);
  const finding = () => worstFinding({ ...plugin.status, error: null })?.text;
  assert.deepEqual(
    [plugin.status.pool, plugin.status.traffic, finding()],
    [{ servers: 1, healthy: 1, roles: [""] }, undefined, undefined],
  );
  // A rollout does not wait for a drain that the pool will never follow.
  assert.equal(
    await plugin.lag(["c1"], false),
    undefined,
  );
  plugin.set([cache("failed")]);
  assert.equal(finding(), "its pool has no healthy server");
  plugin.set([]);
  assert.equal(finding(), "its pool has no server");
});

Deno.test("a released server stays out of its pool when an option changes", async () => {
  using folder = tempFolder({ "pool.yml": "cache:\nother:\n" });
  const members = (status: "alive" | "failed") => [
    viewMember("c1", { port: "11211" }),
    viewMember("c2", { port: "11212" }, { status }),
  ];
  const entry = {
    use: "twemproxy",
    pool: "cache",
    file: folder.at("pool.yml"),
    pid_file: folder.at("pid"),
    nutcracker: ["false"],
  };
  await using plugin = await PluginBench.start(entry, members("failed"));
  const change = async (options: Record<string, string>) =>
    plugin.host.replace(
      await checkEntries([rawEntry({ ...entry, ...options })]),
    );
  const size = () => plugin.status.pool?.servers;
  assert.equal(size(), 2);
  plugin.host.release("twemproxy");
  await change({ restart_every: "2s" });
  assert.equal(size(), 1);
  await change({ name: "renamed" });
  assert.equal(size(), 1);

  plugin.set(members("alive"));
  plugin.set(members("failed"));
  assert.equal(size(), 2, "a release ends when the server returns");
  plugin.host.release("renamed");
  await change({ name: "renamed", pool: "other" });
  assert.equal(size(), 2, "a release holds for one pool");
});
