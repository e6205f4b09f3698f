/**
 * A large site on one machine: a real load balancer with its agent, one server with a real agent,
 * and many imitated servers (`lab/bench/crowd/members.ts`). It needs a network of its own.
 *
 * Only requests show which servers a balancer really uses. The servers that a job asks about have a
 * high weight, so that a few hundred requests are enough, even among thousands of servers.
 */

import type { RpcClient } from "../../../lib/api/rpc_client.ts";
import { type Folder, tempFolder } from "../../../test/tools/folder.ts";
import { connectTo, SerfProcess } from "../../../test/tools/process.ts";
import { run } from "../../../test/tools/run.ts";
import { untilTrue } from "../../../test/tools/until.ts";
import { FakeMembers } from "../crowd/members.ts";
import { launcherOf } from "../crowd/subprocess.ts";
import { cpuSecondsOf } from "../footprint.ts";
import {
  type Balancer,
  request,
  SERVER_PORT,
  startDaemon,
  webServerCommand,
} from "./balancers.ts";

/** The real agents, with their addresses. */
export const AGENTS = { balancer: "127.0.0.1", web: "127.0.0.2" } as const;
export type AgentName = keyof typeof AGENTS;
export const GOSSIP_PORT = 7_946;
const RPC_PORT = 7_373;
const MEMBERS_PORT = 7_000;
/** The address of the first imitated member. */
const SEED = `127.1.0.0:${MEMBERS_PORT}`;
/** The query that has a handler on all servers. */
export const DEPLOY = "deploy";
/** The highest weight that the plug-in for nginx does not scale down. */
const HIGH_WEIGHT = 100;
/** A server in use gets so many of the requests that look for it. By chance, it gets none in 1 of 10^8 cases. */
const HITS_EXPECTED = 20;
/** A command that takes longer counts as hung, ms. */
const COMMAND_MS_MAX = 300_000;
const LOOK = { everyMs: 250 } as const;

export interface SiteOptions {
  /** The command line of `serf`, for the agents and the commands. */
  readonly program: readonly string[];
  readonly balancer: Balancer;
  /** How many servers there are, including the real one; at least 2. */
  readonly servers: number;
}

interface RealAgent {
  readonly pid: number;
  readonly rpc: RpcClient;
}

export class Site implements AsyncDisposable {
  readonly members: FakeMembers;
  readonly #options: SiteOptions;
  readonly #resources = new AsyncDisposableStack();
  readonly #folder: Folder = this.#resources.use(tempFolder());
  readonly #agents = new Map<AgentName, RealAgent>();
  /** The sum of the weights of all servers. */
  #weight: number;

  private constructor(options: SiteOptions) {
    const imitated = options.servers - 1;
    this.#options = options;
    this.#weight = imitated + HIGH_WEIGHT;
    this.members = this.#resources.use(
      new FakeMembers(
        imitated,
        1,
        { port: MEMBERS_PORT, areOurs: true },
        gossipAddressOf("balancer"),
      ),
    );
  }

  /** Starts a site, and waits until the balancer has all servers. */
  static async start(options: SiteOptions): Promise<Site> {
    const site = new Site(options);
    try {
      await site.#start();
      return site;
    } catch (error) {
      await site[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { command, plugin } = this.#options.balancer.prepare(this.#folder);
    this.#resources.use(startDaemon(webServerCommand(this.#folder)));
    this.#resources.use(startDaemon(command));
    await this.#startAgent("balancer", {
      // The log in memory is too short for the results of a large rollout.
      event_log: this.#folder.at("events"),
      plugins: [{ ...plugin, where: { role: "web" } }],
    });
    await this.#startAgent("web", {
      tags: { role: "web", port: `${SERVER_PORT}`, weight: `${HIGH_WEIGHT}` },
      allow_drain: true,
      event_handlers: [`query:${DEPLOY}=true`],
    });
    // Each agent joins alone. Otherwise two clusters would merge, and the agents would gossip about
    // every member for minutes.
    for (const name of this.#agents.keys()) await this.serf(name, "join", SEED);
    this.members.otherAgents = [gossipAddressOf("web")];
    await this.serf("web", "join", AGENTS.balancer);
    await this.untilInSync();
    await untilTrue(
      "the real server gets requests",
      () => this.uses(AGENTS.web),
    );
  }

  async #startAgent(name: AgentName, settings: object): Promise<void> {
    const config = JSON.stringify({
      node_name: name,
      bind: `${AGENTS[name]}:${GOSSIP_PORT}`,
      rpc_addr: rpcAddressOf(name),
      snapshot_path: this.#folder.at(`${name}.snapshot`),
      ...settings,
    });
    const file = this.#folder.write(`${name}.json`, config);
    const { pid } = this.#resources.use(
      new SerfProcess(["agent", `-config-file=${file}`], {
        program: this.#options.program,
        through: launcherOf("agent", false),
        // An agent must not wait for this process to read its log.
        logFile: this.#folder.at(`${name}.log`),
      }),
    );
    const rpc = await connectTo(rpcAddressOf(name));
    this.#resources.defer(() => rpc.close());
    this.#agents.set(name, { pid, rpc });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** How many servers there are now. */
  get servers(): number {
    return this.members.names.length + 1;
  }

  /** The CPU time of the balancer's agent so far, without the programs that it runs, s. */
  get cpuSeconds(): number {
    return cpuSecondsOf(this.#agent("balancer").pid);
  }

  #agent(name: AgentName): RealAgent {
    return this.#agents.get(name) as RealAgent;
  }

  /**
   * Runs a command at an agent.
   *
   * @returns its standard output
   * @throws {Error} with the end of its output, if it fails
   */
  async serf(at: AgentName, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await run(
      [...this.#options.program, ...args],
      {
        env: { SERF_RPC_ADDR: rpcAddressOf(at), NO_COLOR: "1" },
        signal: AbortSignal.timeout(COMMAND_MS_MAX),
      },
    );
    if (code === 0) return stdout;
    const end = (stdout + stderr).trim().split("\n").slice(-3).join("\n");
    throw new Error(`'serf ${args.join(" ")}' ended with ${code}: ${end}`);
  }

  /** Waits until both agents list all members as alive, and the balancer has all servers. */
  async untilInSync(): Promise<void> {
    for (const [name, { rpc }] of this.#agents) {
      await untilTrue(`${name} lists all members`, async () => {
        const { length } = await rpc.members({ status: "alive" });
        return length === this.servers + 1 || length;
      }, LOOK);
    }
    await untilTrue("the plug-in is in sync", async () => {
      const { plugins: [plugin] } = await this.#agent("balancer").rpc.plugins();
      return plugin?.in_step || plugin;
    }, LOOK);
    await untilTrue("the balancer has all servers", async () => {
      const count = await this.#options.balancer.countServers(this.#folder);
      return count === this.servers || count;
    }, LOOK);
  }

  /**
   * Lets an imitated server with a high weight join.
   *
   * @returns its address
   */
  async addServer(): Promise<string> {
    this.#weight += HIGH_WEIGHT;
    return (await this.members.add({ weight: `${HIGH_WEIGHT}` })).ip;
  }

  /** Whether the balancer sends requests to a server with a high weight. */
  async uses(ip: string): Promise<boolean> {
    const requests = HITS_EXPECTED * this.#weight / HIGH_WEIGHT;
    for (let sent = 0; sent < requests; sent++) {
      if (await request() === ip) return true;
    }
    return false;
  }
}

function gossipAddressOf(name: AgentName): Deno.NetAddr {
  return { transport: "udp", hostname: AGENTS[name], port: GOSSIP_PORT };
}

function rpcAddressOf(name: AgentName): string {
  return `${AGENTS[name]}:${RPC_PORT}`;
}
