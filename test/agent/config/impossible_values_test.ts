/**
 * No value that can never be true is accepted in silence: an agent refuses it, or warns.
 *
 * Each setting, each option of checks and plug-ins, and each tag about services has a row.
 * A new one without a row fails the test: write into it what somebody might type by mistake.
 */

import assert from "node:assert/strict";
import { checkConfiguration } from "../../../lib/agent/check.ts";
import {
  FILE_SETTINGS,
  type SettingKind,
} from "../../../lib/agent/config/table.ts";
import { CHECK_KINDS } from "../../../lib/parts/checks/entry.ts";
import type { OptionSpec } from "../../../lib/kit/options.ts";
import { serviceTagWarnings } from "../../../lib/kit/service_tags.ts";
import { tempFolder } from "../../tools/folder.ts";
import { KIND_NAMES, loadKind } from "../../../lib/parts/plugins/registry.ts";

type Values = readonly unknown[];

const NO_PORT = [
  "10.0.0.1",
  "10.0.0.1:",
  "10.0.0.1:99999",
  "http://10.0.0.1:80",
];
const NO_PERCENT = [0, 101];
const NO_SEED = ["", "10.0.0.1:x", "http://", "file:/none/seeds", "a b"]
  .map((seed) => [seed]);

/** Rows for which nothing else is wrong than what is wrong for all of their kind. */
const none = (names: string): Record<string, Values> =>
  Object.fromEntries(names.split(" ").map((name) => [name, []]));

/** Wrong for each setting of a kind. */
const KINDS: Readonly<Record<SettingKind, Values>> = {
  text: [5, ["a"]],
  boolean: ["yes", 1],
  integer: ["5", 1.5],
  duration: [30, "30", "-5s", "soon"],
  list: ["a", [5]],
  map: ["a=b", [{ a: "b" }], { a: 5 }],
  handlers: ["a.sh", [5]],
  objects: [{ name: "a" }, ["a"]],
};

/** Wrong for one setting, by its key. */
const SETTINGS: Readonly<Record<string, Values>> = {
  ...none("role log_json dns.ttl dns.negative_ttl retry_max_attempts"),
  ...none("replay_on_join leave_on_terminate skip_leave_on_interrupt"),
  ...none("enable_syslog mdns.disable_ipv4 mdns.disable_ipv6"),
  ...none("reconnect_interval reconnect_timeout tombstone_timeout"),
  ...none("disable_name_resolution disable_coordinates crash_evidence"),
  ...none("validate_node_names facts allow_drain encrypt_verify_incoming"),
  ...none("encrypt_verify_outgoing silence_evidence"),
  node_name: ["x".repeat(513)],
  tags: [{ a: "x".repeat(600) }, { port: "http" }],
  tags_file: ["/none/tags", "/"],
  bind: ["10.0.0.1:99999", "127.0.0.1:", "http://10.0.0.1", "10.0.0.0/8"],
  interface: ["none0"],
  advertise: ["0.0.0.0", "10.0.0.1:99999", "10.0.0.1:", ":7946"],
  profile: ["LAN", "internet"],
  protocol: [1, 6],
  encrypt_key: ["", "secret", "AAAA"],
  keyring_file: ["", "/none/keys", "/"],
  rpc_addr: [...NO_PORT, "/run/serf.sock"],
  rpc_auth: [""],
  tokens_file: ["", "/none/tokens"],
  rpc_tls_addr: NO_PORT,
  tls_cert_file: ["/none/certificate"],
  tls_key_file: ["", "/none/key"],
  log_level: ["loud", "warning "],
  http_addr: [...NO_PORT],
  "http.allow_hosts": [["https://serf.example.com"], ["a b"]],
  "http.max_streams": [0, -1],
  "http.trust_local": [],
  dns_addr: NO_PORT,
  "dns.domain": ["a b", "-", "http://a"],
  "dns.transfer": [["ns1"], ["10.0.0.0/99"]],
  "dns.notify": [["ns1"], ["10.0.0.1:99999"]],
  start_join: NO_SEED,
  retry_join: NO_SEED,
  catch_up: [[""], ["query:deploy"], ["deploy"]],
  retry_interval: ["10ms"],
  // Without a limit, as with 0.
  event_handlers: [
    ...[["deploy=a.sh"], ["user:deploy*=true"], ["user=/none/a.sh"]],
    ...[["user:deploy:a.sh"], [{ filter: "user" }], ["user="]],
    ...[{ timeout: "5" }, { resume: "a" }].map((
      x,
    ) => [{ script: "true", ...x }]),
  ],
  checks: [[{}], [{ name: "web" }]],
  plugins: [[{}], [{ use: "ngnix" }]],
  snapshot_path: ["/none/snapshot", "/", "/etc/passwd"],
  rejoin_after_leave: [true],
  syslog_facility: ["LOCAL9"],
  discover: ["x".repeat(64)],
  "mdns.interface": ["none0"],
  broadcast_timeout: ["10ms"],
  statsd_addr: NO_PORT,
  statsite_addr: NO_PORT,
  query_size_limit: [-1],
  query_response_size_limit: [-1],
  user_event_size_limit: [-1, 10_000],
  enable_compression: [true],
  expect: [-1],
  "views.wait_min": ["0s", "10s"],
  "views.wait_max": ["0s", "1ms"],
  "views.shrink_percent": NO_PERCENT,
  "views.shrink_window": ["0s"],
  "views.alone_percent": NO_PERCENT,
  "views.hold": ["0s"],
  "views.port_probes": [],
  "views.flap_failures": [-1],
  "views.flap_window": ["0s"],
  "views.flap_wait_min": ["0s", "1h"],
  "views.flap_wait_max": ["0s", "1s"],
  bodies_dir: ["/etc/passwd"],
  bodies_port: [-1, 99_999],
  cluster_name: ["x".repeat(600), "east ", "east\n"],
  label: ["x".repeat(300), "east ", "east\n"],
  on_conflict: ["ignore"],
  event_log: ["/etc/passwd"],
  event_log_mib: [0],
};

/** What a setting needs so that it counts, by its key or the part before the dot. */
const NEEDS: Readonly<Record<string, object>> = {
  dns: { dns_addr: "127.0.0.1:0" },
  http: { http_addr: "127.0.0.1:0" },
  mdns: { discover: "a" },
  syslog_facility: { enable_syslog: true },
  tls_cert_file: { rpc_tls_addr: "127.0.0.1:0" },
  tls_key_file: { rpc_tls_addr: "127.0.0.1:0" },
  bodies_port: { bodies_dir: "/tmp" },
};

/** Wrong for each option of a type. */
const TYPES: Readonly<Record<OptionSpec["type"], Values>> = {
  text: [5],
  path: ["relative", 5],
  port: [0, 99_999, "8080/tcp", "80,81"],
  command: ["systemctl reload x", []],
  script: ["", [], 5],
  range: ["299-200", "ok", -1],
  list: ["a", [5]],
  texts: [["a"], { a: 5 }],
  number: ["5"],
  duration: ["5", 5, "-5s"],
  boolean: ["yes"],
};

const RUN_ROWS: Readonly<Record<string, Values>> = {
  ...none("start"),
  name: ["a b", "x".repeat(33), "more"],
  service: ["a b", ""],
  interval: ["0s", "10ms", "900h"],
  timeout: ["0s"],
  rise: [0, 1.5, 101],
  fall: [0, 1.5, 101],
};

/** The checks, each with a valid one and what is wrong for its options. */
const CHECKS: Readonly<
  Record<string, readonly [object, Record<string, Values>]>
> = {
  http: [
    { http: "http://127.0.0.1/" },
    {
      ...none("tls_verify"),
      ...RUN_ROWS,
      http: [
        "127.0.0.1:80",
        "ftp://a/",
        "http://a:b@c/",
        "http://127.0.0.1:0/",
      ],
      status: [20, 600, "1000"],
      text: [""],
      headers: [{ "a b": "c" }, { a: "b\n" }],
      tls_ca_file: ["/none/ca"],
    },
  ],
  tcp: [
    { tcp: "127.0.0.1:80" },
    {
      ...RUN_ROWS,
      tcp: [
        "80",
        "127.0.0.1",
        ":80",
        "127.0.0.1:0",
        "http://a:80",
        "tcp://a:80",
      ],
    },
  ],
  exec: [
    { exec: "true" },
    { ...RUN_ROWS, exec: ["/none/check", ["/none/check"]] },
  ],
  ttl: [
    { ttl: "30s" },
    {
      ...none("start"),
      name: RUN_ROWS.name as Values,
      service: RUN_ROWS.service as Values,
      ttl: ["0s", "10ms"],
    },
  ],
};

const RELOADS: Readonly<Record<string, Values>> = {
  ...none("port reload reload_every"),
};
const NAMES: Readonly<Record<string, Values>> = {
  domain: ["a b", "-"],
  shared_name: ["a b", "-"],
};

/** The same for plug-ins. FOLDER stands for a directory that exists. */
const PLUGINS: Readonly<
  Record<string, readonly [object, Record<string, Values>]>
> = {
  haproxy: [
    { backend: "app" },
    {
      ...none("socket port haproxy"),
      backend: ["", "a b"],
      file: ["FOLDER"],
      server_args: ["a\nb"],
      slots: [-1, 1.5],
    },
  ],
  nginx: [
    { file: "FOLDER/servers" },
    {
      ...none("nginx"),
      ...RELOADS,
      file: ["FOLDER"],
      server_args: ["a\nb", "a;"],
    },
  ],
  twemproxy: [
    { pool: "a" },
    {
      ...none("port restart restart_every nutcracker pid_file"),
      pool: ["", "a b"],
      file: ["FOLDER"],
      stats_port: [0, 99_999, 1.5],
    },
  ],
  template: [
    { template: "FOLDER/in", file: "FOLDER/out" },
    {
      ...RELOADS,
      template: ["/none/template", "FOLDER/out", "FOLDER"],
      file: ["FOLDER/in", "FOLDER"],
      format: ["jinja"],
      mode: ["rw", "999", "0"],
      check: [["true"], ["nginx", "-t", "-c", "{file"]],
    },
  ],
  exec: [{ command: ["true"] }, { ...none("command stays"), timeout: ["0s"] }],
  "dns-forward": [
    {},
    { address: ["127.0.0.1", "10.0.0.1:99999", "a:53"], domain: ["a b", "-"] },
  ],
  "config-sync": [
    { config: "app", file: "FOLDER/app.conf" },
    {
      ...none("verify"),
      config: ["", "a b"],
      file: ["FOLDER"],
      mode: ["rw", "999", "0"],
      check: [["true"], ["nginx", "-t", "-c", "{file"]],
      ...none("reload"),
    },
  ],
  "servers-file": [
    { file: "FOLDER/servers" },
    {
      ...none("port pid_file"),
      ...none("reload"),
      file: ["FOLDER"],
      format: ["xml"],
      signal: ["SIGNONE", "HUP "],
    },
  ],
  hosts: [
    { file: "FOLDER/hosts" },
    { ...NAMES, file: ["FOLDER"], block: ["", "a\nb"] },
  ],
  dnsmasq: [
    { file: "FOLDER/members" },
    {
      ...none("pid_file"),
      ...NAMES,
      file: ["FOLDER"],
      server: ["127.0.0.1", "127.0.0.1:99999", "a:53"],
    },
  ],
  zone: [
    { zone: "serf.example.com", file: "FOLDER/zone" },
    {
      ...none("ttl checkzone rndc views"),
      zone: ["", "a b"],
      file: ["FOLDER"],
      shared_name: NAMES.shared_name as Values,
      name_servers: [[], ["a b"]],
      server: ["127.0.0.1", "127.0.0.1:99999", "a:53"],
    },
  ],
  prometheus: [
    { file: "FOLDER/targets.json" },
    { ...none("port"), file: ["FOLDER"], url: ["127.0.0.1:9090", "ftp://a/"] },
  ],
  nagios: [
    { file: "FOLDER/serf.cfg" },
    {
      ...none("config report nagios"),
      file: ["FOLDER"],
      host: ["", "a\nb"],
      services: [["a\nb"]],
    },
  ],
};

/** Wrong for each tag about services. */
const SERVICE_TAGS: Readonly<Record<string, readonly string[]>> = {
  port: ["http", "0", "8080/tcp", "99999", ""],
  "port.admin": ["http", "0"],
  weight: ["high", "0.5", "-1", "99999", ""],
  addr: ["10.0.0.9:80", "http://10.0.0.9", "a b", ""],
  drain: ["maybe", "yes please"],
  backup: ["maybe"],
};

const BASE = { bind: "127.0.0.1:0", rpc_addr: "127.0.0.1:0" };

/** Everything that -check says about a configuration, besides the settings themselves. */
async function said(config: object): Promise<readonly string[]> {
  using folder = tempFolder({
    "serf.json": JSON.stringify({ ...BASE, ...config }),
  });
  const { problems, notes } = await checkConfiguration({
    paths: [folder.at("serf.json")],
    flags: {},
    flagErrors: [],
    world: { hostname: () => "host" },
  });
  return [...problems, ...notes]
    .map((text) => text.replaceAll(folder.path, ""));
}

/** The configurations about which nothing is said, beside what is `usual`. */
async function silentOf(
  configs: readonly object[],
  usual: readonly string[] = [],
): Promise<string[]> {
  const silent: string[] = [];
  for (const config of configs) {
    if (`${await said(config)}` !== `${usual}`) continue;
    silent.push(JSON.stringify(config).slice(0, 100));
  }
  return silent;
}

/** Fails unless a table of this file has a row for each key, and for no other. */
function assertHasRows(rows: object, keys: Iterable<string>): void {
  const wrong = [
    ...new Set(keys).symmetricDifference(new Set(Object.keys(rows))),
  ];
  assert.deepEqual(
    wrong,
    [],
    `Add or remove the row for ${
      wrong.join(", ")
    } in this file. It lists the values ` +
      "that can never be true, beyond those of its kind, and may be empty",
  );
}

/** An entry of a list with each value that is wrong for one of its options. */
function spoiled(
  entry: object,
  options: Readonly<Record<string, OptionSpec>>,
  rows: Readonly<Record<string, Values>>,
): object[] {
  assertHasRows(rows, Object.keys(options));
  return Object.entries(options).flatMap(([key, { type }]) =>
    [...TYPES[type], ...rows[key] as Values]
      .map((value) => ({ ...entry, [key]: value }))
  );
}

Deno.test("each setting refuses what can never be true, or warns", async () => {
  assertHasRows(SETTINGS, FILE_SETTINGS.keys());
  const configs = [...FILE_SETTINGS].flatMap(([key, { kind }]) =>
    [...KINDS[kind], ...SETTINGS[key] as Values].map((value) => {
      const [outer = "", inner] = key.split(".");
      return {
        ...NEEDS[outer],
        [outer]: inner ? { [inner]: value } : value,
      };
    })
  );
  assert.deepEqual(await silentOf(configs), []);
});

Deno.test("each option of checks refuses what can never be true, or warns", async () => {
  for (const [kind, options] of Object.entries(CHECK_KINDS)) {
    const [valid, rows] = CHECKS[kind] as typeof CHECKS[string];
    const check = { name: "a", ...valid };
    assert.deepEqual(await said({ checks: [check] }), []);
    const configs = spoiled(check, options, rows)
      .map((check) => ({ checks: [check] }));
    assert.deepEqual(await silentOf(configs), []);
  }
});

Deno.test("each option of plug-ins refuses what can never be true, or warns", async () => {
  assert.deepEqual(Object.keys(PLUGINS).sort(), [...KIND_NAMES].sort());
  using folder = tempFolder({
    in: "{% for s in servers %}{{ s.name }}{% endfor %}",
  });
  const configOf = (plugin: object): object => {
    const text = JSON.stringify({ plugins: [plugin] });
    return JSON.parse(text.replaceAll("FOLDER", folder.path));
  };
  for (const use of KIND_NAMES) {
    const { options } = await loadKind(use);
    const [valid, rows] = PLUGINS[use] as typeof PLUGINS[string];
    const plugin = { use, ...valid };
    // The programs of some are not on this machine.
    const usual = await said(configOf(plugin));
    const configs = spoiled(plugin, options, rows).map(configOf);
    assert.deepEqual(await silentOf(configs, usual), []);
  }
});

Deno.test("each tag about services has values that are named as wrong", () => {
  for (const [tag, values] of Object.entries(SERVICE_TAGS)) {
    for (const value of values) {
      const [doubt] = serviceTagWarnings(new Map([[tag, value]]));
      assert.ok(doubt, `${tag}=${value}`);
    }
  }
});
