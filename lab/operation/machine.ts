/**
 * One machine of the site: its disk, its agent, and its web service or HAProxy.
 *
 * Steps overlap, so a machine counts the reasons for each state. For example, an agent that
 * crashes during a reboot starts only when both are over.
 */

import { type RpcMember, RpcProbe } from "../../test/tools/e2e/rpc_probe.ts";
import { SmallDisk } from "../../test/tools/faults/small_disk.ts";
import type { Namespace } from "../../test/tools/network/namespace.ts";
import type { Network } from "../../test/tools/network/network.ts";
import { SerfProcess } from "../../test/tools/process.ts";
import { comesTrue, pause } from "../../test/tools/until.ts";
import { Daemon } from "./daemon.ts";
import { hostOf, ipOf, isServer, type Name } from "./names.ts";
import {
  agentSettings,
  FOLDER,
  haproxyConfig,
  PORTS,
  tagSettings,
  tenantSettings,
} from "./settings.ts";

const DISK_KIB = 512;
/** How long the web service takes for a request. */
const SERVICE_MS = 20;
/** On a machine that is busy with something else. */
const START_MS_MAX = 60_000;
const ANSWER_MS_MAX = 5_000;
/** After this time, the operator interrupts a command. */
const TIMEOUT_MS = 120_000;

export interface MachineOptions {
  readonly network: Network;
  /** The program under test. */
  readonly serf: readonly string[];
  readonly key: string;
  /** Further settings of the agent. */
  readonly settings: object;
  readonly logFolder: string;
  /** Called when a program ends by itself. */
  readonly onFailure: (text: string) => void;
}

/** Ends what a method has begun. */
export type Repair = () => void | Promise<void>;

/** A state that begins with the first reason for it, and ends with the last one. */
class Reasons {
  #count = 0;

  constructor(private readonly end: Repair = () => {}) {}

  get isAny(): boolean {
    return this.#count > 0;
  }

  add(): Repair {
    this.#count++;
    return () => --this.#count === 0 ? this.end() : undefined;
  }
}

export class Machine {
  /** The times of day at which the web service got requests of clients. */
  readonly requestTimesMs: number[] = [];
  readonly #options: MachineOptions;
  readonly #namespace: Namespace;
  readonly #disk = SmallDisk.make(DISK_KIB);
  readonly #configFolder: string;
  readonly #agent: Daemon;
  readonly #haproxy: Daemon | undefined;
  readonly #commands = new Set<SerfProcess>();
  #web: { server: Deno.HttpServer; abort: AbortController } | undefined;
  #serf: readonly string[] = [];
  readonly #agentDown = new Reasons(() => this.#startAgent());
  readonly #serviceDown = new Reasons(() => this.#startService());
  readonly #sick = new Reasons();
  #generation = 0;
  #revision = "0";
  #isBackup = false;
  readonly #full = new Reasons(() => this.#disk.free());

  constructor(readonly name: Name, options: MachineOptions) {
    this.#options = options;
    this.#namespace = options.network.add(name, { host: hostOf(name) });
    const disk = this.#disk.path;
    this.#configFolder = `${FOLDER}/${name}`;
    Deno.mkdirSync(this.#configFolder);
    this.#configure("agent", agentSettings(name, disk));
    this.#configure("more", options.settings);
    this.#configureTags();
    this.rename();
    const keyring = JSON.stringify([options.key]);
    Deno.writeTextFileSync(`${disk}/keyring.json`, keyring, { mode: 0o600 });
    const daemon = (what: string, command: readonly string[]) =>
      new Daemon(
        this.#namespace,
        command,
        `${options.logFolder}/${what}.log`,
        (code) => options.onFailure(`${what} ended with the exit code ${code}`),
      );
    this.#agent = daemon(name, []);
    this.install(options.serf);
    if (name === "lb") {
      Deno.writeTextFileSync(`${disk}/haproxy.cfg`, haproxyConfig());
      this.#haproxy = daemon("haproxy", [
        "haproxy",
        "-f",
        `${disk}/haproxy.cfg`,
      ]);
    }
  }

  async start(): Promise<void> {
    this.#startService();
    await this.#startAgent();
  }

  /** Replaces the program. The agent that runs goes on until its next start. */
  install(serf: readonly string[]): void {
    this.#serf = serf;
    this.#agent.command = [
      ...serf,
      "agent",
      `-config-dir=${this.#configFolder}`,
    ];
  }

  /** The name of its member, such as `w1`, and later `w1-2`. */
  get nodeName(): string {
    return this.#generation === 1
      ? this.name
      : `${this.name}-${this.#generation}`;
  }

  /** Gives the agent the next name, from its next start. */
  rename(): void {
    this.#generation++;
    this.#configure("name", { node_name: this.nodeName });
  }

  /** Changes a tag in the configuration. */
  setRevision(revision: string): void {
    this.#revision = revision;
    this.#configureTags();
  }

  /** Changes the tag `backup` in the configuration, and has a running agent read it. */
  setBackup(isBackup: boolean): Promise<unknown> {
    this.#isBackup = isBackup;
    this.#configureTags();
    return this.serf(["reload"]);
  }

  #configureTags(): void {
    this.#configure(
      "tags",
      tagSettings(this.name, this.#revision, this.#isBackup),
    );
  }

  #configure(file: string, settings: object): void {
    const path = `${this.#configFolder}/${file}.json`;
    Deno.writeTextFileSync(`${path}.new`, JSON.stringify(settings));
    Deno.renameSync(`${path}.new`, path);
  }

  /** The content of a file on its disk; `undefined` if there is none. */
  read(file: string): string | undefined {
    try {
      return Deno.readTextFileSync(`${this.#disk.path}/${file}`);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      throw error;
    }
  }

  get isAgentStopped(): boolean {
    return this.#agentDown.isAny;
  }

  /** Waits until the agent has ended. The repair waits until the next one answers. */
  async stopAgent(signal: "SIGINT" | "SIGKILL"): Promise<Repair> {
    const repair = this.#agentDown.add();
    await this.#agent.stop(signal);
    return repair;
  }

  async #startAgent(): Promise<void> {
    this.#agent.start();
    await comesTrue(
      async () => this.isAgentStopped || await this.members() !== undefined,
      { withinMs: START_MS_MAX, everyMs: 200 },
    );
  }

  /** Stops the web service or HAProxy; with SIGTERM, the former finishes its requests. */
  async stopService(signal: "SIGTERM" | "SIGKILL"): Promise<Repair> {
    const repair = this.#serviceDown.add();
    const web = this.#web;
    this.#web = undefined;
    if (signal === "SIGTERM") await web?.server.shutdown();
    else web?.abort.abort();
    await web?.server.finished;
    await this.#haproxy?.stop(signal);
    return repair;
  }

  #startService(): void {
    this.#haproxy?.start();
    if (!isServer(this.name)) return;
    const abort = new AbortController();
    const options = { port: PORTS.web, signal: abort.signal, onListen() {} };
    const server = this.#namespace.listen(
      () => Deno.serve(options, (request) => this.#answer(request)),
    );
    this.#web = { server, abort };
  }

  async #answer({ url }: Request): Promise<Response> {
    if (url.endsWith(`/${PORTS.recipe}`)) this.requestTimesMs.push(Date.now());
    await pause(SERVICE_MS);
    return new Response(this.name, { status: this.#sick.isAny ? 500 : 200 });
  }

  /** Runs another service at the port of the web service, which must be stopped. */
  startTenant(hasAgent: boolean): Repair {
    const { key, logFolder, onFailure } = this.#options;
    const abort = new AbortController();
    const options = { port: PORTS.web, signal: abort.signal, onListen() {} };
    const server = this.#namespace.listen(
      () => Deno.serve(options, () => new Response("api")),
    );
    const file = `${FOLDER}/api-${this.name}.json`;
    Deno.writeTextFileSync(
      file,
      JSON.stringify(tenantSettings(this.nodeName, key)),
    );
    const agent = new Daemon(
      this.#namespace,
      [...this.#serf, "agent", `-config-file=${file}`],
      `${logFolder}/api-${this.name}.log`,
      (code) => onFailure(`api-${this.name} ended with the exit code ${code}`),
    );
    if (hasAgent) agent.start();
    return async () => {
      await agent.stop("SIGINT");
      abort.abort();
      await server.finished;
    };
  }

  sicken(): Repair {
    return this.#sick.add();
  }

  fillDisk(): Repair {
    this.#disk.fill();
    return this.#full.add();
  }

  /** Stops or continues the agent, as when a virtual machine is paused. */
  signalAgent(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#agent.signal(signal);
  }

  /**
   * Runs `serf` here.
   *
   * @returns its exit code, and its standard output and error
   */
  async serf(
    args: readonly string[],
  ): Promise<{ readonly code: number; readonly output: string }> {
    const command = new SerfProcess(args, {
      program: this.#serf,
      through: this.#namespace.enter,
    });
    this.#commands.add(command);
    const timer = setTimeout(() => command.signal("SIGKILL"), TIMEOUT_MS);
    await command.exited;
    clearTimeout(timer);
    this.#commands.delete(command);
    const { code } = await command.ended();
    return { code, output: command.stdout + command.stderr };
  }

  /** Kills the commands that run here. */
  killCommands(): void {
    for (const command of this.#commands) command.signal("SIGKILL");
  }

  /** The members that its agent lists; `undefined` if it does not answer. */
  members(): Promise<readonly RpcMember[] | undefined> {
    const ask = async () => {
      const address = { host: ipOf(this.name), port: PORTS.rpc };
      await using rpc = await RpcProbe.open(address);
      return await rpc.members();
    };
    return Promise.race([ask(), pause(ANSWER_MS_MAX)])
      .then((members) => members ?? undefined, () => undefined);
  }

  /** The tags that its agent has; `undefined` if it does not answer. */
  async tags(): Promise<Readonly<Record<string, string>> | undefined> {
    const members = await this.members();
    return members?.find(({ Name }) => Name === this.nodeName)?.Tags;
  }
}
