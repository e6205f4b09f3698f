/** The members that the plug-ins follow, web1 and web2, and their services. */

import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { RpcClient } from "../../../lib/api/rpc_client.ts";
import type { Agent, Cluster } from "../../tools/e2e/harness.ts";

/** Each move gives web1 the next of these. */
const WEB1_ADDRESSES = ["127.0.0.11", "127.0.0.12", "127.0.0.13"];
const WEB2_ADDRESS = "127.0.0.21";

export class Members implements AsyncDisposable {
  /** The tag `port.admin`. */
  readonly adminPort: number;
  readonly #port: number;
  readonly #cluster: Cluster;
  readonly #agents: Agent[] = [];
  readonly #servers: Server[] = [];
  #moves = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#port = cluster.takeAddress().port;
    this.adminPort = cluster.takeAddress().port;
  }

  /** The current address of web1. */
  get address(): string {
    return WEB1_ADDRESSES[this.#moves] as string;
  }

  get seeds(): string[] {
    return this.#agents.map(({ gossip }) => gossip.text);
  }

  async start(): Promise<void> {
    for (const host of [...WEB1_ADDRESSES, WEB2_ADDRESS]) {
      for (const port of [this.#port, this.adminPort]) {
        const server = createServer(answerWithAddresses).listen(port, host);
        await once(server, "listening");
        this.#servers.push(server);
      }
    }
    const web1 = await this.#add("web1", { addr: this.address, dc: "east" });
    await this.#add("web2", { addr: WEB2_ADDRESS, dc: "west" });
    await this.#cluster.eventually(
      "web1 knows web2",
      async () => (await web1.members()).has("web2"),
    );
  }

  /** Gives web1 a new address, which is a change for lists, pools and monitors alike. */
  async move(): Promise<void> {
    this.#moves++;
    await this.tagWeb1({ addr: this.address });
  }

  async tagWeb1(tags: Record<string, string>): Promise<void> {
    const { rpc } = this.#agents[0] as Agent;
    using client = await RpcClient.connect({ address: rpc.text });
    await client.changeTags({ set: tags });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((each) => once(each.close(), "close")));
  }

  async #add(name: string, tags: Record<string, string>): Promise<Agent> {
    const ports = { port: `${this.#port}`, "port.admin": `${this.adminPort}` };
    const agent = await this.#cluster.start({
      kind: "ours",
      name,
      logLevel: "warn",
      tags: { role: "web", ...ports, ...tags },
      join: this.seeds,
    });
    this.#agents.push(agent);
    return agent;
  }
}

/** Answers HTTP requests, and the `get` of memcached, with both ends of the connection. */
function answerWithAddresses(socket: Socket): void {
  // Health checks reset their connections.
  socket.on("error", () => {});
  socket.on("data", (request) => {
    const { localAddress, localPort, remoteAddress } = socket;
    const text = `${localAddress}:${localPort} from ${remoteAddress}`;
    const key = /^get (\S+)/.exec(`${request}`)?.[1];
    if (key === undefined) socket.end(`HTTP/1.0 200 OK\r\n\r\n${text}`);
    else socket.write(`VALUE ${key} 0 ${text.length}\r\n${text}\r\nEND\r\n`);
  });
}
