/** A real nginx on loopback, with web servers behind it. */

import { run } from "../../../../tools/run.ts";
import { removeBusyFolder } from "../../../../tools/folder.ts";
import { until, untilTrue } from "../../../../tools/until.ts";
import { get, PATH, WebServers } from "../../web_servers.ts";
import { endProcess } from "../../../../tools/process_tree.ts";

export class NginxBench implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "serf_nginx_" });
  /** The file that the upstream includes. */
  readonly file = `${this.folder}/web.servers`;
  readonly command = ["nginx", "-p", this.folder, "-c", "nginx.conf"];
  readonly #web = new WebServers();
  readonly #listen = this.#web.ports.take("127.0.0.1").text;
  #process: Deno.ChildProcess | undefined;

  static async start(program = "nginx"): Promise<NginxBench> {
    const bench = new NginxBench();
    bench.command[0] = program;
    await bench.repair();
    await Deno.writeTextFile(bench.file, "server 127.0.0.1:9 down;\n");
    await bench.run();
    return bench;
  }

  /** Writes a valid configuration. */
  async repair(more = ""): Promise<void> {
    const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `    ${name}_temp_path ${this.folder}/${name};\n`)
      .join("");
    // Other builds look for the group `nobody`, which Debian lacks.
    const user = this.command[0] === "nginx" ? "" : "user root;";
    await Deno.writeTextFile(
      `${this.folder}/nginx.conf`,
      `error_log ${this.folder}/error.log; pid nginx.pid; # ; pid other.pid;
${user}events {}
http {
    access_log off;
${folders}${more}    upstream web {
        include web.servers;
    }
    server {
        listen ${this.#listen};
        location / { proxy_pass http://web; }
    }
}
`,
    );
  }

  /** Writes a configuration that nginx refuses, outside of the upstream. */
  async break(): Promise<void> {
    await this.repair("    mistake;\n");
  }

  /** @param command starts nginx in the foreground */
  async run(command = [...this.command, "-g", "daemon off;"]): Promise<void> {
    const [program = "", ...args] = command;
    this.#process = new Deno.Command(program, {
      args,
      env: PATH,
      stdout: "null",
      stderr: "null",
    }).spawn();
    await until("nginx", () => this.get().then(() => true, () => false));
  }

  async stop(): Promise<void> {
    if (this.#process !== undefined) await endProcess(this.#process);
    this.#process = undefined;
  }

  /** Ends the master and its workers, which leave their files behind. */
  async kill(): Promise<void> {
    const pid = String(this.#process?.pid);
    const kill = new Deno.Command("pkill", { args: ["-KILL", "-P", pid] });
    // It would start others in their place.
    this.#process?.kill("SIGSTOP");
    await kill.output();
    this.#process?.kill("SIGKILL");
    await this.#process?.status;
    this.#process = undefined;
  }

  /** A command that reloads nginx, and counts that. */
  get countedReload(): string[] {
    const reload = `${this.command.join(" ")} -s reload`;
    return ["sh", "-c", `echo >> ${this.folder}/reloads; ${reload}`];
  }

  get reloads(): number {
    return Deno.readTextFileSync(`${this.folder}/reloads`).length;
  }

  /** The ids of the master's children, or of those whose title matches a pattern. */
  async children(title = "."): Promise<number[]> {
    const master = `${this.#process?.pid}`;
    const { stdout } = await run(["pgrep", "-P", master, "-f", title]);
    return stdout.split("\n").filter((line) => line !== "").map(Number);
  }

  serve(name: string): string {
    return this.#web.serve(name);
  }

  get url(): string {
    return `http://${this.#listen}/`;
  }

  get(): Promise<string> {
    return get(this.url);
  }

  /** Waits for this answer. An old worker that ends may close a connection without any. */
  answers(wanted: string): Promise<void> {
    return untilTrue(`the answer ${wanted}`, async () => {
      const answer = await this.get();
      return answer === wanted || answer;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.#web[Symbol.asyncDispose]();
    await removeBusyFolder(this.folder);
  }
}
