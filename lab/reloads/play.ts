/** Plays one situation with a whole agent in virtual time, and measures what the service went through. */

import {
  VirtualCluster,
  type VirtualMember,
} from "../../test/tools/virtual/cluster.ts";
import { VirtualSystem } from "../../test/tools/virtual/machine.ts";
import type { Release } from "../../test/tools/virtual/release.ts";
import { Service } from "./service.ts";
import { type Situation, SITUATIONS } from "./situations.ts";

const FILE = "/srv/app.conf";
const LENGTH_MS = 30 * 60_000;
const BETWEEN_MS = 120_000;
/** The time between two samples of the service, ms. */
const SAMPLE_MS = 500;
/** When `serf plugin status` is asked, ms after the change. */
const STATUS_TIMES_MS = [60_000, 360_000, LENGTH_MS - 5_000];

export interface Result extends Situation {
  /** When the service began to serve the new content for good, s after the trouble's end. */
  inUseAfterS: number | null;
  /** Whether it serves the new content if the operator runs `serf reload` after the end. */
  isInUseAfterReload: boolean;
  servesAtEnd: boolean;
  /** How long it did not serve, although it could have with the old file, s. */
  downS: number;
  /** Reloads that reached the service while it served. */
  restarts: number;
  /** Those within 3 s of a start of the agent. */
  restartsAtStart: number;
  /** Samples of `in_step` that were true without the new content, and false with it. */
  falseYes: number;
  falseNo: number;
  /** Samples with an error that did not say what happens next. */
  errorsWithoutNext: number;
  /** Each reload, with its time in seconds and the content of the file. */
  story: string[];
}

/** Each situation has its own seed, so its result does not depend on which others are played. */
export function play(release: Release, situation: Situation): Promise<Result> {
  const seed = 1 + SITUATIONS.indexOf(situation);
  const system = new VirtualSystem(seed);
  const cluster = new VirtualCluster(system, release);
  const story = async (): Promise<Result> => {
    const [member] = await cluster.start(["a"], {
      bodies_dir: "/bodies",
      profile: "wan",
      tags: { v: "old" },
    });
    return await new Game(cluster, member, situation).play();
  };
  return system.scheduler.run(story(), 2 * LENGTH_MS);
}

class Game {
  readonly #cluster: VirtualCluster;
  readonly #member: VirtualMember;
  readonly #service: Service;
  readonly #result: Result;
  /** The time of the change on the cluster's clock. It is far away until the change is made. */
  #changeMs: number;
  #agentStartMs = -Infinity;

  constructor(
    cluster: VirtualCluster,
    member: VirtualMember,
    situation: Situation,
  ) {
    this.#cluster = cluster;
    this.#member = member;
    this.#changeMs = cluster.nowMs + 60_000;
    this.#service = new Service(situation, {
      nowMs: () => this.#nowMs,
      file: () => this.#file,
    });
    this.#result = {
      ...situation,
      inUseAfterS: null,
      isInUseAfterReload: false,
      servesAtEnd: false,
      downS: 0,
      restarts: 0,
      restartsAtStart: 0,
      falseYes: 0,
      falseNo: 0,
      errorsWithoutNext: 0,
      story: [],
    };
  }

  async play(): Promise<Result> {
    await this.#setUp();
    await Promise.all([
      this.#change(),
      this.#stopService(),
      this.#disturb(),
      ...STATUS_TIMES_MS.map((atMs) => this.#askStatus(atMs)),
      this.#watch(),
    ]);
    const { restartsMs, serves } = this.#service;
    const result: Result = {
      ...structuredClone(this.#result),
      servesAtEnd: serves,
      restarts: restartsMs.length,
      restartsAtStart:
        restartsMs.filter((atMs) =>
          atMs >= this.#agentStartMs && atMs < this.#agentStartMs + 3_000
        ).length,
    };
    await this.#member.serf("reload");
    await this.#cluster.pause(15_000);
    const { log } = this.#member;
    if (/^error: Uncaught|Internal error/m.test(log)) throw new Error(log);
    return { ...result, isInUseAfterReload: this.#servesNew };
  }

  /** The time since the change, ms. */
  get #nowMs(): number {
    return this.#cluster.nowMs - this.#changeMs;
  }

  get #file(): string {
    return this.#member.disk.readText(FILE) ?? "none";
  }

  get #servesNew(): boolean {
    return this.#service.loaded === "new" && this.#service.serves;
  }

  get #plugins(): object[] {
    const { kind, guards } = this.#result;
    return [{
      ...(kind === "template"
        ? { use: "template", template: "/in" }
        : { use: "config-sync", config: "app" }),
      file: FILE,
      reload: ["reload"],
      ...(guards.includes("check") && { check: ["check", "{file}"] }),
      ...(guards.includes("verify") && { verify: ["verify"] }),
    }];
  }

  #note(text: string): void {
    if (this.#nowMs < 0) return;
    this.#result.story.push(`${(this.#nowMs / 1e3).toFixed(1)} ${text}`);
  }

  async #push(content: string, ...flags: string[]): Promise<void> {
    this.#member.disk.writeText("/pushed", content);
    await this.#member.serf("config", "push", ...flags, "app", "/pushed");
  }

  /** Brings the machine into its state before the change, and waits for the time of the change. */
  async #setUp(): Promise<void> {
    const [cluster, member] = [this.#cluster, this.#member];
    cluster.install("check", () => 0);
    cluster.install("reload", ({ pause }) => {
      this.#note(this.#file);
      return this.#service.reload(pause);
    });
    cluster.install("verify", ({ pause }) => this.#service.verify(pause));
    member.disk.mkdir("/srv");
    member.disk.writeText("/in", "{{ members[0].tags.v }}");
    const isPushed = this.#result.kind !== "template";
    const hasOld = this.#result.old === "good";
    if (isPushed || hasOld) await member.reload({ plugins: this.#plugins });
    if (isPushed && hasOld) await this.#push("old");
    await cluster.pause(20_000);
    if (hasOld && this.#service.loaded !== "old") throw new Error(member.log);
    await cluster.pause(-this.#nowMs);
    this.#changeMs = cluster.nowMs;
  }

  async #change(): Promise<void> {
    const { kind } = this.#result;
    if (kind === "template") {
      await this.#member.reload({ plugins: this.#plugins, tags: { v: "new" } });
    } else await this.#push("new", ...kind === "staged" ? ["-canary=a"] : []);
  }

  async #stopService(): Promise<void> {
    const service = this.#service;
    if (!service.has("stopped")) return;
    service.loaded = undefined;
    await this.#cluster.pause(service.troubleEndMs);
    this.#note(`(the service starts with ${this.#file})`);
    service.start();
  }

  async #disturb(): Promise<void> {
    const { between } = this.#result;
    const member = this.#member;
    if (between === "nothing") return;
    await this.#cluster.pause(BETWEEN_MS);
    this.#note(`(${between})`);
    if (between === "SIGHUP" || between === "serf reload") {
      if (between === "SIGHUP") member.agent.signal("SIGHUP");
      else await member.serf("reload");
      if (this.#nowMs + 2 * BETWEEN_MS < LENGTH_MS) await this.#disturb();
      return;
    }
    await member.stop("SIGKILL");
    member.machine.killPrograms();
    if (between === "reboot" && !this.#service.has("stopped")) {
      this.#service.start();
    }
    this.#agentStartMs = this.#nowMs;
    await member.restart();
  }

  async #askStatus(atMs: number): Promise<void> {
    await this.#cluster.pause(atMs);
    const answer = await this.#member.serf("plugin", "status", "-format=json");
    const [{ in_step: isInStep, error }] = JSON.parse(answer.stdout).plugins;
    const result = this.#result;
    // A staged version that was withdrawn is no longer wanted.
    const hasWanted = this.#service.loaded === "new" ||
      result.kind === "staged" && this.#file !== "new";
    if (isInStep && !hasWanted) result.falseYes++;
    if (!isInStep && this.#servesNew) result.falseNo++;
    if (error !== null && !error.next) result.errorsWithoutNext++;
  }

  /** Samples the service until the end. */
  async #watch(): Promise<void> {
    const [service, result] = [this.#service, this.#result];
    let sinceMs: number | undefined;
    while (this.#nowMs < LENGTH_MS) {
      const isBooting = result.between === "reboot" &&
        this.#nowMs - this.#agentStartMs < 1_500;
      if (this.#servesNew) sinceMs ??= this.#nowMs;
      else if (!isBooting) sinceMs = undefined;
      const isExcused = result.old === "needs" || isBooting ||
        service.has("stopped") || service.has("database");
      if (!service.serves && !isExcused) result.downS += SAMPLE_MS / 1e3;
      await this.#cluster.pause(SAMPLE_MS);
    }
    // A service that is restarted again and again does not count.
    if (sinceMs !== undefined && sinceMs < LENGTH_MS - 60_000) {
      result.inUseAfterS = Math.max(0, sinceMs - service.troubleEndMs) / 1e3;
    }
  }
}
