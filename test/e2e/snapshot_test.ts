/**
 * Snapshots of whole agents: one of each kind is killed, and finds its cluster again, also
 * with the file that the other kind wrote. `test/serf/snapshot/` has the rules.
 */

import assert from "node:assert/strict";
import {
  type Agent,
  type Kind,
  randomKey,
  testCluster,
} from "../tools/e2e/harness.ts";

const RECEIVED = "[INFO] agent: Received event: user-event: ";
const REJOINED = "[INFO] serf: Re-joined to previously known node: ";
const ALL = ["a", "b", "c", "d"];

testCluster(
  "agents rejoin with their snapshots, also with those of the other kind",
  async (cluster, step) => {
    const encrypt = randomKey(32);
    const folder = cluster.writeFile("here", "").replace(/\/here$/, "");
    const pathOf = (name: string) => `${folder}/${name}.snapshot`;
    const start = (kind: Kind, name: string, join: readonly Agent[] = []) =>
      cluster.start({
        kind,
        name,
        encrypt,
        join: join.map(({ gossip }) => gossip.text),
        extraArgs: [`-snapshot=${pathOf(name)}`],
      });
    /** Starts one again that has nothing but its snapshot. */
    const restart = async (agent: Agent, kind = agent.kind) => {
      const again = await cluster.restart(agent, { join: [], kind });
      for (const each of [again, ...staying]) await seesAll(each);
      await cluster.prints(again, REJOINED);
      return again;
    };
    const seesAll = (agent: Agent) =>
      cluster.eventually(`${agent.name} (${agent.kind}) sees all`, async () => {
        const members = [...(await agent.members()).values()];
        const alive = members.filter(({ Status }) => Status === "alive");
        return alive.length === ALL.length || members;
      });
    /** Sends an event that these agents deliver. */
    const spread = async (name: string, ...to: readonly Agent[]) => {
      await first.succeed("hashicorp", "event", ["-coalesce=false", name]);
      for (const agent of to) await cluster.prints(agent, RECEIVED + name);
    };
    /** The last time of events in a snapshot. */
    const clockOf = (name: string) => {
      const text = Deno.readTextFileSync(pathOf(name));
      return Number([...text.matchAll(/^event-clock: (\d+)\n/gm)].at(-1)?.[1]);
    };

    const first = await start("hashicorp", "a");
    const staying = [first, await start("ours", "b", [first])];
    let ours = await start("ours", "c", [first]);
    let theirs = await start("hashicorp", "d", staying);
    for (const agent of [...staying, ours, theirs]) await seesAll(agent);
    await spread("old", ours, theirs);

    await step(
      "ours, killed, hears what it missed, and nothing twice",
      async () => {
        await cluster.eventually("c has recorded it", () => clockOf("c") === 1);
        await ours.process.kill();
        await spread("missed", ...staying);
        ours = await restart(ours);
        await cluster.prints(ours, `${RECEIVED}missed`);
        await spread("news", ours, theirs);
        assert.ok(!ours.output.includes(`${RECEIVED}old`));
      },
    );

    await step("each kind finds back with the file of the other", async () => {
      await cluster.eventually("both have recorded the news", async () => {
        // HashiCorp's keeps a line in memory until the next one comes.
        await spread("more");
        return clockOf("c") >= 3 && clockOf("d") >= 3;
      });
      ours = await restart(ours, "hashicorp");
      theirs = await restart(theirs, "ours");
      for (const { output } of [ours, theirs]) {
        assert.ok(!output.includes(`${RECEIVED}news`));
        assert.ok(!output.includes("Unrecognized snapshot line"));
      }
    });
  },
  { needs: ["serf"] },
);
