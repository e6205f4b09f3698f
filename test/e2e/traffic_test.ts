/**
 * All subscribers give traffic to the same members, and keep their last-known-good servers.
 *
 * Method: an agent feeds DNS, Consul's paths and a file of servers, and the real Traefik follows
 * Consul's paths. The members have web servers on loopback that answer with their names.
 */

import assert from "node:assert/strict";
import { askDns } from "../../demo/ask_dns.ts";
import { get, WebServers } from "../parts/plugins/web_servers.ts";
import { lacks, pathOf } from "../tools/programs.ts";
import { type Agent, type Cluster, testCluster } from "../tools/e2e/harness.ts";

/** Tags beside the role and the port. */
const MEMBERS: Readonly<Record<string, Record<string, string>>> = {
  a: {},
  b: {},
  backup: { backup: "yes" },
  idle: { weight: "0" },
};

/** The agent that feeds the readers, and what they have. */
class Balancer {
  readonly http: string;
  readonly #dnsPort: number;
  readonly #file: string;
  readonly #cluster: Cluster;
  readonly #args: readonly string[];
  /** The names of the members by the ports of their web servers. */
  readonly names = new Map<string, string>();

  constructor(cluster: Cluster) {
    const dns = cluster.takeAddress();
    this.#cluster = cluster;
    this.http = cluster.takeAddress().text;
    this.#dnsPort = dns.port;
    this.#file = cluster.writeFile("servers", "");
    const plugin = {
      use: "servers-file",
      where: { role: "web" },
      file: this.#file,
      format: "lines",
    };
    const config = {
      http_addr: this.http,
      dns_addr: dns.text,
      snapshot_path: cluster.writeFile("snapshot", ""),
      plugins: [plugin],
    };
    this.#args = [
      `-config-file=${cluster.writeFile("lb.json", JSON.stringify(config))}`,
    ];
  }

  start(): Promise<Agent> {
    return this.#cluster.start({
      kind: "ours",
      name: "lb",
      extraArgs: this.#args,
    });
  }

  /** The servers of the file, of SRV records with the best priority, and of Consul's clients. */
  async lists(): Promise<string[]> {
    const file = await Deno.readTextFile(this.#file);
    const records = [
      ...(await askDns(this.#dnsPort, "_web._tcp.serf SRV")).matchAll(
        /(\d) \d+ (\d+) /g,
      ),
    ];
    const instances: { Service: { Port: number } }[] = JSON.parse(
      await get(`http://${this.http}/v1/health/service/web?passing`),
    );
    return [
      file.match(/\d+$/gm) ?? [],
      records.filter(([, priority]) => priority === records[0]?.[1]).map((
        [, , port],
      ) => port),
      instances.map(({ Service }) => Service.Port),
    ].map((ports) =>
      ports.map((port) => this.names.get(`${port}`) ?? port).sort().join(" ")
    );
  }

  async allHave(wanted: string): Promise<void> {
    await this.#cluster.eventually(`all lists have "${wanted}"`, async () => {
      const lists = await this.lists();
      return lists.every((list) => list === wanted) || lists;
    });
  }

  address(name: string): Promise<string> {
    return askDns(this.#dnsPort, name);
  }
}

/** Starts the members, and one more that has the role but no port. */
async function startMembers(
  cluster: Cluster,
  web: WebServers,
  balancer: Balancer,
  lb: Agent,
): Promise<Map<string, Agent>> {
  const start = async (name: string, tags: Record<string, string>) => {
    const join = [lb.gossip.text];
    const agent = await cluster.start({
      kind: "ours",
      name,
      tags: { role: "web", ...tags },
      join,
    });
    return [name, agent] as const;
  };
  return new Map(
    await Promise.all([
      start("late", {}),
      ...Object.entries(MEMBERS).map(([name, tags]) => {
        const port = web.serve(name);
        balancer.names.set(port, name);
        return start(name, { port, ...tags });
      }),
    ]),
  );
}

/** A running Traefik, killed with its scope. */
class Traefik implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #cluster: Cluster;
  readonly #url: string;

  constructor(cluster: Cluster, consul: string, { watch = true } = {}) {
    const at = cluster.takeAddress().text;
    this.#cluster = cluster;
    this.#url = `http://${at}`;
    this.#child = new Deno.Command(pathOf("traefik"), {
      args: [
        "--global.checkNewVersion=false",
        "--global.sendAnonymousUsage=false",
        `--entryPoints.web.address=${at}`,
        `--providers.consulcatalog.endpoint.address=${consul}`,
        watch
          ? "--providers.consulcatalog.watch=true"
          : "--providers.consulcatalog.refreshInterval=1s",
        "--providers.consulcatalog.defaultRule=PathPrefix(`/`)",
        "--providers.providersThrottleDuration=0s",
      ],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  /** Waits until twelve requests in a row get exactly these answers. */
  async sendsTo(wanted: string): Promise<void> {
    await this.#cluster.eventually(`Traefik sends to "${wanted}"`, async () => {
      const answers = new Set<string>();
      for (let i = 0; i < 12; i++) answers.add(await get(this.#url));
      return [...answers].sort().join(" ") === wanted || answers;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
  }
}

const lacksTraefik = lacks("traefik");

testCluster(
  "all readers give traffic to the same members",
  async (cluster, step) => {
    await using web = new WebServers();
    const balancer = new Balancer(cluster);
    let lb = await balancer.start();
    const members = await startMembers(cluster, web, balancer, lb);
    const at = (name: string) => members.get(name) as Agent;
    await using traefik = lacksTraefik
      ? undefined
      : new Traefik(cluster, balancer.http);
    const allHave = async (wanted: string) => {
      await balancer.allHave(wanted);
      await traefik?.sendsTo(wanted);
    };
    const leave = async (name: string) => {
      await at(name).succeed("ours", "leave");
      await cluster.exitOf(at(name));
    };

    await step(
      "not to backups, weight 0 or members without a port",
      async () => {
        await cluster.eventually(
          "lb knows all",
          async () => (await lb.members()).size === 6,
        );
        await allHave("a b");
        assert.match(
          await lb.succeed("ours", "why", ["idle"]),
          /gets no traffic: it has the weight 0/,
        );
      },
    );

    await step("to the backup while all others drain", async () => {
      await Promise.all(
        ["a", "b"].map((name) => at(name).command("ours", "drain")),
      );
      await allHave("backup");
      await Promise.all(
        ["a", "b"].map((name) => at(name).command("ours", "drain", ["-undo"])),
      );
      await allHave("a b");
    });

    await step("to the last servers after all have left", async () => {
      await Promise.all([...members.keys()].map(leave));
      await cluster.eventually(
        "lb has seen all leave",
        async () =>
          [...(await lb.members()).values()].filter(({ Status }) =>
            Status === "left"
          ).length === 5,
      );
      await allHave("a b");
      assert.equal(await balancer.address("a.node.serf"), "127.0.0.1");
      assert.match(
        await lb.succeed("ours", "plugin", ["status"]).catch(String),
        /retains "a", "b"/,
      );
    });

    await step(
      "also after a restart of the agent that feeds them",
      async () => {
        lb.signal("SIGINT");
        await cluster.exitOf(lb);
        lb = await cluster.restart(lb);
        await allHave("a b");
      },
    );

    await step("until an operator removes them, or one is back", async () => {
      await lb.command("ours", "force-leave", ["-prune", "a"]);
      await allHave("b");
      await cluster.restart(at("a"));
      await allHave("a");
    });
  },
  { needs: ["dig"] },
);

for (
  const [signal, status] of [["SIGKILL", "failed"], ["SIGINT", "left"]] as const
) {
  testCluster(
    `Traefik follows the cluster with and without watch, when a server dies whose agent has ${status}`,
    async (cluster) => {
      await using web = new WebServers();
      await using dying = new AsyncDisposableStack();
      const ports = {
        a: web.serve("a"),
        b: dying.use(new WebServers()).serve("b"),
      };
      const balancer = new Balancer(cluster);
      const lb = await balancer.start();
      const start = (name: string, tags: Record<string, string>) =>
        cluster.start({ kind: "ours", name, tags, join: [lb.gossip.text] });
      // This member keeps the agent from being isolated. It also keeps b's tags in the list of
      // services, whose change would wake Traefik.
      await start("drained", { role: "web", port: ports.b, drain: "yes" });
      const servers = await Promise.all(
        Object.entries(ports).map(([name, port]) =>
          start(name, { role: "web", port })
        ),
      );
      await using watching = new Traefik(cluster, balancer.http);
      await using polling = new Traefik(cluster, balancer.http, {
        watch: false,
      });
      const bothSendTo = async (wanted: string) => {
        await polling.sendsTo(wanted);
        await watching.sendsTo(wanted);
      };
      await bothSendTo("a b");

      for (const server of servers) server.signal(signal);
      await Promise.all(servers.map((server) => cluster.exitOf(server)));
      await cluster.eventually(`both have ${status}`, async () => {
        const { members }: { members: { status: string }[] } = JSON.parse(
          await get(`http://${balancer.http}/v1/members`),
        );
        return members.filter((each) => each.status === status).length === 2 ||
          members;
      });
      await bothSendTo("a b");
      await dying.disposeAsync();
      await bothSendTo("a");
    },
    { needs: ["traefik"] },
  );
}
