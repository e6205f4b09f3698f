/**
 * How an agent ends by a signal. Ours and HashiCorp's go through it side by side, and must
 * print and do the same. How they start, or refuse to, is recorded:
 * `test/cmd/agent_test.ts`.
 */

import assert from "node:assert/strict";
import { outputSinceSignal, unlessLate, withBoth } from "./both_kinds.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";

/** The output from the first signal on, without times and what depends on chance. */
function lastWords(agent: Agent): string {
  return outputSinceSignal(agent).replaceAll(/^ {4}\d{4}\/\S+ \S+ /gm, "")
    .replaceAll(/^\[(DEBUG|TRACE)\].*\n/gm, "")
    .replaceAll(/^\[INFO\] (?!agent: re|agent: sh).*\n/gm, "")
    // Of a probe that a busy machine has delayed.
    .replaceAll(/^.*\[(WARN|ERR)\] memberlist: .*\n/gm, "");
}

const ENDS = [
  {
    signal: "SIGINT",
    code: 0,
    said: "==> Caught signal: interrupt\n" +
      "==> Gracefully shutting down agent...\n" +
      "[INFO] agent: requesting graceful leave from Serf\n" +
      "[INFO] agent: requesting serf shutdown\n" +
      "[INFO] agent: shutdown complete\n",
  },
  {
    signal: "SIGTERM",
    code: 1,
    said: "==> Caught signal: terminated\n" +
      "[INFO] agent: requesting serf shutdown\n" +
      "[WARN] serf: Shutdown without a Leave\n" +
      "[INFO] agent: shutdown complete\n",
  },
] as const;

for (const { signal, ...expected } of ENDS) {
  testCluster(
    `${signal} ends an agent with ${expected.code}`,
    async (cluster) => {
      const end = await withBoth((kind) =>
        unlessLate(kind, async () => {
          // A signal allows 3 s for a leave, which is too short for HashiCorp's on a LAN.
          const profile = kind === "ours" ? "wan" : "local";
          const other = kind === "ours" ? "hashicorp" : "ours";
          const peer = await cluster.start({
            kind: other,
            name: "peer",
            profile,
          });
          const join = [peer.gossip.text];
          const agent = await cluster.start({
            kind,
            name: "n1",
            profile,
            join,
          });
          const isSeenAs = (status: string) =>
            cluster.eventually(
              `${other} sees ${kind} as ${status}`,
              async () => {
                const seen = (await peer.members()).get("n1")?.Status;
                return seen === status || seen;
              },
            );
          await isSeenAs("alive");
          agent.signal(signal);
          const { code } = await cluster.exitOf(agent);
          if (signal === "SIGINT") await isSeenAs("left");
          return { code, said: lastWords(agent) };
        }, ({ code }) => code !== expected.code)
      );
      assert.deepEqual(end, expected);
    },
    { needs: ["serf"] },
  );
}
