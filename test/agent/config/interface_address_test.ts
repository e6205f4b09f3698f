import assert from "node:assert/strict";
import {
  addressOnInterface,
  interfaceChoices,
} from "../../../lib/agent/config/interface_address.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import { readSettings } from "../read_settings.ts";

/** Addresses of the interface, the address to bind to, and the result. */
const CHOICES: readonly (readonly [string[], string, string])[] = [
  [["127.0.0.1", "::1"], "0.0.0.0", "127.0.0.1"],
  [["169.254.1.1", "10.0.0.5", "10.0.0.6"], "0.0.0.0", "10.0.0.5"],
  [["fe80::1", "febf::1", "2001:db8::5"], "0.0.0.0", "2001:db8::5"],
  [["10.0.0.5", "fe80::1", "fc00::5"], "::", "fc00::5"],
  [["10.0.0.5", "fe80::1%eth0"], "::", "10.0.0.5"],
  [["10.0.0.5", "10.0.0.6"], "10.0.0.6", "10.0.0.6"],
  [["fe80::1"], "fe80::1", "fe80::1"],
];

Deno.test("addressOnInterface() takes the first address that is not link-local", () => {
  for (const [addresses, host, expected] of CHOICES) {
    assert.deepEqual(
      addressOnInterface("eth0", addresses, { host, port: 5 }),
      { host: expected, port: 5 },
      `${host} of ${addresses}`,
    );
  }
});

Deno.test("addressOnInterface() says why an interface cannot be used", () => {
  const complaints: readonly (readonly [string[], string, string])[] = [
    [[], "0.0.0.0", "Interface 'eth0' has no addresses"],
    [["10.0.0.5"], "10.0.0.7", "Interface 'eth0' has no '10.0.0.7' address"],
    [
      ["fe80::1", "169.254.0.1"],
      "0.0.0.0",
      "Failed to find usable address for interface 'eth0'",
    ],
  ];
  for (const [addresses, host, message] of complaints) {
    assert.throws(
      () => addressOnInterface("eth0", addresses, { host, port: 5 }),
      { name: "ConfigError", message, setting: "interfaceName" },
    );
  }
});

Deno.test("interfaceChoices() finds none as long as all are link-local", () => {
  const next = (...addresses: string[]) =>
    interfaceChoices("eth0", addresses, "0.0.0.0")[0]?.address;
  assert.equal(next(), undefined);
  assert.equal(next("169.254.1.1", "fe80::1"), undefined);
  assert.equal(next("169.254.1.1", "10.0.0.6"), "10.0.0.6");
});

Deno.test("readSettings() says which address of an interface it uses, unless it was given", async () => {
  const read = async (layer: SettingsLayer) => {
    const said: string[] = [];
    const { bind, interfaceWildcard } = await readSettings([layer], {
      hostname: () => "this-machine",
      interfaceAddresses: () => ["10.0.0.5"],
      say: (message) => said.push(message),
    });
    assert.equal(bind.host, "10.0.0.5");
    return [interfaceWildcard !== undefined, ...said];
  };
  const interfaceName = "eth0";
  const chosen = [true, "Using interface 'eth0' address '10.0.0.5'"];
  assert.deepEqual(await read({ interfaceName }), chosen);
  assert.deepEqual(await read({ interfaceName, bind: "0.0.0.0:1" }), chosen);
  assert.deepEqual(await read({ interfaceName, bind: "10.0.0.5:1" }), [false]);
  assert.deepEqual(await read({ bind: "10.0.0.5" }), [false]);
});
