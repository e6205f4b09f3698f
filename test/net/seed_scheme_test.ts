import assert from "node:assert/strict";
import { addressProblem } from "../../lib/net/seed_address.ts";
import { shownSeed } from "../../lib/net/seed_scheme.ts";

Deno.test("a mistyped seed is shown, and explained, without its secret", () => {
  const cases = {
    "consul://me:SECRET@host": "consul://***@host",
    "dns://me:SECRET@host": "dns://***@host",
    "me:SECRET@host": "***@host",
    "me:SECRET@host/x": "***@host/x",
    "http//me:SECRET@host/x": "***@host/x",
    "host:8500/x?token=SECRET": "host:8500/x?***",
    "exce:psql -pSECRET": "exce:psql ...",
  };
  for (const [seed, shown] of Object.entries(cases)) {
    assert.equal(shownSeed(seed), shown);
    assert.doesNotMatch(JSON.stringify(addressProblem(seed) ?? ""), /SECRET/);
  }
});

Deno.test("an ordinary seed is shown whole", () => {
  for (
    const seed of [
      ...["web1/10.0.0.1:7946", "me@web1/host:7946", "[fe80::1%eth0]:7946"],
      ...["a:7946 b:7946", "dns:web:7946@10.0.0.2", "file:/etc/serf/a b@c"],
      ...["file:///etc/serf/seeds", "localhost: 7946"],
    ]
  ) assert.equal(shownSeed(seed), seed);
});
