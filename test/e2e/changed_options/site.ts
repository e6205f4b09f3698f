/**
 * An agent with one plug-in, and a sandbox for its target program.
 *
 * Options, paths and files may have the placeholders `$DIR`, and `$PORT0` to `$PORT4`. Two sites
 * have different values for them, so their effects are compared with the placeholders put back.
 */

import assert from "node:assert/strict";
import { DemoSandbox } from "../../../demo/sandbox.ts";
import { RpcClient } from "../../../lib/api/rpc_client.ts";
import type { RpcPlugin } from "../../../lib/rpc/protocol.ts";
import type { Agent, Cluster } from "../../tools/e2e/harness.ts";
import { killProcesses } from "../../tools/process_tree.ts";
import { run } from "../../tools/run.ts";
import { untilTrue } from "../../tools/until.ts";

export type Options = Readonly<Record<string, unknown>>;

const PORT_COUNT = 5;

export class Site implements AsyncDisposable {
  readonly sandbox: DemoSandbox = new DemoSandbox();
  /** A variable in the environment of the agent and of all processes that it starts. */
  readonly mark = `SERF_SITE_${crypto.randomUUID().replaceAll("-", "")}`;
  readonly #name: string;
  readonly #ports = Array.from(
    { length: PORT_COUNT },
    () => this.sandbox.takePort(),
  );
  readonly #bodiesPort = this.sandbox.takePort();
  #options: Options;
  #running: { readonly agent: Agent; readonly client: RpcClient } | undefined;

  constructor(name: string, options: Options) {
    this.#name = name;
    this.#options = options;
    this.write("$DIR/commands", "");
  }

  /** The plug-in's current entry, with placeholders. */
  get options(): Options {
    return this.#options;
  }

  get client(): RpcClient {
    assert.ok(this.#running);
    return this.#running.client;
  }

  port(index: number): number {
    return this.#ports[index] as number;
  }

  /** Replaces the placeholders. A port alone in double quotes becomes a number of JSON. */
  fill(text: string): string {
    return text.replaceAll("$DIR", this.sandbox.folder).replace(
      /"\$PORT(\d)"|\$PORT(\d)/g,
      (_, quoted, bare) => `${this.port(Number(quoted ?? bare))}`,
    );
  }

  withPlaceholders(text: string): string {
    return text.replaceAll(this.sandbox.folder, "$DIR").replace(
      /\b\d+\b/g,
      (digits) => {
        const index = this.#ports.indexOf(Number(digits));
        return index === -1 ? digits : `$PORT${index}`;
      },
    );
  }

  /** The lines of a file that are neither empty nor comments. */
  lines(path: string): string[] {
    return this.read(path).split("\n").filter((line) =>
      /^\s*[^\s#]/.test(line)
    );
  }

  /** The same, each after the path. */
  quote(path: string): string[] {
    return this.lines(path).map((line) => `${path}: ${line}`);
  }

  read(path: string): string {
    return Deno.readTextFileSync(this.fill(path));
  }

  /** Replaces a file atomically, because the agent may be reading it. Returns its real path. */
  write(path: string, text: string): string {
    const realPath = this.fill(path);
    Deno.renameSync(this.sandbox.write("draft", this.fill(text)), realPath);
    return realPath;
  }

  edit(path: string, old: string | RegExp, replacement: string): void {
    this.write(path, this.read(path).replace(old, replacement));
  }

  untilWritten(path: string, text: string): Promise<void> {
    return untilTrue(
      `${path} has ${text}`,
      () => this.read(path).includes(text),
    );
  }

  /** Runs a command that must succeed, and returns its output. Its daemons end with the site. */
  async run(command: readonly string[]): Promise<string> {
    const words = command.map((word) => this.fill(word));
    const { code, stdout, stderr } = await run(words, {
      env: { [this.mark]: "1" },
    });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  async startAgent(cluster: Cluster, seeds: readonly string[]): Promise<void> {
    const agent = await cluster.start({
      kind: "ours",
      name: this.#name,
      logLevel: "info",
      join: seeds,
      extraArgs: [`-config-file=${this.#writeSettings()}`],
      env: { [this.mark]: "1" },
    });
    const client = await RpcClient.connect({ address: agent.rpc.text });
    this.#running = { agent, client };
  }

  /** Runs `serf reload` with this entry, and returns all that it prints. */
  async reload(options: Options = this.#options): Promise<string> {
    assert.ok(this.#running);
    this.#options = options;
    this.#writeSettings();
    const { agent } = this.#running;
    const { code, stdout, stderr } = await agent.command("ours", "reload");
    assert.equal(code, 0, stdout + stderr);
    return stdout + stderr;
  }

  async status(): Promise<RpcPlugin> {
    const { plugins: [status, ...others] } = await this.client.plugins();
    assert.ok(status !== undefined && others.length === 0, "one plug-in runs");
    return status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#running?.client[Symbol.dispose]();
    killProcesses({ mark: this.mark });
    await this.sandbox[Symbol.asyncDispose]();
  }

  #writeSettings(): string {
    return this.write(
      "$DIR/serf.json",
      JSON.stringify({
        bodies_dir: "$DIR/state",
        bodies_port: this.#bodiesPort,
        // On a busy machine, a member may seem to fail. It must then return at once.
        views: { flap_failures: 0 },
        plugins: [this.#options],
      }),
    );
  }
}
