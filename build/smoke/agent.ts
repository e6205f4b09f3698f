/**
 * An agent in the full smoke test (`main.ts`) or the quick smoke test of a build, with its
 * directory, settings and processes.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { eventually, Process } from "./program.ts";

const IS_WINDOWS = Deno.build.os === "windows";
/**
 * A handler that appends the name of each user event to a file next to itself,
 * and answers queries.
 */
const HANDLER = IS_WINDOWS
  ? '@echo off\r\nif "%SERF_EVENT%"=="user" >>"%~dp0handled" echo %SERF_USER_EVENT%\r\n' +
    "echo %~1 from %SERF_SELF_NAME%\r\n"
  : '#!/bin/sh\n[ "$SERF_EVENT" != user ] || echo "$SERF_USER_EVENT" >> "${0%/*}/handled"\n' +
    'echo "$1 from $SERF_SELF_NAME"\n';

/** Systems take the ports of outgoing connections from above this range. */
const PORT_MIN = 10_000;
const PORT_COUNT = 10_000;
const usedPorts = new Set<number>();

/**
 * Starts a program with the soft limit of open files that macOS gives. Deno has raised our own
 * limit, and an agent that inherits it would not have to raise its limit.
 */
const FEW_OPEN_FILES: readonly string[] = Deno.build.os === "windows"
  ? []
  : ["/bin/sh", "-c", 'ulimit -Sn 256; exec "$@"', "sh"];

/** A port that is free for TCP and UDP, and stays free while its agent restarts. */
function freePort(): number {
  for (let attempt = 1;; attempt++) {
    const port = PORT_MIN + Math.floor(Math.random() * PORT_COUNT);
    if (usedPorts.has(port)) continue;
    usedPorts.add(port);
    const at = { hostname: "127.0.0.1", port };
    try {
      Deno.listen(at).close();
      Deno.listenDatagram({ ...at, transport: "udp" }).close();
      return port;
    } catch (error) {
      if (attempt >= 100) throw error;
    }
  }
}

export function freeAddress(): string {
  return `127.0.0.1:${freePort()}`;
}

export class Agent implements AsyncDisposable {
  readonly name: string;
  readonly port: number = freePort();
  readonly #rpcAddress: string = freeAddress();
  readonly #program: readonly string[];
  readonly #folder: string;
  readonly #env: Readonly<Record<string, string>>;
  /** All processes of this agent so far. The last is the current process. */
  readonly #processes: Process[] = [];

  /**
   * @param parent the directory in which it gets its own
   * @param env variables for the agent and its commands
   */
  constructor(
    program: readonly string[],
    parent: string,
    name: string,
    env: Readonly<Record<string, string>> = {},
  ) {
    this.#env = env;
    this.name = name;
    this.#program = program;
    this.#folder = join(parent, name);
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** The command that starts it. */
  get command(): readonly string[] {
    return [...this.#program, "agent", `-config-dir=${this.path("settings")}`];
  }

  /** What all its processes have printed. */
  get log(): string {
    return this.#processes.map(({ text }) => text).join("");
  }

  path(...names: readonly string[]): string {
    return join(this.#folder, ...names);
  }

  read(...names: readonly string[]): string {
    return Deno.readTextFileSync(this.path(...names));
  }

  /** Writes its settings, its keyring and its handler. */
  install(key: string): void {
    const handler = this.path(IS_WINDOWS ? "handler.cmd" : "handler");
    const write = (path: string, value: unknown): void =>
      Deno.writeTextFileSync(path, JSON.stringify(value), { mode: 0o600 });
    Deno.mkdirSync(this.path("settings"), { recursive: true });
    Deno.writeTextFileSync(handler, HANDLER, { mode: 0o700 });
    write(this.path("keyring"), [key]);
    write(this.path("settings", "00-agent.json"), {
      node_name: this.name,
      bind: this.address,
      rpc_addr: this.#rpcAddress,
      keyring_file: this.path("keyring"),
      snapshot_path: this.path("snapshot"),
      tags_file: this.path("tags"),
      event_log: this.path("events"),
    });
    write(this.path("settings", "10-programs.json"), {
      event_handlers: [`user,query:greet="${handler}" "good day"`],
      plugins: [{ use: "hosts", file: this.path("new folder", "hosts") }],
    });
  }

  /** Starts it, and waits until it lists itself. */
  async start(...flags: readonly string[]): Promise<void> {
    this.#processes.push(
      new Process([...FEW_OPEN_FILES, ...this.command, ...flags], this.#env),
    );
    await this.sees(this, "alive");
  }

  /**
   * Runs a command against it.
   *
   * @returns the output
   * @throws {Error} if the command fails
   */
  async ask(command: string, ...args: readonly string[]): Promise<string> {
    const { code, text } = await new Process(
      [...this.#program, command, `-rpc-addr=${this.#rpcAddress}`, ...args],
      this.#env,
    ).outcome();
    assert.ok(code === 0, `serf ${command} exits with ${code}:\n${text}`);
    return text;
  }

  /** Repeats a check until it passes, as long as the agent runs. */
  until(check: () => unknown): Promise<void> {
    return eventually(check, () => this.#current.hasEnded);
  }

  sees({ name }: Agent, status: string): Promise<void> {
    const row = new RegExp(`^${name} +\\S+ +${status}`, "m");
    return this.until(async () => assert.match(await this.ask("members"), row));
  }

  async kill(): Promise<void> {
    await this.#current.kill();
    assert.ok(
      !this.#current.hasSurvivor,
      `${this.name} still runs. A script must start it with exec`,
    );
  }

  async leave(): Promise<void> {
    await this.ask("leave");
    const { code } = await this.#current.outcome();
    assert.ok(code === 0, `${this.name} exits with ${code}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#processes) await process.kill();
    if (this.#processes.some(({ hasSurvivor }) => hasSurvivor)) {
      // The smoke test has failed already, and this is the only way left to end the agent.
      await this.ask("leave").then(() =>
        eventually(() => assert.rejects(this.ask("members")), () => false)
      ).catch(console.error);
    }
  }

  get #current(): Process {
    return this.#processes.at(-1) as Process;
  }
}
