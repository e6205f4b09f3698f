/** The same machines with HashiCorp's agent, a handler script and an HAProxy of its own. */

import { quoteForShell } from "../../lib/kit/shell_words.ts";
import type { DemoSandbox } from "../sandbox.ts";
import { type Machine, until } from "../web_farm.ts";
import { type Haproxy, startHaproxy, stateOf } from "./server.ts";

const SCRIPT = `${import.meta.dirname}/handler.sh`;
const RELOAD_AGAIN_MS = 10_000;

export class HashicorpFarm {
  readonly haproxy: Haproxy;
  readonly #stage: DemoSandbox;
  readonly #seed: string;
  readonly #agents = new Map<string, Deno.ChildProcess>();

  /** @throws {MissingProgram} if HashiCorp's agent is not installed */
  constructor(stage: DemoSandbox) {
    this.#stage = stage;
    this.haproxy = startHaproxy(stage, "other");
    const { file, process } = this.haproxy;
    const script = [SCRIPT, file].map(quoteForShell).join(" ");
    this.#seed = this.#start("balancer", [
      `-event-handler=member-join,member-leave,member-failed=${script} ${process.pid}`,
    ]);
  }

  async add({ name, port }: Machine): Promise<void> {
    const tags = ["-tag", "role=web", "-tag", `port=${port}`];
    this.#start(name, [...tags, `-retry-join=${this.#seed}`]);
    // HAProxy ignores the script's signal while it reloads for another member.
    const again = setInterval(
      () => this.haproxy.process.kill("SIGUSR2"),
      RELOAD_AGAIN_MS,
    );
    try {
      await until(
        `${name} in the other HAProxy`,
        async () => await stateOf(this.haproxy, name) === "UP",
      );
    } finally {
      clearInterval(again);
    }
  }

  kill(name: string): void {
    this.#agents.get(name)?.kill("SIGKILL");
  }

  /** @returns its address */
  #start(name: string, flags: readonly string[]): string {
    const address = `127.0.0.1:${this.#stage.takePort()}`;
    const rpc = `-rpc-addr=127.0.0.1:${this.#stage.takePort()}`;
    const agent = this.#stage.start("serf", [
      ...["agent", `-node=${name}`, `-bind=${address}`, rpc],
      ...["-retry-interval=1s", ...flags],
    ]);
    this.#agents.set(name, agent);
    return address;
  }
}
