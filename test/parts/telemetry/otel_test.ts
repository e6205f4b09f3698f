import assert from "node:assert/strict";
import { SerfProcess } from "../../tools/process.ts";
import { run } from "../../tools/run.ts";
import { FROM_SOURCE } from "../../tools/serf.ts";

/** A process with metrics, which ends when its exporter has sent them. */
const PROGRAM = `
import { counter, gauge, Metrics, MetricSet, sample } from "./lib/kit/metrics.ts";
import { exportMetrics } from "./lib/parts/telemetry/otel.ts";
const metrics = new Metrics();
metrics.of(new MetricSet({ failed: gauge("serf.members.failed", "Failed") }));
const end = exportMetrics(metrics, "web1");
const { joins, members, delay } = metrics.of(new MetricSet({
  joins: counter("serf.member.join", "Members that joined"),
  members: gauge("serf.members", "Members", { labels: { status: "alive" } }),
  delay: sample("runtime.loop_delay", "Delay", { unit: "ms" }),
}));
joins.add();
joins.add(2);
members.set(5);
delay.record(40);
metrics.counter("serf.events.deploy: größer").add();
metrics.sample("agent.invoke.notify ...").record(1);
end();
`;

Deno.test("an agent says that its runtime has no exporter", async () => {
  const args = ["agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
  await using agent = new SerfProcess(args, {
    program: FROM_SOURCE,
    // The second one keeps it off, as `deno compile` does.
    env: { OTEL_DENO: "true", OTEL_SDK_DISABLED: "true" },
  });
  await agent.says("[WARN] agent: OTEL_DENO has no effect: the runtime");
});

Deno.test("exportMetrics() hands all kinds of metrics to the exporter of the runtime", async () => {
  /** By name. */
  const received: Record<string, string> = {};
  await using collector = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      const body = await request.json();
      for (const { scopeMetrics } of body.resourceMetrics ?? []) {
        for (const { metrics } of scopeMetrics) {
          for (const metric of metrics) {
            received[metric.name] = JSON.stringify(metric);
          }
        }
      }
      return Response.json({});
    },
  );
  const program = [Deno.execPath(), "eval", "--no-check", PROGRAM];
  const { code, stderr } = await run(program, {
    env: {
      OTEL_DENO: "true",
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.addr.port}`,
    },
  });
  assert.equal(code, 0, stderr);
  const { "serf.members": members = "" } = received;
  assert.match(members, /"gauge":.*"asDouble":5\b/);
  assert.match(members, /"key":"status","value":\{"stringValue":"alive"/);
  assert.match(received["serf.member.join"] ?? "", /"sum":.*"asDouble":3\b/);
  const delay = received["runtime.loop_delay"] ?? "";
  assert.match(delay, /"unit":"ms".*"histogram":.*"sum":40\b/);
  assert.match(received["serf.members.failed"] ?? "", /"asDouble":0\b/);
  const event = received["serf.events.deploy__gr__er"] ?? "";
  assert.match(event, /"stringValue":"serf\.events\.deploy: gr%C3%B6%C3%9Fer"/);
  assert.match(received["agent.invoke.notify_..."] ?? "", /"histogram":/);
  for (const [name, metric] of Object.entries(received)) {
    // The runtime has metrics of its own.
    if (name.startsWith("v8js.")) continue;
    assert.match(metric, /"key":"node","value":\{"stringValue":"web1"/);
    assert.doesNotMatch(metric, /k3y/);
  }
});
