/** Debian's Prometheus beside a cluster of a test. */

import type { Cluster } from "./harness.ts";

interface Target {
  readonly labels: { readonly instance: string };
  readonly health: string;
}

/** A running Prometheus, killed with its scope. */
export class Prometheus implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #url: string;

  constructor(cluster: Cluster, config: string) {
    const at = cluster.takeAddress();
    const file = cluster.writeFile("prometheus/prometheus.json", config);
    this.#url = `http://${at.text}`;
    this.#child = new Deno.Command("prometheus", {
      args: [
        `--config.file=${file}`,
        `--storage.tsdb.path=${file.replace(/[^/]*$/, "data")}`,
        `--web.listen-address=${at.text}`,
      ],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  /** What it scrapes, as `INSTANCE HEALTH`. */
  async targets(): Promise<string[]> {
    const answer = await fetch(`${this.#url}/api/v1/targets?state=active`);
    const { data } = await answer.json();
    return data.activeTargets.map(({ labels, health }: Target) =>
      `${labels.instance} ${health}`
    ).sort();
  }

  /** The result of an expression, a value for each series. */
  async values(query: string): Promise<number[]> {
    const search = new URLSearchParams({ query });
    const answer = await fetch(`${this.#url}/api/v1/query?${search}`);
    const { data } = await answer.json();
    return data.result.map(({ value }: { value: [number, string] }) =>
      Number(value[1])
    );
  }

  /** The names of the alerts that fire. */
  async alerts(): Promise<string[]> {
    const { data } = await (await fetch(`${this.#url}/api/v1/alerts`)).json();
    const alerts: { state: string; labels: { alertname: string } }[] =
      data.alerts;
    return alerts.filter(({ state }) => state === "firing")
      .map(({ labels }) => labels.alertname).sort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
  }
}
