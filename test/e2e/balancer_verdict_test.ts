/**
 * Only a real HAProxy checks the servers, and its check decides a rollout and a staged push.
 * `test/parts/rollout/client/balancer_watch_test.ts` has the rules.
 */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { runCli } from "../tools/e2e/programs.ts";
import { Process } from "../tools/process.ts";

const SERVERS = ["w1", "w2"];

testCluster(
  "HAProxy's own check stops a dead release",
  async (cluster, step) => {
    await using stack = new AsyncDisposableStack();
    const start = (name: string, settings: object) =>
      cluster.start({
        kind: "ours",
        name,
        join: cluster.agents.map(({ gossip }) => gossip.text),
        extraArgs: [
          `-bodies-dir=${cluster.writeFile(`${name}.state`, "")}.bodies`,
          `-bodies-port=${cluster.takeAddress().port}`,
          `-snapshot=${cluster.writeFile(`${name}.snapshot`, "")}`,
          `-config-file=${
            cluster.writeFile(`${name}.json`, JSON.stringify(settings))
          }`,
        ],
      });
    const files = SERVERS.map((name) =>
      cluster.writeFile(`${name}.release`, "v1")
    );
    const releases = (): string[] =>
      files.map((file) => Deno.readTextFileSync(file).trim());
    const checks = SERVERS.map(() => 0);
    for (const [i, name] of SERVERS.entries()) {
      const { host: hostname, port } = cluster.takeAddress();
      const respond = () => {
        checks[i] = (checks[i] ?? 0) + 1;
        return new Response(name, {
          status: releases()[i] === "dead" ? 503 : 200,
        });
      };
      stack.use(Deno.serve({ hostname, port, onListen() {} }, respond));
      await start(name, {
        allow_drain: true,
        tags: { role: "web", port: `${port}` },
        event_handlers: [`query:deploy=cat > '${files[i]}'`],
        plugins: [{ use: "config-sync", config: "app", file: files[i] }],
      });
    }
    const file = cluster.writeFile("haproxy.cfg", "");
    const socket = `${file}.sock`;
    Deno.writeTextFileSync(
      file,
      `global
  stats socket ${socket} level admin
defaults
  mode http
  timeout connect 30s
  timeout client 30s
  timeout server 30s
  timeout check 30s
frontend http
  bind ${cluster.takeAddress().text}
  default_backend web
backend web
  option httpchk GET /
`,
    );
    stack.use(new Process(["haproxy", "-db", "-f", file]));
    const lb = await start("lb", {
      plugins: [{
        use: "haproxy",
        backend: "web",
        where: { role: "web" },
        file,
        socket,
      }],
    });
    await cluster.eventually("HAProxy has checked both servers", async () => {
      const { stdout } = await lb.command("ours", "why", ["w2"]);
      return checks.every((count) => count > 2) &&
          stdout.includes("HAProxy has w2 UP") || stdout;
    });
    const deploy = (...args: string[]) =>
      lb.command("ours", "rollout", [
        "deploy",
        "-where=role=web",
        "-settle=1s",
        ...args,
      ], {
        timeoutMs: 300_000,
      });

    let advice: string[] = [];
    await step("the canary fails", async () => {
      const { code, stdout } = await deploy("dead", "-canary=w2");
      assert.match(
        stdout,
        /w2 failed .*load balancer at lb .*HAProxy has w2 DOWN/,
      );
      assert.deepEqual([code, releases()], [1, ["v1", "dead"]]);
      advice = /, with (.+) unless /.exec(stdout)?.[1]?.split(" ") ??
        assert.fail(stdout);
    });
    await step("the report's way back repairs it first", async () => {
      const { code, stdout } = await deploy(
        "v0",
        "-drain",
        "-drain-wait=0s",
        ...advice,
      );
      assert.match(stdout, /\nWave 1: w2\n/);
      assert.doesNotMatch(stdout, /not verified/);
      assert.deepEqual([code, releases()], [0, ["v0", "v0"]], stdout);
    });
    await step("a staged push stops too, and its advice goes on", async () => {
      const args = [
        "-canary=w1",
        "-settle=1s",
        "app",
        cluster.writeFile("new", "dead"),
      ];
      const push = (...flags: string[]) =>
        runCli("ours", ["config", "push", ...lb.rpcFlags, ...flags, ...args], {
          timeoutMs: 300_000,
        });
      const { code, stdout } = await push();
      assert.match(stdout, /w1 failed .*load balancer at lb /);
      assert.deepEqual([code, releases()], [1, ["v0", "v0"]], stdout);
      const [flag = ""] = /-ignore-balancer=\S+/.exec(stdout) ?? [];
      assert.equal((await push(flag)).code, 0);
      assert.deepEqual(releases(), ["dead", "dead"]);
    });
  },
  { needs: ["haproxy"] },
);
