/**
 * An event whose handler ends the agent at once, as `reboot -f` does. The agent is started again
 * and found by a member that remembers the event. It must not run the handler again.
 */

import assert from "node:assert/strict";
import { type Agent, KINDS, testCluster } from "../tools/e2e/harness.ts";

testCluster(
  "an event that ends its agent comes once, with and without a snapshot",
  async (cluster, step) => {
    const runs = cluster.writeFile("runs", "");
    const runCount = () => Deno.readTextFileSync(runs).split("\n").length - 1;
    const handler = `user:restart=echo run >>${runs}; kill -9 $PPID`;
    const snapshot = cluster.writeFile("snapshot", "");
    const flags = [`-event-handler=${handler}`];
    let first = await cluster.start({
      kind: "ours",
      name: "first",
      extraArgs: flags,
    });
    const others: Agent[] = [];
    for (const kind of KINDS) {
      const join = [first.gossip.text];
      others.push(await cluster.start({ kind, name: `other-${kind}`, join }));
    }

    for (const more of [[], [`-snapshot=${snapshot}`]]) {
      await step(`with the flags ${more.join() || "of before"}`, async () => {
        first = await cluster.restart(first, {
          extraArgs: [...flags, ...more],
        });
        for (const [i, other] of others.entries()) {
          const before = runCount();
          // From the side that remembers the events.
          const rejoin = () =>
            other.succeed(other.kind, "join", [first.gossip.text]);
          await rejoin();
          await other.succeed(other.kind, "event", ["restart"]);
          await cluster.exitOf(first);
          first = await cluster.restart(first);
          await rejoin();
          const last = `done-${more.length}-${i}`;
          await other.succeed(other.kind, "event", ["-coalesce=false", last]);
          await cluster.prints(first, `user-event: ${last}`);
          assert.equal(first.process.status, undefined);
          assert.equal(runCount(), before + 1);
        }
      });
    }
  },
);
