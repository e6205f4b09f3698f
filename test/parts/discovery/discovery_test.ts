/** Discovery when another program has its port. */

import assert from "node:assert/strict";
import dgram from "node:dgram";
import { discover } from "../../../lib/parts/discovery/discovery.ts";
import { until } from "../../tools/until.ts";
import { LOOPBACK_INTERFACE } from "../../tools/loopback.ts";

/** Stands for another program, at a free port. */
async function holder(
  reuseAddr: boolean,
): Promise<{ port: number; socket: dgram.Socket }> {
  const socket = dgram.createSocket({ type: "udp4", reuseAddr });
  await new Promise<void>((done) => socket.bind(0, () => done()));
  return { port: socket.address().port, socket };
}

async function linesWith(reuseAddr: boolean): Promise<string[]> {
  const { port, socket } = await holder(reuseAddr);
  const lines: string[] = [];
  const found: string[] = [];
  const service = {
    cluster: `t${crypto.randomUUID().slice(0, 8)}`,
    instance: "d1",
    hostName: "h0",
    ip: "127.0.0.1",
  };
  const options = {
    iface: LOOPBACK_INTERFACE,
    usesIpv4: true,
    usesIpv6: true,
    port,
    pollIntervalMs: 50,
    pollWaitMs: 50,
    log: (level: string, text: string) => lines.push(`[${level}] ${text}`),
    onRefused: () => {},
  };
  const one = await discover({
    ...options,
    service: { ...service, port: 1 },
    onFound: (address) => found.push(address),
  });
  const two = await discover({
    ...options,
    service: { ...service, instance: "d2", port: 2 },
    log: () => {},
    onFound: () => {},
  });
  try {
    // All sockets at a shared port receive the question.
    if (reuseAddr) {
      await until("it is found", () => found.includes("127.0.0.1:2"));
    }
    // On a slow machine they may have found each other over IPv6 by now.
    return lines.filter((line) =>
      /WARN|ERR/.test(line) && !line.includes("IPv6")
    );
  } finally {
    await one[Symbol.asyncDispose]();
    await two[Symbol.asyncDispose]();
    await new Promise<void>((done) => socket.close(done));
  }
}

Deno.test("discover() warns if another program holds the port for IPv4", async () => {
  assert.deepEqual(await linesWith(false), [
    "[WARN] agent.mdns: Another program holds UDP port 5353 over IPv4 and does " +
    "not share it, so that others cannot discover this agent there. End that " +
    "program, have it share the port, or use -mdns-disable-ipv4",
  ]);
});

Deno.test("discover() shares the port with a program that allows it", async () => {
  assert.deepEqual(await linesWith(true), []);
});
