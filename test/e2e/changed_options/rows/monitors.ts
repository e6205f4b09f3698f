/** The rows for Prometheus and Nagios. The effect is what they watch. */

import { Nagios } from "../../../../demo/nagios/server.ts";
import { untilTrue } from "../../../tools/until.ts";
import { get } from "../../../parts/plugins/web_servers.ts";
import { commandRow, PORT, type Target, WHERE } from "../row.ts";

const PROMETHEUS_URL = "http://127.0.0.1:$PORT0";
const OTHER_TEMPLATE = `define host {
  name other
  use member
  notes other
  register 0
}
`;
const SHOWN_DIRECTIVE =
  /^\t(host_name|address|notes|service_description|active_checks_enabled)\t/;

export const PROMETHEUS: Target = {
  programs: ["prometheus"],
  entry: { use: "prometheus", file: "$DIR/a.json", url: PROMETHEUS_URL },
  async start(site) {
    for (const name of ["a", "b"]) site.sandbox.makeFolder(name);
    site.write(
      "$DIR/prometheus.yml",
      `scrape_configs:
  - job_name: serf
    file_sd_configs:
      - files: ["${site.options.file}"]
`,
    );
    site.sandbox.start(
      "prometheus",
      [
        "--config.file=$DIR/prometheus.yml",
        "--storage.tsdb.path=$DIR/data",
        "--web.listen-address=127.0.0.1:$PORT0",
        "--web.enable-lifecycle",
      ].map((word) => site.fill(word)),
    );
    await untilTrue(
      "Prometheus is ready",
      async () =>
        /Ready/.test(await get(site.fill(`${PROMETHEUS_URL}/-/ready`))),
    );
  },
  async look(site) {
    const answer = await get(site.fill(`${PROMETHEUS_URL}/api/v1/targets`));
    const targets: { discoveredLabels: Record<string, string> }[] =
      JSON.parse(answer).data.activeTargets;
    return targets.map(({ discoveredLabels: labels }) =>
      `${labels.__address__} from ${labels.__meta_filepath}`
    ).sort();
  },
  rows: [
    WHERE,
    PORT,
    // Prometheus 2.42 keeps the old file's targets if anything changes in that file's directory
    // during a reload (prometheus/prometheus#13622). So each file has a directory of its own.
    {
      option: "file",
      a: "$DIR/a/a.json",
      b: "$DIR/b/b.json",
      advice: [{
        from: /Prometheus does not read \S+b\.json/,
        async follow(site) {
          site.edit("$DIR/prometheus.yml", "a/a.json", "b/b.json");
          const url = site.fill(`${PROMETHEUS_URL}/-/reload`);
          await (await fetch(url, { method: "POST" })).text();
        },
      }],
    },
    { option: "url", a: "http://127.0.0.1:$PORT4", b: PROMETHEUS_URL },
  ],
};

export const NAGIOS: Target = {
  programs: ["nagios4"],
  entry: {
    use: "nagios",
    file: "$DIR/serf.cfg",
    config: "$DIR/nagios.cfg",
    host: "member",
  },
  async start(site) {
    const nagios = new Nagios(site.sandbox);
    site.edit("$DIR/objects.cfg", /$/, OTHER_TEMPLATE);
    site.edit(
      nagios.config,
      /$/,
      "check_for_updates=0\nuse_syslog=0\ncheck_workers=1\n",
    );
    site.write(
      "$DIR/unused.cfg",
      site.read(nagios.config).replace(`cfg_file=${nagios.file}\n`, ""),
    );
    site.edit(
      nagios.config,
      nagios.file,
      site.write(`${site.options.file}`, ""),
    );
    nagios.start();
    // A Nagios that has just begun ends when it is told to read its files again.
    await untilTrue(
      "Nagios takes commands",
      () => Deno.statSync(site.fill("$DIR/nagios/commands")).isFifo,
    );
  },
  look: (site) => [
    ...site.lines("$DIR/nagios/objects.cache").filter((line) =>
      SHOWN_DIRECTIVE.test(line)
    ),
    ...site.quote(`${site.options.file}`),
  ],
  rows: [
    WHERE,
    {
      option: "file",
      a: "$DIR/serf.cfg",
      b: "$DIR/b.cfg",
      advice: [{
        from: /Nagios does not read \S+b\.cfg/,
        follow: (site) =>
          site.edit("$DIR/nagios.cfg", /$/, "cfg_file=$DIR/b.cfg\n"),
      }, {
        from: /Nagios has a hand-written host web1.* Delete that "define host"/,
        follow: (site) => site.write("$DIR/serf.cfg", ""),
      }],
    },
    {
      option: "config",
      a: "$DIR/unused.cfg",
      b: "$DIR/nagios.cfg",
      errors: { a: /Add to \S+unused\.cfg/ },
    },
    { option: "host", a: "member", b: "other" },
    { option: "services", a: ["web-server"], b: ["dc=east web-server"] },
    { option: "report", a: true, b: false },
    { ...commandRow("nagios", ["nagios4"]), showsAtNextWrite: true },
  ],
};
