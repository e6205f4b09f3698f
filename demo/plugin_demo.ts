/**
 * Shared plug-in demo: a third-party program tracks a cluster while one member joins, one leaves
 * and one is killed.
 *
 * Four agents run on this machine, n1 with the plug-in. The demonstration says what to
 * wait for after each event, and the time is printed.
 */

import { DemoCluster, type Slot } from "./cluster.ts";
import { RpcClient } from "../lib/api/rpc_client.ts";
import { runDemo } from "./run_demo.ts";
import type { DemoSandbox } from "./sandbox.ts";
import { until } from "./web_farm.ts";

/** Describes what a user should observe after an event. */
export interface Expectation {
  /** "dig finds n4". */
  readonly text: string;
  /** An error counts as "not yet". */
  isSeen(): Promise<boolean> | boolean;
}

export interface Follower {
  /** The entry in the list `plugins` of n1. */
  readonly plugin: Readonly<Record<string, unknown>>;
  /** Tags of a member besides `port`, which is the port of its HTTP API. */
  tagsOf?(name: string): Readonly<Record<string, string>>;
  /** After the start, with n1, n2 and n3. */
  readonly start: Expectation;
  /** After n4 has joined. */
  readonly join: Expectation;
  /** After n2 has left. */
  readonly leave: Expectation;
  /** After n3 was killed. */
  readonly kill: Expectation;
}

/**
 * Runs the demonstration as a program.
 *
 * @param prepare starts the other program
 */
export function demonstrate(
  prepare: (stage: DemoSandbox) => Follower | Promise<Follower>,
): Promise<void> {
  return runDemo(async ({ stage, use, say }) => {
    const follower = await prepare(stage);
    const cluster = clusterOf(stage, follower);
    use({ [Symbol.asyncDispose]: () => cluster.stop() });
    const see = async (event: string, { text, isSeen }: Expectation) => {
      say(event);
      const waitMs = await until(text, isSeen);
      say(`  ${text} (after ${(waitMs / 1_000).toFixed(1)} s)`);
    };
    const [n1, n2, n3, n4] = cluster.slots as [Slot, Slot, Slot, Slot];
    for (const slot of [n1, n2, n3]) await cluster.launch(slot);
    await see("n1, n2 and n3 run", follower.start);
    await cluster.launch(n4);
    await see("n4 has joined", follower.join);
    using client = await RpcClient.connect({ address: n2.rpcAddress });
    await client.leave();
    await see("n2 has left", follower.leave);
    n3.process?.kill();
    await see("n3 is killed", follower.kill);
  });
}

/** The agents, none of which runs yet. */
function clusterOf(
  stage: DemoSandbox,
  { plugin, tagsOf }: Follower,
): DemoCluster {
  const plugins = stage.write(
    "plugins.json",
    JSON.stringify({ plugins: [plugin] }),
  );
  return new DemoCluster({
    count: 4,
    extraFlags(name) {
      const port = `${stage.takePort()}`;
      return [
        `-http-addr=127.0.0.1:${port}`,
        ...Object.entries({ port, ...tagsOf?.(name) }).flatMap((tag) => [
          "-tag",
          tag.join("="),
        ]),
        ...(name === "n1" ? [`-config-file=${plugins}`] : []),
      ];
    },
  });
}
