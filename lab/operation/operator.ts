/** Runs an operator's commands, and inspects the machines for their effects. */

import { comesTrue, pause } from "../../test/tools/until.ts";
import { withBadRelease, withBrokenSite } from "./bad_release.ts";
import type { Command, Deploy, Install } from "./history.ts";
import type { Machine } from "./machine.ts";
import { MACHINES, type Name, SERVERS } from "./names.ts";
import { DEPLOY_LOG, FOLDER } from "./settings.ts";
import { randomKey, type Site } from "./site.ts";

/** Requests take 20 ms and a deploy 1 s, so the waits can be short. */
const ROLLOUT_FLAGS = ["-drain-wait=1s", "-settle=1s", "-timeout=20s"];
const PUSH_FLAGS = ["-timeout=20s"];
const STAGED_PUSH_FLAGS = [...PUSH_FLAGS, "-settle=1s"];
/** A check gets 20 s to pass, which the timeout must allow. */
const FIX_FLAGS = ["-settle=1s", "-timeout=40s"];
/** How long an operator waits for the agent of a machine before giving up. */
const LOGIN_MS_MAX = 60_000;
const RESUMES_MAX = 4;
const RESUME_AFTER_MS = 10_000;

export class Operator {
  /** The commands that have ended, in that order. */
  readonly commands: Command[] = [];
  readonly badInstalls: Install[] = [];
  #versions = 0;

  constructor(private readonly site: Site) {}

  /** @param via where it is typed */
  async drain(kind: "drain" | "undo", server: Name, via: Name): Promise<void> {
    const { nodeName } = this.site.machine(server);
    const args = ["drain", ...(kind === "undo" ? ["-undo"] : []), nodeName];
    await this.#type(
      { kind, at: via, args, about: [server], value: "" },
      async (machine) => {
        const tags = await machine.tags();
        return tags === undefined || ("drain" in tags) === (kind === "drain");
      },
    );
  }

  rollout(at: Name, flags: readonly string[]): Promise<void> {
    return this.#rollOut(at, [...ROLLOUT_FLAGS, ...flags], this.#nextVersion());
  }

  push(at: Name, flags: readonly string[]): Promise<void> {
    const usual = flags.length === 0 ? PUSH_FLAGS : STAGED_PUSH_FLAGS;
    return this.#push(at, [...usual, ...flags], this.#nextVersion());
  }

  /** Rolls out a release that fails after `worksMs`, with the default timers, and then a good one. */
  async badRollout(
    at: Name,
    flags: readonly string[],
    worksMs: number,
  ): Promise<void> {
    const value = this.#nextVersion();
    const valueAt = (name: Name) => this.#releaseAt(name);
    const installs = await withBadRelease(this.site, {
      value,
      worksMs,
      valueAt,
    }, async () => {
      await this.#rollOut(at, flags, value);
      await this.rollout(at, flags);
    });
    this.badInstalls.push(...installs);
  }

  /** The same with a staged push. */
  async badPush(
    at: Name,
    flags: readonly string[],
    worksMs: number,
  ): Promise<void> {
    const value = this.#nextVersion();
    const valueAt = (name: Name) => this.site.machine(name).read("app.conf");
    const installs = await withBadRelease(this.site, {
      value,
      worksMs,
      valueAt,
    }, async () => {
      await this.#push(at, flags, value);
      await this.push(at, []);
    });
    this.badInstalls.push(...installs);
  }

  /** Lets all servers be sick for a while, and deploys a fix that does not help, then a good one. */
  async fixBrokenSite(
    kind: "rollout" | "push",
    at: Name,
    flags: readonly string[],
    afterMs: number,
  ): Promise<void> {
    const [bad, good] = [this.#nextVersion(), this.#nextVersion()];
    const hasFix = (name: Name) =>
      good ===
        (kind === "rollout"
          ? this.#releaseAt(name)
          : this.site.machine(name).read("app.conf"));
    await withBrokenSite(this.site, hasFix, async () => {
      await pause(afterMs);
      for (const value of [bad, good]) {
        const all = [...FIX_FLAGS, ...flags];
        const fix = { isGoodFix: value === good };
        if (kind === "rollout") await this.#rollOut(at, all, value, fix);
        else await this.#push(at, all, value, fix);
      }
    });
  }

  #releaseAt(name: Name): string | undefined {
    return this.deploys().findLast(({ server, isFinished }) =>
      server === name && isFinished
    )?.release;
  }

  async #rollOut(
    at: Name,
    flags: readonly string[],
    value: string,
    fix: Pick<Command, "isGoodFix"> = {},
  ): Promise<void> {
    const args = ["rollout", "-where=role=web", ...flags];
    await this.#type(
      {
        kind: "rollout",
        at,
        args: [...args, "deploy", value],
        about: SERVERS,
        value,
        ...fix,
      },
      ({ name }) =>
        this.deploys().some(({ server, release, isFinished }) =>
          server === name && release === value && isFinished
        ),
    );
  }

  async #push(
    at: Name,
    flags: readonly string[],
    value: string,
    fix: Pick<Command, "isGoodFix"> = {},
  ): Promise<void> {
    const file = `${FOLDER}/${value}`;
    Deno.writeTextFileSync(file, value);
    const args = ["config", "push", ...flags, "app", file];
    await this.#type(
      { kind: "push", at, args, about: MACHINES, value, ...fix },
      (machine) => machine.read("app.conf") === value,
    );
  }

  /** Resumes a rotation that has begun and then stopped, as its messages advise. */
  async rotate(at: Name): Promise<void> {
    const value = randomKey();
    const primaryOf = (machine: Machine): unknown =>
      JSON.parse(machine.read("keyring.json") || "[]")[0];
    const rotation = { kind: "rotate", at, about: MACHINES, value } as const;
    let { code, output } = await this.#type(
      { ...rotation, args: ["keys", "-rotate", `-new=${value}`] },
      (machine) => primaryOf(machine) === value,
    );
    if (!output.includes("Changing the key from")) return;
    for (let count = 0; code !== 0 && count < RESUMES_MAX; count++) {
      await pause(RESUME_AFTER_MS);
      // It may finish the rotation of another step, with another key.
      ({ code } = await this.#type(
        { ...rotation, args: ["keys", "-rotate", "-resume"] },
        (machine) => primaryOf(machine) === primaryOf(this.site.machine(at)),
      ));
    }
  }

  async reload(at: Name): Promise<void> {
    const value = this.#nextVersion();
    this.site.machine(at).setRevision(value);
    await this.#type(
      { kind: "reload", at, args: ["reload"], about: [at], value },
      async (machine) => ((await machine.tags())?.revision ?? value) === value,
    );
  }

  /** The handlers of rollouts that have begun. */
  deploys(): Deploy[] {
    const deploys = new Map<string, Deploy>();
    const lines = Deno.readTextFileSync(DEPLOY_LOG).split("\n").slice(0, -1);
    for (const line of lines) {
      const [name, release = "", from, until] = line.split(" ");
      const server = name?.split("-")[0] as Name;
      const [fromMs, untilMs] = [Number(from), Number(until ?? from)];
      const requests = this.site.machine(server).requestTimesMs
        .filter((ms) => fromMs <= ms && ms < untilMs).length;
      deploys.set(`${server} ${from}`, {
        server,
        release,
        requests,
        isFinished: until !== undefined,
        fromMs: this.site.timeOf(fromMs),
        untilMs: this.site.timeOf(untilMs),
      });
    }
    return [...deploys.values()];
  }

  #nextVersion(): string {
    return `v${++this.#versions}`;
  }

  /**
   * Waits until the agent of the machine runs, and types a command there.
   *
   * @param isDoneAt tells, when the command has ended, whether a machine shows its effect
   */
  async #type(
    order: Pick<
      Command,
      "kind" | "at" | "args" | "about" | "value" | "isGoodFix"
    >,
    isDoneAt: (machine: Machine) => boolean | Promise<boolean>,
  ): Promise<Command> {
    const { site } = this;
    const here = site.machine(order.at);
    await comesTrue(
      async () => !here.isAgentStopped && await here.members() !== undefined,
      { withinMs: LOGIN_MS_MAX, everyMs: 200 },
    );
    const fromMs = site.nowMs();
    const result = await here.serf(order.args);
    const isDone = await Promise.all(
      order.about.map((name) => isDoneAt(site.machine(name))),
    );
    const notDoneAt = order.about.filter((_, i) => !isDone[i]);
    const command = {
      ...order,
      ...result,
      notDoneAt,
      fromMs,
      untilMs: site.nowMs(),
    };
    this.commands.push(command);
    return command;
  }
}
