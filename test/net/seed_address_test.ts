import assert from "node:assert/strict";
import { addressProblem, addressWarning } from "../../lib/net/seed_address.ts";

Deno.test("addressProblem() takes every form of memberlist's addresses", () => {
  const addresses = [
    ...["10.0.0.1", "10.0.0.1:7946", "::1", "[::1]", "[::1]:7946"],
    ...["web_1.example.com.", "web1:7946", "n1/web1", "two words/10.0.0.1:1"],
    ...["fe80::1%eth0", "[fe80::1%eth0]:7946", "müller.example"],
  ];
  for (const address of addresses) {
    assert.equal(addressProblem(address), undefined, address);
  }
});

Deno.test("addressProblem() says what a text is instead", () => {
  const cases: readonly [text: string, what: string, remedy: RegExp][] = [
    ["10.0.0.1,10.0.0.2", "has several addresses", /each by itself/],
    ["10.0.0.1:7946, web2", "has several addresses", /each by itself/],
    ["tcp://10.0.0.1:7946", "is a URL", /HOST:PORT/],
    ["10.0.0.0/24", "is a network", /of a member/],
    ["10.0.0.1:99999", "ends with '99999', which is not a port", /65535/],
    ["web1:http", "ends with 'http', which is not a port", /65535/],
    ["10.0.0.1:0", "ends with '0', which is not a port", /65535/],
    ["10.0.0.256", "is not an IP address", /from 0 to 255/],
    ["10.0.0", "is not an IP address", /four numbers/],
    ["/10.0.0.1", "has no name before the slash", /NAME/],
    [
      "2001:db8:0:0:0:0:0:1:7946",
      "is an IPv6 address with a port, but without brackets",
      /\[2001:db8:0:0:0:0:0:1\]:7946/,
    ],
    ["10.0.0.1 ", "is not an address", /HOST:PORT/],
    ["", "is not an address", /HOST:PORT/],
    ["x".repeat(801), "is too long for an address", /HOST:PORT/],
  ];
  for (const [text, what, remedy] of cases) {
    const problem = addressProblem(text);
    assert.equal(problem?.what, what, text);
    assert.match(problem.remedy, remedy, text);
  }
});

Deno.test("addressWarning() asks for brackets if an IPv6 address ends with the usual port", () => {
  assert.match(addressWarning("fd00::1:7946") ?? "", /write \[fd00::1\]:7946$/);
  for (const text of ["fd00::1", "[fd00::1]:7946", "10.0.0.1:7946", "a:7946"]) {
    assert.equal(addressWarning(text), undefined, text);
  }
});
