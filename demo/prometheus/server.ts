/** Prometheus on a port of its own, which follows a file with targets. */

import type { DemoSandbox } from "../sandbox.ts";

export class Prometheus {
  readonly url: string;
  /** The file for the plug-in to write. */
  readonly file: string;

  constructor(stage: DemoSandbox) {
    const port = stage.takePort();
    this.url = `http://127.0.0.1:${port}`;
    this.file = `${stage.makeFolder("targets")}/members.json`;
    // Prometheus may take 5 s to forget a target. Until then, one that left is down.
    const rule = { alert: "MemberDown", expr: "up == 0", for: "15s" };
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: [stage.write(
        "rules.json",
        JSON.stringify({ groups: [{ name: "serf", rules: [rule] }] }),
      )],
      scrape_configs: [{
        job_name: "serf",
        // While Prometheus starts, it may miss a change, and look again after 5 minutes.
        file_sd_configs: [{ files: [this.file], refresh_interval: "5s" }],
        relabel_configs: [{
          source_labels: ["__meta_serf_name"],
          target_label: "instance",
        }],
      }],
    };
    const path = stage.write("prometheus.json", JSON.stringify(config));
    stage.start("prometheus", [
      `--config.file=${path}`,
      `--storage.tsdb.path=${stage.folder}/data`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]);
  }

  /** The `instance` of each series that an expression gives, sorted. */
  async instances(expression: string): Promise<string[]> {
    const search = new URLSearchParams({ query: expression });
    const answer = await fetch(`${this.url}/api/v1/query?${search}`);
    const { data } = await answer.json();
    return data.result.map(({ metric }: { metric: { instance: string } }) =>
      metric.instance
    ).sort();
  }
}
