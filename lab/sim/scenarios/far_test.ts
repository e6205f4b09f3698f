/** A member that answers its probes keeps its traffic, however far away it is. */

import assert from "node:assert/strict";
import { PROFILES } from "../../../lib/swim/config.ts";
import { LINKS, playFar } from "./far.ts";

for (const [name, link] of Object.entries(LINKS)) {
  // An ack after 1.5 s misses the probe interval of `lan`, so any agent suspects that member.
  for (
    const profile of name.includes("1.5 s")
      ? ["wan"] as const
      : ["lan", "wan"] as const
  ) {
    Deno.test(`a round trip of ${name} takes no traffic away with ${profile}`, () => {
      for (const seed of [1, 2]) {
        assert.equal(
          playFar(seed, link, { profile: PROFILES[profile] }).removals,
          0,
        );
      }
    });
  }
}

Deno.test("spikes that cause suspicions take traffic away only until they are known", () => {
  const spikes = LINKS["40 ms, and 1.5 s for 3 s in 10"];
  assert.ok(spikes);
  for (const seed of [1, 2]) {
    const { removals, suspicions } = playFar(seed, spikes);
    assert.ok(
      suspicions > 10 && removals < suspicions / 2,
      `${removals} of ${suspicions}`,
    );
  }
});
