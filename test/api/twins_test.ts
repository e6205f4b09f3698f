/**
 * `SerfNode` and `RpcClient` do the same things with the same names and options. The
 * compiler compares every method that both have: this file does not compile when one
 * of them changes alone.
 */

import assert from "node:assert/strict";
import { Agent } from "../../lib/agent/agent.ts";
import { readSettings } from "../agent/read_settings.ts";
import { AgentLog } from "../../lib/log/log.ts";
import { RpcClient, SerfNode } from "../../lib/mod.ts";
import { formatRpcEndpoint } from "../../lib/net/endpoint.ts";

/** How a type of `SerfNode` relates to that of `RpcClient`. */
type Relation<Node, Client> = [Node, Client] extends [Client, Node] ? "same"
  : Node extends Client ? "narrower"
  : Client extends Node ? "wider"
  : "different";

type Method = (...args: never) => unknown;

/** Parameters, and results once they are awaited. */
type Comparison<Node, Client> = Node extends Method
  ? Client extends Method ? readonly [
      takes: Relation<Parameters<Node>, Parameters<Client>>,
      gives: Relation<Awaited<ReturnType<Node>>, Awaited<ReturnType<Client>>>,
    ]
  : "a property of one"
  : "a property of one";

type Twins = {
  readonly [Name in keyof SerfNode & keyof RpcClient]: Comparison<
    SerfNode[Name],
    RpcClient[Name]
  >;
};

const TWINS: Twins = {
  join: ["same", "same"],
  leave: ["same", "same"],
  close: ["same", "same"],
  forceLeave: ["same", "same"],
  userEvent: ["same", "same"],
  changeTags: ["same", "same"],
  query: ["same", "same"],
  queryResults: ["same", "same"],
  // A node also knows how many members encrypt with each key.
  installKey: ["same", "narrower"],
  useKey: ["same", "narrower"],
  removeKey: ["same", "narrower"],
  listKeys: ["same", "narrower"],
  // An agent also selects events by name, and numbers the queries in a stream.
  events: ["narrower", "different"],
  // An agent takes RE2 expressions, a node JavaScript's. Agents may send less.
  members: ["different", "narrower"],
  // A node is its own default.
  coordinate: ["wider", "same"],
  // An agent has further sections.
  stats: ["same", "different"],
  // A node has current values, an agent those of the last minute.
  metrics: "a property of one",
  // Only a node has reasons.
  closed: "a property of one",
};

/** The same program for either. */
async function use(cluster: SerfNode | RpcClient): Promise<unknown> {
  const events = cluster instanceof SerfNode
    ? cluster.events({ types: ["user"] })
    : await cluster.events({ types: ["user"] });
  await cluster.userEvent("deploy", "v42");
  const { value: event } = await events.next();
  await cluster.changeTags({ set: { role: "web", dc: "eu" }, delete: ["dc"] });
  await cluster.changeTags({ delete: ["dc", "none"] });
  const query = await cluster.query("load", {
    tags: { role: "^w" },
    acks: true,
  });
  const { acks } = await query.collect();
  const keys = await cluster.listKeys().catch((error) => error.message);
  await cluster.leave();
  return { event: [event?.type, event?.name, event?.text], acks, keys };
}

Deno.test("one program works with a SerfNode and with an RpcClient", async () => {
  assert.ok(Object.keys(TWINS).length > 0);
  const node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
  const settings = await readSettings([{
    nodeName: "a",
    bind: "127.0.0.1:0",
    rpcAddr: "127.0.0.1:0",
  }], { hostname: () => "host" });
  const log = new AgentLog({ level: "ERR", write() {}, now: Date.now });
  const agent = await Agent.start(settings, log);
  try {
    const address = formatRpcEndpoint(await agent.serveRpc());
    using client = await RpcClient.connect({ address });
    const [ofNode, ofClient] = await Promise.all([use(node), use(client)]);
    assert.deepEqual(ofNode, ofClient);
    assert.deepEqual(ofNode, {
      event: ["user", "deploy", "v42"],
      acks: ["a"],
      keys: "1/1 nodes reported failure",
    });
  } finally {
    await Promise.all([node.shutdown(), agent.shutdown()]);
  }
});
