/**
 * Each server list keeps its last working server, at sites with real load balancers and requests.
 * `test/parts/drains/last_server_test.ts` compares the rule itself with a model.
 */

import assert from "node:assert/strict";
import { NginxBench } from "../parts/plugins/kinds/nginx/bench.ts";
import { get, PATH } from "../parts/plugins/web_servers.ts";
import {
  type Agent,
  type CliResult,
  type Cluster,
  testCluster,
} from "../tools/e2e/harness.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { Process } from "../tools/process.ts";
import { pause } from "../tools/until.ts";

const SERVERS = ["w1", "w2", "w3"];

/** A backend of HAProxy, or the upstream of nginx if that is its name. */
interface List {
  readonly name: string;
  /** The member that runs the load balancer; "lb" unless given. */
  readonly at?: string;
  /** Further options of the plug-in. */
  readonly options?: Readonly<Record<string, unknown>>;
  /** A hand-written line of the backend. */
  readonly line?: string;
  /** The servers that fail this list's requests and health checks. */
  readonly down?: readonly string[];
  /** The servers that answer its requests before any drain. */
  readonly serving: readonly string[];
}

interface Layout {
  /** The further tags of each server. Names beyond `SERVERS` add servers. */
  readonly tags?: Readonly<Record<string, Record<string, string>>>;
  readonly lists: readonly [List, ...List[]];
}

const ZONES = { w1: { zone: "a" }, w2: { zone: "a" }, w3: { zone: "b" } };
const ZONE_A = { where: { "tag.zone": "a" } };

/** At each site, w2 can be drained. The first list then needs w1, although w3 is not drained. */
const SITES: Readonly<Record<string, Layout>> = {
  "two balancers that disagree": {
    lists: [
      { name: "near", down: ["w2", "w3"], serving: ["w1"] },
      { name: "far", at: "lb2", down: ["w1"], serving: ["w2", "w3"] },
    ],
  },
  "a write and a read backend": {
    lists: [
      { name: "write", down: ["w2", "w3"], serving: ["w1"] },
      { name: "read", down: ["w1"], serving: ["w2", "w3"] },
    ],
  },
  "named ports": {
    tags: { w3: { "check.api": "critical:api" } },
    lists: [
      { name: "api", options: { port: "api" }, serving: ["w1", "w2"] },
      { name: "web", serving: SERVERS },
    ],
  },
  "zones": {
    tags: ZONES,
    lists: [
      { name: "a", options: ZONE_A, serving: ["w1", "w2"] },
      { name: "b", options: { where: { "tag.zone": "b" } }, serving: ["w3"] },
    ],
  },
  "a named check that fails on servers that still answer": {
    tags: {
      ...ZONES,
      w1: { zone: "a", "check.api": "critical:api" },
      w2: { zone: "a", "check.api": "critical:api" },
    },
    lists: [
      { name: "a", options: { ...ZONE_A, port: "api" }, serving: ["w1", "w2"] },
    ],
  },
  "a backend whose check misses a fault": {
    tags: { ...ZONES, w3: { zone: "a" }, w4: { zone: "b" } },
    lists: [
      { name: "weak", options: ZONE_A, serving: SERVERS },
      { name: "web", down: ["w3"], serving: ["w1", "w2", "w4"] },
    ],
  },
  "a backend without checks": {
    tags: { ...ZONES, w3: { zone: "a" }, w4: { zone: "b" } },
    lists: [
      {
        name: "plain",
        line: `server sorry ${freeAddress().text} check backup`,
        options: { ...ZONE_A, server_args: "maxconn 50" },
        serving: SERVERS,
      },
      { name: "web", down: ["w3"], serving: ["w1", "w2", "w4"] },
    ],
  },
  "too few slots": {
    lists: [{ name: "web", options: { slots: 2 }, serving: ["w1", "w2"] }],
  },
  "nginx beside HAProxy": {
    tags: { ...ZONES, w3: { zone: "a" }, w4: { zone: "b" } },
    lists: [
      // Only HAProxy's checks can tell that w3 cannot take over in nginx.
      { name: "nginx", options: ZONE_A, down: ["w3"], serving: ["w1", "w2"] },
      { name: "web", down: ["w3"], serving: ["w1", "w2", "w4"] },
    ],
  },
};

/** The servers and load balancers of a layout. A deploy repairs its server. */
class Site implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  /** For each list, a function that sends it a request. */
  readonly #clients = new Map<List, () => Promise<string>>();
  #areAllDown = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly layout: Layout,
  ) {}

  async start(): Promise<void> {
    const { cluster, layout: { lists, tags = {} } } = this;
    const servers = new Set([...SERVERS, ...Object.keys(tags)]);
    for (const name of servers) await this.#startServer(name);
    for (const [name, own] of Map.groupBy(lists, ({ at = "lb" }) => at)) {
      await this.#startBalancer(name, own);
    }
    for (const agent of cluster.agents) {
      await cluster.eventually(
        `${agent.name} knows all members`,
        async () => (await agent.members()).size === cluster.agents.length,
      );
    }
    for (const list of lists) await this.reaches(list, list.serving);
  }

  rollout(...more: string[]): Promise<CliResult> {
    const flags = [
      "-where=role=web",
      "-drain",
      "-drain-wait=0s",
      "-settle=0s",
      "-unverified",
    ];
    return this.serf("rollout", ...flags, ...more, "deploy", "v1");
  }

  /** Makes every server fail in every list, until its deploy. */
  breakServers(): void {
    this.#areAllDown = true;
  }

  /** Runs `serf drain -wait`, while all lists get requests that must not fail. */
  async drain(node: string): Promise<CliResult> {
    let isOver = false;
    const result = this.serf("drain", "-wait", node).finally(() =>
      isOver = true
    );
    const startMs = performance.now();
    const failures: string[] = [];
    while (!isOver) {
      await pause(50);
      for (const [{ name }, request] of this.#clients) {
        const answer = await request().catch((error) => Deno.inspect(error));
        if (/^w\d$/.test(answer)) continue;
        const ms = Math.round(performance.now() - startMs);
        failures.push(`${name}, after ${ms} ms: ${answer}`);
      }
    }
    const outcome = await result;
    const lines = [...failures, outcome.stdout + outcome.stderr].join("\n");
    assert.ok(
      failures.length === 0,
      `Requests failed while ${node} drained:\n${lines}`,
    );
    return outcome;
  }

  /** Waits until exactly these servers answer a list's requests. */
  reaches(list: List, servers: readonly string[]): Promise<void> {
    const wanted = servers.join() || "503";
    return this.cluster.eventually(
      `${list.name} answers ${wanted}`,
      async () => {
        const answers = new Set<string | undefined>();
        for (let i = 0; i < 12; i++) {
          answers.add(
            await this.#clients.get(list)?.(),
          );
        }
        const found = [...answers].sort().join();
        return found === wanted || found;
      },
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  serf(command: string, ...args: string[]): Promise<CliResult> {
    return this.#agent("lb").command("ours", command, args);
  }

  async leave(name: string): Promise<void> {
    await this.#agent(name).command("ours", "leave", []);
    await this.cluster.eventually(
      `lb knows that ${name} has left`,
      async () =>
        (await this.serf("members", "-status=left")).stdout.includes(name),
    );
  }

  #agent(name: string): Agent {
    return this.cluster.agents.find((each) => each.name === name) as Agent;
  }

  async #startServer(name: string): Promise<void> {
    const { cluster, layout: { lists, tags } } = this;
    const release = cluster.writeFile(`${name}.release`, "");
    const respond = ({ url }: Request): Response => {
      // The client of nginx sends no path.
      const from = new URL(url).pathname.slice(1) || "nginx";
      const isDown = Deno.readTextFileSync(release) === "" &&
        (this.#areAllDown ||
          lists.some((list) =>
            list.name === from && list.down?.includes(name)
          ));
      return new Response(name, { status: isDown ? 503 : 200 });
    };
    const serve = (): string => {
      const { host: hostname, port } = cluster.takeAddress();
      this.#stack.use(Deno.serve({ hostname, port, onListen() {} }, respond));
      return `${port}`;
    };
    await this.#startAgent(name, {
      allow_drain: true,
      tags: {
        role: "web",
        port: serve(),
        "port.api": serve(),
        ...tags?.[name],
      },
      event_handlers: [`query:deploy=cat > '${release}'`],
    });
  }

  async #startBalancer(name: string, lists: readonly List[]): Promise<void> {
    const { cluster } = this;
    const file = cluster.writeFile(`${name}.cfg`, "");
    const socket = `${file}.sock`;
    let config = `global
  stats socket ${socket} level admin
defaults
  mode http
  timeout connect 30s
  timeout client 30s
  timeout server 30s
  timeout check 30s
`;
    const plugins: object[] = [];
    for (const list of lists) {
      const entry = {
        name: list.name,
        where: { role: "web" },
        ...list.options,
      };
      if (list.name === "nginx") {
        const nginx = this.#stack.use(await NginxBench.start());
        await nginx.repair("proxy_next_upstream error http_503;\n");
        plugins.push({
          use: "nginx",
          file: nginx.file,
          nginx: nginx.command,
          ...entry,
        });
        this.#clients.set(list, () => nginx.get());
        continue;
      }
      const front = cluster.takeAddress().text;
      config += `frontend to_${list.name}
  bind ${front}
  default_backend ${list.name}
backend ${list.name}
  balance roundrobin
  option httpchk GET /${list.name}
  ${list.line ?? ""}
`;
      plugins.push({
        use: "haproxy",
        backend: list.name,
        file,
        socket,
        ...entry,
      });
      this.#clients.set(list, () => get(`http://${front}/${list.name}`));
    }
    Deno.writeTextFileSync(file, config);
    const agent = await this.#startAgent(name, { plugins });
    // HAProxy gets slots only from its file.
    await cluster.eventually(
      "the file has servers",
      () => Deno.readTextFileSync(file).includes(" w1"),
    );
    this.#stack.use(new Process(["haproxy", "-db", "-f", file]));
    const downCount =
      lists.filter(({ name }) => name !== "nginx").flatMap(({ down = [] }) =>
        down
      ).length;
    await cluster.eventually(
      `${name} has the results of HAProxy's checks`,
      async () => {
        const { stdout } = await agent.command("ours", "plugin", ["status"]);
        const count = (text: RegExp): number => stdout.match(text)?.length ?? 0;
        return count(/: in step/g) === lists.length &&
            count(/HAProxy has w\d DOWN/g) === downCount || stdout;
      },
    );
  }

  #startAgent(name: string, settings: object): Promise<Agent> {
    const { cluster } = this;
    const file = cluster.writeFile(`${name}.json`, JSON.stringify(settings));
    return cluster.start({
      kind: "ours",
      name,
      join: cluster.agents.map(({ gossip }) => gossip.text),
      extraArgs: [`-config-file=${file}`, `-snapshot=${file}.snapshot`],
      env: PATH,
    });
  }
}

function testSite(
  name: string,
  layout: Layout,
  body: (site: Site) => Promise<void>,
): void {
  const hasNginx = layout.lists.some(({ name }) => name === "nginx");
  testCluster(name, async (cluster) => {
    await using site = new Site(cluster, layout);
    await site.start();
    await body(site);
  }, { needs: hasNginx ? ["haproxy", "nginx"] : ["haproxy"] });
}

for (const [name, layout] of Object.entries(SITES)) {
  testSite(
    `a list keeps its last server, with ${name}`,
    layout,
    async (site) => {
      const allowed = await site.drain("w2");
      assert.equal(allowed.code, 0, allowed.stdout);
      const refused = await site.drain("w1");
      assert.equal(refused.code, 1, refused.stdout);
      assert.match(
        refused.stdout,
        RegExp(`w1 is the last .* of plug-in ${layout.lists[0].name} at lb,`),
      );
      for (const list of layout.lists) {
        await site.reaches(list, list.serving.filter((name) => name !== "w2"));
      }
    },
  );
}

const BROKEN: List = { name: "web", down: SERVERS, serving: [] };

const ALL_DOWN: Readonly<Record<string, readonly List[]>> = {
  "alone": [],
  "beside a backend in which they work": [{ name: "api", serving: SERVERS }],
  "beside nginx": [{ name: "nginx", serving: SERVERS }],
};

for (const [name, others] of Object.entries(ALL_DOWN)) {
  testSite(`a rollback goes on if a backend has all servers down, ${name}`, {
    lists: [BROKEN, ...others],
  }, async (site) => {
    const { code, stdout } = await site.rollout();
    assert.equal(code, 0, stdout);
    await site.reaches(BROKEN, SERVERS);
  });
}

const HEALTHY: List = { name: "web", serving: SERVERS };

// Some services fail their checks because they are drained, and work again once the drain ends.
testSite("a drained server is needed although it fails, unless with -force", {
  lists: [HEALTHY],
}, async (site) => {
  const rollout = site.rollout("-drain-wait=5m");
  await site.reaches(HEALTHY, ["w2", "w3"]);
  site.breakServers();
  const stopped = await rollout;
  assert.equal(stopped.code, 1, stopped.stdout);
  assert.match(stopped.stdout, /no other server of plug-in web[^]*-force/);
  const forced = await site.rollout("-force");
  assert.equal(forced.code, 0, forced.stdout);
  await site.reaches(HEALTHY, SERVERS);
});

/** Only w3 passes HAProxy's checks, and nginx beside it lists only the other two. */
const TWO_DOWN: List = { name: "web", down: ["w1", "w2"], serving: ["w3"] };

testSite("a rollback goes on beside an nginx list with a named port", {
  tags: { w3: { "port.api": "" } },
  lists: [
    TWO_DOWN,
    { name: "nginx", options: { port: "api" }, serving: ["w1", "w2"] },
  ],
}, async (site) => {
  const { code, stdout } = await site.rollout();
  assert.equal(code, 0, stdout);
  await site.reaches(TWO_DOWN, SERVERS);
});

testSite("a rollback goes on if all servers with a slot are down", {
  lists: [{ ...TWO_DOWN, options: { slots: 2 }, serving: [] }],
}, async (site) => {
  const { code, stdout } = await site.rollout();
  assert.equal(code, 0, stdout);
});

testSite("the only member with a named port can be drained", {
  tags: { w2: { "port.api": "" }, w3: { "port.api": "" } },
  lists: [
    { name: "api", options: { port: "api" }, serving: ["w1"] },
    {
      name: "plain",
      options: { port: "api", server_args: "maxconn 50" },
      serving: ["w1"],
    },
  ],
}, async (site) => {
  const { code, stdout } = await site.serf("drain", "-wait", "w1");
  assert.equal(code, 0, stdout);
});

testSite("a wave does not restart all servers of nginx that HAProxy has down", {
  tags: ZONES,
  lists: [TWO_DOWN, { name: "nginx", options: ZONE_A, serving: ["w1", "w2"] }],
}, async (site) => {
  const { code, stdout } = await site.rollout("-batch=2");
  assert.equal(code, 1, stdout);
  assert.match(stdout, /no other server of plug-in nginx/);
});

testSite("each dead server can be drained for its repair, also beside nginx", {
  lists: [BROKEN, { name: "nginx", serving: SERVERS }],
}, async (site) => {
  for (const name of SERVERS) {
    const { code, stdout } = await site.serf("drain", "-wait", name);
    assert.equal(code, 0, stdout);
  }
});

// HAProxy ignores an agent check to which it cannot connect.
const AGENT_CHECK = {
  server_args: `check agent-check agent-port ${freeAddress().port}`,
};

testSite("a rollout and a drain succeed beside an agent check", {
  lists: [{ name: "web", options: AGENT_CHECK, serving: SERVERS }],
}, async (site) => {
  const results = [await site.rollout(), await site.drain("w1")];
  for (const { code, stdout, stderr } of results) {
    assert.equal(code, 0, stdout);
    assert.doesNotMatch(stderr, /may still get requests/);
  }
});
