/**
 * `serf doctor` finds an agent without free descriptors, and one that loses packets.
 *
 * An agent that has given up its permissions reads both from the system, so this needs the
 * real program.
 */

import assert from "node:assert/strict";
import type { Check, DoctorReport } from "../../lib/parts/why/check.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";

async function checkOf(agent: Agent, wanted: string): Promise<Check> {
  const { stdout } = await agent.command("ours", "doctor", [
    "-all",
    "-format=json",
  ]);
  const { checks } = JSON.parse(stdout) as DoctorReport;
  const found = checks.find(({ name }) => name === wanted);
  assert.ok(found !== undefined, stdout);
  return found;
}

/** Packets that the system has dropped at a port of IPv4, because nothing read them. */
function droppedAt(port: number): number {
  const at = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const row = Deno.readTextFileSync("/proc/net/udp").split("\n")
    .map((line) => line.trim().split(/\s+/))
    .find(([, local]) => local?.endsWith(at));
  return Number(row?.at(-1));
}

testCluster(
  "serf doctor finds a lack of descriptors, and lost packets",
  async (cluster) => {
    const agent = await cluster.start({ kind: "ours", name: "a" });
    const descriptors = await checkOf(agent, "descriptors");
    assert.equal(descriptors.level, "ok");
    assert.match(descriptors.text, /^\d+ of \d+ file descriptors are in use$/);
    assert.equal((await checkOf(agent, "buffer")).level, "ok");

    const { success } = await new Deno.Command("prlimit", {
      args: ["--pid", `${agent.process.pid}`, "--nofile=64:"],
    }).output();
    assert.ok(success);
    const scarce = await checkOf(agent, "descriptors");
    assert.equal(scarce.level, "warn");
    assert.match(scarce.text, /^\d+ of 64 file/);

    const { host: hostname, port } = agent.gossip;
    const at = { transport: "udp", hostname, port: 0 } as const;
    const sender = Deno.listenDatagram(at);
    agent.signal("SIGSTOP");
    await cluster.eventually("packets are dropped", async () => {
      for (let i = 0; i < 1_000; i++) {
        await sender.send(Uint8Array.of(0), { ...at, port });
      }
      return droppedAt(port) > 0;
    });
    sender.close();
    agent.signal("SIGCONT");
    await cluster.eventually("the doctor sees it", async () => {
      const buffer = await checkOf(agent, "buffer");
      return buffer.level === "warn" || buffer;
    });
    // The agent itself counts them about once a second.
    await cluster.eventually("the agent says so, too", async () => {
      const { text } = await checkOf(agent, "others");
      return /a (is healthy; it|lost packets)/.test(text) || text;
    });
  },
  { ignore: Deno.build.os !== "linux", needs: ["prlimit"] },
);
