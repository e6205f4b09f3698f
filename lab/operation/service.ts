/**
 * The user's side of a machine: its web service, and the program `site`, which the agent runs as
 * its handlers, checks and plug-in commands.
 *
 * The service runs the release and the pushed file that it had at its last start. A restart drops
 * no request, so a deploy is no fault in itself. A defective release or file makes it sick.
 */

import type {
  ProgramCall,
  ProgramResult,
} from "../../test/tools/virtual/machine.ts";
import type { HandlerRun, ServiceStart } from "./history.ts";
import type { Name } from "./names.ts";
import { Reasons, type Repair } from "./reasons.ts";
import type { Recorder } from "./recorder.ts";
import { FIRST_VERSION, PORTS, PUSHED_FILE } from "./settings.ts";
import type { Host, Server, World } from "./world.ts";

/** How long these take, ms. */
export const DURATION_MS = {
  request: 20,
  restart: 300,
  deploy: 1_000,
  event: 200,
  query: 4_000,
} as const;

export interface ServiceOptions {
  readonly world: World;
  readonly recorder: Recorder;
  /** How long the service works with each defective release or file, ms. With 0, its start fails. */
  readonly defects: ReadonlyMap<string, number>;
}

export class Service {
  readonly host: Host;
  #server: Server | undefined;
  #requestCount = 0;
  #release = FIRST_VERSION;
  readonly #sick = new Reasons();
  /** What ends the sickness that each start has caused, or will cause. */
  #cures: Repair[] = [];
  /** The sickness that only this release or file ends. */
  #awaitedFix: { readonly value: string; readonly cure: Repair } | undefined;

  constructor(readonly name: Name, private readonly options: ServiceOptions) {
    this.host = options.world.addHost(name, (call) => this.#run(call));
  }

  get isHealthy(): boolean {
    return this.#server !== undefined && !this.#sick.isAny;
  }

  /** The content of the pushed file on the disk. */
  get file(): string {
    return this.host.read(`${this.host.disk}/${PUSHED_FILE}`) ?? "";
  }

  boot(): void {
    this.#server = this.host.serveHttp(PORTS.web, async (path) => {
      const [, port, sentMs] = path.split("/").map(Number);
      if (port === PORTS.recipe && sentMs !== undefined) {
        this.#requestCount++;
        this.options.recorder.arrivals.push({ server: this.name, sentMs });
      }
      await this.options.world.pause(DURATION_MS.request);
      return this.#sick.isAny ? 500 : 200;
    });
    this.#start("boot");
  }

  async stop(isGraceful: boolean): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.stop(isGraceful);
  }

  /** Makes it answer everything with the status 500. */
  sicken(): Repair {
    const end = this.options.recorder.beginTrouble("sick", [this.name]);
    const recover = this.#sick.add();
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      recover();
      end();
    };
  }

  /** The same, but it also recovers when it starts with this release or file. */
  sickenUntil(value: string): Repair {
    this.#awaitedFix = { value, cure: this.sicken() };
    return this.#awaitedFix.cure;
  }

  /** @returns whether the start has succeeded */
  #start(cause: ServiceStart["cause"]): boolean {
    const { world, recorder, defects } = this.options;
    const [server, file, release] = [this.name, this.file, this.#release];
    const worksMs = Math.min(
      ...[file, release].map((value) => defects.get(value) ?? Infinity),
    );
    recorder.starts.push({
      server,
      atMs: recorder.nowMs(),
      cause,
      file,
      release,
      hasFailed: worksMs === 0,
    });
    for (const cure of this.#cures) cure();
    const cures: Repair[] = this.#cures = [];
    const fix = this.#awaitedFix;
    if (fix && [file, release].includes(fix.value)) fix.cure();
    if (worksMs < Infinity) {
      world.pause(worksMs).then(() => {
        if (this.#cures === cures) cures.push(this.sicken());
      }).catch(reportError);
    }
    return worksMs > 0;
  }

  async #run(call: ProgramCall): Promise<ProgramResult> {
    const { args: [verb, argument = ""], input, pause } = call;
    switch (verb) {
      case "health":
        return this.isHealthy ? { code: 0 } : { code: 1, output: argument };
      // Like most validators, it finds none of the defects.
      case "validate":
        return { code: /^v\d+$/.test(this.host.read(argument) ?? "") ? 0 : 1 };
      case "restart": {
        const hasStarted = this.#start("reload");
        await pause(DURATION_MS.restart);
        return { code: hasStarted ? 0 : 1 };
      }
      case "deploy":
        return await this.#deploy(call);
      case "event":
      case "query":
        this.#noteRun(verb, input.trim());
        await pause(DURATION_MS[verb]);
        return { code: 0, output: "done" };
      case "job":
        this.#noteRun(verb, input.trim());
        return { code: 0 };
      case "member":
        for (const line of input.trim().split("\n")) {
          this.#noteRun("member", `${line.split("\t")[0]} ${argument}`);
        }
        return { code: 0 };
      default:
        throw new Error(`Cannot run "site ${verb}"`);
    }
  }

  #noteRun(handler: HandlerRun["handler"], value: string): void {
    const { handlerRuns, nowMs } = this.options.recorder;
    handlerRuns.push({ machine: this.name, handler, value, atMs: nowMs() });
  }

  async #deploy({ input, pause }: ProgramCall): Promise<ProgramResult> {
    const { deploys, nowMs } = this.options.recorder;
    const [release, countBefore] = [input.trim(), this.#requestCount];
    const deploy = {
      server: this.name,
      release,
      fromMs: nowMs(),
      untilMs: nowMs(),
      isFinished: false,
      requests: 0,
    };
    deploys.push(deploy);
    await pause(DURATION_MS.deploy);
    const requests = this.#requestCount - countBefore;
    Object.assign(deploy, { untilMs: nowMs(), isFinished: true, requests });
    this.#release = release;
    return this.#start("deploy")
      ? { code: 0, output: `${release} runs` }
      : { code: 1, output: `${release} does not start` };
  }
}
