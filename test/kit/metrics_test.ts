import assert from "node:assert/strict";
import {
  FAMILY_NAME_LENGTH_MAX,
  FAMILY_NAMES_MAX,
} from "../../lib/kit/metrics.ts";
import {
  counter,
  family,
  gauge,
  type Metric,
  Metrics,
  MetricSet,
  sample,
} from "../../lib/kit/metrics.ts";

const SET = new MetricSet({
  joins: counter("test.joins", "Members that joined"),
  score: gauge("test.score", "How ill"),
  rtt: sample("test.rtt", "Round trips", { unit: "ms" }),
  events: family("test.events", "Events"),
  alive: gauge("test.nodes", "Alive", { labels: { state: "alive" } }),
  dead: gauge("test.nodes", "Dead", { labels: { state: "dead" } }),
});

/** `name=value`, or `name=count/sum` of a sample, of what is not zero. */
function runScenario(metrics: Metrics): string[] {
  return metrics.read().flatMap((reading) => {
    const { name, labels } = reading.metric;
    const full = labels === undefined ? name : `${name}{${labels.state}}`;
    if ("value" in reading) {
      return reading.value === 0 ? [] : [`${full}=${reading.value}`];
    }
    const { count, sum } = reading.summary;
    return count === 0 ? [] : [`${full}=${count}/${sum}`];
  });
}

/** Listens, and keeps `name=value` of all it hears. */
function listen(metrics: Metrics): { heard: string[]; stop: () => void } {
  const heard: string[] = [];
  const listener = ({ name }: Metric, value: number) => {
    heard.push(`${name}=${value}`);
  };
  return { heard, stop: metrics.subscribe(listener) };
}

Deno.test("Metrics.counter(), gauge() and sample() find fixed metrics and create others", () => {
  const metrics = new Metrics();
  const set = metrics.of(SET);
  assert.equal(metrics.counter("test.joins"), set.joins);
  assert.equal(metrics.gauge("test.score"), set.score);
  assert.equal(metrics.sample("test.rtt"), set.rtt);
  assert.equal(metrics.counter("test.events"), set.events.total);
  const accepts = metrics.counter("agent.ipc.accept");
  assert.equal(metrics.counter("agent.ipc.accept"), accepts);
  accepts.add();
  assert.deepEqual(runScenario(metrics), ["agent.ipc.accept=1"]);
  // Labels tell them apart, so that a name alone means neither.
  assert.notEqual(metrics.gauge("test.nodes"), set.alive);
  for (const name of ["test.joins", "agent.ipc.accept"]) {
    assert.throws(() => metrics.gauge(name), /is a gauge/);
    assert.throws(() => metrics.sample(name), /is a sample/);
  }
  assert.throws(() => metrics.counter("test.rtt"), /is a counter/);
});

Deno.test("CounterFamily keeps a limited number of names", () => {
  const metrics = new Metrics();
  const { heard } = listen(metrics);
  const { events } = metrics.of(SET);
  for (let i = 0; i < 10_000; i++) events.add(`event-${i}`);
  // A name that is known goes on being counted by itself.
  events.add("event-0");
  const parts = [...events.parts()];
  assert.equal(parts.length, FAMILY_NAMES_MAX + 1);
  assert.equal(parts[0]?.value, 2);
  assert.equal(parts.at(-1)?.metric.name, "test.events_other");
  assert.equal(parts.at(-1)?.value, 10_000 - FAMILY_NAMES_MAX);
  assert.equal(events.total.value, 10_001);
  let sum = 0;
  for (const { value } of parts) sum += value;
  assert.equal(sum, events.total.value);
  assert.ok(heard.includes("test.events.event-255=1"));
  assert.ok(!heard.includes("test.events.event-256=1"));
  assert.ok(heard.includes("test.events_other=1"));
});

Deno.test("CounterFamily keeps no very long names", () => {
  const { events } = new Metrics().of(SET);
  events.add("x".repeat(FAMILY_NAME_LENGTH_MAX));
  events.add("x".repeat(FAMILY_NAME_LENGTH_MAX + 1));
  const names = [...events.parts()].map(({ metric }) => metric.name);
  assert.equal(names[0]?.length, "test.events.".length + 128);
  assert.deepEqual(names.slice(1), ["test.events_other"]);
});

Deno.test("Metrics.subscribe() reports every change until unsubscribed", () => {
  const metrics = new Metrics();
  const set = metrics.of(SET);
  set.joins.add();
  const first = listen(metrics);
  set.joins.add(2);
  set.score.set(1);
  set.rtt.record(0.5);
  set.events.add("deploy");
  metrics.counter("agent.ipc.accept").add();
  const second = listen(metrics);
  set.alive.set(3);
  first.stop();
  first.stop();
  set.score.set(0);
  second.stop();
  set.joins.add();
  assert.deepEqual(first.heard, [
    "test.joins=2",
    "test.score=1",
    "test.rtt=0.5",
    "test.events=1",
    "test.events.deploy=1",
    "agent.ipc.accept=1",
    "test.nodes=3",
  ]);
  assert.deepEqual(second.heard, ["test.nodes=3", "test.score=0"]);
  assert.equal(set.joins.value, 4);
});
