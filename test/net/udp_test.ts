/** What the system refuses or does not take. What arrives is tested with whole nodes. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { UdpSocket } from "../../lib/net/udp.ts";
import { bindUdp } from "../../lib/platform/deno.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";

function open() {
  const heard = { errors: [] as string[], dropped: 0 };
  const { host: hostname, port } = freeAddress();
  const conn = bindUdp({ hostname, port });
  const sends: Promise<number>[] = [];
  const socket = new UdpSocket({
    addr: conn.addr,
    receive: (buffer) => conn.receive(buffer),
    send(bytes, to) {
      const sent = conn.send(bytes, to);
      sends.push(sent);
      return sent;
    },
    close: () => conn.close(),
  }, {
    onPacket: () => {},
    onSocketError: (kind, to, error) => {
      if (kind === "drop") heard.dropped++;
      else heard.errors.push(`${to} ${(error as Error).message}`);
    },
  });
  return { socket, heard, sends };
}

Deno.test("UdpSocket.send() reports failures and never throws", async () => {
  const { socket, heard: { errors } } = open();
  for (const to of ["[::1]:9", "?0102:9", "no-port", "localhost:9"]) {
    socket.send(to, utf8Bytes("x"));
  }
  socket.send("127.0.0.1:9", new Uint8Array(70_000));
  await until("five errors", () => errors.length === 5);
  socket.close();
  const tooLong = Deno.build.os === "linux" ? 90 : 40;
  assert.deepEqual(errors, [
    "[::1]:9 address family not supported by protocol",
    "?0102:9 no IP address",
    "no-port address no-port: missing port in address",
    "localhost:9 no IP address",
    `127.0.0.1:9 Message too long (os error ${tooLong})`,
  ]);
});

Deno.test("UdpSocket.send() drops packets when too many are pending", async () => {
  const { socket, heard, sends } = open();
  const send = () => socket.send("127.0.0.1:9", new Uint8Array(9));
  // Nothing is awaited, so no send can finish meanwhile.
  for (let i = 0; i < 5_000; i++) send();
  assert.equal(heard.dropped, 5_000 - 1_024);
  await until("room for one more", () => {
    const { dropped } = heard;
    send();
    return heard.dropped === dropped;
  });
  await Promise.all(sends);
  assert.deepEqual(heard.errors, []);
  socket.close();
  socket.close();
  send();
  assert.equal(sends.length, 1_025);
});

Deno.test("UdpSocket.receive() ignores the resets with which Windows reports a closed port", async () => {
  const codes = ["ECONNRESET", "ENOMEM"];
  const reported: unknown[] = [];
  const socket = new UdpSocket({
    addr: { hostname: "127.0.0.1", port: 1 },
    receive: () =>
      Promise.reject(
        Object.assign(new Error("No (os error 1)"), { code: codes.shift() }),
      ),
    send: () => Promise.resolve(0),
    close() {},
  }, {
    onPacket() {},
    onSocketError(_kind, _to, error) {
      reported.push((error as { code: string }).code);
      socket.close();
    },
  });
  await socket.receive();
  assert.deepEqual(reported, ["ENOMEM"]);
});
