/**
 * Prometheus follows a cluster with `http_sd`, while members join, fail and leave.
 * Its targets are the agents' own metrics.
 *
 * Debian's Prometheus cannot follow Consul. `test/parts/http/routes/consul_client_test.ts`
 * has another program that can.
 */

import { type Agent, type Cluster, testCluster } from "../tools/e2e/harness.ts";
import type { FreeAddress } from "../tools/e2e/ports.ts";
import { Prometheus } from "../tools/e2e/prometheus.ts";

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
