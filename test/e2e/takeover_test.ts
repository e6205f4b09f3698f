/**
 * Takes over sites that serve already, by the steps of "If the backend has servers already" in
 * `docs/guides/haproxy.md`, and by the advice of the commands. Then the agents and HAProxy start
 * again, which shows whether that advice lasts. Requests run throughout. At last a member is drained,
 * and some sites get a rollout.
 *
 * `test/packaging/takeover_test.ts` does the same with the package, systemd and `serf-root`.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { shellWords } from "../../lib/kit/shell_words.ts";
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

const MEMBERS = ["web1", "web2", "web3"];
/** Machine N is 127.0.0.N, and also has the address 127.0.1.N. The last one has no agent. */
const MACHINES = [...MEMBERS, "old"];

interface Site {
  /** The members' service; "http" unless given. */
  readonly service?: Service;
  /** "2: check" stands for the line of machine 2 at that service, and `{tls}` for a port. */
  readonly lines: readonly string[];
  readonly flags?: readonly string[];
  /** What the first installation says when it stops; absent if it must not stop. */
  readonly stop?: RegExp;
  /** What the operator adds to `server_args`, if the stop asks for what suits all members. */
  readonly suitsAll?: string;
  /** Whether the operator first follows the advice of `-dry-run`. */
  readonly isRehearsed?: boolean;
  /** What the operator replaces in the file, once a command has given this advice. */
  readonly edit?: { advice: RegExp; from: RegExp; to: string };
  /** The hand-written servers that must remain. */
  readonly kept?: readonly string[];
  /** What the status finally lists as matched to no member. */
  readonly others?: readonly string[];
  readonly isSticky?: boolean;
  /** Whether to run a rollout too. That takes long, so only sites that drain differently do. */
  readonly hasRollout?: boolean;
}

const each = (args: string): string[] => [1, 2, 3].map((n) => `${n}: ${args}`);

/** Lines that list the members by their second addresses. */
const atOtherAddresses = (service: Service, ...args: string[]): string[] =>
  args.map((each, i) =>
    `server s${i + 1} 127.0.1.${i + 1}:{${service}} ${each}`
  );

const templates = (service: Service, args: string): string[] =>
  [1, 2, 3].map((n) =>
    `server-template t${n} 1 127.0.0.${n}:{${service}} ${args}`
  );

const USE_OWN_ADDRESSES = {
  advice: /put the member's IP address into it/,
  from: / 127\.0\.1\./g,
  to: " 127.0.0.",
};
const MOVE_DEFAULTS = {
  advice: /Move that from "default-server" to the lines that need it/,
  from: /default-server (.*)\n *(server .*)/g,
  to: "$2 $1",
};
const NAMED = /"server s1" .* may be meant by \S+haproxy.cfg:\d+/;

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
    hasRollout: true,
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
    hasRollout: true,
  },
  "lines of other machines": {
    lines: [
      ...each("check"),
      "server s4 127.0.0.4:{tls} check ssl verify none",
    ],
    kept: ["s4"],
    others: ["s4"],
  },
  "another port": {
    lines: [1, 2, 3].map((n) => `server s${n} 127.0.0.${n}:{admin} check`),
    stop: /"server s3" has the port \d+, but the member/,
  },
  "another port of one member": {
    lines: ["1: check", "2: check", "server s3 127.0.0.3:{admin} check"],
    stop: /"server s3" has the port/,
  },
  "an argument that differs": {
    service: "tls",
    lines: [1, 2, 3].map((n) => `${n}: check ssl verify none sni str(s${n})`),
    stop: /has "sni", but the member does not/,
    suitsAll: "sni str(web)",
  },
  "a line that a rule names": {
    lines: ["http-request deny unless { srv_is_up(s1) }", ...each("check")],
    // Not `nbsrv`: during a reload, the old process of HAProxy 2.6 counts no servers.
    edit: { advice: NAMED, from: /srv_is_up\(s1\)/g, to: "always_true" },
  },
  "a line that another machine tracks": {
    lines: [...each("check"), "4: track s1"],
    edit: { advice: NAMED, from: /track s1/g, to: "check" },
    kept: ["s4"],
    others: ["s4"],
  },
  "a computed use-server": {
    lines: [
      "use-server %[req.hdr(server)] if { req.hdr(server) -m found }",
      ...each("check"),
    ],
    kept: ["s1", "s2", "s3"],
  },
  "a later default-server for an error page": {
    lines: [...each("check"), "default-server backup", "4:"],
    stop: /"server s3" lacks "backup"/,
    edit: MOVE_DEFAULTS,
    kept: ["s4"],
    others: ["s4"],
  },
  "a later default-server with TLS": {
    lines: [
      ...each("check"),
      "default-server ssl verify none",
      "server s4 127.0.0.4:{tls} check",
    ],
    stop: /"server s3" lacks "ssl"/,
    edit: MOVE_DEFAULTS,
    kept: ["s4"],
    others: ["s4"],
  },
  "templates": { lines: templates("http", "check") },
  "templates with TLS": {
    service: "tls",
    lines: templates("tls", "check ssl verify none"),
    stop: /"server-template t1".* has "ssl"/,
  },
  "templates with weights": {
    lines: templates("http", "check").with(
      0,
      "server-template t1 1 127.0.0.1:{http} check weight 4",
    ),
    edit: {
      advice: /write its servers out as lines/,
      from: /server-template t(\d) 1/g,
      to: "server s$1",
    },
  },
  "a template of other machines": {
    lines: [
      ...each("check"),
      "server-template t4 1 127.0.0.4:{tls} check ssl verify none",
    ],
    kept: ["t41"],
    others: ["server-template t4"],
  },
  "other addresses": {
    lines: atOtherAddresses("http", "check", "check", "check"),
    edit: USE_OWN_ADDRESSES,
  },
  "other addresses, with the PROXY protocol and a backup": {
    service: "proxy",
    lines: atOtherAddresses(
      "proxy",
      "check send-proxy",
      "check send-proxy",
      "check send-proxy backup",
    ),
    isRehearsed: true,
    edit: USE_OWN_ADDRESSES,
  },
  "server_args without the protocol": {
    service: "proxy",
    lines: each("check send-proxy"),
    flags: ["-set=server_args=check inter 1s"],
    stop: /has "send-proxy", but the member does not/,
  },
  "server_args without check": {
    service: "proxy",
    lines: each("check send-proxy"),
    flags: ["-set=server_args=send-proxy"],
  },
};

type Ports = Readonly<Record<Service, number>>;

/** Starts the services of all machines. Each answers with its machine and its service. */
function startServices(cluster: Cluster, ports: Ports): Process {
  const pem = ["one.pem", "one.key"]
    .map((name) => Deno.readTextFileSync(`${CERTIFICATES}/${name}`));
  const cwd = dirname(cluster.writeFile("one.pem", pem.join("")));
  const frontends = MACHINES.flatMap((machine, i) =>
    Object.entries(SERVICES).map((
      [service, options],
    ) => `frontend ${machine}_${service}
  bind 127.0.0.${i + 1}:${ports[service as Service]} ${options}
  bind 127.0.1.${i + 1}:${ports[service as Service]} ${options}
  http-request deny if { path /ready } ${service === "admin" ? "FALSE" : "TRUE"}
  http-request return content-type text/plain string ${machine}/${service}\n`)
  );
  const file = cluster.writeFile(
    "services.cfg",
    `defaults\n  mode http\n  timeout client 1m\n${frontends.join("")}`,
  );
  return new Process(["haproxy", "-db", "-f", file], { cwd, env: PATH });
}

/** An operator at one site, who does what the commands say. */
class Operator {
  /** What the installation has said. */
  #said = "";

  constructor(
    private readonly cluster: Cluster,
    private readonly haproxy: HaproxyBench,
    private readonly site: Site,
  ) {}

  /** Installs the plug-in, after following the advice of a stop or a dry run. */
  async install(): Promise<void> {
    const { haproxy, site: { stop, isRehearsed, suitsAll } } = this;
    const before = Deno.readTextFileSync(haproxy.file);
    let result = await this.#install(isRehearsed ? ["-dry-run"] : []);
    if (stop !== undefined) {
      assert.equal(result.code, 1, result.stdout);
      assert.match(result.stdout, stop);
    }
    if (stop !== undefined || isRehearsed) {
      assert.equal(await this.#status(), undefined, "it has been installed");
      assert.equal(Deno.readTextFileSync(haproxy.file), before);
      await this.#changeMembers(result.stdout);
      await this.#editFile(result.stdout);
      result = await this.#install(flagIn(result.stdout, suitsAll));
    }
    assertInstalled(result);
    // The status at its end is out of date soon.
    this.#said = result.stdout.replace(/^haproxy: .*/ms, "");
  }

  /** Follows the installation and the status, until these only say to keep the site's `kept` lines. */
  followStatus(): Promise<void> {
    const { cluster, haproxy, site: { kept = [], others } } = this;
    const isKept = (text: string): boolean =>
      kept.some((name) =>
        RegExp(`Keep the lines? .*"server ${name}".* unless this`).test(text)
      );
    return cluster.eventually("the status has no advice", async () => {
      const status = await this.#status();
      const warnings = status?.warnings?.filter((each) => !isKept(each)) ?? [];
      const text = [status?.error?.text, ...warnings].join("\n");
      await this.#changeMembers(text);
      const flag = flagIn(text);
      if (flag.length > 0) {
        await this.remove();
        assertInstalled(await this.#install(flag));
        await haproxy.reload();
      } else if (status?.in_step && await this.#editFile(this.#said + text)) {
        return "the file has changed";
      } else if (text.includes("reload it once")) {
        await haproxy.reload();
      }
      // Until the agent has read the changed file, it has no advice for a line with a new address.
      assert.deepEqual(status?.other_servers, others);
      return status?.in_step && text === "" || text;
    });
  }

  /** Restarts one agent after another, and then lets HAProxy read its file again. */
  async restartAll(): Promise<void> {
    const { cluster, haproxy } = this;
    const isSettled = async (): Promise<unknown> => {
      const members = await agentOf(cluster, "lb").members();
      const status = await this.#status();
      return MEMBERS.every((name) => members.get(name)?.Status === "alive") &&
          status?.in_step || status;
    };
    for (const name of [...MEMBERS, "lb"]) {
      const seed = agentOf(cluster, name === "lb" ? "web1" : "lb");
      await cluster.restart(agentOf(cluster, name), {
        join: [seed.gossip.text],
      });
      await tagsArrive(cluster, name);
      await cluster.eventually(`${name} is back`, isSettled);
    }
    await haproxy.reload();
    await cluster.eventually("HAProxy is back", isSettled);
  }

  /** Drains web1. A line that the site has kept for it must stop that, until it is deleted as advised. */
  async drain(): Promise<void> {
    const { cluster, haproxy, site: { kept = [] } } = this;
    const drain = () =>
      agentOf(cluster, "web1").command("ours", "drain", ["-wait", "-force"]);
    if (kept.includes("s1")) {
      const { code, stdout } = await drain();
      assert.equal(code, 1);
      const [, line] = /the line "(.*?)" .* Delete it/.exec(stdout) ?? [];
      haproxy.edit(`${line} `, "# ");
      await haproxy.reload();
    }
    const { code, stdout, stderr } = await drain();
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /backend web/);
    assert.doesNotMatch(stdout + stderr, /may (still )?get requests/);
  }

  /** Ends the drain of web1, and deploys all members, each while it is drained. */
  async rollOut(): Promise<void> {
    await changeTags(this.cluster, "web1", ["drain", "-undo"]);
    const { code, stdout, stderr } = await agentOf(this.cluster, "lb")
      .command("ours", "rollout", [
        ...["-where=role=web", "-drain", "-drain-wait=0s", "-settle=0s"],
        ...["deploy", "v2"],
      ]);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /3 ok/);
  }

  async remove(): Promise<void> {
    await agentOf(this.cluster, "lb")
      .command("ours", "plugin", ["remove", "haproxy"]);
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

  async #changeMembers(advice: string): Promise<void> {
    const { cluster } = this;
    for (
      const [, key = "", value = "", node = ""] of advice.matchAll(SETTING)
    ) {
      storeTags(cluster, node, { [key]: value });
    }
    for (const [, node = "", line = ""] of advice.matchAll(COMMAND)) {
      await changeTags(cluster, node, line.split(" "));
    }
    for (const [, n] of advice.matchAll(UNMATCHED_BACKUP)) {
      storeTags(cluster, `web${n}`, { backup: "yes" });
      await changeTags(cluster, `web${n}`, ["reload"]);
    }
  }

  /** Returns whether the advice has changed the file. HAProxy is then reloaded. */
  async #editFile(advice: string): Promise<boolean> {
    const { haproxy, site: { edit } } = this;
    const before = Deno.readTextFileSync(haproxy.file);
    let after = edited(before, advice);
    if (edit?.advice.test(advice)) after = after.replace(edit.from, edit.to);
    if (after === before) return false;
    Deno.writeTextFileSync(haproxy.file, after);
    await haproxy.reload();
    return true;
  }
}

const COMMAND = /On (web\d), run: serf (.*)/g;
const SETTING = /Put (\w+)=(\w+) into "tags" in the settings of (web\d)/g;
const UNMATCHED_BACKUP =
  /s(\d) \(backup\).*\n.* tag backup=yes .* settings .* reload its agent/g;
const DELETION = /(?<=Delete the lines? (?:"[^"]+", )*)"(server \S+)"/g;
const TEMPLATE_DELETION = /"(server-template \S+)".*\n *Delete a template/g;

/** An installation whose status has an error, such as a missing reload, exits with 3. */
function assertInstalled({ code, stdout }: CliResult): void {
  assert.equal(code, /^ {2}error /m.test(stdout) ? 3 : 0, stdout);
}

/** The words of the flag that the advice says to install with, as a shell would pass them. */
function flagIn(advice: string, suitsAll = ""): string[] {
  const [, value] = /Add what suits all .* -set '(.*)'/.exec(advice) ?? [];
  if (value !== undefined) return ["-set", `${value} ${suitsAll}`];
  const [, flag = ""] =
    /install it with (-set (?:'.*?'|[^\s,]+))/.exec(advice) ?? [];
  return [...shellWords(flag).words];
}

/** Changes HAProxy's file as the advice says. */
function edited(file: string, advice: string): string {
  if (advice.includes('Add the word "dynamic"') && !file.includes("dynamic")) {
    return file.replace(
      /^ *cookie .*cache$/m,
      "$& dynamic\ndynamic-cookie-key k",
    );
  }
  const deleted = [DELETION, TEMPLATE_DELETION]
    .flatMap((pattern) => [...advice.matchAll(pattern)]);
  return file.split("\n")
    .filter((line) => !deleted.some(([, start]) => line.includes(`${start} `)))
    .join("\n");
}

/** A restarted agent is listed once for each of its runs. */
function agentOf({ agents }: Cluster, name: string): Agent {
  return agents.findLast((agent) => agent.name === name) as Agent;
}

type Tags = Readonly<Record<string, string>>;

/** The tags in each member's settings. */
const storedTags = new Map<string, Tags>();

/** Writes a member's settings, and returns their path. */
function writeSettings(cluster: Cluster, node: string, tags: Tags): string {
  storedTags.set(node, tags);
  return cluster.writeFile(
    `${node}/serf.json`,
    JSON.stringify({ tags, allow_drain: true }),
  );
}

/** Adds tags to a member's settings, without telling its agent. */
function storeTags(cluster: Cluster, node: string, tags: Tags): void {
  writeSettings(cluster, node, { ...storedTags.get(node), ...tags });
}

/** Runs a command on a member, and waits until the load balancer's agent has its new tags. */
async function changeTags(
  cluster: Cluster,
  node: string,
  [command = "", ...args]: readonly string[],
): Promise<void> {
  const result = await agentOf(cluster, node).command("ours", command, args);
  assert.equal(result.code, 0, result.stdout);
  await tagsArrive(cluster, node);
}

function tagsArrive(cluster: Cluster, node: string): Promise<void> {
  const tagsAt = async (name: string): Promise<string> => {
    const member = (await agentOf(cluster, name).members()).get(node);
    return Object.entries(member?.Tags ?? {}).sort().join();
  };
  return cluster.eventually(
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
  for (const node of MEMBERS) {
    writeSettings(cluster, node, { role: "web", port: `${ports[service]}` });
    await changeTags(cluster, node, ["reload"]);
    await changeTags(cluster, node, ["drain", "-undo"]);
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
  try {
    const answers = await answersDuring(haproxy, async () => {
      await operator.install();
      await operator.followStatus();
      await operator.restartAll();
    });
    assert.deepEqual([...answers].sort(), Object.keys(before).sort());
    // This begins a new round.
    await haproxy.stop();
    await haproxy.run();
    assert.deepEqual(await sharesOf(haproxy), before);
    const rows = await haproxy.statistics();
    const written = rows.filter(({ svname = "" }) => /^[st]\d+$/.test(svname));
    assert.deepEqual(written.map(({ svname }) => svname), kept);
    // HAProxy reports no check for an empty slot.
    const unchecked = rows.filter((row) =>
      !written.includes(row) && row.status !== "MAINT" && row.check_rise === ""
    );
    assert.deepEqual(unchecked.map(({ svname }) => svname), []);
    if (isSticky) await assertSticky(haproxy);

    await operator.drain();
    const remaining = Object.keys(await sharesOf(haproxy));
    assert.deepEqual(remaining.filter((each) => /^web1/.test(each)), []);
    if (site.hasRollout) {
      const answers = await answersDuring(haproxy, () => operator.rollOut());
      assert.match([...answers].join(), /^(\w+\/\w+,?)+$/);
    }
  } finally {
    await operator.remove();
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
    for (const [i, name] of MEMBERS.entries()) {
      const settings = writeSettings(cluster, name, { role: "web" });
      await cluster.start({
        kind: "ours",
        name,
        host: `127.0.0.${i + 1}`,
        extraArgs: [
          `-config-file=${settings}`,
          // A drain needs this to outlast a restart.
          `-snapshot=${dirname(settings)}/snapshot`,
          "-event-handler=query:deploy=true",
        ],
        join: [lb.gossip.text],
      });
    }
    for (const [name, site] of Object.entries(SITES)) {
      await step(name, () => takeOver(cluster, ports, site));
    }
  },
  { needs: ["haproxy"], ignore: lacksMoreLoopbacks() },
);
