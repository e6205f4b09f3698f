/** The service of a situation, with the commands `reload` and `verify` that a plug-in runs for it. */

import type { Situation } from "./situations.ts";

const START_MS = 1_000;
/** A reload waits for a start that takes longer than this, and so runs into its timeout. */
const BLOCKING_START_MS = 30_000;
const START_LIMIT_MS = 10_000;
/** As the `curl` of the guide, `verify` asks once a second. */
const VERIFY_TRIES = 6;

/** What the service's file says: `old`, `new`, or `none` if there is no file. */
type Content = string;
type Pause = (ms: number) => Promise<void>;

export interface Surroundings {
  /** The time since the change, ms. It is negative before the change. */
  nowMs(): number;
  file(): Content;
}

export class Service {
  /** What it runs with; `undefined` if it does not run. */
  loaded: Content | undefined;
  /** When the trouble ends, ms after the change; 0 if it never does. */
  readonly troubleEndMs: number;
  /** When a reload reached it while it served, ms after the change. */
  readonly restartsMs: number[] = [];
  readonly #situation: Situation;
  readonly #world: Surroundings;
  readonly #cause: string | undefined;
  /** How long the trouble lasts, or how long a slow start takes, ms. */
  readonly #lengthMs: number;
  #readyMs = -Infinity;
  #limitedUntilMs = -Infinity;

  constructor(situation: Situation, world: Surroundings) {
    this.#situation = situation;
    this.#world = world;
    const [cause, length = "0s"] = situation.trouble.split(" ");
    this.#cause = cause;
    this.#lengthMs = parseInt(length) * (length.endsWith("m") ? 60_000 : 1_000);
    this.troubleEndMs = cause === "slow" ? 0 : this.#lengthMs;
    this.loaded = situation.old === "needs" ? undefined : "none";
  }

  /** Whether it has this trouble now. */
  has(cause: string): boolean {
    const nowMs = this.#world.nowMs();
    return this.#cause === cause && nowMs >= 0 &&
      (this.troubleEndMs === 0 || nowMs < this.troubleEndMs);
  }

  get serves(): boolean {
    const isSick = this.loaded === "new" &&
      (this.#situation.content === "sick" || this.has("new-database"));
    return this.loaded !== undefined && !isSick && !this.has("database") &&
      this.#world.nowMs() >= this.#readyMs;
  }

  /** @returns whether it could load its file */
  start(): boolean {
    const content = this.#world.file();
    const nowMs = this.#world.nowMs();
    this.loaded = this.#canLoad(content) ? content : undefined;
    this.#readyMs = nowMs + (this.has("slow") ? this.#lengthMs : START_MS);
    if (this.has("start-limit") && content === "new") {
      this.#limitedUntilMs = nowMs + START_LIMIT_MS;
    }
    return this.loaded !== undefined;
  }

  /** @returns the exit code */
  async reload(pause: Pause): Promise<number> {
    const nowMs = this.#world.nowMs();
    if (this.has("busy") || this.has("stopped")) return 1;
    if (nowMs < this.#limitedUntilMs) {
      this.loaded = undefined;
      return 1;
    }
    if (this.serves && nowMs >= 0) this.restartsMs.push(nowMs);
    const isDone = this.#situation.style === "restart"
      ? await this.#restart(pause)
      : this.#signal();
    return isDone && !this.has("wrong-reload") ? 0 : 1;
  }

  /** @returns the exit code */
  async verify(pause: Pause): Promise<number> {
    for (let tries = 1; !this.serves || this.has("wrong-verify"); tries++) {
      if (tries === VERIFY_TRIES) return 1;
      await pause(1_000);
    }
    return 0;
  }

  async #restart(pause: Pause): Promise<boolean> {
    const isDone = this.start();
    const blocks = this.has("slow") && this.#lengthMs > BLOCKING_START_MS;
    await pause(blocks ? this.#lengthMs : START_MS);
    return isDone;
  }

  #signal(): boolean {
    const content = this.#world.file();
    if (this.loaded === undefined || !this.#canLoad(content)) return false;
    this.loaded = content;
    return true;
  }

  #canLoad(content: Content): boolean {
    if (content === "none") return this.#situation.old !== "needs";
    return content === "old" ||
      this.#situation.content !== "fatal" && !this.has("name");
  }
}
