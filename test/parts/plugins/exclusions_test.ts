import assert from "node:assert/strict";
import { DemoSandbox } from "../../../demo/sandbox.ts";
import { ExclusionCheck } from "../../../lib/parts/plugins/exclusions.ts";
import { conditionsFrom } from "../../../lib/selection/conditions.ts";
import { selectionOf } from "../../../lib/selection/selection.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import { PluginBench } from "../../tools/plugins/harness.ts";

Deno.test("a mistyped exclusion stops its plug-in, which keeps its list", async () => {
  await using stage = new DemoSandbox();
  const file = stage.write("servers.json", "");
  const [web1, web2] = [1, 2].map((n) => viewMember(`web${n}`, { port: "80" }));
  const entryWith = (names: string) => ({
    use: "servers-file",
    file,
    where: { "name!": names },
  });
  await using plugin = await PluginBench.start(entryWith("web2,web3"), [web1!]);
  await plugin.inStep();
  const before = Deno.readTextFileSync(file);
  plugin.set([web1!, web2!]);
  assert.match(await plugin.failure(), /write 'name!=web2\|web3'/);
  assert.equal(Deno.readTextFileSync(file), before);
  await plugin.change(entryWith("web2|web3"));
  await plugin.inStep();
});

Deno.test("ExclusionCheck accepts values that have commas", async () => {
  /** Whether it stops for the last of these clusters, each given by the values of its members. */
  const stops = async (expression: string, ...clusters: string[][]) => {
    let zones: string[] = [];
    const check = new ExclusionCheck(
      selectionOf(conditionsFrom([["zone!", expression]])),
      () => zones.map((zone, i) => viewMember(`n${i}`, { zone })),
    );
    let error: Error | undefined;
    for (zones of clusters) error = await check.errorAt(zones.join(" "));
    return error !== undefined;
  };
  assert.ok(await stops("a,b", ["a"]));
  assert.ok(!await stops("a,b", ["c"]));
  assert.ok(!await stops("a,b", ["a", "a,b"]));
  assert.ok(!await stops("a,b", ["a", "a,b"], ["a"]), "that member has gone");
  assert.ok(!await stops("a,b", ["a", "b,c"]));
  assert.ok(!await stops("a[,]b", ["a"]));
  assert.ok(await stops("db*", ["db1"]));
  assert.ok(!await stops(".*,canary", ["web"]));
  assert.ok(!await stops("db[0-9]*", ["db1-replica"]));
});

Deno.test("ExclusionCheck ignores members that other conditions leave out", async () => {
  const check = new ExclusionCheck(
    selectionOf(conditionsFrom([["role", "web"], ["name!", "db*"]])),
    () => [viewMember("web1", { role: "web" }), viewMember("db1", {})],
  );
  assert.equal(await check.errorAt("1"), undefined);
});
