/**
 * Takes over sites that serve already, by the steps of "If the backend has servers already" in
 * `docs/guides/haproxy.md`, and by the advice of the commands. Requests run throughout.
 *
 * `test/packaging/takeover_test.ts` does the same with the package, systemd and `serf-root`.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import type { RpcPlugin } from "../../lib/rpc/protocol.ts";
import { HaproxyBench } from "../parts/plugins/kinds/haproxy/bench.ts";
import { CERTIFICATES } from "../parts/plugins/kinds/haproxy/services.ts";
import { PATH } from "../parts/plugins/web_servers.ts";
import {
  type Agent,
  type CliResult,
  type Cluster,
  testCluster,
} from "../tools/e2e/harness.ts";
import { Process } from "../tools/process.ts";
import { lacksMoreLoopbacks } from "../tools/programs.ts";
import { pause } from "../tools/until.ts";

/** The services of each machine, with the options of their `bind` lines. */
const SERVICES = {
  http: "",
  tls: "ssl crt one.pem",
  proxy: "accept-proxy",
  /** Only this service has the page `/ready`. */
  admin: "",
};
type Service = keyof typeof SERVICES;

/** Machine N is 127.0.0.N. The last one has no agent. */
const MACHINES = ["web1", "web2", "web3", "old"];

interface Site {
  /** The members' service; "http" unless given. */
  readonly service?: Service;
  /** "2: check" stands for the line of machine 2 at that service, and `{tls}` for a port. */
  readonly lines: readonly string[];
  readonly flags?: readonly string[];
  /** What the first installation says when it stops; absent if it must not stop. */
  readonly stop?: RegExp;
  /** The hand-written servers that must remain. */
  readonly kept?: readonly string[];
  readonly isSticky?: boolean;
}

const each = (args: string): string[] => [1, 2, 3].map((n) => `${n}: ${args}`);

const SITES: Readonly<Record<string, Site>> = {
  "TLS": { service: "tls", lines: each("check ssl verify none") },
  "the PROXY protocol": { service: "proxy", lines: each("check send-proxy") },
  "a check port": {
    lines: ["option httpchk GET /ready", ...each("check port {admin}")],
  },
  "a backup": {
    lines: ["1: check", "2: check", "3: check backup"],
    stop: /"server s3" is a backup/,
  },
  "a disabled line": {
    lines: ["1: check", "2: check", "3: check disabled"],
    stop: /"server s3" gets no traffic/,
  },
  "weights": { lines: ["1: check weight 4", "2: check", "3: check"] },
  "cookies": {
    lines: [
      "cookie SRV insert indirect nocache",
      ...[1, 2, 3].map((n) => `${n}: check cookie c${n}`),
    ],
    isSticky: true,
  },
  "a host name": {
    service: "proxy",
    lines: ["server s1 ipv4@localhost:{proxy} check send-proxy"],
    flags: ["-where=name=web1"],
  },
  "slots": {
    service: "tls",
    lines: ["balance static-rr", ...each("check ssl verify none")],
    flags: ["-set=slots=4"],
  },
  "lines of other machines": {
    lines: [
      ...each("check"),
      "server s4 127.0.0.4:{tls} check ssl verify none",
    ],
    kept: ["s4"],
  },
  "another port": {
    lines: [1, 2, 3].map((n) => `server s${n} 127.0.0.${n}:{admin} check`),
    stop: /"server s1" has the port/,
  },
};

type Ports = Readonly<Record<Service, number>>;

/** Starts the services of all machines. Each answers with its machine and its service. */
function startServices(cluster: Cluster, ports: Ports): Process {
  const pem = ["one.pem", "one.key"]
    .map((name) => Deno.readTextFileSync(`${CERTIFICATES}/${name}`));
  const cwd = dirname(cluster.writeFile("one.pem", pem.join("")));
  const frontends = MACHINES.flatMap((machine, i) =>
    Object.entries(SERVICES).map(([service, options]) =>
      `frontend ${machine}_${service}
  bind 127.0.0.${i + 1}:${ports[service as Service]} ${options}
  http-request deny if { path /ready } ${service === "admin" ? "FALSE" : "TRUE"}
  http-request return content-type text/plain string ${machine}/${service}\n`
    )
  );
  const file = cluster.writeFile(
    "services.cfg",
    `defaults\n  mode http\n  timeout client 1m\n${frontends.join("")}`,
  );
  return new Process(["haproxy", "-db", "-f", file], { cwd, env: PATH });
}

/** An operator at one site, who does what the commands say. */
class Operator {
  constructor(
    private readonly cluster: Cluster,
    private readonly haproxy: HaproxyBench,
    private readonly site: Site,
  ) {}

  /** Installs the plug-in, after following the advice of a stop. */
  async install(): Promise<void> {
    const { haproxy, site: { stop } } = this;
    const before = Deno.readTextFileSync(haproxy.file);
    let result = await this.#install([]);
    if (stop !== undefined) {
      assert.equal(result.code, 1, result.stdout);
      assert.match(result.stdout, stop);
      assert.equal(await this.#status(), undefined, "it has been installed");
      assert.equal(Deno.readTextFileSync(haproxy.file), before);
      await this.#runCommandsIn(result.stdout);
      const flags = /add: (-set \S+)/.exec(result.stdout)?.[1]?.split(" ");
      result = await this.#install(flags ?? []);
    }
    assert.equal(result.code, 0, result.stdout);
  }

  /** Follows the status until it has nothing more to say. */
  followStatus(): Promise<void> {
    const { cluster, haproxy } = this;
    return cluster.eventually("the status has no advice", async () => {
      const status = await this.#status();
      const text = [status?.error?.text, ...status?.warnings ?? []].join("\n");
      if (status?.in_step && text === "") return true;
      await this.#runCommandsIn(text);
      const before = Deno.readTextFileSync(haproxy.file);
      const after = status?.in_step ? edited(before, text) : before;
      if (after !== before) Deno.writeTextFileSync(haproxy.file, after);
      if (after !== before || text.includes("reload it once")) {
        await haproxy.reload();
      }
      return text;
    });
  }

  #install(more: readonly string[]): Promise<CliResult> {
    const { haproxy: { file, socket }, site: { flags = [] } } = this;
    return agentOf(this.cluster, "lb").command("ours", "plugin", [
      ...["install", "haproxy", "-where", "role=web", "-set", "backend=web"],
      ...["-set", `file=${file}`, "-set", `socket=${socket}`],
      ...flags,
      ...more,
    ], { env: PATH });
  }

  async #status(): Promise<RpcPlugin | undefined> {
    const { stdout } = await agentOf(this.cluster, "lb")
      .command("ours", "plugin", ["status", "-format=json"]);
    return JSON.parse(stdout).plugins[0];
  }

  async #runCommandsIn(text: string): Promise<void> {
    for (const [, node = "", line = ""] of text.matchAll(COMMAND)) {
      await changeTags(this.cluster, node, line.split(" "));
    }
  }
}

const COMMAND = /On (web\d), run: serf (.*)/g;

/** Changes HAProxy's file as the warnings say. */
function edited(file: string, warnings: string): string {
  if (warnings.includes('Add the word "dynamic"')) {
    return file.replace(
      /^ *cookie .*cache$/m,
      "$& dynamic\ndynamic-cookie-key k",
    );
  }
  const names = [...warnings.matchAll(/Delete the line "server (\S+)"/g)];
  return file.split("\n")
    .filter((line) => !names.some(([, name]) => line.includes(` ${name} `)))
    .join("\n");
}

function agentOf({ agents }: Cluster, name: string): Agent {
  return agents.find((agent) => agent.name === name) as Agent;
}

/** Runs a command on a member, and waits until the load balancer's agent has its new tags. */
async function changeTags(
  cluster: Cluster,
  node: string,
  [command = "", ...args]: readonly string[],
): Promise<void> {
  const result = await agentOf(cluster, node).command("ours", command, args);
  assert.equal(result.code, 0, result.stdout);
  const tagsAt = async (name: string): Promise<string> => {
    const member = (await agentOf(cluster, name).members()).get(node);
    return Object.entries(member?.Tags ?? {}).sort().join();
  };
  await cluster.eventually(
    `lb has the tags of ${node}`,
    async () => await tagsAt("lb") === await tagsAt(node),
  );
}

/** Counts the answers to twelve requests, which is a whole number of rounds at each site. */
async function sharesOf(
  haproxy: HaproxyBench,
): Promise<Record<string, number>> {
  const shares: Record<string, number> = {};
  for (let i = 0; i < 12; i++) {
    const answer = await haproxy.get();
    shares[answer] = (shares[answer] ?? 0) + 1;
  }
  return shares;
}

/** Sends requests while the work runs, and returns the answers. */
async function answersDuring(
  haproxy: HaproxyBench,
  work: () => Promise<void>,
): Promise<Set<string>> {
  const answers = new Set<string>();
  let isOver = false;
  const client = (async () => {
    for (; !isOver; await pause(10)) {
      answers.add(await haproxy.get().catch(String));
    }
  })();
  await work().finally(() => {
    isOver = true;
    return client;
  });
  return answers;
}

async function assertSticky({ url }: HaproxyBench): Promise<void> {
  const first = await fetch(url, { headers: { connection: "close" } });
  const [cookie = ""] = first.headers.get("set-cookie")?.split(";") ?? [];
  const server = await first.text();
  for (let i = 0; i < 3; i++) {
    const next = await fetch(url, { headers: { connection: "close", cookie } });
    assert.equal(await next.text(), server);
  }
}

async function takeOver(
  cluster: Cluster,
  ports: Ports,
  site: Site,
): Promise<void> {
  const { service = "http", kept = [], isSticky = false } = site;
  for (const node of MACHINES.slice(0, -1)) {
    const deleted = ["backup", "drain", "weight"].map((tag) =>
      `-delete=${tag}`
    );
    const port = `-set=port=${ports[service]}`;
    await changeTags(cluster, node, ["tags", port, ...deleted]);
  }
  const lines = site.lines.map((line) =>
    line.replace(/^(\d):/, `server s$1 127.0.0.$1:{${service}}`)
      .replace(/\{(\w+)\}/g, (_, name: Service) => `${ports[name]}`)
  );
  await using haproxy = await HaproxyBench.start([
    "balance roundrobin",
    // A retry would hide a request that has failed at a member.
    "retries 0",
    "timeout check 1m",
    ...lines,
  ]);
  const before = await sharesOf(haproxy);
  assert.match(Object.keys(before).join(), /^(\w+\/\w+,?)+$/);

  const operator = new Operator(cluster, haproxy, site);
  const lb = agentOf(cluster, "lb");
  try {
    const answers = await answersDuring(haproxy, async () => {
      await operator.install();
      await operator.followStatus();
    });
    assert.deepEqual([...answers].sort(), Object.keys(before).sort());
    // This begins a new round.
    await haproxy.reload();
    assert.deepEqual(await sharesOf(haproxy), before);
    const names = Object.keys(await haproxy.column("status"));
    assert.deepEqual(names.filter((name) => /^s\d$/.test(name)), kept);
    if (isSticky) await assertSticky(haproxy);

    const drain = await agentOf(cluster, "web1")
      .command("ours", "drain", ["-wait", "-force"]);
    const output = drain.stdout + drain.stderr;
    assert.equal(drain.code, 0, output);
    assert.equal(output.match(/sticky clients/g)?.length ?? 0, +isSticky);
  } finally {
    await lb.command("ours", "plugin", ["remove", "haproxy"]);
  }
}

testCluster(
  "sites are taken over without a failed request",
  async (cluster, step) => {
    const ports = Object.fromEntries(
      Object.keys(SERVICES).map((name) => [name, cluster.takeAddress().port]),
    ) as Ports;
    await using _services = startServices(cluster, ports);
    await cluster.eventually("the services answer", async () => {
      (await Deno.connect({ hostname: "127.0.0.4", port: ports.admin }))
        .close();
      return true;
    });
    const folder = `${cluster.writeFile("lb", "")}.d`;
    Deno.mkdirSync(folder);
    const lb = await cluster.start({
      kind: "ours",
      name: "lb",
      extraArgs: [`-config-dir=${folder}`],
      env: PATH,
    });
    for (const [i, name] of MACHINES.slice(0, -1).entries()) {
      await cluster.start({
        kind: "ours",
        name,
        host: `127.0.0.${i + 1}`,
        tags: { role: "web" },
        join: [lb.gossip.text],
      });
    }
    for (const [name, site] of Object.entries(SITES)) {
      await step(name, () => takeOver(cluster, ports, site));
    }
  },
  { needs: ["haproxy"], ignore: lacksMoreLoopbacks() },
);
