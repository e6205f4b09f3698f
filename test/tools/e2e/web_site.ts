/**
 * A small site on loopback: web servers with their agents and checks, HAProxy with its agent `lb`,
 * and a Prometheus with the alerts of `docs/guides/monitoring.md`.
 */

import type { Agent, Cluster } from "./harness.ts";
import { Prometheus } from "./prometheus.ts";

/** Replaces the `for` of each alert, so that a test need not wait for minutes. */
const ALERT_AFTER = "3s";

/** How long the handler of the query `deploy` takes. */
export const DEPLOY_SECONDS = 10;

/** A web server within this process. */
export class WebServer {
  /** What `/health` answers. */
  status = 200;
  #server: Deno.HttpServer;

  constructor(readonly port: number) {
    this.#server = this.#listen();
  }

  #listen(): Deno.HttpServer {
    return Deno.serve(
      { hostname: "127.0.0.1", port: this.port, onListen() {} },
      () =>
        new Response(this.status === 200 ? "ok" : "database is down", {
          status: this.status,
        }),
    );
  }

  /** Listens again after `stop`. */
  start(): void {
    this.#server = this.#listen();
  }

  stop(): Promise<void> {
    return this.#server.shutdown();
  }
}

export interface Web {
  readonly agent: Agent;
  readonly server: WebServer;
}

/** What each tool at `lb` says. */
export interface Verdicts {
  readonly doctor: { readonly code: number; readonly stdout: string };
  /** The lines of `serf top` from its verdict to the table. */
  readonly top: string;
  readonly alerts: readonly string[];
}

export class WebSite implements AsyncDisposable {
  readonly webs: Web[] = [];
  readonly #cluster: Cluster;
  /** The address of the HTTP port of `lb`. */
  readonly http: string;
  readonly #haproxyFile: string;
  readonly #socket: string;
  #haproxy: Deno.ChildProcess | undefined;
  #prometheus: Prometheus | undefined;
  #lb: Agent | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.http = cluster.takeAddress().text;
    this.#socket = `${cluster.writeFile("haproxy.cfg", "")}.sock`;
    this.#haproxyFile = cluster.writeFile(
      "haproxy.cfg",
      [
        "global",
        `  stats socket ${this.#socket} level admin`,
        "defaults",
        "  mode http",
        ...["connect", "client", "server"].map((each) =>
          `  timeout ${each} 5s`
        ),
        "frontend site",
        `  bind ${cluster.takeAddress().text}`,
        "  default_backend web",
        "backend web",
        "  balance roundrobin",
        "",
      ].join("\n"),
    );
  }

  get lb(): Agent {
    return this.#lb as Agent;
  }

  /** Starts everything, and waits until HAProxy has all servers and Prometheus has scraped. */
  async start(webCount: number): Promise<void> {
    const cluster = this.#cluster;
    this.#haproxy = new Deno.Command("haproxy", {
      args: ["-db", "-f", this.#haproxyFile],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
    this.#lb = await cluster.start({
      kind: "ours",
      name: "lb",
      tags: { role: "lb" },
      extraArgs: [
        `-http-addr=${this.http}`,
        `-config-file=${this.writePlugin("web")}`,
      ],
    });
    await Promise.all(
      Array.from({ length: webCount }, (_, i) => this.#startWeb(i)),
    );
    const prometheus = this.#prometheus = new Prometheus(
      cluster,
      JSON.stringify({
        global: { scrape_interval: "1s", evaluation_interval: "1s" },
        rule_files: [cluster.writeFile("rules.yml", documentedRules())],
        scrape_configs: [
          { job_name: "serf", static_configs: [{ targets: [this.http] }] },
        ],
      }),
    );
    await cluster.eventually("all servers get traffic", async () => {
      const serving = await prometheus.values('serf_role_serving{role="web"}');
      const severities = await prometheus.values("serf_plugin_severity");
      return `${serving} ${severities}` === `${webCount} 0` ||
        [serving, severities];
    }, 120_000);
  }

  /**
   * Writes the configuration of `lb`, and returns its path.
   *
   * @param role what its plug-in selects
   */
  writePlugin(role: string): string {
    const plugin = {
      use: "haproxy",
      name: "web",
      where: { role },
      backend: "web",
      file: this.#haproxyFile,
      socket: this.#socket,
    };
    return this.#cluster.writeFile(
      "lb.json",
      JSON.stringify({ plugins: [plugin] }),
    );
  }

  async #startWeb(index: number): Promise<void> {
    const cluster = this.#cluster;
    const name = `web${index + 1}`;
    const server = new WebServer(cluster.takeAddress().port);
    const http = `http://127.0.0.1:${server.port}/health`;
    const config = {
      tags: { role: "web", port: `${server.port}` },
      checks: [{ name: "http", http, interval: "2s" }],
      event_handlers: [`query:deploy=sleep ${DEPLOY_SECONDS}; echo installed`],
      allow_drain: true,
    };
    const file = cluster.writeFile(`${name}.json`, JSON.stringify(config));
    const agent = await cluster.start({
      kind: "ours",
      name,
      join: [this.lb.gossip.text],
      extraArgs: [`-config-file=${file}`, `-snapshot=${file}.snapshot`],
    });
    this.webs[index] = { agent, server };
  }

  async stopHaproxy(): Promise<void> {
    const haproxy = this.#haproxy;
    this.#haproxy = undefined;
    haproxy?.kill("SIGKILL");
    await haproxy?.status;
  }

  /** The names of the alerts that fire. */
  async alerts(): Promise<string[]> {
    return await this.#prometheus?.alerts() ?? [];
  }

  async verdicts(): Promise<Verdicts> {
    const [doctor, top] = await Promise.all([
      this.lb.command("ours", "doctor"),
      this.lb.succeed("ours", "top"),
    ]);
    return {
      doctor,
      top: top.split("\n\n")[1] ?? "",
      alerts: await this.alerts(),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#prometheus?.[Symbol.asyncDispose]();
    await this.stopHaproxy();
    await Promise.all(this.webs.map(({ server }) => server.stop()));
  }
}

/** The rules of the page, without the one about a slow machine. */
function documentedRules(): string {
  const page = Deno.readTextFileSync(
    new URL("../../../docs/guides/monitoring.md", import.meta.url),
  );
  const [, rules = ""] = /^(groups:\n[^`]*?)^END$/m.exec(page) ?? [];
  return rules.replace(/ *- alert: SlowAgent[^]*/, "")
    .replaceAll(/for: \w+/g, `for: ${ALERT_AFTER}`);
}
