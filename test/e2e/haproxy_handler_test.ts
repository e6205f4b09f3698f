/**
 * The sample handler `packaging/handlers/haproxy.sh` keeps a site up while its agent is away.
 *
 * Method: a real agent runs the handler with the default timers, and the real HAProxy reads
 * the handler's file. The agents are killed, but the web server goes on running.
 */

import assert from "node:assert/strict";
import { get, WebServers } from "../parts/plugins/web_servers.ts";
import { testCluster } from "../tools/e2e/harness.ts";
import { tempFolder } from "../tools/folder.ts";
import { Process } from "../tools/process.ts";
import { pathOf } from "../tools/programs.ts";
import { ROOT } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";

testCluster(
  "haproxy.sh keeps the servers when its agent returns without its cluster",
  async (cluster) => {
    await using web = new WebServers();
    using folder = tempFolder({ "runs": "" });
    const site = cluster.takeAddress().text;
    const backend = `${folder.path}/backend.cfg`;
    const runs = `${folder.path}/runs`;
    const frontend = cluster.writeFile(
      "frontend.cfg",
      `defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend site
  bind ${site}
  default_backend web
`,
    );
    const serf = `${folder.path}/serf`;
    Deno.writeTextFileSync(
      serf,
      `#!/bin/sh\nexec ${SERF.map((word) => `'${word}'`).join(" ")} "$@"\n`,
      { mode: 0o755 },
    );
    const at = { gossip: cluster.takeAddress(), rpc: cluster.takeAddress() };
    const lb = await cluster.start({
      kind: "ours",
      name: "lb",
      profile: "lan",
      extraArgs: [
        `-event-handler=member-join,member-leave='${ROOT}/packaging/handlers/haproxy.sh'; echo $? >> '${runs}'`,
      ],
      env: {
        PATH: `${folder.path}:${Deno.env.get("PATH")}`,
        SERF_RPC_ADDR: at.rpc.text,
        WEB_PORT: web.serve("web1"),
        HAPROXY_CONFIG: backend,
        HAPROXY_RELOAD: "true",
      },
    }, at);

    /** Starts HAProxy with the current file, as a reload would, and sends a request. */
    const request = async () => {
      await using _haproxy = new Process(
        [pathOf("haproxy"), "-db", "-f", frontend, "-f", backend],
      );
      let answer = "";
      await cluster.eventually("HAProxy answers", async () => {
        answer = await get(`http://${site}`);
        return true;
      });
      return answer;
    };

    // HAProxy cannot start without the backend, so the first run writes an empty one.
    await cluster.eventually("the handler has run", () => hasRun(runs));
    assert.equal(await request(), "503");

    const startWeb = (name: string) =>
      cluster.start({
        kind: "ours",
        name,
        profile: "lan",
        tags: { role: "web" },
        join: [lb.gossip.text],
      });
    const web1 = await startWeb("web1");
    await cluster.eventually(
      "the backend has web1",
      () => Deno.readTextFileSync(backend).includes("server web1"),
    );
    for (const agent of [lb, web1]) {
      agent.signal("SIGKILL");
      await cluster.exitOf(agent);
    }
    assert.equal(await request(), "web1");

    Deno.writeTextFileSync(runs, "");
    await cluster.restart(lb);
    await cluster.eventually("the handler has run again", () => hasRun(runs));
    assert.equal(await request(), "web1");

    // The last server can still leave.
    const hasServer = () =>
      Deno.readTextFileSync(backend).includes("server web2");
    const web2 = await startWeb("web2");
    await cluster.eventually("the backend has web2", hasServer);
    web2.signal("SIGINT");
    await cluster.eventually("the backend has lost web2", () => !hasServer());
    assert.equal(await request(), "503");
  },
  { needs: ["haproxy"] },
);

/** Whether the file with the handler's exit codes has a success. */
function hasRun(runs: string): boolean {
  return /^0$/m.test(Deno.readTextFileSync(runs));
}
