/** Plays plans in virtual time. This file is also a worker that does so, to use more processors. */

import { randomUptimes } from "../../test/tools/virtual/machine.ts";
import { loadRelease } from "../../test/tools/virtual/release.ts";
import type { History } from "./history.ts";
import type { Plan } from "./plan.ts";
import { play, type PlayOptions } from "./play.ts";
import { VirtualWorld } from "./virtual_world.ts";

/** No plan takes a virtual hour, unless something hangs. */
const RUN_MS_MAX = 3_600_000;
/** If a plan cannot be played, the error shows this much of the end of each log. */
const SHOWN_CHARS = 1_000;

export interface VirtualJob extends PlayOptions {
  readonly plan: Plan;
  /** Decides the random numbers of the agents, and the delays of packets. */
  readonly seed: number;
  /** The commit of the new release; by default the files of the checkout. */
  readonly release?: string | undefined;
  /** The commit of the old release; by default the same as the new one. */
  readonly older?: string | undefined;
  /** Whether all processes begin with an uptime of 0. By default the seed decides their uptimes. */
  readonly isYoung?: boolean;
}

export interface VirtualRun {
  readonly history: History;
  /** The output of each agent. */
  readonly logs: Readonly<Record<string, string>>;
}

/** The same job always has the same result. */
export async function playVirtually(job: VirtualJob): Promise<VirtualRun> {
  const world = new VirtualWorld(job.seed, {
    new: await loadRelease(job.release),
    old: await loadRelease(job.older ?? job.release),
  });
  if (!job.isYoung) world.system.nextUptimeMs = randomUptimes(job.seed);
  const playing = play(world, job.plan, job);
  const history = await world.system.scheduler.run(playing, RUN_MS_MAX)
    .catch((cause) => {
      const ends = Object.entries(world.logs)
        .map(([name, log]) => `--- ${name}\n${log.slice(-SHOWN_CHARS)}`);
      throw new Error([cause.message, ...ends].join("\n"), { cause });
    });
  return { history, logs: world.logs };
}

/** A thread that plays one job at a time. */
export class VirtualWorker implements Disposable {
  readonly #worker = new Worker(import.meta.url, { type: "module" });

  play(job: VirtualJob): Promise<VirtualRun> {
    return new Promise((resolve, reject) => {
      this.#worker.onmessage = ({ data }) =>
        data instanceof Error ? reject(data) : resolve(data);
      this.#worker.postMessage(job);
    });
  }

  [Symbol.dispose](): void {
    this.#worker.terminate();
  }
}

if ("WorkerGlobalScope" in globalThis) {
  const port = globalThis as unknown as MessagePort;
  /** An agent would have exited for it. Here it cannot be traced to its process. */
  let unhandled: unknown;
  addEventListener("unhandledrejection", (event) => {
    event.preventDefault();
    unhandled ??= event.reason;
  });
  port.onmessage = async ({ data }) => {
    const result = await playVirtually(data).catch((error) => error);
    port.postMessage(unhandled ?? result);
    unhandled = undefined;
  };
}
