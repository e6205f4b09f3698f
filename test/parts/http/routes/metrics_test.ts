import assert from "node:assert/strict";
import { FakeTarget, viewMember } from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";
import { exampleText } from "./metrics_example.ts";

/** The values of the series whose names begin so. */
function seriesOf(text: string, name: string): string[] {
  return text.split("\n").filter((line) => line.startsWith(name));
}

Deno.test("prometheusText() names metrics as Prometheus wants it", () => {
  const text = exampleText();
  assert.deepEqual(seriesOf(text, "serf_member_join"), [
    "serf_member_join_total 0",
  ]);
  assert.deepEqual(seriesOf(text, "serf_memberlist_tcp_sent"), [
    "serf_memberlist_tcp_sent_bytes_total 0",
  ]);
  assert.match(text, /^# TYPE serf_member_join_total counter$/m);
  assert.match(text, /^# TYPE serf_runtime_loop_delay_seconds summary$/m);
  assert.doesNotMatch(text, /events_other|_bytes_bytes/);
  assert.deepEqual(seriesOf(text, "serf_members"), [
    'serf_members{status="alive"} 3',
    'serf_members{status="leaving"} 0',
    'serf_members{status="left"} 0',
    'serf_members{status="failed"} 0',
  ]);
});

Deno.test("prometheusText() gives times in seconds", () => {
  const text = exampleText();
  assert.deepEqual(seriesOf(text, "serf_runtime_loop_delay"), [
    "serf_runtime_loop_delay_seconds_sum 1.5",
    "serf_runtime_loop_delay_seconds_count 1",
  ]);
  assert.deepEqual(seriesOf(text, "serf_agent_invoke"), [
    'serf_agent_invoke_seconds_sum{script="/opt/run it"} 0.25',
    'serf_agent_invoke_seconds_count{script="/opt/run it"} 1',
  ]);
});

Deno.test("prometheusText() counts each event once, whatever its name", () => {
  assert.deepEqual(seriesOf(exampleText(), "serf_events_total"), [
    // The event without a name, and the one whose name is too long.
    "serf_events_total 2",
    'serf_events_total{name="deploy"} 2',
    'serf_events_total{name="\\"}\\n1 \\\\"} 1',
  ]);
});

Deno.test("/metrics has the metrics of the agent", async () => {
  await using port = await servePort(new FakeTarget({}));
  const answer = await fetch(`${port.url}/metrics`);
  assert.equal(
    answer.headers.get("Content-Type"),
    "text/plain; version=0.0.4; charset=utf-8",
  );
  const text = await answer.text();
  assert.match(text, /^serf_agent_http_request_total 1$/m);
  assert.match(text, /^serf_build_info\{version="[^"]+"\} 1$/m);
});

Deno.test("the severity of a role is 2 if it is down, 1 if it is degraded, and otherwise 0", async () => {
  const check = "critical:http";
  const views = new FakeViews([
    viewMember("a", { role: "down", check }),
    viewMember("b", { role: "degraded", check }),
    viewMember("c", { role: "degraded" }),
    viewMember("d", { role: "drained", drain: "yes" }),
    viewMember("e", { role: "healthy" }),
  ]);
  await using port = await servePort(new FakeTarget({ views }));
  const text = await (await fetch(`${port.url}/metrics`)).text();
  assert.deepEqual(seriesOf(text, "serf_role_severity"), [
    'serf_role_severity{role="down"} 2',
    'serf_role_severity{role="degraded"} 1',
    'serf_role_severity{role="drained"} 0',
    'serf_role_severity{role="healthy"} 0',
  ]);
});
