import assert from "node:assert/strict";
import { MetricNames } from "../../../lib/parts/telemetry/metric_name.ts";
import type { Metric, MetricKind } from "../../../lib/kit/metrics.ts";

function metric(
  kind: MetricKind,
  name: string,
  labels?: Record<string, string>,
): Metric {
  return { kind, name, unit: "", meaning: "", ...(labels && { labels }) };
}

Deno.test("MetricNames.line() formats lines like HashiCorp's Serf", () => {
  const names = new MetricNames("h1");
  // As recorded; see test/vectors/metrics.json.
  const instances = "memberlist.node.instances";
  const lines: readonly (readonly [Metric, number, string])[] = [
    [metric("counter", "serf.member.join"), 1, "serf.member.join:1.000000|c"],
    [metric("sample", "memberlist.probe"), 0.5, "memberlist.probe:0.500000|ms"],
    [metric("gauge", "runtime.n"), 25, "h1.runtime.n:25.000000|g"],
    [
      metric("gauge", instances, { node_state: "alive" }),
      ...[3, `h1.${instances}.alive:3.000000|g`] as const,
    ],
    [metric("counter", "serf.a:b cé"), 1, "serf.a_b_cé:1.000000|c"],
  ];
  for (const [of, value, line] of lines) {
    // The second time from memory.
    for (let time = 0; time < 2; time++) {
      assert.equal(names.line(of, value), `serf-agent.${line}\n`);
    }
  }
});

Deno.test("MetricNames.of() has the machine's name only if metrics are sent", () => {
  const gauge = metric("gauge", "memberlist.health.score");
  assert.equal(
    new MetricNames().of(gauge),
    "serf-agent.memberlist.health.score",
  );
  assert.equal(
    new MetricNames("h1").of(gauge),
    "serf-agent.h1.memberlist.health.score",
  );
  // The dump keeps colons, as the upstream dump does.
  const event = metric("counter", "serf.events.a:b c");
  assert.equal(new MetricNames("h1").of(event), "serf-agent.serf.events.a:b_c");
});

Deno.test("MetricNames.line() lets no event name forge a line", () => {
  const names = new MetricNames();
  const forged = "x:1|c\nserf-agent.serf.member.failed:99|c\r\u2028|@0.1|#tag";
  const line = names.line(metric("counter", `serf.events.${forged}`), 1);
  assert.equal(
    line,
    "serf-agent.serf.events." +
      "x_1_c_serf-agent.serf.member.failed_99_c____0.1__tag:1.000000|c\n",
  );
  const shown = names.of(metric("counter", `serf.events.a\nb\u0000\u0085c`));
  assert.equal(shown, "serf-agent.serf.events.a_b__c");
});
