/**
 * A secret stays secret. One agent gets a marked secret in every setting, file and payload that can
 * hold one, and most of them fail. The test then searches all that others can see: the responses to
 * a `read` token, the lines for statsd, the files that every user can read, and `ps`.
 *
 * What the agent shows on purpose is listed in `docs/reference/access.md`, and is not marked here.
 */

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { inspect } from "node:util";
import { SETTINGS } from "../../lib/agent/config/table.ts";
import { COMMANDS } from "../../lib/agent/request_handlers.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { CHECK_KINDS } from "../../lib/parts/checks/entry.ts";
import { KIND_NAMES, loadKind } from "../../lib/parts/plugins/registry.ts";
import { type Agent, runCli, testCluster } from "../tools/e2e/harness.ts";
import { type Folder, publicFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";

/**
 * The settings, and the options of checks and plug-ins, that can hold no secret or are shown on
 * purpose. Every other one needs a marked secret in `configOf`. Numbers, durations, flags and paths
 * of options need no entry.
 */
const HOLDS_NO_SECRET = `
  node_name tags tags_file role bind interface advertise profile keyring_file rpc_addr
  tls_cert_file tls_key_file log_level syslog_facility snapshot_path event_log tokens_file
  bodies_dir catch_up discover mdns.interface rpc_tls_addr http_addr http.allow_hosts dns_addr dns.domain
  dns.transfer dns.notify statsd_addr statsite_addr cluster_name label on_conflict
  check.name check.service check.tcp check.text
  config-sync.config config-sync.mode dns-forward.address dns-forward.domain dnsmasq.domain
  dnsmasq.shared_name dnsmasq.server haproxy.backend hosts.domain hosts.shared_name hosts.block
  nagios.host nagios.services servers-file.format servers-file.signal template.format
  template.mode twemproxy.pool zone.zone zone.shared_name zone.name_servers zone.views zone.server
`.trim().split(/\s+/);
const TYPES_WITHOUT_SECRETS = [
  "boolean",
  "duration",
  "integer",
  "number",
  "path",
  "port",
  "range",
];

/** Every secret begins with this, which no other process has. Its remainder says where it was put. */
const MARK = `S3CR3T${crypto.randomUUID().slice(0, 6)}`;
/** This kind of secret is an argument of a command, which `ps` shows while the command runs. */
const ARGUMENT = `${MARK}arg`;

type Entry = Readonly<Record<string, unknown>>;

interface Config extends Entry {
  readonly checks: readonly Entry[];
  readonly plugins: readonly Entry[];
}

/** @param closed an address at which nothing listens */
function configOf(folder: Folder, closed: string): Config {
  const privateFile = (name: string, text: string = ""): string => {
    Deno.chmodSync(folder.write(name, text), 0o600);
    return folder.at(name);
  };
  const fails = (
    where: string,
  ): string[] => ["false", `-p${ARGUMENT}-${where}`];
  const quotesFile = [
    "sh",
    "-c",
    'cat "$0"; exit 1',
    "{file}",
    `${ARGUMENT}-check`,
  ];
  const template = privateFile("template", `password = ${MARK}-template\n`);
  const seeds = [
    `exec:false -p${ARGUMENT}-seed`,
    `EXEC:false -p${ARGUMENT}-seed`,
    `http://${closed}/?t=${MARK}-seed`,
    `consul://me:${MARK}-seed@${closed}`,
    `me:${MARK}-mistyped@host/10.0`,
    `me:${MARK}-mistyped@host`,
    `exce:false -p${MARK}-mistyped`,
  ];
  return {
    encrypt_key: `${MARK}keyAAAAAAA==`,
    rpc_auth: `${MARK}-token`,
    start_join: seeds,
    retry_join: seeds,
    event_handlers: [
      `user=false --token ${ARGUMENT}-handler http://me:${ARGUMENT}-url@b/`,
      { filter: "query", script: `PASSWORD=${ARGUMENT}-handler cat` },
    ],
    checks: [
      {
        name: "http",
        http: `http://${closed}/?t=${MARK}-check`,
        headers: { "X-Key": `${MARK}-header` },
      },
      { name: "list", exec: ["/missing", `-p${ARGUMENT}-check`] },
      { name: "one-item", exec: [fails("check").join(" ")] },
      { name: "variable", exec: [`PASSWORD=${MARK}-check`, "false"] },
      { name: "line", exec: fails("check").join(" ") },
    ],
    plugins: [
      {
        use: "template",
        template,
        file: privateFile("taken-over", `${MARK}-old\n`),
      },
      {
        use: "template",
        name: "check",
        template,
        file: privateFile("check"),
        check: quotesFile,
      },
      {
        use: "template",
        name: "reload",
        template,
        file: privateFile("reload", "a"),
        reload: fails("template"),
      },
      {
        use: "config-sync",
        config: "db",
        file: folder.at("pushed"),
        mode: "0600",
        check: quotesFile,
        reload: fails("config-sync"),
        verify: fails("config-sync"),
      },
      { use: "exec", command: fails("exec") },
      {
        use: "exec",
        name: "variable",
        command: [`PASSWORD=${MARK}-exec`, "false"],
      },
      {
        use: "servers-file",
        file: folder.at("servers"),
        reload: fails("servers-file"),
      },
      {
        use: "prometheus",
        file: folder.at("targets.json"),
        url: `http://me:${MARK}-url@${closed}`,
      },
      {
        use: "haproxy",
        backend: "web",
        file: privateFile(
          "haproxy.cfg",
          `backend web\n  stats auth me:${MARK}-haproxy\n`,
        ),
        socket: folder.at("haproxy.sock"),
        server_args: `agent-send ${MARK}-haproxy`,
        haproxy: fails("haproxy"),
      },
      {
        use: "nginx",
        file: privateFile("nginx.conf"),
        server_args: `route=${MARK}-nginx`,
        nginx: fails("nginx"),
        reload: fails("nginx"),
      },
      {
        use: "twemproxy",
        pool: "cache",
        file: privateFile(
          "twemproxy.yml",
          `cache:\n  redis_auth: ${MARK}-twemproxy\n  servers:\n`,
        ),
        stats_port: Number(closed.split(":")[1]),
        pid_file: folder.at("twemproxy.pid"),
        nutcracker: fails("twemproxy"),
        restart: fails("twemproxy"),
      },
      {
        use: "nagios",
        file: folder.at("hosts.cfg"),
        config: privateFile("nagios.cfg", `password=${MARK}-nagios\n`),
        nagios: fails("nagios"),
      },
      {
        use: "zone",
        zone: "example.com",
        file: folder.at("zone"),
        server: closed,
        checkzone: fails("zone"),
        rndc: fails("zone"),
      },
    ],
  };
}

Deno.test("every setting and option either gets a marked secret, or can hold none", async () => {
  using folder = publicFolder();
  const config = configOf(folder, "127.0.0.1:1");
  const markedIn = (entry: Entry, prefix: string): string[] =>
    Object.keys(entry).filter((key) =>
      JSON.stringify(entry[key]).includes(MARK)
    )
      .map((key) => prefix + key);
  const marked = [
    ...markedIn(config, ""),
    ...config.checks.flatMap((entry) => markedIn(entry, "check.")),
    ...config.plugins.flatMap((entry) => markedIn(entry, `${entry.use}.`)),
  ];
  const tables = [
    ...Object.values(CHECK_KINDS).map((options) => ({
      name: "check",
      options,
    })),
    ...await Promise.all(KIND_NAMES.map(loadKind)),
  ];
  const all = [
    ...SETTINGS.map(({ label, kind }) => ({ name: label, type: kind })),
    ...tables.flatMap(({ name, options }) =>
      Object.entries(options).map(([key, { type }]) => ({
        name: `${name}.${key}`,
        type,
      }))
    ),
  ].filter(({ type }) => !TYPES_WITHOUT_SECRETS.includes(type));
  assert.deepEqual(
    new Set([...marked, ...HOLDS_NO_SECRET]),
    new Set(all.map(({ name }) => name)),
  );
});

/** The responses to all RPC requests of the `read` scope, by command. */
async function readOverRpc(
  { rpc }: Agent,
  authKey: string,
): Promise<[string, string][]> {
  await using client = await RpcClient.connect({ address: rpc.text, authKey });
  // Each request takes the arguments that it knows.
  const args = {
    node: "n1",
    nodes: ["n1"],
    name: "db",
    all: false,
    status: "",
    tags: new Map(),
  };
  const reading = [...COMMANDS].filter(([, { request }]) =>
    request.scope === "read"
  );
  return await Promise.all(reading.map(async ([command, { request }]) => {
    const answer = await client.call(request, request.args && args);
    const options = {
      depth: null,
      maxArrayLength: null,
      maxStringLength: null,
    };
    return [command, inspect(answer, options)];
  }));
}

/** The responses to all GET requests that the HTTP port describes, except streams, by path. */
async function readOverHttp(
  address: string,
  token: string,
): Promise<[string, string][]> {
  const get = async (path: string): Promise<string> => {
    const headers = { Authorization: `Bearer ${token}` };
    const response = await fetch(`http://${address}${path}`, { headers });
    const isStream = /event-stream|ndjson/.test(
      response.headers.get("Content-Type") ?? "",
    );
    if (!isStream) return await response.text();
    await response.body?.cancel();
    return "";
  };
  const { paths } = JSON.parse(await get("/openapi.json"));
  const found: [string, string][] = [];
  for (const path of Object.keys(paths).filter((path) => paths[path].get)) {
    found.push([path, await get(path.replace(/\{\w+\}/g, "n1"))]);
  }
  return found;
}

/** The content of each file below a directory that another user can read, by path. */
function readAsOtherUser(directory: string): [string, string][] {
  return readdirSync(directory).flatMap((name): [string, string][] => {
    const path = `${directory}/${name}`;
    const { isDirectory, isFile, mode } = Deno.statSync(path);
    if (isDirectory && mode! & 0o011) return readAsOtherUser(path);
    return isFile && mode! & 0o044 ? [[path, Deno.readTextFileSync(path)]] : [];
  });
}

testCluster(
  "no secret reaches a read token, statsd or another user",
  async (cluster) => {
    using folder = publicFolder();
    const [http, closed] = [
      cluster.takeAddress().text,
      cluster.takeAddress().text,
    ];
    let statsdLines = "";
    await using statsd = createSocket("udp4").on(
      "message",
      (line) => statsdLines += line,
    );
    await once(statsd.bind(0, "127.0.0.1"), "listening");
    const tokensFile = `-tokens-file=${folder.at("tokens")}`;
    const created = await runCli("ours", [
      "token",
      "create",
      "viewer",
      "-allow=read",
      tokensFile,
    ]);
    const [reader, admin] = [created.stdout.trim(), `${MARK}-token`];
    const config = configOf(folder, closed);
    const keyFile = cluster.writeFile(
      "key.json",
      JSON.stringify({ encrypt_key: config.encrypt_key }),
    );
    const seed = await cluster.start({
      kind: "ours",
      name: "seed",
      extraArgs: [`-config-file=${keyFile}`],
    });
    const configFile = cluster.writeFile(
      "secrets.json",
      JSON.stringify({
        ...config,
        // The agent starts only if one seed answers.
        start_join: [seed.gossip.text, ...config.start_join as string[]],
        tags: { port: "80" },
        http_addr: http,
        statsd_addr: `127.0.0.1:${statsd.address().port}`,
        bodies_dir: folder.at("bodies"),
        bodies_port: cluster.takeAddress().port,
        event_log: folder.at("events"),
        snapshot_path: folder.at("snapshot"),
      }),
    );
    const agent = await cluster.start(
      {
        kind: "ours",
        name: "n1",
        extraArgs: [`-config-file=${configFile}`, tokensFile],
      },
    );
    const operate = (command: string, ...args: string[]) =>
      runCli("ours", [...command.split(" "), ...agent.rpcFlags, ...args], {
        env: { SERF_RPC_AUTH: admin },
      });
    await operate("event", "deploy", `${MARK}-event`);
    await operate("query", "-timeout=100ms", "ask", `${MARK}-query`);
    await operate(
      "config push",
      "db",
      cluster.writeFile("db", `${MARK}-pushed\n`),
    );

    await cluster.eventually(
      "all has failed, and an admin sees why",
      async () => {
        await using client = await RpcClient.connect({
          address: agent.rpc.text,
          authKey: admin,
        });
        const { plugins } = await client.plugins();
        const text = JSON.stringify(plugins);
        return plugins.length === config.plugins.length &&
            plugins.every(({ error, in_step }) => error !== null || in_step) &&
            ["old", "template", "pushed"].every((end) =>
              text.includes(`${MARK}-${end}`)
            ) &&
            statsdLines.includes("invoke.false") &&
            statsdLines.includes("invoke....:") || text;
      },
    );

    const { stdout: processes } = await run(["ps", "-A", "-ww", "-o", "args"]);
    const seen: [where: string, text: string][] = [
      ...await readOverRpc(agent, reader),
      ...await readOverHttp(http, reader),
      ["statsd", statsdLines],
      ["ps", processes.replaceAll(ARGUMENT, "")],
    ];
    // A retry creates and removes files, so they hold still only once the agent has ended.
    await agent.process.kill();
    seen.push(...readAsOtherUser(folder.path));
    const leaks = seen.flatMap(([where, text]) =>
      [...new Set(text.match(new RegExp(`${MARK}[\\w-]*`, "g")))].map((
        secret,
      ) => `${where}: ${secret}`)
    );
    assert.deepEqual(leaks, []);
    assert.doesNotMatch(agent.output, /-mistyped/);
    assert.match(new Map(seen).get("checks") ?? "", /fork\/exec \/missing: /);
    assert.match(
      new Map(seen).get("/v1/plugins") ?? "",
      /false: exit status 1/,
    );
  },
);
