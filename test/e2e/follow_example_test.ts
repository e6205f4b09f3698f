/**
 * The program `follow.mjs` of `docs/reference/library.md` keeps its servers while its agent
 * is away.
 *
 * Method: the program follows a real agent, which is killed and returns without its cluster.
 * A new web server then joins, so the program has certainly heard from the new agent.
 */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { Process } from "../tools/process.ts";
import { ROOT } from "../tools/run.ts";

function documentedProgram(): string {
  const page = Deno.readTextFileSync(`${ROOT}/docs/reference/library.md`);
  const [program = ""] = /^\/\/ follow\.mjs[^]*?(?=^```)/m.exec(page) ?? [];
  return program.replace("@serf/serf", import.meta.resolve("../../lib/mod.ts"));
}

testCluster(
  "follow.mjs prints no empty list when its agent returns without its cluster",
  async (cluster) => {
    const http = cluster.takeAddress().text;
    const lb = await cluster.start({
      kind: "ours",
      name: "lb",
      profile: "lan",
      extraArgs: [
        `-http-addr=${http}`,
        `-retry-join=${cluster.takeAddress().text}`,
      ],
    });
    const startWeb = (port: string) =>
      cluster.start({
        kind: "ours",
        name: `web${port}`,
        profile: "lan",
        tags: { role: "web", port },
        join: [lb.gossip.text],
      });
    const web = await startWeb("8001");
    await using program = new Process([
      ...[Deno.execPath(), "run", "--quiet", "-A"],
      `--config=${ROOT}/deno.json`,
      cluster.writeFile("follow.mjs", documentedProgram()),
      `http://${http}`,
    ]);
    await program.says("127.0.0.1:8001");

    for (const agent of [lb, web]) {
      agent.signal("SIGKILL");
      await cluster.exitOf(agent);
    }
    await cluster.restart(lb);
    await cluster.eventually("the program has reconnected", async () => {
      const metrics = await (await fetch(`http://${http}/metrics`)).text();
      return /^\w*http_streams\S* 1$/m.test(metrics) || metrics;
    });
    await startWeb("8002");
    await program.says("127.0.0.1:8002");
    assert.doesNotMatch(program.stdout, /8001\n[^]*^\n[^]*8002/m);
  },
);
