import { bindUdp, hasDualStack } from "../../lib/platform/deno.ts";
import assert from "node:assert/strict";
import { formatEndpoint } from "../../lib/kit/address.ts";
import { bindSockets } from "../../lib/net/bind.ts";
import { listenHostOf } from "../../lib/net/system_address.ts";
import { UdpSocket } from "../../lib/net/udp.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";

/** Loopback addresses of the families that this machine gives to one socket. */
const LOOPBACKS = hasDualStack() ? ["127.0.0.1", "::1"] : ["127.0.0.1"];
const WILDCARDS = hasDualStack() ? ["0.0.0.0", "::"] : ["0.0.0.0"];

Deno.test("listenHostOf() changes only 0.0.0.0", () => {
  for (const host of ["127.0.0.1", "::1", "::", "10.0.0.1"]) {
    assert.equal(listenHostOf(host), host);
  }
});

for (const host of WILDCARDS) {
  Deno.test(`bindSockets() at ${host} hears packets and streams of both families`, async () => {
    const heard: string[] = [];
    const at = { host, port: freeAddress(host).port };
    const sockets = await bindSockets(at);
    const listener = sockets.listener as Deno.TcpListener;
    const { port } = sockets.at;
    const udp = new UdpSocket(sockets.udp, {
      onPacket: (from) => heard.push(from),
      onSocketError: (kind) => heard.push(kind),
    });
    const receiving = udp.receive();
    const expected: string[] = [];
    for (const loopback of LOOPBACKS) {
      const sender = Deno.listenDatagram({
        transport: "udp",
        hostname: loopback,
        port: 0,
      });
      const { addr } = sender;
      assert.equal(addr.transport, "udp");
      expected.push(
        formatEndpoint(loopback, (addr as Deno.NetAddr).port),
      );
      const to = { transport: "udp", hostname: loopback, port } as const;
      // A packet may get lost, on the loopback too.
      await until(`a packet from ${loopback}`, async () => {
        await sender.send(Uint8Array.of(1), to);
        return heard.includes(expected.at(-1) as string);
      });
      // And the way back, whose source is the address that was asked.
      let answer: string | undefined;
      sender.receive(new Uint8Array(4)).then(([bytes, from]) =>
        answer = `${bytes} from ${(from as Deno.NetAddr).hostname}`
      );
      await until(`an answer to ${loopback}`, () => {
        udp.send(expected.at(-1) as string, Uint8Array.of(2));
        return answer !== undefined;
      });
      assert.equal(answer, `2 from ${loopback}`);
      sender.close();
      using stream = await Deno.connect({ hostname: loopback, port });
      using accepted = await listener.accept();
      assert.equal(
        (accepted.remoteAddr as Deno.NetAddr).port,
        (stream.localAddr as Deno.NetAddr).port,
      );
    }
    assert.deepEqual([...new Set(heard)], expected);
    listener.close();
    udp.close();
    await receiving;
  });
}

Deno.test("bindSockets() names the requested address when the port is in use", async () => {
  const { port } = freeAddress("0.0.0.0");
  // macOS would bind the wildcard beside a listener at 127.0.0.1.
  using _taken = Deno.listen({ hostname: listenHostOf("0.0.0.0"), port });
  await assert.rejects(bindSockets({ host: "0.0.0.0", port }), {
    name: "BindError",
    message:
      "Could not set up network transport: failed to obtain an address: " +
      `Failed to start TCP listener on "0.0.0.0" port ${port}: ` +
      `listen tcp 0.0.0.0:${port}: bind: address already in use`,
  });
});

Deno.test("bindSockets() closes the TCP socket when UDP cannot be bound", async () => {
  const { host, port } = freeAddress();
  const taken = bindUdp({ hostname: host, port });
  await assert.rejects(bindSockets({ host, port }), {
    name: "BindError",
    message: /Failed to start UDP listener on "127.0.0.1"/,
  });
  Deno.listen({ hostname: host, port }).close();
  taken.close();
});
