/**
 * A pool of caches behind twemproxy: one machine dies, and another one takes its place.
 */

import { RpcClient } from "../lib/api/rpc_client.ts";
import { type CacheKind, Caches } from "./caches.ts";
import { DemoCluster, type Slot } from "./cluster.ts";
import { runDemo } from "./run_demo.ts";
import { until } from "./web_farm.ts";

const KEYS = Array.from({ length: 2_000 }, (_, i) => `user:${i}`);
/**
 * The slot of each machine in the pool. The fifth machine takes the slot of the
 * third.
 */
const SLOTS: Readonly<Record<string, string>> = {
  a: "cache1",
  b: "cache2",
  c: "cache3",
  d: "cache4",
  e: "cache3",
};

/** Runs the demonstration as a program. */
export function demonstrateCaches(kind: CacheKind): Promise<void> {
  return runDemo(async ({ stage, use, say }) => {
    const caches = use(new Caches(stage, kind));
    const entry = {
      use: "twemproxy",
      where: { role: "cache" },
      pool: "cache",
      file: caches.file,
      pid_file: caches.pidFile,
      stats_port: caches.statsPort,
      restart_every: "1s",
    };
    const plugins = stage.write(
      "plugins.json",
      JSON.stringify({ plugins: [entry] }),
    );
    const running = new Map<string, { port: number; kill(): void }>();
    const cluster = use(
      new DemoCluster({
        count: 6,
        names: ["proxy", ...Object.keys(SLOTS)],
        extraFlags: (name) =>
          name === "proxy" ? [`-config-file=${plugins}`] : [
            ...["-tag", "role=cache", "-tag", `slot=${SLOTS[name]}`],
            ...["-tag", `port=${running.get(name)?.port}`],
          ],
      }),
    );
    const launch = async (name: string) => {
      const slot = cluster.slots.find((slot) => slot.name === name) as Slot;
      await cluster.launch(slot);
      return slot;
    };
    /** Whether twemproxy has the members that the file shows. */
    const isInStep = async () => {
      const [proxy] = cluster.slots as [Slot];
      using client = await RpcClient.connect({ address: proxy.rpcAddress });
      return JSON.stringify(await client.plugins()).includes('"in_step":true');
    };
    const add = async (name: string) => {
      const { port, process } = await caches.start();
      running.set(name, { port, kill: () => process.kill("SIGKILL") });
      const slot = await launch(name);
      const line = `:${port}:1 ${SLOTS[name]}\n`;
      const ms = await until(`${name} behind twemproxy`, async () => {
        const text = await Deno.readTextFile(caches.file);
        return text.includes(line) && await isInStep();
      });
      return { slot, seconds: (ms / 1_000).toFixed(1) };
    };

    await launch("proxy");
    for (const name of ["a", "b", "d"]) await add(name);
    const { slot } = await add("c");
    say(`4 machines with ${kind} run behind twemproxy`);
    await caches.store(KEYS);
    const share = await caches.keysAt(running.get("c")?.port as number);
    say(`${await caches.find(KEYS)} of ${KEYS.length} keys are stored`);
    say(`  ${share} of them on machine c, in the slot cache3`);
    running.get("c")?.kill();
    slot.process?.kill();
    say("c is killed");
    const { seconds } = await add("e");
    say("e has joined with the slot cache3");
    say(`  twemproxy asks it after ${seconds} s`);
    const found = await caches.find(KEYS);
    const lost = KEYS.length - found;
    say(`${found} of ${KEYS.length} keys are found, ${lost} are lost`);
    if (lost !== share) throw new Error(`Only ${share} should be lost`);
  });
}
