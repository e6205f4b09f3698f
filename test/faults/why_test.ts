/**
 * Faults of a real network, each named by `serf why` and found by `serf doctor`. Each step
 * waits until the fault has had its effect, which is when an operator would ask. Other
 * incidents are simulated: `test/cmd/operations_test.ts`.
 */

import assert from "node:assert/strict";
import { randomKey } from "../tools/e2e/harness.ts";
import type { DoctorReport } from "../../lib/parts/why/check.ts";
import type { WhyReport } from "../../lib/parts/why/report.ts";
import {
  type Host,
  type Lan,
  type Place,
  testLan,
} from "../tools/faults/lan.ts";

/** Suspicions take up to 24 s, and five members are probed in turn. */
const DEADLINE_MS = 150_000;

const FOUR: readonly Place[] = [
  { kind: "ours", name: "a1" },
  { kind: "ours", name: "a2" },
  { kind: "ours", name: "a3" },
  { kind: "hashicorp", name: "b1" },
];

async function why(lan: Lan, caller: Host, name: string): Promise<WhyReport> {
  const line = ["why", "-all", "-format=json", name];
  const { code, text } = await lan.command(caller, "ours", line);
  assert.equal(code, 0, text);
  return JSON.parse(text);
}

/** The checks of an agent that have failed. */
async function problems(lan: Lan, host: Host): Promise<string[]> {
  const { stdout } = await lan.command(host, "ours", [
    "doctor",
    "-format=json",
  ]);
  const { checks } = JSON.parse(stdout) as DoctorReport;
  return checks.filter(({ level }) => level !== "ok").map(({ name }) => name);
}

testLan("serf why names real faults", FOUR, async (lan, step) => {
  const [a1, a2, a3, b1] = lan.hosts as [Host, Host, Host, Host];
  const named = async (cause: string, name = a3.name) => {
    await lan.untilTrue(`${cause} is named`, async () => {
      const report = await why(lan, a1, name);
      // The machine of this test may have stopped it for some seconds, too.
      const isWell = cause === "healthy" && report.blamed.length === 0;
      return report.cause === cause || isWell || report;
    }, DEADLINE_MS);
    // What has just been wrong with others says nothing about a member that answers. On a
    // busy machine it may be right that somebody answers late, or not in time.
    const { cause: other, blamed, verdict } = await why(lan, a1, a2.name);
    assert.ok(
      blamed.length === 0 || ["slow", "lossy"].includes(other),
      verdict,
    );
  };
  const found = (check: string) =>
    lan.untilTrue(`doctor finds ${check}`, async () => {
      const names = await problems(lan, a1);
      return names.includes(check) || names;
    }, DEADLINE_MS);
  const allWell = () => lan.allSeeAll(DEADLINE_MS);

  await step("nothing is wrong, with HashiCorp's agent either", async () => {
    await named("healthy", b1.name);
    await named("healthy");
  });
  // First, because earlier trouble with the member would hide the pattern for a minute.
  await step("a link in one direction", async () => {
    using _ = lan.fault(a3, `block all to ${a1.ip}`);
    await named("oneWay");
    await found("udp");
  });
  await step("UDP filtered", async () => {
    using _ = lan.fault(a3, "block udp");
    await named("udpFiltered");
    await found("udp");
  });
  await step("TCP filtered", async () => {
    using _ = lan.fault(a3, "block tcp");
    await named("tcpFiltered");
    await found("tcp");
  });
  await step("an MTU of 1,280 bytes", async () => {
    a3.machine.ip("link set eth0 mtu 1280");
    await named("mtu");
    await found("packet-size");
    a3.machine.ip("link set eth0 mtu 1500");
  });
  await step("a stopped process, and one that goes on", async () => {
    await allWell();
    a3.signal("SIGSTOP");
    await lan.allSee([a1], a3, "failed", DEADLINE_MS);
    await named("hung");
    await found("members");
    a3.signal("SIGCONT");
    await named("paused");
  });
  await step("a start with another label, and with another key", async () => {
    await allWell();
    await a3.kill();
    await lan.allSee([a1], a3, "failed", DEADLINE_MS);
    const config = await Deno.makeTempFile({ suffix: ".json" });
    try {
      await Deno.writeTextFile(config, '{ "label": "other" }');
      a3.launch([`-config-file=${config}`, `-retry-join=${a1.ip}`]);
      await named("labelDiffers");
      await found("label");
    } finally {
      await Deno.remove(config);
    }
    await a3.kill();
    a3.launch([`-encrypt=${randomKey(32)}`, `-retry-join=${a1.ip}`]);
    await named("keyDiffers");
    await found("keys");
    await a3.kill();
  });
});
