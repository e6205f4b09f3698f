/**
 * Handler scripts whose agent is killed.
 *
 * Goal: however often that happens, the script gets each event of the log, in order.
 * `test/parts/handlers/resumed_handlers_test.ts` has the rules.
 */

import assert from "node:assert/strict";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { testCluster } from "../tools/e2e/harness.ts";

/** How often the agent is killed at a random moment. */
const KILLS = Number(Deno.env.get("SERF_KILLS") ?? "3");
const EVENT_EVERY_MS = 20;
/** Most events that are handled between two kills, in addition to two. */
const HANDLED_MAX = 15;
/** Most events between two kills; a slow machine could not handle more in the end. */
const SENT_MAX = 100;

testCluster(
  `an agent that is killed ${KILLS} times hands out each event`,
  async (
    cluster,
    step,
  ) => {
    const handled = cluster.writeFile("handled", "");
    const config = cluster.writeFile(
      "config.json",
      JSON.stringify({
        event_log: handled.replace("/handled", "/events"),
        event_handlers: [{
          filter: "user",
          script: `echo $SERF_EVENT_ID >>${handled}`,
          resume: "test",
        }],
      }),
    );
    /** Without repetitions. */
    const ids = () => [
      ...new Set(Deno.readTextFileSync(handled).split("\n").slice(0, -1)),
    ];
    let agent = await cluster.start({
      kind: "ours",
      name: "n1",
      extraArgs: [`-config-file=${config}`],
    });
    await step("the agent is killed under 50 events a second", async () => {
      for (let i = 0; i < KILLS; i++) {
        const sender = await RpcClient.connect({ address: agent.rpc.text });
        let sent = 0;
        const timer = setInterval(() => {
          if (sent++ >= SENT_MAX) return;
          // The last ones get no answer.
          sender.userEvent("n", "").catch(() => {});
        }, EVENT_EVERY_MS);
        // The first one may be the work of a script that has outlived the last agent.
        const wanted = ids().length + 2 +
          Math.floor(Math.random() * HANDLED_MAX);
        try {
          await cluster.eventually(
            `${wanted} events are handled`,
            () => ids().length >= wanted || ids().length,
          );
          await agent.process.kill();
        } finally {
          clearInterval(timer);
          sender.close();
        }
        agent = await cluster.restart(agent);
      }
    });
    await step(
      "the script has got all events of the log, in order",
      async () => {
        const logged = (await agent.succeed("ours", "events")).trimEnd().split(
          "\n",
        )
          .map((line) => JSON.parse(line))
          .filter(({ type }) => type === "user").map(({ id }) => id);
        await cluster.eventually(
          "the last event is handled",
          () => ids().length >= logged.length || ids().length,
        );
        assert.deepEqual(ids(), logged);
      },
    );
  },
  { ignore: Deno.build.os === "windows" },
);
