/** The driver's own metrics, on loopback. */

import assert from "node:assert/strict";
import { NET_METRICS } from "../../lib/net/metrics.ts";
import { encodeMessage } from "../../lib/wire/messages.ts";
import {
  encodeSerfMessage,
  SerfMessageType,
} from "../../lib/wire/serf_messages.ts";
import { until } from "../tools/until.ts";
import { Node } from "./driver_node.ts";

Deno.test("NodeDriver.metrics counts packets that the system refuses to send", async () => {
  await using a = new Node("a");
  const { udpSendsFailed } = a.driver.metrics.of(NET_METRICS);
  const at = {
    transport: "udp" as const,
    hostname: "127.0.0.1",
    port: a.driver.bound.port,
  };
  const unknownPeer = Deno.listenDatagram({ ...at, port: 0 });
  // To be passed on to an address that our socket cannot send to.
  const body = encodeSerfMessage({
    kind: "relay",
    dest: { addr: new Uint8Array(16).fill(1, 15), port: 9, zone: "" },
    destName: "x",
    body: Uint8Array.of(SerfMessageType.queryResponse),
  });
  await until("the failure", async () => {
    await unknownPeer.send(encodeMessage({ kind: "user", body }), at);
    return udpSendsFailed.value > 0;
  });
  unknownPeer.close();
  assert.ok(a.log.some((line) => line.includes("Failed to send UDP packet")));
});
