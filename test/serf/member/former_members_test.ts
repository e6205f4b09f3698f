/** Whether a restarted agent that is alone takes back a member that had left. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";

for (const rejoins of [false, true]) {
  testVirtual(
    `a member that left is tried only with -rejoin (${rejoins})`,
    async (cluster) => {
      const [a, b, c] = await cluster.start(
        ["a", "b", "c"],
        (name) =>
          name === "a"
            ? {
              snapshot_path: "/etc/serf/snapshot",
              rejoin_after_leave: rejoins,
            }
            : {},
      );
      await c.stop("SIGINT");
      await c.restart({ start_join: [] });
      await cluster.pause(60_000);
      await b.stop("SIGKILL");
      await a.restart({ start_join: [] });
      await cluster.pause(60_000);
      const { stdout } = await a.serf("members", "-name=c");
      assert.match(stdout, rejoins ? /alive/ : /left/);
    },
  );
}
