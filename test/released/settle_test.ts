/** Rollouts between this release and 0.2.7, whose agents do not watch their checks. */

import assert from "node:assert/strict";
import { downIn, loop, rolloutOf, Site } from "../parts/rollout/releases.ts";
import { lacksAbility } from "../tools/programs.ts";
import { runVirtual } from "../tools/virtual/cluster.ts";
import { loadRelease } from "../tools/virtual/release.ts";
import { hasRelease } from "./releases.ts";

const RELEASE_0_2_7 = "f45a4df";

/** Returns the exit codes for a release that restarts once, and for one in a crash loop. */
async function exitCodes(
  commits: { readonly command?: string; readonly agents?: string },
): Promise<number[]> {
  const command = await loadRelease(commits.command);
  const codes: number[] = [];
  await runVirtual(
    async (cluster) => {
      const site = await Site.start(cluster);
      site.releases.set("good", downIn([2, 5])).set("bad", loop(4, 5));
      const { machine } = cluster.at("op");
      for (const release of ["good", "bad"]) {
        const { code } = await machine.startSerf(command, rolloutOf(release))
          .exited;
        codes.push(code);
      }
    },
    1,
    commits.agents,
  );
  return codes;
}

Deno.test({
  name: "the agents decide whether a crash loop is noticed, not the command",
  ignore: lacksAbility(
    "the history of the repository",
    await hasRelease(RELEASE_0_2_7),
  ),
  async fn() {
    assert.deepEqual(await exitCodes({ command: RELEASE_0_2_7 }), [0, 1]);
    assert.deepEqual(await exitCodes({ agents: RELEASE_0_2_7 }), [0, 0]);
  },
});
