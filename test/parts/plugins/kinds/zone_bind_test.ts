/** The plug-in for zone files against a real BIND. */

import assert from "node:assert/strict";
import { askDns } from "../../../../demo/ask_dns.ts";
import { prepareBind } from "../../../../demo/bind/server.ts";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import {
  recordsOf,
  renderZone,
  type ZonePluginOptions,
} from "../../../../lib/parts/plugins/kinds/zone.ts";
import { manyMembers } from "../../../tools/dns/answers.ts";
import { lacks } from "../../../tools/programs.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { run } from "../../../tools/run.ts";
import { until } from "../../../tools/until.ts";

const ZONE: ZonePluginOptions = {
  zone: "serf.example",
  shared_name: "web",
  name_servers: ["ns.example.com"],
  ttl: 5_000,
};
const at = (last: number) => ({ ip: `10.0.0.${last}` });

Deno.test(
  "zone: BIND answers with the present members, and heals after trouble",
  { ignore: lacks("named", "rndc", "dig") },
  async () => {
    await using stage = new DemoSandbox();
    const bind = prepareBind(stage, ZONE.zone);
    const { port, options } = bind;
    const process = bind.start();
    const web = { port: "8080" };
    await using plugin = await PluginBench.start({
      use: "zone",
      zone: ZONE.zone,
      ...options,
      shared_name: ZONE.shared_name,
    }, [viewMember("n1", web, at(1)), viewMember("n2", {}, { ip: "fd00::2" })]);
    await plugin.verified();
    assert.equal(await askDns(port, "n1.serf.example"), "10.0.0.1");
    assert.equal(await askDns(port, "n2.serf.example AAAA"), "fd00::2");

    plugin.set([
      viewMember("n1", { ...web, weight: "3" }, at(7)),
      viewMember("n3", { ...web, backup: "yes" }, at(3)),
      viewMember("n4", { ...web, drain: "yes" }, at(4)),
      viewMember("n6", { ...web, check: "critical:http" }, at(6)),
    ]);
    await plugin.inStep();
    assert.equal(await askDns(port, "n2.serf.example AAAA"), "");
    assert.equal(await askDns(port, "n4.serf.example"), "10.0.0.4");
    assert.equal(await askDns(port, "web.serf.example"), "10.0.0.7");
    assert.equal(
      await askDns(port, "_web._tcp.serf.example SRV"),
      "0 3 8080 n1.serf.example. 1 1 8080 n3.serf.example.",
    );

    await stage.stop(process);
    plugin.set([viewMember("n5", {}, at(5))]);
    assert.match(await plugin.failure(), /rndc: .*connection refused/);
    bind.start();
    await plugin.inStep();
    assert.equal(await askDns(port, "n5.serf.example"), "10.0.0.5");
    assert.equal(await askDns(port, "n1.serf.example"), "");
  },
);

Deno.test("zone: BIND gets as many records of a name as it takes", {
  ignore: lacks("named", "rndc", "dig"),
}, async () => {
  await using stage = new DemoSandbox();
  const { port, options, start } = prepareBind(stage, ZONE.zone);
  start();
  const members = (count: number) =>
    Array.from({ length: count }, (_, i) => viewMember(`n${i}`, {}, at(i)));
  await using plugin = await PluginBench.start(
    { use: "zone", zone: ZONE.zone, shared_name: "web", ...options },
    members(100),
  );
  await plugin.verified();
  plugin.set(members(103));
  assert.match(await plugin.failure(), /^BIND has not loaded /);
  // The old file is back, in case that BIND is restarted now.
  await plugin.verified();
  assert.equal(await askDns(port, "n102.serf.example"), "10.0.0.102");
  const shared = await askDns(port, "web.serf.example");
  assert.equal(shared.split(" ").length, 100);
  assert.match(
    `${plugin.status.warnings}`,
    /^web has 100 of 103 members: .* max-records-per-type/,
  );
});

Deno.test("zone: a first zone with too many records of a name is loaded too", {
  ignore: lacks("named", "rndc", "dig"),
}, async () => {
  await using stage = new DemoSandbox();
  const { port, options, start } = prepareBind(stage, ZONE.zone);
  start();
  const runAgent = async (): Promise<string> => {
    await using plugin = await PluginBench.start(
      { use: "zone", zone: ZONE.zone, shared_name: "web", ...options },
      Array.from({ length: 110 }, (_, i) => viewMember(`n${i}`, {}, at(i))),
    );
    await plugin.verified();
    return `${plugin.status.warnings}`;
  };
  const advice = await runAgent();
  assert.equal(await askDns(port, "n109.serf.example"), "10.0.0.109");
  assert.match(advice, /^web has 100 of 110 members/);

  const config = Deno.readTextFileSync(`${stage.folder}/named.conf`);
  stage.write(
    "named.conf",
    config.replace("primary;", "$& max-records-per-type 0;"),
  );
  if (advice.includes("rndc reconfig")) {
    await run([...options.rndc, "reconfig"]);
  }
  assert.equal(await runAgent(), "");
  const shared = await askDns(port, "web.serf.example");
  assert.equal(shared.split(" ").length, 110);
});

Deno.test("zone: a zone in several views is loaded when they are named", {
  ignore: lacks("named", "rndc", "dig"),
}, async () => {
  await using stage = new DemoSandbox();
  const views = ["inside", "outside"];
  const { port, options, start } = prepareBind(stage, ZONE.zone, views);
  start();
  const entry = { use: "zone", zone: ZONE.zone, ...options };
  {
    await using plugin = await PluginBench.start(entry, [viewMember("a")]);
    await until(
      "the reason",
      () => /Set "views" to those/.test(plugin.status.error?.text ?? ""),
    );
  }
  await using plugin = await PluginBench.start(
    { ...entry, views: ["inside"] },
    [viewMember("n1", {}, at(1))],
  );
  await plugin.verified();
  assert.equal(await askDns(port, "n1.serf.example"), "10.0.0.1");
});

Deno.test("BIND takes the zone of thousands of members", {
  ignore: lacks("named"),
}, async () => {
  const { records } = recordsOf(manyMembers(3_000), ZONE);
  const text = renderZone(ZONE, records, { current: "", nowSeconds: 1 });
  assert.equal(text.match(/^web\d+ A /gm)?.length, 3_000);
  await using stage = new DemoSandbox();
  const file = stage.write("zone", text);
  const { stdout } = await run(["named-checkzone", ZONE.zone, file]);
  assert.match(stdout, /OK\n$/);
});
