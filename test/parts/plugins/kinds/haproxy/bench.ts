/** A real HAProxy on loopback, with web servers behind it. */

import { querySocket } from "../../../../../lib/parts/plugins/programs/query_socket.ts";
import { removeBusyFolder } from "../../../../tools/folder.ts";
import { until } from "../../../../tools/until.ts";
import { get, PATH, WebServers } from "../../web_servers.ts";
import { endProcess } from "../../../../tools/process_tree.ts";

export class HaproxyBench implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "serf_haproxy_" });
  readonly file = `${this.folder}/haproxy.cfg`;
  readonly socket = `${this.folder}/admin.sock`;
  readonly pidFile = `${this.folder}/haproxy.pid`;
  readonly #web = new WebServers();
  readonly url = `http://${this.#web.ports.take("127.0.0.1").text}/`;
  #process: Deno.ChildProcess | undefined;

  /** @param backend further lines of the backend "web" */
  static async start(backend: readonly string[] = []): Promise<HaproxyBench> {
    const bench = new HaproxyBench(backend);
    await bench.run();
    return bench;
  }

  private constructor(backend: readonly string[]) {
    Deno.writeTextFileSync(
      this.file,
      `global
    stats socket ${this.socket} mode 600 level admin
defaults
    mode http
    timeout connect 1m
    timeout client 1m
    timeout server 1m
    option redispatch
    retry-on all-retryable-errors
frontend all
    bind ${new URL(this.url).host}
    default_backend web
backend web
${backend.map((line) => `    ${line}\n`).join("")}`,
    );
  }

  /**
   * @param files the files and directories that it reads, which may be relative to `folder`
   * @param env variables that only HAProxy has
   */
  async run(
    files: readonly string[] = [this.file],
    env: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const master = `${this.folder}/master.sock`;
    const args = files.flatMap((each) => ["-f", each]);
    // Memory that was given back is overwritten, so that using it does harm.
    const options = {
      cwd: this.folder,
      env: { ...PATH, ...env, MALLOC_PERTURB_: "165" },
    };
    const check = await new Deno.Command("haproxy", {
      ...options,
      args: ["-c", ...args],
    }).output();
    if (!check.success) throw new Error(new TextDecoder().decode(check.stderr));
    this.#process = new Deno.Command("haproxy", {
      ...options,
      args: ["-W", "-S", master, "-p", this.pidFile, ...args],
      stdout: "null",
      stderr: "null",
    }).spawn();
    await until("HAProxy", async () => await this.ask("show info") !== "");
    // Earlier, signals are lost.
    await until("its master", () => answers(master));
  }

  /** As `systemctl reload haproxy` does. */
  async reload(): Promise<void> {
    const pid = await this.workerPid();
    this.#process?.kill("SIGUSR2");
    // The master has to take leave of the old worker before it hears the next signal.
    await until(
      "the reload",
      async () => !isRunning(pid) && (await this.workerPid()) > 0,
    );
  }

  /** Replaces a text in the configuration. */
  edit(before: string, after: string): void {
    const text = Deno.readTextFileSync(this.file);
    if (!text.includes(before)) throw new Error(`No "${before}" in ${text}`);
    Deno.writeTextFileSync(this.file, text.replace(before, after));
  }

  /** The rows of "show stat" for the servers of a backend, or with "-1" of all backends. */
  async statistics(backend = "web"): Promise<Record<string, string>[]> {
    const [names = [], ...rows] = (await this.ask(`show stat ${backend} 4 -1`))
      .replace("# ", "").trim().split("\n")
      .map((row) => row.replace(/"[^"]*"/g, "").split(","));
    return rows.map((cells) =>
      Object.fromEntries(names.map((name, i) => [name, cells[i] ?? ""]))
    );
  }

  /** A column of "show stat", by the name of the server. */
  async column(name: string): Promise<Record<string, string>> {
    const rows = await this.statistics();
    return Object.fromEntries(rows.map((row) => [row.svname, row[name]]));
  }

  /** Whether a condition about the program is true, such as `version_before(3.3)`. */
  async holds(condition: string): Promise<boolean> {
    const args = ["-cc", condition];
    return (await new Deno.Command("haproxy", { args, env: PATH }).output())
      .success;
  }

  async workerPid(): Promise<number> {
    return Number(/^Pid: (\d+)/m.exec(await this.ask("show info"))?.[1] ?? 0);
  }

  async stop(): Promise<void> {
    if (this.#process !== undefined) await endProcess(this.#process);
    this.#process = undefined;
  }

  /**
   * The answer of the runtime API; empty while there is no HAProxy. It waits while the polls of
   * many plug-ins fill the queue of the socket.
   */
  ask(command: string): Promise<string> {
    return querySocket({ transport: "unix", path: this.socket }, `${command}\n`)
      .catch(() => "");
  }

  /** Names and states: "a:UP b:MAINT c:DRAIN". */
  async states(): Promise<string> {
    const rows = (await this.ask("show stat web 4 -1")).split("\n").slice(1)
      .map((row) => row.split(",")).filter((row) => row.length > 18);
    return rows.map((row) => `${row[1]}:${row[17]?.split(" ")[0]}`).sort()
      .join(" ");
  }

  /** As `WebServers.serve`. */
  serve(name: string, wait?: Promise<void>): string {
    return this.#web.serve(name, wait);
  }

  /** A free port of 127.0.0.1. */
  takePort(): string {
    return `${this.#web.ports.take("127.0.0.1").port}`;
  }

  get(): Promise<string> {
    return get(this.url);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.#web[Symbol.asyncDispose]();
    await removeBusyFolder(this.folder);
  }
}

function isRunning(pid: number): boolean {
  try {
    // Continues a process that is not stopped, which does nothing.
    Deno.kill(pid, "SIGCONT");
    return true;
  } catch {
    return false;
  }
}

/** Whether the master process of HAProxy does its work. */
async function answers(path: string): Promise<boolean> {
  try {
    using conn = await Deno.connect({ transport: "unix", path });
    await conn.write(new TextEncoder().encode("show proc\n"));
    return await conn.read(new Uint8Array(1)) !== null;
  } catch {
    return false;
  }
}
