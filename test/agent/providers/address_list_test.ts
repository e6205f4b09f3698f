import assert from "node:assert/strict";
import {
  ADDRESSES_MAX,
  parseAddressList,
} from "../../../lib/agent/providers/address_list.ts";

Deno.test("parseAddressList() reads lines, JSON and Prometheus' discovery", () => {
  const addresses = ["10.0.0.1", "n2/web2.example.com:7946", "[::1]:7946"];
  for (
    const text of [
      `# seeds\r\n${addresses.join("\r\n")}\r\n\r\n${addresses[0]}`,
      `# seeds\r${addresses.join("\r")}\r`,
      JSON.stringify(addresses),
      JSON.stringify([
        { targets: addresses.slice(0, 2), labels: { a: "b" } },
        { targets: addresses.slice(2) },
      ]),
      JSON.stringify({ members: addresses.map((addr) => ({ addr })) }),
    ]
  ) assert.deepEqual(parseAddressList(text), addresses);
  assert.deepEqual(parseAddressList("::1 # web1\n\t# 10.0.0.2\n"), ["::1"]);
});

Deno.test("parseAddressList() takes an answer as a whole or not at all", () => {
  const answers = [
    "",
    "# nobody\n",
    "[]",
    '[{"targets": []}]',
    "10.0.0.1\n<html>",
    "<!doctype html>\n<title>502</title>\nnginx\n",
    "upstream connect error",
    '{"error": "not found"}',
    '["10.0.0.1", 5]',
    '["10.0.0.1"',
    "[null]",
    '{"members": null}',
    '{"members": [{"name": "a"}]}',
    "[zzz]:1",
    "\u0000\u0001",
  ];
  for (const text of answers) {
    assert.throws(
      () => parseAddressList(text),
      SyntaxError,
      JSON.stringify(text),
    );
  }
});

Deno.test("parseAddressList() keeps a limited number, and says so", () => {
  const lines = Array.from({ length: 2 * ADDRESSES_MAX }, (_, i) => `n${i}`);
  const warnings: string[] = [];
  const warn = (text: string) => void warnings.push(text);
  const addresses = parseAddressList(lines.join("\n"), warn);
  assert.deepEqual(addresses, lines.slice(0, ADDRESSES_MAX));
  assert.deepEqual(warnings, [
    "only the first 1000 of 2000 addresses are used",
  ]);
});

Deno.test("parseAddressList() names the line and what is right", () => {
  const cases: [line: string, what: string, at: number, remedy: RegExp][] = [
    ["10.0.0.1/24", '"10.0.0.1/24" is a network', 1, /address of a member/],
    ["  10.0.0.256", '"10.0.0.256" is not an IP address', 3, /from 0 to 255/],
    [
      "10.0.0.1:99999",
      "\"10.0.0.1:99999\" ends with '99999', which is not a port",
      1,
      /from 1 to 65535/,
    ],
    ["10.0.0.2 web2", '"10.0.0.2 web2" has several addresses', 1, /each/],
    ["n/10.0.0.2 = a", '"n/10.0.0.2 = a" is not an address', 1, /HOST:PORT/],
  ];
  for (const [line, message, column, remedy] of cases) {
    assert.throws(
      () => parseAddressList(`# seeds\n10.0.0.1\n${line}\n`),
      { name: "TextSyntaxError", message, line: 3, column, remedy },
    );
  }
});

Deno.test("parseAddressList() refuses a very long line, and quotes only its beginning", () => {
  assert.throws(
    () => parseAddressList("a".repeat(8_000_000)),
    { message: /^"a{80}" is too long for an address$/ },
  );
});

Deno.test("parseAddressList() doubts the heading of a column, and shows what is invisible", () => {
  const warnings: string[] = [];
  parseAddressList("address\n10.0.0.1\n", (text) => void warnings.push(text));
  assert.match(
    warnings.join(),
    /'address' is treated as .* column heading/,
  );
  assert.throws(() => parseAddressList("10.0.0.1\u200b"), /\\u200b/);
});
