/** Rollouts work between the last release and this one: whole agents in virtual time. */

import assert from "node:assert/strict";
import { downIn, loop, rolloutOf, Site } from "../parts/rollout/releases.ts";
import { outcomeOf, runVirtual } from "../tools/virtual/cluster.ts";
import { loadRelease } from "../tools/virtual/release.ts";
import { lacksAbility } from "../tools/programs.ts";
import { hasRelease, LAST_RELEASE } from "./releases.ts";

const ignore = lacksAbility(
  "the history of the repository",
  await hasRelease(LAST_RELEASE),
);

for (const old of ["agents", "command"]) {
  Deno.test(
    `a rollout with the ${old} of the last release stops only a bad release`,
    { ignore },
    async () => {
      const command = await loadRelease(
        old === "command" ? LAST_RELEASE : undefined,
      );
      await runVirtual(
        async (cluster) => {
          const site = await Site.start(cluster);
          site.releases.set("restarts", downIn([2, 5])).set(
            "slow",
            downIn([0, 12]),
          )
            .set("loop", loop(4, 3));
          const deploy = (release: string, ...flags: string[]) =>
            outcomeOf(
              cluster.at("op").machine.startSerf(command, [
                ...rolloutOf(release),
                ...flags,
              ]),
            );
          for (const flags of [[], ["-drain"]]) {
            assert.equal((await deploy("loop", ...flags)).code, 1);
            for (const release of ["slow", "restarts"]) {
              const { code, stdout } = await deploy(release, ...flags);
              assert.equal(code, 0, stdout);
              assert.doesNotMatch(stdout, /not verified/);
            }
          }
          assert.equal((await deploy("next", "-canary=n9")).code, 1);
          assert.deepEqual(site.fleet.runs, [6, 4]);
          await cluster.spread();
          for (const { log } of cluster.members) {
            assert.doesNotMatch(log, /malformed/);
          }
        },
        1,
        old === "agents" ? LAST_RELEASE : undefined,
      );
    },
  );
}
