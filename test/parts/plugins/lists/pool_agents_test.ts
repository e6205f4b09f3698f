/** Real memcached and Redis behind two proxies with real agents, under steady writes and reads. */

import assert from "node:assert/strict";
import { type CacheKind, Caches } from "../../../../demo/caches.ts";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { pause } from "../../../../lib/system/clock.ts";
import { KIND } from "../../../../lib/parts/plugins/kinds/twemproxy.ts";
import { checkOptions } from "../../../../lib/parts/plugins/entry.ts";
import { serf } from "../../../tools/command.ts";
import { PluginBench, rawEntry } from "../../../tools/plugins/harness.ts";
import { RestartableAgents } from "../restartable.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { lacks } from "../../../tools/programs.ts";
import { until } from "../../../tools/until.ts";

const KEYS = Array.from({ length: 30 }, (_, i) => `${i}-of-the-keys`);
const PROXIES = ["p1", "p2"];

/** A proxy with the pool that `serf plugin show` prints. A store has no ejection. */
function printedPool(
  stage: DemoSandbox,
  kind: CacheKind,
  isStore: boolean,
): Caches {
  const caches = new Caches(stage, kind);
  const options = checkOptions(KIND, new Map([["pool", "cache"]]));
  const printed =
    KIND.instructions(options as never).match(/^ {6}\w+: .*$/gm) ?? [];
  const lines = printed.map((line) => line.trim()).filter((line) =>
    !line.startsWith("listen") && !(isStore && line.startsWith("auto_eject"))
  );
  Deno.writeTextFileSync(
    caches.file,
    [
      "cache:",
      `listen: ${caches.listen}`,
      ...lines,
      `redis: ${kind === "redis"}\n`,
    ].join("\n  "),
  );
  return caches;
}

function entryFor({ file, pidFile, statsPort }: Caches) {
  return {
    use: "twemproxy",
    where: { role: "cache" },
    pool: "cache",
    file,
    pid_file: pidFile,
    stats_port: statsPort,
    restart_every: "10ms",
  };
}

/** Reads each key and then overwrites it, in rounds that alternate between the proxies. */
class Traffic implements AsyncDisposable {
  /** Reads of a value that is older than the last confirmed write. */
  stale = 0;
  /** Reads that found nothing after a confirmed write. */
  missed = 0;
  #round = 0;
  #isOver = false;
  readonly #running: Promise<void>;

  constructor(proxies: readonly Caches[]) {
    this.#running = this.#run(proxies);
  }

  /** Waits until each proxy has read what the other has written since now. */
  async settle(): Promise<void> {
    const end = this.#round + 4;
    await until("requests", () => this.#round >= end);
  }

  async #run(proxies: readonly Caches[]): Promise<void> {
    const confirmed = new Map<string, number>();
    for (; !this.#isOver; this.#round++) {
      const proxy = proxies[this.#round % proxies.length] as Caches;
      for (const key of KEYS) {
        const value = await proxy.read(key).catch(() => "failed" as const);
        // A write after a failed read would hide that the key was missing.
        if (value === "failed") continue;
        const last = confirmed.get(key);
        if (last !== undefined) {
          if (value === undefined) this.missed++;
          else if (Number(value) < last) this.stale++;
        }
        const isStored = await proxy.write(key, `${this.#round}`).catch(() =>
          false
        );
        if (isStored) confirmed.set(key, this.#round);
      }
      await pause(20);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }
}

/** The pools have no ejection: it moves keys by itself, as soon as a busy machine is slow. */
async function keepsWrites(kind: CacheKind): Promise<void> {
  await using stage = new DemoSandbox();
  await using secondStage = new DemoSandbox();
  await using first = printedPool(stage, kind, true);
  await using second = printedPool(secondStage, kind, true);
  await using agents = new RestartableAgents();
  const startCache = async (name: string, slot = name) => {
    const { port, process } = await first.start();
    const tags = new Map(
      Object.entries({ role: "cache", port: `${port}`, slot }),
    );
    await agents.start(name, { tags });
    return { port, process };
  };
  const isAtBoth = (name: string, status: string | undefined) =>
    until(
      `${name} is ${status}`,
      () => PROXIES.every((proxy) => agents.statusAt(proxy, name) === status),
    );
  const areInSync = (ports: readonly number[]) =>
    until(
      "the pools",
      () =>
        PROXIES.every((proxy) => agents.plugins(proxy)[0]?.in_step) &&
        [first, second].every(({ file }) =>
          `${
            Deno.readTextFileSync(file).match(/(?<=127\.0\.0\.1:)\d+(?=:1 c)/g)
          }` === `${ports}`
        ),
    );
  const c1 = await startCache("c1");
  const c2 = await startCache("c2");
  await agents.start("p1", { plugins: [rawEntry(entryFor(first))] });
  await agents.start("p2", { plugins: [rawEntry(entryFor(second))] });
  await areInSync([c1.port, c2.port]);
  await using traffic = new Traffic([first, second]);
  await traffic.settle();

  await serf(["drain"], { agent: agents.at("c2") });
  const asked = async (...args: string[]) =>
    (await serf(args, { agent: agents.at("p1") })).stdout;
  await until(
    "the drain",
    async () =>
      /retains "c2" \(drained\)/.test(await asked("plugin", "status")),
  );
  assert.doesNotMatch(await asked("plugin", "status"), /gets? traffic/);
  assert.match(
    await asked("why", "c2"),
    /c2 still gets traffic, although it .*drained/,
  );

  // Each agent restarts in turn, and a proxy's agent does so while a cache's agent is away.
  for (const [cache, proxy] of [["c1", "p1"], ["c2", "p2"]] as const) {
    await agents.leave(cache);
    await isAtBoth(cache, "left");
    await traffic.settle();
    await agents.leave(proxy);
    await agents.start(proxy);
    await until(
      "its plug-in",
      () => agents.plugins(proxy)[0]?.in_step === true,
    );
    await traffic.settle();
    await agents.start(cache);
    await isAtBoth(cache, "alive");
    await areInSync([c1.port, c2.port]);
    await traffic.settle();
  }
  assert.deepEqual([traffic.stale, traffic.missed], [0, 0]);

  await stage.stop(c2.process);
  await agents.leave("c2");
  const successor = await startCache("c3", "c2");
  await areInSync([c1.port, successor.port]);
  await traffic.settle();
  assert.equal(traffic.stale, 0);
  assert.equal(traffic.missed, await first.keysAt(successor.port));

  // A prune also reaches a proxy that only remembers the member.
  await agents.leave("c3");
  await isAtBoth("c3", "left");
  await agents.leave("p2");
  await agents.start("p2");
  await areInSync([c1.port, successor.port]);
  await asked("force-leave", "-prune", "c3");
  await areInSync([c1.port]);
}

Deno.test(
  "a pool loses no write when agents restart or a successor takes a slot",
  {
    ignore: lacks("nutcracker", "memcached", "redis-server"),
  },
  async () => {
    // Together, because both mostly wait for gossip.
    await Promise.all([keepsWrites("memcached"), keepsWrites("redis")]);
  },
);

Deno.test("the printed pool ejects a frozen server", {
  ignore: lacks("nutcracker", "memcached"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = printedPool(stage, "memcached", false);
  // It accepts connections and never answers, as a frozen server does.
  using frozen = Deno.listen({ hostname: "127.0.0.1", port: stage.takePort() });
  const ports = [(await caches.start()).port, frozen.addr.port];
  await using plugin = await PluginBench.start(
    entryFor(caches),
    ports.map((port, i) =>
      viewMember(
        `c${i}`,
        { role: "cache", port: `${port}` },
        { ip: "127.0.0.1" },
      )
    ),
  );
  await plugin.inStep();
  await until("all keys are stored", async () => {
    await caches.store(KEYS);
    return await caches.keysAt(ports[0] as number) === KEYS.length;
  });
});
