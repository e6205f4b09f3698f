import assert from "node:assert/strict";
import { schemeOf, shownSeed } from "../../../lib/net/seed_scheme.ts";
import { parseProvider } from "../../../lib/agent/providers/spec.ts";

Deno.test("schemeOf() leaves addresses alone", () => {
  const addresses = [
    "10.0.0.1",
    "[::1]:7946",
    "fe80::1",
    "web1",
    "n1/10.0.0.1:7946",
    // Hosts that have the name of a scheme.
    "dns",
    "dns:7946",
    "file:1",
    "k8s:7946",
  ];
  for (const address of addresses) {
    assert.equal(schemeOf(address), undefined, address);
  }
  assert.equal(schemeOf("dns:seeds:7946"), "dns");
  assert.equal(schemeOf("File:/etc/serf/seeds"), "file");
});

Deno.test("parseProvider() reads every kind", () => {
  const server = { host: "127.0.0.1", port: 7353 };
  const cases: [string, unknown][] = [
    ["srv:_serf._udp.example.com", {
      kind: "srv",
      name: "_serf._udp.example.com",
    }],
    ["srv:_serf._udp.serf.@127.0.0.1:7353", {
      kind: "srv",
      name: "_serf._udp.serf.",
      server,
    }],
    ["dns:seeds", { kind: "dns", name: "seeds" }],
    ["dns:seeds.example.com:8000@[::1]:5353", {
      kind: "dns",
      name: "seeds.example.com",
      port: 8000,
      server: { host: "::1", port: 5353 },
    }],
    ["dns:seeds@10.0.0.53", {
      kind: "dns",
      name: "seeds",
      server: { host: "10.0.0.53", port: 53 },
    }],
    ["file:/etc/serf/seeds", { kind: "file", path: "/etc/serf/seeds" }],
    ["exec:seeds.sh -a 'b c'", {
      kind: "exec",
      command: "seeds.sh -a 'b c'",
    }],
    ["https://example.com/seeds?a=b", {
      kind: "http",
      url: "https://example.com/seeds?a=b",
    }],
    ["k8s:service=serf", {
      kind: "k8s",
      selector: "kubernetes.io/service-name=serf",
    }],
    ["k8s:prod/label=app=serf,tier=web", {
      kind: "k8s",
      namespace: "prod",
      selector: "app=serf,tier=web",
    }],
  ];
  for (const [seed, spec] of cases) {
    assert.deepEqual(parseProvider(seed), spec, seed);
  }
});

Deno.test("parseProvider() says what is wrong", () => {
  const cases: [string, RegExp][] = [
    ["srv:a b", /'a b' is not a valid DNS name/],
    ["srv:x@ns1.example.com", /'ns1.example.com' is not a name server/],
    ["srv:x@10.0.0.1:70000", /'70000' is not a valid port/],
    ["dns:seeds:http", /'http' is not a valid port/],
    ["http://", /not a valid URL/],
    ["https://me:secret@example.com/", /password is not supported/],
    ["k8s:serf", /k8s:service=NAME/],
  ];
  for (const [seed, reason] of cases) {
    assert.throws(() => parseProvider(seed), { name: "SyntaxError" }, seed);
    assert.throws(() => parseProvider(seed), reason);
  }
});

Deno.test("shownSeed() has no password and no token of a URL", () => {
  const open = [
    "https://seeds.example.com:8443/a@b",
    "srv:_serf._tcp.example.com@10.0.0.53",
    "10.0.0.1:7946",
  ];
  for (const seed of open) assert.equal(shownSeed(seed), seed);
  const cases: [seed: string, shown: string][] = [
    ["https://me:k3y@example.com/seeds", "https://***@example.com/seeds"],
    ["https://k3y@example.com/?token=k3y#k3y", "https://***@example.com/?***"],
    [
      "http://example.com/seeds?mail=a@b&token=k3y",
      "http://example.com/seeds?***",
    ],
    ["http://me:k/3y@example.com/", "http:***"],
    ["HTTP://me:k3y@example.com/seeds", "http://***@example.com/seeds"],
    ["consul://me:k3y@10.0.0.1:8500/", "consul://***@10.0.0.1:8500/"],
    [
      "exec:curl -H 'X: k3y' http://a/?t=k3y",
      "exec:curl -H 'X: ***' http://a/?***",
    ],
  ];
  for (const [seed, shown] of cases) assert.equal(shownSeed(seed), shown);
});
