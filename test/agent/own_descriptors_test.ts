import assert from "node:assert/strict";
import { OwnDescriptors } from "../../lib/agent/own_descriptors.ts";

/** Enough short packets for any receive buffer that a system has by default. */
const PACKETS_MAX = 1_000_000;

const FILES = 400;

const options = { ignore: Deno.build.os !== "linux" };

Deno.test("OwnDescriptors counts open files", options, async () => {
  const descriptors = OwnDescriptors.open();
  assert.ok(descriptors !== undefined);
  // Other tests in this process have some, too.
  const files = await Promise.all(
    Array.from({ length: FILES }, () => Deno.open("/dev/null")),
  );
  const { open, limit } = descriptors.count();
  assert.ok(open >= FILES + 3 && open <= limit, `${open} of ${limit}`);
  for (const file of files) file.close();
  assert.equal(descriptors.receiveBuffer(), undefined);
  descriptors.close();
});

Deno.test(
  "OwnDescriptors finds a socket behind many descriptors that were closed",
  options,
  async () => {
    const files = await Promise.all(
      Array.from({ length: FILES }, () => Deno.open("/dev/null")),
    );
    const at = { transport: "udp", hostname: "127.0.0.1", port: 0 } as const;
    const socket = Deno.listenDatagram(at);
    for (const file of files) file.close();
    const descriptors = OwnDescriptors.open();
    descriptors?.setPort((socket.addr as Deno.NetAddr).port);
    assert.notEqual(descriptors?.receiveBuffer(), undefined);
    socket.close();
    descriptors?.close();
  },
);

Deno.test(
  "OwnDescriptors counts packets that nobody read",
  options,
  async () => {
    const at = { transport: "udp", hostname: "127.0.0.1", port: 0 } as const;
    const socket = Deno.listenDatagram(at);
    const sender = Deno.listenDatagram(at);
    const to = socket.addr as Deno.NetAddr;
    const descriptors = OwnDescriptors.open();
    descriptors?.setPort(to.port);
    const droppedNow = () => descriptors?.receiveBuffer()?.dropped ?? -1;
    assert.equal(droppedNow(), 0);
    // This is Linux's default size. Its default limit allows twice as much.
    assert.ok((descriptors?.receiveBuffer()?.bytes ?? 0) > 212_992);
    for (let i = 0; droppedNow() === 0; i++) {
      assert.ok(i < PACKETS_MAX);
      await sender.send(new Uint8Array(1), to);
    }
    const dropped = droppedNow();
    assert.equal(descriptors?.takeDropped(), dropped);
    assert.equal(descriptors?.takeDropped(), 0);
    descriptors?.close();
    socket.close();
    sender.close();
  },
);
