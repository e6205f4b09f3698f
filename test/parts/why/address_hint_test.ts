/** `why` and `doctor` name an announced address that cannot work: whole agents in virtual time. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";

const HINT =
  /web announces the loopback address 127\.0\.1\.1, which only its own machine can reach/;

/** The output of a command, without its line breaks. */
async function said(member: VirtualMember, ...args: string[]): Promise<string> {
  return (await member.serf(...args)).stdout.replaceAll(/\s+/g, " ");
}

async function isListed(at: VirtualMember, status: string): Promise<boolean> {
  return (await said(at, "members", "-name=web")).includes(status);
}

testVirtual(
  "a member that announces a loopback address is named",
  async (cluster) => {
    const [lb, web] = await cluster.start(["lb", "web"]);
    await web.stop("SIGINT");
    await web.restart({ advertise: "127.0.1.1" });
    await cluster.until("web fails", () => isListed(lb, "failed"));
    assert.match(await said(lb, "why", "web"), HINT);
    assert.match(await said(lb, "doctor"), HINT);

    // The advice works.
    await web.restart({ advertise: web.machine.ip });
    await cluster.until("web is back", () => isListed(lb, "alive"));
    assert.doesNotMatch(await said(lb, "why", "web"), /loopback/);
  },
);

testVirtual(
  "a finding about several members has the hint once",
  async (cluster) => {
    const [lb, ...others] = await cluster.start(["lb", "a", "b", "c"]);
    for (const [i, member] of others.entries()) {
      await member.stop("SIGINT");
      await member.restart({
        advertise: `127.0.1.${i + 1}`,
        start_join: [lb.machine.ip],
      });
    }
    await cluster.pause(60_000);
    const { stdout } = await lb.serf("doctor");
    assert.match(stdout, /announces the loopback/);
    assert.doesNotMatch(
      stdout,
      /announces the loopback.*announces the loopback/,
    );
  },
);

testVirtual(
  "a crash at an ordinary address gets no such hint",
  async (cluster) => {
    const [lb, web] = await cluster.start(["lb", "web"]);
    await web.stop("SIGKILL");
    await cluster.until("web fails", () => isListed(lb, "failed"));
    assert.doesNotMatch(await said(lb, "why", "web"), /loopback/);
    assert.doesNotMatch(await said(lb, "doctor"), /loopback/);
  },
);

testVirtual(
  "members that share an address are named first",
  async (cluster) => {
    const [lb, web] = await cluster.start(["lb", "web"]);
    await web.stop("SIGINT");
    await web.restart({ advertise: lb.machine.ip });
    await cluster.until("web is back", () => isListed(lb, "alive"));
    const shared = "Most likely: lb, web share the address .* set `bind`";
    assert.match(await said(lb, "why", "web"), new RegExp(`^${shared}`));
    assert.match(await said(lb, "doctor"), new RegExp(`FAIL udp ${shared}`));

    await web.stop("SIGINT");
    await web.restart({ advertise: web.machine.ip });
    await cluster.pause(60_000);
    assert.ok(await isListed(lb, "alive"));
    assert.doesNotMatch(await said(lb, "why", "web"), /share the address/);
    assert.doesNotMatch(await said(lb, "doctor"), /share the address/);
  },
);
