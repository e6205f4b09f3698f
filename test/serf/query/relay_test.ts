import assert from "node:assert/strict";
import { datagramAddress } from "../../../lib/serf/query/reply_sender.ts";

const IPV4 = Uint8Array.of(10, 0, 0, 9);
const LINK_LOCAL = Uint8Array.fromHex("fe800000000000000000000000000001");

Deno.test("datagramAddress() formats IPv4 and IPv6 addresses", () => {
  const addresses = [
    datagramAddress({ addr: IPV4, port: 7946, zone: "" }),
    datagramAddress({ addr: LINK_LOCAL, port: 7946 }),
    datagramAddress({ addr: LINK_LOCAL, port: 7946, zone: "eth0" }),
  ];
  assert.deepEqual(addresses, [
    "10.0.0.9:7946",
    "[fe80::1]:7946",
    "[fe80::1%eth0]:7946",
  ]);
});

Deno.test("datagramAddress() refuses unusable addresses", () => {
  for (
    const unusable of [
      { addr: new Uint8Array(0), port: 7946 },
      { addr: new Uint8Array(5), port: 7946 },
      { addr: IPV4, port: 0 },
      { addr: new Uint8Array(16), port: 7946, zone: "x]:1 [::2" },
    ]
  ) {
    assert.equal(datagramAddress(unusable), undefined);
  }
});
