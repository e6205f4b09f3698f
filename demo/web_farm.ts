/**
 * Machines with web servers, behind a machine with a load balancer.
 *
 * All run here, each with an agent. The load balancer is that of the demonstration; its
 * agent has the plug-in.
 */

import { RpcClient } from "../lib/api/rpc_client.ts";
import { pause } from "../lib/system/clock.ts";
import { DemoCluster, type Slot } from "./cluster.ts";
import type { DemoSandbox } from "./sandbox.ts";

/** How long anything may take, ms: a busy machine starts agents slowly. */
const TIMEOUT_MS = 120_000;
const POLL_INTERVAL_MS = 20;
/** Requests that are under way at any moment. */
const CLIENTS = 8;
/** Pause of a client after an answer, ms. */
const CLIENT_PAUSE_MS = 5;
/** Longest wait for an answer, ms. */
const ANSWER_MS_MAX = 20_000;

/** A web server with its agent. */
export interface Machine {
  readonly name: string;
  readonly port: number;
  readonly slot: Slot;
  readonly server: Deno.ChildProcess;
}

export class WebFarm implements AsyncDisposable {
  readonly machines = new Map<string, Machine>();
  readonly #stage: DemoSandbox;
  readonly #cluster: DemoCluster;
  readonly #ports: ReadonlyMap<string, number>;

  /**
   * @param names of the web servers
   * @param plugin the entry in the list `plugins` of the load balancer
   * @param runner what runs the command of its agent, such as `sudo -u serf`
   */
  constructor(
    stage: DemoSandbox,
    names: readonly string[],
    plugin: Readonly<Record<string, unknown>>,
    runner: readonly string[] = [],
  ) {
    this.#stage = stage;
    const ports = new Map(names.map((name) => [name, stage.takePort()]));
    this.#ports = ports;
    const entry = { where: { role: "web" }, ...plugin };
    const file = stage.write(
      "plugins.json",
      JSON.stringify({ plugins: [entry] }, null, 2),
    );
    this.#cluster = new DemoCluster({
      count: names.length + 1,
      names: ["balancer", ...names],
      extraFlags: (name) => [
        "-profile=lan",
        ...(ports.has(name)
          ? ["-tag", "role=web", "-tag", `port=${ports.get(name)}`]
          : [`-config-file=${file}`]),
      ],
      runner: (name) => ports.has(name) ? [] : runner,
    });
  }

  /** Starts the agent of the load balancer. */
  async start(): Promise<void> {
    await this.#cluster.launch(this.balancer);
  }

  /** The machine of the load balancer. */
  get balancer(): Slot {
    return this.#cluster.slots[0] as Slot;
  }

  /** Starts a machine, which joins the others. */
  async add(name: string): Promise<void> {
    const port = this.#ports.get(name) as number;
    const script = `${import.meta.dirname}/web_server.ts`;
    const command = [Deno.execPath(), "run", "--quiet", "-N", script];
    const server = this.#stage.run(name, [...command, `${port}`, name]);
    await until(
      name,
      async () => (await fetch(`http://127.0.0.1:${port}/`)).text(),
    );
    const slot = this.#cluster.slots.find((slot) => slot.name === name) as Slot;
    await this.#cluster.launch(slot);
    this.machines.set(name, { name, port, slot, server });
  }

  /** Takes a machine out of service: the agent leaves, then the server ends. */
  async retire(name: string): Promise<void> {
    const { slot, server } = this.machines.get(name) as Machine;
    using client = await RpcClient.connect({ address: slot.rpcAddress });
    await client.leave();
    await this.#stage.stop(server);
  }

  /** Kills a machine's agent and server, as a power failure would. */
  kill(name: string): void {
    const { slot, server } = this.machines.get(name) as Machine;
    server.kill("SIGKILL");
    slot.process?.kill("SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster.stop();
  }
}

/** Clients that send requests in a loop, each over a new connection. */
export class Clients implements AsyncDisposable {
  readonly #url: string;
  readonly #answers = new Map<string, number>();
  readonly #working: Promise<void>[];
  #isStopped = false;

  constructor(url: string) {
    this.#url = url;
    this.#working = Array.from({ length: CLIENTS }, () => this.#work());
  }

  get requests(): number {
    return [...this.#answers.values()].reduce((sum, count) => sum + count, 0);
  }

  /** How many requests each server has answered, and how many failed and why. */
  get answers(): ReadonlyMap<string, number> {
    return this.#answers;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#working);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #work(): Promise<void> {
    while (!this.#isStopped) {
      const answer = await ask(this.#url);
      this.#answers.set(answer, (this.#answers.get(answer) ?? 0) + 1);
      await pause(CLIENT_PAUSE_MS);
    }
  }
}

/**
 * Sends one request, and returns the name of the server, or "error" and the
 * reason.
 */
export async function ask(url: string): Promise<string> {
  try {
    const response = await fetch(url, {
      headers: { connection: "close" },
      signal: AbortSignal.timeout(ANSWER_MS_MAX),
    });
    const text = await response.text();
    return response.ok ? text : `error ${response.status}`;
  } catch (error) {
    return `error: ${(error as Error).message}`;
  }
}

/**
 * Polls until a condition holds. An error counts as "not yet".
 *
 * @returns how long it took, in milliseconds
 */
export async function until(
  what: string,
  isSo: () => unknown,
): Promise<number> {
  const startMs = performance.now();
  while (performance.now() - startMs < TIMEOUT_MS) {
    try {
      if (await isSo()) return performance.now() - startMs;
    } catch {
      // Not yet.
    }
    await pause(POLL_INTERVAL_MS);
  }
  throw new Error(`Not seen within ${TIMEOUT_MS / 1_000} s: ${what}`);
}
