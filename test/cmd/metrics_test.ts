/** `serf metrics`: both formats, and agents without this command. */

import assert from "node:assert/strict";
import { encodeRpcResponse } from "../../lib/rpc/records.ts";
import type { RpcMetricsReport } from "../../lib/rpc/protocol.ts";
import { goTime } from "../../lib/agent/metrics_text.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

const START_MS = Date.UTC(2026, 10, 20, 13, 0, 40);
const VALUES = {
  count: 2,
  sum: 300,
  min: 100,
  max: 200,
  deviation: 70.5,
  last: 200,
  lastMs: START_MS + 1_250.5,
};

const SINGLE = { count: 1, sum: 0.5, min: 0.5, max: 0.5, deviation: 0 };

const REPORT: RpcMetricsReport = {
  startedMs: START_MS - 500,
  intervals: [{
    startMs: START_MS,
    metrics: [
      { ...VALUES, kind: "gauge", name: "goroutines" },
      { ...VALUES, kind: "counter", name: "udp.sent" },
      { ...VALUES, kind: "sample", name: "probeNode", ...SINGLE },
    ],
  }],
};

function metrics(metricsReport: RpcMetricsReport, ...flags: string[]) {
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const agent = new FakeTarget({ metricsReport });
  return serf(["metrics", ...flags], { agent, terminal });
}

Deno.test("serf metrics prints the last minute as a dump does", async () => {
  const { code, stdout, stderr } = await metrics(REPORT);
  const start = goTime(new Date(START_MS));
  const last = `LastUpdated: ${goTime(new Date(START_MS + 1_250))} ` +
    "m=+1.750500000";
  assert.deepEqual(stdout.split("\n"), [
    `[${start}][G] 'goroutines': 200.000`,
    `[${start}][C] 'udp.sent': Count: 2 Min: 100.000 Mean: 150.000 ` +
    `Max: 200.000 Stddev: 70.500 Sum: 300.000 ${last}`,
    `[${start}][S] 'probeNode': Count: 1 Sum: 0.500 ${last}`,
    "",
  ]);
  assert.deepEqual([code, stderr], [0, ""]);
});

Deno.test("serf metrics -format=json prints one document", async () => {
  const { code, stdout } = await metrics(REPORT, "-format=json");
  assert.equal(code, 0);
  const last_updated = "2026-11-20T13:00:41.250Z";
  assert.deepEqual(JSON.parse(stdout), {
    started: "2026-11-20T13:00:39.500Z",
    intervals: [{
      start: "2026-11-20T13:00:40.000Z",
      gauges: [{ name: "goroutines", value: 200 }],
      counters: [{
        name: "udp.sent",
        count: 2,
        sum: 300,
        min: 100,
        max: 200,
        mean: 150,
        stddev: 70.5,
        last_updated,
      }],
      samples: [{
        name: "probeNode",
        count: 1,
        sum: 0.5,
        min: 0.5,
        max: 0.5,
        mean: 0.5,
        stddev: 0,
        last_updated,
      }],
    }],
  });
});

Deno.test("serf metrics explains why a new agent shows nothing", async () => {
  assert.deepEqual(await metrics({ startedMs: 0, intervals: [] }), {
    code: 0,
    stdout: "",
    stderr: "No interval of ten seconds is over yet.\n",
  });
});

Deno.test("commands say that HashiCorp's agents lack them", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const agent = { rpcAddress: `127.0.0.1:${listener.addr.port}` };
  const answer = async () => {
    using conn = await listener.accept();
    for (const [i, error] of ["", "Unsupported command"].entries()) {
      await conn.read(new Uint8Array(1_000));
      await conn.write(encodeRpcResponse(BigInt(i + 1), { error }));
    }
  };
  const said = async (...args: string[]) => {
    const [{ code, stdout, stderr }] = await Promise.all([
      serf(args, { agent }),
      answer(),
    ]);
    assert.equal(code, 1);
    return args.join(" ") === "metrics" ? stderr : stdout;
  };
  const error = "Error querying agent: Unsupported command: this agent does " +
    "not have the command 'metrics'; HashiCorp's print their metrics on SIGUSR1";
  assert.equal(await said("metrics"), `${error}\n`);
  assert.deepEqual(JSON.parse(await said("metrics", "-format=json")), {
    error,
  });
  assert.equal(
    await said("why", "n1"),
    "Error explaining: Unsupported command: HashiCorp's agents and earlier releases lack it. " +
      "Upgrade this agent, or run the command on a machine whose agent has this release\n",
  );
});
