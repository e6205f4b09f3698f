import { localAddresses } from "../../lib/platform/deno.ts";
import assert from "node:assert/strict";
import { advertisedAddress } from "../../lib/net/advertise.ts";

const BOUND = { host: "10.0.0.1", port: 7946 };

Deno.test("advertisedAddress() prefers the configured address", () => {
  assert.deepEqual(advertisedAddress(undefined, BOUND), BOUND);
  assert.deepEqual(
    advertisedAddress({ host: "9.9.9.9", port: 5 }, BOUND),
    { host: "9.9.9.9", port: 5 },
  );
  assert.deepEqual(
    advertisedAddress({ host: "9.9.9.9", port: 0 }, BOUND),
    { host: "9.9.9.9", port: 7946 },
  );
});

Deno.test("advertisedAddress() never announces a wildcard address", () => {
  const addresses = localAddresses().map(({ address }) => address);
  for (const host of ["0.0.0.0", "::"]) {
    let announced: string;
    try {
      announced = advertisedAddress(undefined, { host, port: 1 }).host;
    } catch (error) {
      // A machine without a network has nothing to announce.
      assert.match((error as Error).message, /explicit IP not provided$/);
      continue;
    }
    assert.ok(addresses.includes(announced), announced);
    assert.ok(!/^127\.|^::1$/.test(announced), announced);
  }
});

Deno.test("advertisedAddress() accepts only IP addresses", () => {
  assert.throws(
    () => advertisedAddress({ host: "example.org", port: 1 }, BOUND),
    RangeError,
  );
});

Deno.test("advertisedAddress() says that the system does not tell the addresses", () => {
  const { networkInterfaces } = Deno;
  // As for a service without the address family AF_NETLINK.
  Deno.networkInterfaces = () => {
    throw new Error("Address family not supported by protocol (os error 97)");
  };
  try {
    assert.throws(
      () => advertisedAddress(undefined, { host: "0.0.0.0", port: 1 }),
      {
        name: "BindError",
        message: "Could not set up network transport: " +
          "failed to obtain an address: Failed to get interface addresses: " +
          "Address family not supported by protocol",
      },
    );
  } finally {
    Deno.networkInterfaces = networkInterfaces;
  }
});
