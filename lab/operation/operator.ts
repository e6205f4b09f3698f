/** Runs the commands of operators, and inspects the machines for their effects. */

import type { Command } from "./history.ts";
import type { Machine } from "./machine.ts";
import { MACHINES, type Name, SERVERS } from "./names.ts";
import type { Repair } from "./reasons.ts";
import type { OperationSite } from "./site.ts";
import { comesTrue, type HostProcess, killAfter } from "./world.ts";

/** Requests take 20 ms and a deploy 1 s, so the waits can be short. */
const ROLLOUT_FLAGS = ["-drain-wait=1s", "-settle=1s", "-timeout=20s"];
const PUSH_FLAGS = ["-timeout=20s"];
const STAGED_PUSH_FLAGS = [...PUSH_FLAGS, "-settle=1s"];
/** A check gets 20 s to pass, which the timeout must allow. */
const FIX_FLAGS = ["-settle=1s", "-timeout=40s"];
/** How long an operator waits for the agent of a machine before giving up. */
const LOGIN_MS_MAX = 60_000;
/** After this time, the operator kills a command. A rotation waits long for a member that is gone. */
const TIMEOUT_MS = { deploy: 400_000, other: 120_000 } as const;
const RESUMES_MAX = 4;
const RESUME_AFTER_MS = 10_000;
/** How often an operator reads the output of a deploy that has not begun. */
const READ_EVERY_MS = 50;

/** Matches the id that a rollout, a staged push and their resumes print. */
const ROLLOUT_ID = /(?<=^Rollout )\w+/m;
/** Matches the payload in the first line of a resume. */
const RESUMED_PAYLOAD = /(?<=^Rollout .*\(payload ")\w+/m;

type DeployKind = "rollout" | "push";
type Deploy = { readonly kind: DeployKind; readonly value: string };
/** What is known of a command before it runs. */
type Order = Omit<
  Command,
  "fromMs" | "untilMs" | "code" | "output" | "notDoneAt"
>;

/** What is known of a command when it has ended. */
type Run = Pick<
  Command,
  "fromMs" | "begunMs" | "untilMs" | "code" | "output" | "isDisturbed"
>;

/** Acts for all operators of a site. They differ only in the machines at which they type. */
export class Operator {
  /** The commands that have ended, in that order. */
  readonly commands: Command[] = [];
  /** The rollouts and pushes that run, with the place where each was typed. */
  readonly #running = new Map<HostProcess, Name>();
  readonly #disturbed = new Set<HostProcess>();
  /** The last deploy that was begun. */
  #last: Deploy = { kind: "rollout", value: "" };
  /** The same for each machine, because operators resume their own deploys. */
  readonly #lastAt = new Map<Name, Deploy>();
  #versions = 0;

  constructor(private readonly site: OperationSite) {}

  /** @param via where it is typed */
  async drain(
    kind: "drain" | "undo",
    server: Name,
    via: Name,
    flags: readonly string[] = [],
  ): Promise<void> {
    const { nodeName } = this.site.machine(server);
    const args = ["drain", ...(kind === "undo" ? ["-undo"] : flags), nodeName];
    await this.#type(
      { kind, at: via, args, about: [server], value: "" },
      async (machine) => {
        const tags = await machine.tags();
        return tags === undefined || ("drain" in tags) === (kind === "drain");
      },
    );
  }

  /** Deploys a good release or file, with short waits unless the flags say otherwise. */
  deploy(kind: DeployKind, at: Name, flags: readonly string[]): Promise<void> {
    const usual = kind === "rollout"
      ? ROLLOUT_FLAGS
      : flags.length === 0
      ? PUSH_FLAGS
      : STAGED_PUSH_FLAGS;
    const value = this.#nextVersion();
    return this.#deploy({ kind, at, value }, [...usual, ...flags]);
  }

  /** Deploys a release or a file that fails after `worksMs`, with the default timers. */
  deployDefect(
    kind: DeployKind,
    at: Name,
    flags: readonly string[],
    worksMs: number,
  ): Promise<void> {
    const value = this.#nextVersion();
    this.site.defects.set(value, worksMs);
    return this.#deploy({ kind, at, value, worksMs }, flags);
  }

  /** Lets all servers be sick for a while, and deploys a fix that does not help, then a good one. */
  async fixBrokenSite(
    kind: DeployKind,
    at: Name,
    flags: readonly string[],
    afterMs: number,
  ): Promise<void> {
    const [bad, good] = [this.#nextVersion(), this.#nextVersion()];
    const cures = SERVERS.map((name) =>
      this.site.machine(name).service.sickenUntil(good)
    );
    await this.site.world.pause(afterMs);
    for (const value of [bad, good]) {
      const isGoodFix = value === good;
      await this.#deploy({ kind, at, value, isGoodFix }, [
        ...FIX_FLAGS,
        ...flags,
      ]);
    }
    for (const cure of cures) await cure();
  }

  async #deploy(
    order: Omit<Order, "args" | "about"> & { readonly kind: DeployKind },
    flags: readonly string[],
  ): Promise<void> {
    const { kind, at, value } = order;
    this.#last = order;
    this.#lastAt.set(at, order);
    // A machine that was replaced has a new member name.
    const typed = flags.map((flag) =>
      flag.replace(
        /(?<=^-canary=).+/,
        (name) => this.site.machine(name as Name).nodeName,
      )
    );
    const args = kind === "rollout"
      ? ["rollout", "-where=role=web", ...typed, "deploy", value]
      : ["config", "push", ...typed, "app"]
        .concat(this.site.machine(at).save(value, value));
    const [, named] = /-where=name=(\S+)/.exec(args.join(" ")) ?? [];
    const about = SERVERS.filter((name) => named?.includes(name) ?? true);
    await this.#type(
      { ...order, args, about },
      ({ name }) => this.#valuesAt(name, kind).includes(value),
    );
  }

  /** The command gets the value of the deploy that it has continued; an empty one without any. */
  async resume(at: Name, flags: readonly string[]): Promise<void> {
    const { kind, value: release } = this.#lastAt.get(at) ?? this.#last;
    const operands = kind === "rollout" ? ["deploy", release] : ["config:app"];
    const args = ["rollout", "-resume", ...flags, ...operands];
    const run = await this.#run(at, args, true);
    const held = new Map(
      SERVERS.map((name) => [name as Name, this.#valuesAt(name, kind)]),
    );
    const id = ROLLOUT_ID.exec(run.output)?.[0];
    // A rollout that has lost the race with its own resume never prints its id.
    const payload = RESUMED_PAYLOAD.exec(run.output)?.[0];
    const findFirst = () =>
      this.commands.find(({ output, value }) =>
        value !== "" && id !== undefined &&
        (ROLLOUT_ID.exec(output)?.[0] === id || value === payload)
      );
    // The first command may still be suspended, and we see its output only at its end.
    await comesTrue(
      this.site.world,
      () => Promise.resolve(!id || !!findFirst() || this.#running.size === 0),
      { withinMs: TIMEOUT_MS.deploy },
    );
    const { value = "", about = [], worksMs } = findFirst() ?? {};
    this.commands.push({
      kind,
      at,
      args,
      about,
      value,
      ...run,
      ...(worksMs !== undefined && { worksMs }),
      notDoneAt: about.filter((name) => !held.get(name)?.includes(value)),
    });
    this.commands.sort((a, b) => a.untilMs - b.untilMs);
  }

  /** The file that a server has, or the releases that it has deployed. */
  #valuesAt(name: Name, kind: DeployKind): string[] {
    if (kind === "push") return [this.site.machine(name).service.file];
    return this.site.recorder.deploys
      .filter(({ server, isFinished }) => server === name && isFinished)
      .map(({ release }) => release);
  }

  /**
   * Sends a signal to the deploys that run at a machine.
   *
   * @returns what continues them after SIGSTOP
   */
  disturb(at: Name, signal: Deno.Signal): Repair {
    const processes = [...this.#running.keys()]
      .filter((process) => this.#running.get(process) === at);
    for (const process of processes) {
      this.#disturbed.add(process);
      process.signal(signal);
    }
    return () => processes.forEach((process) => process.signal("SIGCONT"));
  }

  /** Sends one event. The command does not wait for the handlers. */
  async event(at: Name): Promise<void> {
    const value = this.#nextVersion();
    const args = ["event", "-coalesce=false", "note", value];
    await this.#type({ kind: "event", at, args, about: [], value }, () => true);
  }

  async query(at: Name): Promise<void> {
    const value = this.#nextVersion();
    const args = ["query", "-results", "-where=role=web", "report", value];
    await this.#type(
      { kind: "query", at, args, about: SERVERS, value },
      ({ name }) =>
        this.site.recorder.handlerRuns.some((run) =>
          run.machine === name && run.value === value
        ),
    );
  }

  /** Resumes a rotation that has begun and then stopped, as its messages advise. */
  async rotate(at: Name): Promise<void> {
    const value = this.site.world.randomKey();
    const primaryOf = (machine: Machine): unknown =>
      JSON.parse(machine.read("keyring.json") || "[]")[0];
    const rotation = { kind: "rotate", at, about: MACHINES, value } as const;
    let { code, output } = await this.#type(
      { ...rotation, args: ["keys", "-rotate", `-new=${value}`] },
      (machine) => primaryOf(machine) === value,
    );
    if (!output.includes("Changing the key from")) return;
    for (let count = 0; code === 1 && count < RESUMES_MAX; count++) {
      await this.site.world.pause(RESUME_AFTER_MS);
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

  #nextVersion(): string {
    return `v${++this.#versions}`;
  }

  /**
   * Runs a command, and notes it.
   *
   * @param isDoneAt tells, when the command has ended, whether a machine shows its effect
   */
  async #type(
    order: Order,
    isDoneAt: (machine: Machine) => boolean | Promise<boolean>,
  ): Promise<Command> {
    const { kind, at, args, about } = order;
    const run = await this.#run(
      at,
      args,
      kind === "rollout" || kind === "push",
    );
    const isDone = await Promise.all(
      about.map((name) => isDoneAt(this.site.machine(name))),
    );
    const notDoneAt = about.filter((_, i) => !isDone[i]);
    const command = { ...order, ...run, notDoneAt, untilMs: this.site.nowMs() };
    this.commands.push(command);
    return command;
  }

  /** Waits until the agent of the machine runs, and types a command there. */
  async #run(
    at: Name,
    args: readonly string[],
    isDeploy: boolean,
  ): Promise<Run> {
    const { world, nowMs } = this.site;
    const here = this.site.machine(at);
    await comesTrue(
      world,
      async () => !here.isAgentStopped && await here.members() !== undefined,
      { withinMs: LOGIN_MS_MAX },
    );
    const fromMs = nowMs();
    const process = here.serf(args);
    killAfter(world, TIMEOUT_MS[isDeploy ? "deploy" : "other"], process);
    if (isDeploy) this.#running.set(process, at);
    const begunMs = isDeploy ? await this.#awaitBegin(process) : undefined;
    const result = await process.ended;
    this.#running.delete(process);
    const isDisturbed = this.#disturbed.delete(process);
    return {
      ...result,
      fromMs,
      ...(begunMs !== undefined && { begunMs }),
      untilMs: nowMs(),
      isDisturbed,
    };
  }

  /** @returns when a deploy has printed its id; `undefined` if it has ended without one */
  async #awaitBegin(process: HostProcess): Promise<number | undefined> {
    const { world, nowMs } = this.site;
    while (true) {
      const end = await Promise.race([
        process.ended,
        world.pause(READ_EVERY_MS),
      ]);
      if (ROLLOUT_ID.test(process.printed())) return nowMs();
      if (end !== undefined) return undefined;
    }
  }
}
