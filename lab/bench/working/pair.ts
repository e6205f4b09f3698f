/**
 * The smallest working site: the agent of a web server, and that of its balancer, a real HAProxy.
 * It needs a network of its own, in which a web server answers on all addresses.
 *
 * Both agents have a key and a snapshot, and the web server's has two handlers. Ours also have
 * tokens, an HTTP port, an event log and pushed files; the balancer's has the HAProxy plug-in, and the
 * web server's a check and `config-sync`. HashiCorp's agent has none of these, and skips their work.
 */

import { randomBytes } from "node:crypto";
import { type Folder, tempFolder } from "../../../test/tools/folder.ts";
import { SerfProcess } from "../../../test/tools/process.ts";
import { run } from "../../../test/tools/run.ts";
import { untilTrue } from "../../../test/tools/until.ts";
import {
  HAPROXY,
  request,
  SERVER_PORT,
  startDaemon,
} from "../site/balancers.ts";

export const ROLES = ["web", "balancer"] as const;
export type Role = typeof ROLES[number];

export const GOSSIP_PORT = 7_946;
const RPC_PORT = 7_373;
const HTTP_PORT = 7_380;
const EVENT_BYTES = 200;
const PUSHED_BYTES = 1_000_000;

/** The address of an agent of the pair with this number. */
export function hostOf(number: number, role: Role): string {
  return `127.2.${number}.${ROLES.indexOf(role) + 1}`;
}

function randomText(length: number): string {
  return randomBytes(length / 2).toString("hex");
}

export class Pair implements AsyncDisposable {
  readonly #program: readonly string[];
  readonly #number: number;
  readonly #resources = new AsyncDisposableStack();
  readonly #folder: Folder = this.#resources.use(tempFolder());
  readonly #key = randomBytes(32).toString("base64");
  readonly #agents = new Map<Role, SerfProcess>();
  #isOurs = false;
  #token = "";

  /**
   * @param program the command line of `serf`
   * @param number differs for each pair in the network, up to 255
   */
  constructor(program: readonly string[], number: number) {
    this.#program = program;
    this.#number = number;
  }

  /** Starts both agents, and waits until they work. */
  async start(): Promise<void> {
    const help = await run([...this.#program, "agent", "-help"]);
    this.#isOurs = help.stderr.includes("-http-addr");
    const extras = this.#isOurs ? await this.#prepareExtras() : undefined;
    const handlers = [
      `query:deploy=cat > ${this.#folder.at("release")}`,
      `user:hello=cat > ${this.#folder.at("hello")}`,
    ];
    // The first starts of a program fill its cache of compiled code, and need more memory.
    for (let i = 0; i < 2; i++) {
      const earlier = await this.#startAgent("balancer", extras?.balancer);
      await earlier.end("SIGTERM");
    }
    await this.#startAgent("balancer", extras?.balancer);
    await this.#startAgent("web", {
      tags: { role: "web", port: `${SERVER_PORT}` },
      event_handlers: handlers,
      start_join: [this.#hostOf("balancer")],
      ...extras?.web,
    });
    if (!this.#isOurs) return;
    await untilTrue(
      "the web server gets requests",
      async () =>
        await request(this.#hostOf("balancer")) === this.#hostOf("web"),
    );
  }

  /** Starts HAProxy, creates a token, and returns the settings that only our agents have. */
  async #prepareExtras(): Promise<Record<Role, object>> {
    const at = (name: string) => this.#folder.at(name);
    const { command, plugin } = HAPROXY.prepare(
      this.#folder,
      this.#hostOf("balancer"),
    );
    this.#resources.use(startDaemon(command));
    this.#token = (await this.#serf([
      ...["token", "create", "root", "-allow=admin"],
      `-tokens-file=${at("tokens")}`,
    ])).trim();
    const common = (role: Role) => ({
      http_addr: `${this.#hostOf(role)}:${HTTP_PORT}`,
      tokens_file: at("tokens"),
      allow_drain: true,
      event_log: at(`${role}/events`),
      bodies_dir: at(`${role}/bodies`),
    });
    const url = `http://${this.#hostOf("web")}:${SERVER_PORT}/`;
    return {
      balancer: {
        ...common("balancer"),
        plugins: [{ ...plugin, server_args: "check", where: { role: "web" } }],
      },
      web: {
        ...common("web"),
        checks: [{ name: "web", http: url, interval: "10s" }],
        plugins: [{
          use: "config-sync",
          config: "app",
          file: at("app.conf"),
          check: ["test", "-s", "{file}"],
          reload: ["true"],
        }],
      },
    };
  }

  async #startAgent(role: Role, settings: object = {}): Promise<SerfProcess> {
    const host = this.#hostOf(role);
    const config = JSON.stringify({
      node_name: role,
      bind: `${host}:${GOSSIP_PORT}`,
      rpc_addr: `${host}:${RPC_PORT}`,
      encrypt_key: this.#key,
      snapshot_path: this.#folder.at(`${role}/snapshot`),
      ...settings,
    });
    const file = this.#folder.write(`${role}/serf.json`, config);
    const agent = this.#resources.use(
      new SerfProcess(["agent", `-config-file=${file}`], {
        program: this.#program,
      }),
    );
    await agent.says("Serf agent running!");
    this.#agents.set(role, agent);
    return agent;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  pidOf(role: Role): number {
    return (this.#agents.get(role) as SerfProcess).pid;
  }

  /** Fetches the metrics of both agents, as Prometheus does. */
  async scrape(): Promise<void> {
    if (!this.#isOurs) return;
    for (const role of ROLES) {
      const response = await fetch(
        `http://${this.#hostOf(role)}:${HTTP_PORT}/metrics`,
        {
          headers: {
            authorization: `Bearer ${this.#token}`,
            connection: "close",
          },
        },
      );
      const text = await response.text();
      if (!response.ok) throw new Error(`No metrics from ${role}: ${text}`);
    }
  }

  /** Sends an event, and waits for its handler. */
  async sendEvent(): Promise<void> {
    const text = randomText(EVENT_BYTES);
    await this.#serf(["event", "-coalesce=false", "hello", text]);
    await this.#untilWritten("hello", text);
  }

  /** Pushes a file, and waits until the web server has it. */
  async push(): Promise<void> {
    if (!this.#isOurs) return;
    const text = randomText(PUSHED_BYTES);
    await this.#serf([
      "config",
      "push",
      "app",
      this.#folder.write("source", text),
    ]);
    await this.#untilWritten("app.conf", text);
  }

  /** Deploys a release: with a drain, or on HashiCorp's agent with a plain query. */
  async deploy(): Promise<void> {
    const release = randomText(8);
    const command = this.#isOurs
      ? ["rollout", "-where=name=web", "-drain", "-drain-wait=1s", "-settle=1s"]
      : ["query"];
    await this.#serf([...command, "deploy", release]);
    await this.#untilWritten("release", release);
  }

  #untilWritten(name: string, text: string): Promise<void> {
    return untilTrue(
      `the file ${name}`,
      () => this.#folder.read(name).trim() === text,
    );
  }

  /**
   * Runs a command at the balancer's agent, and returns its standard output.
   *
   * @throws {Error} with its output, if it fails
   */
  async #serf(args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await run([...this.#program, ...args], {
      env: {
        SERF_RPC_ADDR: `${this.#hostOf("balancer")}:${RPC_PORT}`,
        SERF_RPC_AUTH: this.#token,
      },
    });
    if (code === 0) return stdout;
    throw new Error(`'serf ${args[0]}' ended with ${code}: ${stdout}${stderr}`);
  }

  #hostOf(role: Role): string {
    return hostOf(this.#number, role);
  }
}
