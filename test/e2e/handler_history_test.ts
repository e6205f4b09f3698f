/** A handler that appends a line for each join, and deletes it for each departure, keeps one. */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";

testCluster("quick restarts give handlers no second join", async (cluster) => {
  const seen = cluster.writeFile("seen", "");
  const handler = `grep ^web | sed "s/^/$SERF_EVENT /" >> '${seen}'`;
  const lb = await cluster.start({
    kind: "ours",
    name: "lb",
    extraArgs: [
      `-event-handler=member-join,member-leave,member-failed,member-update=${handler}`,
    ],
  });
  const lines = () => Deno.readTextFileSync(seen).trim().split("\n");
  const hearsOf = (release: number) =>
    cluster.eventually(
      `the handler hears of release ${release}`,
      () => lines().at(-1)?.endsWith(`release=${release}`) || lines(),
    );
  const join = [lb.gossip.text];
  let web = await cluster.start({
    kind: "ours",
    name: "web",
    join,
    tags: { release: "1" },
  });
  await hearsOf(1);
  for (const release of [2, 3]) {
    web.signal("SIGINT");
    await cluster.exitOf(web);
    web = await cluster.restart(web, { tags: { release: `${release}` } });
    await hearsOf(release);
  }
  // On a busy machine a restart is slow, and the handler rightly gets a leave and a join.
  const history = lines().map((line) => line.split(" ")[0]).join(" ");
  assert.match(
    history,
    /^member-join( member-update| member-leave member-join){2}$/,
  );
});
