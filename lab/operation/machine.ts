/**
 * One machine of the site: its configuration, its agent, and its web service or HAProxy.
 *
 * Steps overlap. For example, an agent that crashes during a reboot starts only when both are over.
 */

import { type RpcMember, RpcProbe } from "../../test/tools/e2e/rpc_probe.ts";
import type { Shortage } from "../../test/tools/virtual/process.ts";
import { Daemon } from "./daemon.ts";
import { ipOf, isServer, type Name } from "./names.ts";
import { Reasons, type Repair } from "./reasons.ts";
import { Service, type ServiceOptions } from "./service.ts";
import {
  agentSettings,
  type CheckKind,
  CHECKS,
  FIRST_VERSION,
  haproxyConfig,
  joinSettings,
  type MoreSettings,
  PORTS,
  PUSHED_FILE,
  tagSettings,
  tenantSettings,
} from "./settings.ts";
import {
  comesTrue,
  type Host,
  type HostProcess,
  type Version,
} from "./world.ts";

/** On a machine that is busy with something else. */
const START_MS_MAX = 60_000;
const ANSWER_MS_MAX = 5_000;
/** How often a service with a `ttl` check reports. */
const REPORT_EVERY_MS = 4_000;

export interface MachineOptions extends ServiceOptions {
  /** The release that is installed at first. */
  readonly version: Version;
  /** The release of the commands that are typed here, if not the installed one. */
  readonly commandVersion: Version | undefined;
  readonly key: string;
  readonly settings: MoreSettings;
}

export class Machine {
  readonly service: Service;
  /** An agent that runs goes on with its version until its next start. */
  version: Version;
  readonly #options: MachineOptions;
  readonly #host: Host;
  readonly #agent: Daemon;
  readonly #haproxy: Daemon | undefined;
  readonly #commands = new Set<HostProcess>();
  readonly #agentDown = new Reasons(() => this.#startAgent());
  readonly #serviceDown = new Reasons(() => this.#startService());
  readonly #full = new Reasons(() => this.#host.setDiskFull(false));
  readonly #short = new Reasons(() => this.#agent.limit(undefined));
  #runningVersion: Version;
  #generation = 0;
  #revision = "0";
  #isBackup = false;
  #checkKind: CheckKind = "http";

  constructor(readonly name: Name, options: MachineOptions) {
    this.#options = options;
    this.version = this.#runningVersion = options.version;
    this.service = new Service(name, options);
    const host = this.#host = this.service.host;
    const { hasHaproxy } = options.world;
    this.#configure("agent", agentSettings(name, host.disk, hasHaproxy));
    this.#configure("join", joinSettings(true));
    this.#configure("more", options.settings(host.disk));
    this.#configureTags();
    this.rename();
    host.write(`${host.disk}/keyring.json`, JSON.stringify([options.key]));
    host.emptyDirectory(this.#runtimeDirectory);
    if (isServer(name)) {
      this.#configure("checks", { checks: CHECKS.http });
      host.write(`${host.disk}/${PUSHED_FILE}`, FIRST_VERSION);
    }
    this.#agent = this.#daemonOf(name, () => this.#startAgentProcess());
    if (name === "lb" && hasHaproxy) {
      const file = `${host.disk}/haproxy.cfg`;
      host.write(file, haproxyConfig());
      this.#haproxy = this.#daemonOf("haproxy", () => host.startHaproxy(file));
    }
  }

  async start(): Promise<void> {
    this.#startService();
    await this.#startAgent();
  }

  #daemonOf(program: string, start: () => HostProcess): Daemon {
    const { world, recorder: { failures, nowMs } } = this.#options;
    return new Daemon(
      world,
      start,
      (code) => failures.push({ program, code, atMs: nowMs() }),
    );
  }

  // --- Configuration and files ---------------------------------------------------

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

  /** From its next start, the agent has no seeds, and does not rejoin after a leave. */
  forgetCluster(): void {
    this.#configure("join", joinSettings(false));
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
    return this.serf(["reload"]).ended;
  }

  /** Changes the checks in the configuration, and has a running agent read them. */
  async setChecks(kind: CheckKind): Promise<void> {
    const isReporting = this.#checkKind === "ttl";
    this.#checkKind = kind;
    this.#configure("checks", { checks: CHECKS[kind] });
    await this.serf(["reload"]).ended;
    if (kind === "nightly") await this.serf(["check", "pass", "job"]).ended;
    if (kind === "ttl" && !isReporting) this.#report().catch(reportError);
  }

  async #report(): Promise<void> {
    while (this.#checkKind === "ttl") {
      const verdict = this.service.isHealthy ? "pass" : "fail";
      if (!this.isAgentStopped) this.serf(["check", verdict, "job"]);
      await this.#options.world.pause(REPORT_EVERY_MS);
    }
  }

  #configureTags(): void {
    this.#configure(
      "tags",
      tagSettings(this.name, this.#revision, this.#isBackup),
    );
  }

  #configure(file: string, settings: object): void {
    this.save(`serf/${file}.json`, JSON.stringify(settings));
  }

  /**
   * Writes a file that no full disk affects.
   *
   * @returns its path
   */
  save(file: string, text: string): string {
    const path = `${this.#host.folder}/${file}`;
    this.#host.write(path, text);
    return path;
  }

  /** The content of a file on its disk; `undefined` if there is none. */
  read(file: string): string | undefined {
    return this.#host.read(`${this.#host.disk}/${file}`);
  }

  fillDisk(): Repair {
    this.#host.setDiskFull(true);
    return this.#full.add();
  }

  misread(path: RegExp): void {
    this.#host.misread(path);
  }

  setClockError(seconds: number): void {
    this.#host.setClockError(seconds);
  }

  // --- The agent -----------------------------------------------------------------

  get isAgentStopped(): boolean {
    return this.#agentDown.isAny;
  }

  /** The signal with which systemd would restart the agent that runs. */
  get restartSignal(): Deno.Signal {
    return this.#options.world.restartSignalOf(this.#runningVersion);
  }

  get #runtimeDirectory(): string {
    return `${this.#host.folder}/run`;
  }

  /** Waits until the agent has ended. The repair waits until the next one answers. */
  async stopAgent(signal: Deno.Signal): Promise<Repair> {
    const repair = this.#agentDown.add();
    await this.#agent.stop(signal);
    if (signal === "SIGINT") this.#host.emptyDirectory(this.#runtimeDirectory);
    return repair;
  }

  #startAgentProcess(): HostProcess {
    const host = this.#host;
    const process = host.startSerf(
      this.#runningVersion = this.version,
      ["agent", `-config-dir=${host.folder}/serf`],
      { env: { RUNTIME_DIRECTORY: this.#runtimeDirectory }, log: this.name },
    );
    const ended = process.ended.finally(() => host.killPrograms());
    return { ...process, ended };
  }

  async #startAgent(): Promise<void> {
    this.#agent.start();
    await comesTrue(
      this.#options.world,
      async () => this.isAgentStopped || await this.members() !== undefined,
      { withinMs: START_MS_MAX },
    );
  }

  /** The shortage ends with the repair, or with the agent's process. */
  limitAgent(shortage: Shortage): Repair {
    this.#agent.limit(shortage);
    return this.#short.add();
  }

  /** Stops or continues the agent, as when a virtual machine is paused. */
  signalAgent(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#agent.signal(signal);
  }

  /** The members that its agent lists; `undefined` if it does not answer. */
  members(): Promise<readonly RpcMember[] | undefined> {
    const { world } = this.#options;
    const ask = async () => {
      const address = { host: ipOf(this.name), port: PORTS.rpc };
      await using rpc = await RpcProbe.open(address, world.sockets);
      return await rpc.members();
    };
    return Promise.race([ask(), world.pause(ANSWER_MS_MAX)])
      .then((members) => members ?? undefined, () => undefined);
  }

  /** The tags that its agent has; `undefined` if it does not answer. */
  async tags(): Promise<Readonly<Record<string, string>> | undefined> {
    const members = await this.members();
    return members?.find(({ Name }) => Name === this.nodeName)?.Tags;
  }

  // --- Other programs ------------------------------------------------------------

  /** Stops the web service or HAProxy; with SIGTERM, the former finishes its requests. */
  async stopService(signal: "SIGTERM" | "SIGKILL"): Promise<Repair> {
    const repair = this.#serviceDown.add();
    await this.service.stop(signal === "SIGTERM");
    await this.#haproxy?.stop(signal);
    return repair;
  }

  #startService(): void {
    this.#haproxy?.start();
    if (isServer(this.name)) this.service.boot();
  }

  /** Runs another service at the port of the web service, which must be stopped. */
  startTenant(hasAgent: boolean): Repair {
    const server = this.#host.serveHttp(PORTS.web, () => Promise.resolve(200));
    const settings = tenantSettings(this.nodeName, this.#options.key);
    const file = this.save("api.json", JSON.stringify(settings));
    const log = `api-${this.name}`;
    const args = ["agent", `-config-file=${file}`];
    const agent = this.#daemonOf(
      log,
      () => this.#host.startSerf(this.version, args, { log }),
    );
    if (hasAgent) agent.start();
    return async () => {
      await agent.stop("SIGINT");
      await server.stop(false);
    };
  }

  /** Starts a command of `serf` here. */
  serf(args: readonly string[]): HostProcess {
    const { commandVersion = this.version } = this.#options;
    const command = this.#host.startSerf(commandVersion, args);
    this.#commands.add(command);
    command.ended.then(() => this.#commands.delete(command)).catch(reportError);
    return command;
  }

  /** Kills the commands that run here. */
  killCommands(): void {
    for (const command of this.#commands) command.signal("SIGKILL");
  }
}
