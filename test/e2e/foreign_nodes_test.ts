/**
 * Agents that do not belong together: their keys, their labels or the names of their clusters
 * differ.
 *
 * Goal: whichever side begins, a join fails and says why, and each cluster keeps its own
 * members. HashiCorp's agents know no labels and no names, so one of the two must be ours.
 */

import assert from "node:assert/strict";
import {
  type Agent,
  type Cluster,
  KINDS,
  randomKey,
  testCluster,
} from "../tools/e2e/harness.ts";

/** Starts an agent of ours with these settings. */
function startOurs(
  cluster: Cluster,
  name: string,
  settings: Record<string, unknown>,
  join: readonly string[] = [],
): Promise<Agent> {
  const file = cluster.writeFile(`${name}.json`, JSON.stringify(settings));
  const extraArgs = [`-config-file=${file}`];
  return cluster.start({ kind: "ours", name, join, extraArgs });
}

/** Waits until each agent lists exactly those of its own group. */
async function areApart(
  cluster: Cluster,
  groups: readonly (readonly Agent[])[],
): Promise<void> {
  for (const group of groups) {
    const wanted = group.map(({ name }) => `${name} alive`).sort().join();
    for (const agent of group) {
      await cluster.eventually(`${agent.name} lists ${wanted}`, async () => {
        const members = [...(await agent.members()).values()];
        const listed = members.map(({ Name, Status }) => `${Name} ${Status}`);
        return listed.sort().join() === wanted || listed;
      });
    }
  }
}

testCluster(
  "only agents with the same label hear each other",
  async (cluster) => {
    const blue = await startOurs(cluster, "blue1", { label: "blue" });
    const join = [blue.gossip.text];
    const other = await startOurs(cluster, "blue2", { label: "blue" }, join);
    const green = await startOurs(cluster, "green", { label: "green" });
    const plain = await startOurs(cluster, "plain", {});
    const theirs = await cluster.start({
      kind: "hashicorp",
      name: "theirs",
      join: [plain.gossip.text],
    });
    const groups = [[blue, other], [green], [plain, theirs]];
    await areApart(cluster, groups);
    const wrongJoins = [
      [green, blue, "green"],
      [plain, blue, ""],
      [theirs, blue, ""],
      [blue, green, "blue"],
    ] as const;
    for (const [from, to, label] of wrongJoins) {
      const args = [to.gossip.text];
      const { code, stdout } = await from.command("ours", "join", args);
      assert.equal(code, 1, `${from.name} joined ${to.name}: ${stdout}`);
      await cluster.prints(to, `unacceptable label "${label}"`);
    }
    await areApart(cluster, groups);
  },
  { needs: ["serf"] },
);

testCluster("clusters with different names do not merge", async (cluster) => {
  const start = async (name: string): Promise<[Agent, Agent]> => {
    const ours = await startOurs(cluster, `ours-${name}`, {
      cluster_name: name,
    });
    const theirs = await cluster.start({
      kind: "hashicorp",
      name: `theirs-${name}`,
      tags: { cluster: name },
      join: [ours.gossip.text],
    });
    return [ours, theirs];
  };
  const groups = [await start("a"), await start("b")] as const;
  await areApart(cluster, groups);
  const [[ours, theirs], [otherOurs, otherTheirs]] = groups;
  const reason = /belongs to cluster '(a|b)', and we to '(a|b)'/;
  for (
    const [from, to] of [
      [ours, otherOurs],
      [theirs, otherOurs],
      [ours, otherTheirs],
    ] as const
  ) {
    const result = await from.command("ours", "join", [to.gossip.text]);
    assert.equal(result.code, 1, result.stdout);
    assert.match(result.stdout + result.stderr, reason);
    await cluster.prints(from, reason);
    if (to.kind === "ours") await cluster.prints(to, reason);
    await areApart(cluster, groups);
  }
}, { needs: ["serf"] });

testCluster(
  "agents with different keys refuse each other with the same messages",
  async (cluster) => {
    const keys = { plain: undefined, one: randomKey(32), other: randomKey(16) };
    const agents = new Map<string, Agent>();
    await Promise.all(
      Object.entries(keys).flatMap(([keyName, encrypt]) =>
        KINDS.map(async (kind) => {
          const name = `${kind}-${keyName}`;
          agents.set(name, await cluster.start({ kind, name, encrypt }));
        })
      ),
    );
    const refusal = async (joining: Agent, asked: Agent) => {
      const args = [asked.gossip.text];
      const { code, stdout } = await joining.command(
        joining.kind,
        "join",
        args,
      );
      // Serf 0.9.4 begins some reasons with a capital, later releases none; those from 0.9.6 on
      // also say the port.
      const text = stdout.toLowerCase()
        .replace(/(?<=failed to join )127\.0\.0\.1(:\d+)?/, "TARGET")
        .replaceAll(asked.gossip.text, "TARGET")
        .replaceAll(/127\.0\.0\.1:\d+/g, "SOURCE");
      return { code, text };
    };
    for (
      const [from, to] of [["plain", "one"], ["one", "plain"], ["one", "other"]]
    ) {
      const agentOf = (kind: string, key = "") =>
        agents.get(`${kind}-${key}`) as Agent;
      const [upstream, ...others] = await Promise.all(
        KINDS.toReversed().flatMap((joining) =>
          KINDS.toReversed().map((asked) =>
            refusal(agentOf(joining, from), agentOf(asked, to))
          )
        ),
      );
      assert.equal(upstream?.code, 1);
      assert.match(
        upstream.text,
        /^error joining the cluster: 1 error occurred:\n\t\* /,
      );
      for (const other of others) assert.deepEqual(other, upstream);
    }
    await areApart(cluster, [...agents.values()].map((agent) => [agent]));
  },
  { needs: ["serf"] },
);
