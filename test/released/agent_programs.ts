/** The programs of the last release that need agents, and the cluster that they expect. */

import { RpcClient } from "../../lib/api/rpc_client.ts";
import { type Agent, type Cluster, randomKey } from "../tools/e2e/harness.ts";
import { untilTrue } from "../tools/until.ts";

const CHECKS = `{"checks": [{"name": "web", "ttl": "1h"}]}`;
const TOKEN = "the-token-of-agent-b";

/**
 * Starts the agents in an empty cluster, and runs the programs against them.
 *
 * @param run gets a program's path in its release, such as `programs/http.ts`, and its arguments
 */
export async function runAgentPrograms(
  cluster: Cluster,
  run: (path: string, ...args: readonly string[]) => Promise<void>,
): Promise<void> {
  const encrypt = randomKey(16);
  const http = cluster.takeAddress();
  const settings = { ...JSON.parse(CHECKS), http: { trust_local: true } };
  const checks = cluster.writeFile("checks.json", JSON.stringify(settings));
  const folder = checks.slice(0, checks.lastIndexOf("/"));
  const a = await cluster.start({
    kind: "ours",
    name: "a",
    encrypt,
    tags: { role: "web" },
    extraArgs: [
      `-config-file=${checks}`,
      `-http-addr=${http.text}`,
      `-event-log=${folder}/log`,
      `-bodies-dir=${folder}/bodies`,
      `-bodies-port=${cluster.takeAddress().port}`,
    ],
  });
  const guarded = cluster.takeAddress();
  const b = await cluster.start({
    kind: "ours",
    name: "b",
    encrypt,
    join: [a.gossip.text],
    rpcAuth: TOKEN,
    extraArgs: [`-http-addr=${guarded.text}`, `-snapshot=${folder}/snapshot`],
  });
  await untilLogHasTwoRecords(a);
  await run("programs/tokens.ts", b.rpc.text, guarded.text, TOKEN);
  await run("programs/http.ts", http.text);
  // It ends with a leave.
  await run("programs/control.ts", a.rpc.text, a.gossip.text);
}

/**
 * The programs read one record of the event log, and expect more. The second record, the joins, comes
 * only after a quiet second, and readers get it only when it is on disk.
 */
async function untilLogHasTwoRecords(agent: Agent): Promise<void> {
  using client = await RpcClient.connect({ address: agent.rpc.text });
  await untilTrue(
    "the event log has two records",
    async () =>
      (await client.readEvents({ since: "1h", max: 1 })).hasMore === true,
  );
}
