/**
 * Prometheus follows a cluster with `http_sd`, while members join, fail and leave.
 * Its targets are the agents' own metrics.
 *
 * Debian's Prometheus cannot follow Consul. `test/http/routes/consul_client_test.ts`
 * has another program that can.
 */

import { type Agent, type Cluster, testCluster } from "../tools/e2e/harness.ts";
import type { FreeAddress } from "../tools/e2e/ports.ts";

interface Target {
  readonly labels: { readonly instance: string };
  readonly health: string;
}

/** @param port the HTTP port that it asks for the members */
function configText(port: string): string {
  return JSON.stringify({
    global: { scrape_interval: "1s" },
    scrape_configs: [{
      job_name: "web",
      http_sd_configs: [{
        url: `http://${port}/v1/sd/prometheus?role=web`,
        refresh_interval: "1s",
      }],
      relabel_configs: [{
        source_labels: ["__meta_serf_name"],
        target_label: "instance",
      }],
    }],
  });
}

/** A running Prometheus, killed with its scope. */
class Prometheus implements AsyncDisposable {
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

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
  }
}

/** Starts an agent whose HTTP port is the service that it announces. */
async function startWeb(
  cluster: Cluster,
  name: string,
  join: readonly Agent[] = [],
): Promise<{ agent: Agent; http: FreeAddress }> {
  const http = cluster.takeAddress();
  const agent = await cluster.start({
    kind: "ours",
    name,
    profile: "local",
    tags: { role: "web", port: `${http.port}` },
    join: join.map(({ gossip }) => gossip.text),
    extraArgs: [`-http-addr=${http.text}`],
  });
  return { agent, http };
}

testCluster("Prometheus follows the members", async (cluster, step) => {
  const { agent: n1, http } = await startWeb(cluster, "n1");
  const { agent: n2 } = await startWeb(cluster, "n2", [n1]);
  const { agent: n3 } = await startWeb(cluster, "n3", [n1]);
  await using prometheus = new Prometheus(cluster, configText(http.text));
  const follows = (...wanted: string[]) =>
    cluster.eventually(`its targets are ${wanted}`, async () => {
      const targets = await prometheus.targets();
      return `${targets}` === `${wanted}` || targets;
    });

  await step("it finds and scrapes them", async () => {
    await follows("n1 up", "n2 up", "n3 up");
    await cluster.eventually("it has their metrics", async () => {
      const alive = await prometheus.values(
        'serf_members{status="alive"}',
      );
      return `${alive}` === "3,3,3" || alive;
    });
  });
  await step("a killed one stays, and is down", async () => {
    await n3.process.kill();
    await follows("n1 up", "n2 up", "n3 down");
  });
  await step("one that leaves goes, and a new one comes", async () => {
    await n2.succeed("ours", "leave");
    await startWeb(cluster, "n4", [n1]);
    await follows("n1 up", "n3 down", "n4 up");
  });
  await step("a killed one that returns is up again", async () => {
    await cluster.restart(n3);
    await follows("n1 up", "n3 up", "n4 up");
    await cluster.eventually("no alarm is left", async () => {
      const down = await prometheus.values("up == 0");
      return down.length === 0 || down;
    });
  });
}, { needs: ["promtool"] });
