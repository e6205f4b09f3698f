/**
 * What an operator sees of plug-ins and checks, on a terminal of 80 columns: `first_week_plugins.txt`.
 * Real agents, HAProxy, nginx and twemproxy live through the file.
 *
 * Read the file from top to bottom after a change, as you would `first_week.txt`. To record the present
 * output:
 *
 *     deno test -A test/cmd/first_week_plugins_test.ts -- --update
 */

import assert from "node:assert/strict";
import { shellWords } from "../../lib/kit/shell_words.ts";
import type { RpcPlugin } from "../../lib/rpc/protocol.ts";
import { serf } from "../tools/command.ts";
import { type Agent, Cluster } from "../tools/e2e/harness.ts";
import { WebServer } from "../tools/e2e/web_site.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { lacks } from "../tools/programs.ts";
import type { Outcome } from "../tools/run.ts";
import {
  COLUMNS,
  overlongBlocks,
  screenLines,
  unreadableLines,
  withoutChance,
} from "../tools/screen.ts";
import {
  commandsOf,
  parseTranscript,
  renderTranscript,
} from "../tools/transcript.ts";
import { untilTrue } from "../tools/until.ts";

const RECORD = new URL("first_week_plugins.txt", import.meta.url);
/** Stands for the temporary directory. Both have the same length, so lines break at the same places. */
const SHOWN_DIRECTORY = "/srv/balancer";
/** How much longer `plugin install` waits for a first result, so that a busy machine gets the same. */
const SLOWDOWN = 20;

/** A person's terminal, with both streams in the order in which they were written. */
class PersonsTerminal extends FakeTerminal {
  override isTerminal = true;
  override fits = { columns: COLUMNS, rows: 24 };

  protected override errRaw(text: string): void {
    this.control(text);
  }
}

/** Slows the clock by which commands in this process give up waiting. */
function slowClock(): Disposable {
  const { now } = performance;
  const startMs = now.call(performance);
  performance.now = () =>
    startMs + (now.call(performance) - startMs) / SLOWDOWN;
  return { [Symbol.dispose]: () => void (performance.now = now) };
}

/** The load balancer `lb`, and the servers `web1` and `web2`. */
class Site implements AsyncDisposable {
  readonly #directory = `/tmp/${crypto.randomUUID().slice(0, 8)}`;
  readonly #cluster = new Cluster();
  readonly #agents = new Map<string, Agent>();
  readonly #programs = new Map<string, Deno.ChildProcess>();
  readonly #servers: WebServer[] = [];
  /** The real value of each placeholder in the transcript. A port's has five characters, too. */
  readonly #hidden = new Map([[SHOWN_DIRECTORY, this.#directory]]);
  readonly #path = Deno.env.get("PATH") ?? "";

  async start(): Promise<void> {
    Deno.mkdirSync(this.#directory);
    // The findings must not depend on the units of this machine.
    Deno.chmodSync(this.#write("bin/systemctl", "#!/bin/sh", "exit 1"), 0o755);
    Deno.env.set("PATH", `${this.#directory}/bin:${this.#path}`);
    this.#hidden.set("STATS", `${this.#cluster.takeAddress().port}`);
    // twemproxy also uses the port after that of its statistics.
    this.#cluster.takeAddress();
    this.#writeFiles();
    const lb = await this.#startAgent("lb", {});
    for (const number of [1, 2]) {
      const { port } = this.#cluster.takeAddress();
      this.#hidden.set(`PORT${number}`, `${port}`);
      this.#servers.push(new WebServer(port));
      const tags = { role: "web", port, cache: "yes", "port.cache": port };
      await this.#startAgent(`web${number}`, tags, [lb.gossip.text]);
    }
    await untilTrue(
      "lb knows all",
      async () => (await lb.members()).size === 3,
    );
    await this.#change("HAProxy starts");
    this.#run("nginx", "-c", this.#at("nginx.conf"));
    await untilTrue(
      "nginx runs",
      () => Deno.statSync(this.#at("nginx.pid")).size > 0,
    );
  }

  #writeFiles(): void {
    const address = (): string => this.#cluster.takeAddress().text;
    this.#write(
      "haproxy.cfg",
      "global",
      `  stats socket ${this.#at("admin.sock")} level admin`,
      "defaults",
      "  mode http",
      ...["connect", "client", "server"].map((each) => `  timeout ${each} 60s`),
      "frontend site",
      `  bind ${address()}`,
      "  default_backend web",
      "backend web",
      "  option redispatch 1",
      "  retries 3",
    );
    this.#write(
      "nginx.conf",
      `daemon off; pid ${this.#at("nginx.pid")}; error_log ${
        this.#at("nginx.log")
      };`,
      "events {}",
      "http {",
      "  access_log off;",
      ...["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map((each) => `  ${each}_temp_path ${this.#at("temp")};`),
      `  server { listen ${address()}; }`,
      "}",
    );
    this.#write(
      "pool.yml",
      "cache:",
      `  listen: ${address()}`,
      "  timeout: 400",
    );
    this.#write("hosts", "127.0.0.1 localhost");
  }

  async #startAgent(
    name: string,
    tags: Readonly<Record<string, string | number>>,
    join: readonly string[] = [],
  ): Promise<Agent> {
    this.#write(`${name}/serf.json`, "{}");
    const agent = await this.#cluster.start({
      kind: "ours",
      name,
      join,
      extraArgs: [
        `-config-dir=${this.#at(name)}`,
        ...Object.entries(tags).map(([key, value]) => `-tag=${key}=${value}`),
      ],
    });
    this.#agents.set(name, agent);
    return agent;
  }

  /** Performs a line of the transcript, and returns what it leaves on the screen. */
  async perform(line: string): Promise<string[]> {
    for (const [shown, real] of this.#hidden) {
      line = line.replaceAll(shown, real);
    }
    const [, name = "", prompt, rest = ""] = /^(\w+)([$:]) (.*)$/.exec(line) ??
      assert.fail(line);
    if (prompt === ":") {
      await this.#change(rest);
      return [];
    }
    const args = shellWords(rest).words.slice(1);
    using _clock = slowClock();
    let { stdout, code } = await this.#serf(name, args, new PersonsTerminal());
    for (const [shown, real] of this.#hidden) {
      stdout = stdout.replaceAll(real, shown);
    }
    return screenLines(stdout, code);
  }

  async #change(what: string): Promise<void> {
    const [, plugin, state] = /^(\w+) (is in step|has an error)$/.exec(what) ??
      [];
    if (plugin !== undefined) {
      await untilTrue(what, async () => {
        const { stdout } = await this.#serf("lb", [
          "plugin",
          "status",
          "-format=json",
          plugin,
        ]);
        const status: RpcPlugin = JSON.parse(stdout).plugins[0];
        return (state === "is in step"
          ? status.in_step
          : status.error !== null) || status;
      });
    } else if (what === "HAProxy starts") {
      this.#run("haproxy", "-db", "-f", this.#at("haproxy.cfg"));
      await untilTrue(what, async () => {
        (await Deno.connect({
          transport: "unix",
          path: this.#at("admin.sock"),
        })).close();
        return true;
      });
    } else if (what === "HAProxy stops") await this.#stop("haproxy");
    else if (what === "nginx.conf gets the upstream") {
      const upstream = `  upstream web {\n    include ${
        this.#at("upstream")
      };\n  }`;
      const text = Deno.readTextFileSync(this.#at("nginx.conf"));
      const next = this.#write(
        "nginx.new",
        text.replace("http {", `$&\n${upstream}`),
      );
      Deno.renameSync(next, this.#at("nginx.conf"));
    } else assert.fail(what);
  }

  #serf(
    name: string,
    args: readonly string[],
    terminal = new FakeTerminal(),
  ): Promise<Outcome> {
    const { rpc } = this.#agents.get(name) ?? assert.fail(name);
    return serf(args, { agent: { rpcAddress: rpc.text }, terminal });
  }

  #at(name: string): string {
    return `${this.#directory}/${name}`;
  }

  #write(name: string, ...lines: string[]): string {
    const path = this.#at(name);
    Deno.mkdirSync(path.slice(0, path.lastIndexOf("/")), { recursive: true });
    Deno.writeTextFileSync(path, `${lines.join("\n")}\n`);
    return path;
  }

  #run(program: string, ...args: string[]): void {
    const options = {
      args,
      stdin: "null",
      stdout: "null",
      stderr: "null",
    } as const;
    this.#programs.set(program, new Deno.Command(program, options).spawn());
  }

  async #stop(program: string): Promise<void> {
    const process = this.#programs.get(program);
    this.#programs.delete(program);
    try {
      process?.kill();
    } catch {
      // It has ended already.
    }
    await process?.status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
    for (const program of [...this.#programs.keys()]) await this.#stop(program);
    try {
      Deno.kill(Number(Deno.readTextFileSync(this.#at("pool.pid"))), "SIGKILL");
    } catch {
      // twemproxy outlives its agent, but it may not have started.
    }
    await Promise.all(this.#servers.map((server) => server.stop()));
    Deno.env.set("PATH", this.#path);
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

Deno.test("an operator sees what first_week_plugins.txt shows", {
  ignore: lacks("haproxy", "nginx", "nutcracker"),
}, async () => {
  const written = Deno.readTextFileSync(RECORD);
  await using site = new Site();
  await site.start();
  const seen = [];
  for (const block of parseTranscript(written)) {
    const output: string[] = [];
    for (const line of commandsOf(block)) {
      output.push(...await site.perform(line));
    }
    seen.push({ ...block, output });
  }
  const now = renderTranscript(seen);
  if (Deno.args.includes("--update")) Deno.writeTextFileSync(RECORD, now);
  else assert.equal(withoutChance(now), withoutChance(written));
  assert.deepEqual(unreadableLines(seen.flatMap(({ output }) => output)), []);
  assert.deepEqual(overlongBlocks(seen), []);
});
