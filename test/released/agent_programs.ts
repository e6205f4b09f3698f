/** The programs of releases that need agents, and the cluster that they expect. */

import { RpcClient } from "../../lib/api/rpc_client.ts";
import { type Agent, type Cluster, randomKey } from "../tools/e2e/harness.ts";
import { untilTrue } from "../tools/until.ts";

/** Programs for a cluster, in the order in which one can take them. */
export const AGENT_PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  e901f2f: ["control"],
  "4d971d7": ["http", "control"],
  ea336f8: ["http", "control"],
  "276e419": ["http", "control"],
  ade7060: ["http", "control"],
  "10dfaf4": ["http", "control"],
  "12b2982": ["http", "control"],
  fc65753: ["http", "control"],
  "981f77a": ["http", "control"],
  e94782d: ["http", "control"],
  f45a4df: ["http", "control"],
  "963e507": ["http", "control"],
  "60c679b": ["http", "control"],
  f53a4a3: ["http", "control"],
  "9984021": ["http", "control"],
  ca671f5: ["http", "control"],
  "9eda123": ["http", "control"],
  "9770a4c": ["http", "control"],
};
const CHECKS = `{"checks": [{"name": "web", "ttl": "1h"}]}`;

/**
 * Starts the agents in an empty cluster, and runs the programs of a release against them.
 *
 * @param run gets a program's path in its release, such as `programs/http.ts`, and its arguments
 */
export async function runAgentPrograms(
  cluster: Cluster,
  release: string,
  run: (path: string, ...args: readonly string[]) => Promise<void>,
): Promise<void> {
  const names = AGENT_PROGRAMS[release] ?? [];
  const encrypt = randomKey(16);
  const http = cluster.takeAddress();
  // The upgrade step for programs that make changes over HTTP without a token.
  const settings = { ...JSON.parse(CHECKS), http: { trust_local: true } };
  const checks = cluster.writeFile("checks.json", JSON.stringify(settings));
  const folder = checks.slice(0, checks.lastIndexOf("/"));
  const a = await cluster.start({
    kind: "ours",
    name: "a",
    encrypt,
    tags: { role: "web" },
    // The first release had only the RPC port.
    extraArgs: !names.includes("http") ? [] : [
      `-config-file=${checks}`,
      `-http-addr=${http.text}`,
      `-event-log=${folder}/log`,
      `-bodies-dir=${folder}/bodies`,
      `-bodies-port=${cluster.takeAddress().port}`,
    ],
  });
  const join = [a.gossip.text];
  await cluster.start({ kind: "ours", name: "b", encrypt, join });
  await untilLogHasTwoRecords(a);
  for (const name of names) {
    const at = name === "http" ? [http.text] : [a.rpc.text, a.gossip.text];
    await run(`programs/${name}.ts`, ...at);
  }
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
