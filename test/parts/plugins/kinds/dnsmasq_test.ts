import assert from "node:assert/strict";
import { askDns } from "../../../../demo/ask_dns.ts";
import { startDnsmasq } from "../../../../demo/dnsmasq/server.ts";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { lacks } from "../../../tools/programs.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";

const at = (last: number) => ({ ip: `10.0.0.${last}` });

Deno.test("dnsmasq answers with the present members, also after its restart", {
  ignore: lacks("dnsmasq", "dig"),
}, async () => {
  await using stage = new DemoSandbox();
  const server = startDnsmasq(stage);
  const answers = (words: string, wanted: string) =>
    until(
      `${words}: ${wanted}`,
      async () => await askDns(server.port, words) === wanted,
    );
  await using plugin = await PluginBench.start({
    use: "dnsmasq",
    ...server.options,
    domain: "serf.example",
    shared_name: "web",
  }, [viewMember("n1", {}, at(1)), viewMember("n2", {}, { ip: "fd00::2" })]);
  await answers("n1", "10.0.0.1");
  await answers("n2.serf.example AAAA", "fd00::2");

  plugin.set([viewMember("n1", {}, at(7)), viewMember("n3", {}, at(3))]);
  await answers("n3", "10.0.0.3");
  assert.equal(await askDns(server.port, "n1"), "10.0.0.7");
  assert.equal(await askDns(server.port, "n2 AAAA"), "");
  assert.equal(
    await askDns(server.port, "web.serf.example"),
    "10.0.0.3 10.0.0.7",
  );

  await plugin.verified();

  await stage.stop(server.process);
  plugin.set([viewMember("n4", {}, at(4))]);
  await until("the look", () => !!plugin.status.warnings?.length);
  assert.match(`${plugin.status.warnings}`, /^No dnsmasq answers at 127/);
  assert.equal(plugin.status.verified, false);
  startDnsmasq(stage, server.port);
  await answers("n4", "10.0.0.4");
  assert.equal(await askDns(server.port, "n1"), "");
});

Deno.test("dnsmasq gets SIGHUP if it does not follow the file", {
  ignore: lacks("dnsmasq", "dig"),
}, async () => {
  await using stage = new DemoSandbox();
  const port = stage.takePort();
  const { options } = startDnsmasq(stage, port, "addn-hosts");
  await using plugin = await PluginBench.start(
    { use: "dnsmasq", ...options, shared_name: "web" },
    [viewMember("n1", {}, at(1)), viewMember("n2", {}, at(2))],
  );
  await plugin.verified();
  assert.equal(await askDns(port, "web"), "10.0.0.1 10.0.0.2");
  plugin.set([viewMember("n1", {}, at(1))]);
  await plugin.verified();
  assert.equal(await askDns(port, "web"), "10.0.0.1");
  assert.equal(await askDns(port, "n2"), "");
});

Deno.test("dnsmasq: an address that somebody else gives to a name is told", {
  ignore: lacks("dnsmasq"),
}, async () => {
  await using stage = new DemoSandbox();
  const { options } = startDnsmasq(stage);
  stage.write("hosts/by_hand", "10.0.0.9 n1\n");
  await using plugin = await PluginBench.start(
    { use: "dnsmasq", ...options },
    [viewMember("n1", {}, at(1))],
  );
  assert.equal(
    await plugin.failure(),
    "dnsmasq also answers 10.0.0.9 for n1, which is no member's address",
  );
});
