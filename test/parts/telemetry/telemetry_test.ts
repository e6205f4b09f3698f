/** `metric_names_test.ts` compares the names with those of HashiCorp's Serf. */

import assert from "node:assert/strict";
import { Telemetry } from "../../../lib/parts/telemetry/telemetry.ts";
import {
  counter,
  gauge,
  Metrics,
  MetricSet,
} from "../../../lib/kit/metrics.ts";
import { utf8Text } from "../../../lib/kit/bytes.ts";

const SET = new MetricSet({
  joins: counter("test.joins", "Joins"),
  alive: gauge("test.alive", "Alive"),
});

Deno.test("Telemetry repeats unchanged gauges", async () => {
  const statsd = Deno.listenDatagram({
    transport: "udp" as const,
    hostname: "127.0.0.1",
    port: 0,
  });
  const metrics = new Metrics();
  await using _telemetry = new Telemetry({
    metrics,
    statsiteAddr: "",
    hostname: () => "h1",
    log() {},
    statsdAddr: `127.0.0.1:${(statsd.addr as Deno.NetAddr).port}`,
    gaugesIntervalMs: 5,
  });
  metrics.of(SET).alive.set(3);
  metrics.of(SET).joins.add();
  const line = "serf-agent.h1.test.alive:3.000000|g\n";
  let heard = "";
  while (heard.split(line).length <= 3) {
    heard += utf8Text((await statsd.receive())[0]);
  }
  statsd.close();
  assert.equal(heard.split("joins").length, 2);
});
