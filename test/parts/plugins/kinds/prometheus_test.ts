import assert from "node:assert/strict";
import { Prometheus } from "../../../../demo/prometheus/server.ts";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { lacks } from "../../../tools/programs.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";

Deno.test(
  "prometheus: a failed member is down, and one that left is forgotten",
  { ignore: lacks("prometheus") },
  async () => {
    await using stage = new DemoSandbox();
    const prometheus = new Prometheus(stage);
    await using service = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response("answers 1\n"),
    );
    const follows = (wanted: Record<string, string>) =>
      until(`${JSON.stringify(wanted)}`, async () => {
        try {
          const up = `${await prometheus.instances("up == 1")}`;
          const down = `${await prometheus.instances("up == 0")}`;
          return up === wanted.up && down === wanted.down;
        } catch {
          return false; // It is still starting.
        }
      });
    const local = { ip: "127.0.0.1" };
    const up = { "port.metrics": `${service.addr.port}` };
    const down = { "port.metrics": `${stage.takePort()}` };
    await using plugin = await PluginBench.start({
      use: "prometheus",
      file: prometheus.file,
      url: prometheus.url,
      port: "metrics",
    }, [
      viewMember("n1", up, local),
      viewMember("n2", up, local),
      viewMember("without port", {}, local),
    ]);
    await follows({ up: "n1,n2", down: "" });
    plugin.set([
      viewMember("n1", up, local),
      viewMember("n2", up, { ...local, status: "left" }),
      viewMember("n3", down, { ...local, status: "failed" }),
    ]);
    await follows({ up: "n1", down: "n3" });
    await plugin.verified();
  },
);

Deno.test("prometheus: a file that it does not read is told", {
  ignore: lacks("prometheus"),
}, async () => {
  await using stage = new DemoSandbox();
  const { url } = new Prometheus(stage);
  await until("Prometheus", async () => {
    const answer = await fetch(`${url}/-/ready`).catch(() => undefined);
    await answer?.body?.cancel();
    return answer?.ok === true;
  });
  const file = `${stage.folder}/other.json`;
  await using plugin = await PluginBench.start({
    use: "prometheus",
    file,
    url,
  });
  assert.match(await plugin.failure(), /^Prometheus does not read .*other/);
});

Deno.test("prometheus does not write over targets of somebody else", async () => {
  await using stage = new DemoSandbox();
  const targets = '[{"targets":["10.0.0.9:9100"]}]';
  const file = stage.write("by_hand.json", targets);
  await using plugin = await PluginBench.start({ use: "prometheus", file });
  assert.match(await plugin.failure(), /has targets that Serf did not write/);
  assert.equal(Deno.readTextFileSync(file), targets);
});

Deno.test("prometheus refuses a file that would not be read", async () => {
  await assert.rejects(
    PluginBench.start({ use: "prometheus", file: "/tmp/members.txt" }),
    /must end in "\.json"/,
  );
});
