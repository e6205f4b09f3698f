/**
 * Commands and agents give up permissions as soon as they can, and load some of their code
 * later. Here each command, and each feature of an agent that a flag turns on, does its
 * work in the program under test with the permissions that it has left.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { COMMANDS } from "../../cmd/mod.ts";
import {
  type Agent,
  type Cluster,
  randomKey,
  runCli,
  testCluster,
} from "../tools/e2e/harness.ts";
import type { FreeAddress } from "../tools/e2e/ports.ts";
import { SerfProcess } from "../tools/process.ts";

/** How Deno words a missing right, and how it shows an error that nobody has caught. */
const LACKING = /Requires .* access|NotCapable|--allow-|\n {4}at /;
const AT_ONCE = 7;
const CERTIFICATES = fileURLToPath(
  new URL("../access/certificates", import.meta.url),
);

testCluster("each command does its work", async (cluster) => {
  const file = cluster.writeFile("app.conf", "workers = 4\n");
  const folder = file.replace(/\/[^/]*$/, "");
  const http = cluster.takeAddress();
  const [a, b] = await Promise.all([
    cluster.start({
      kind: "ours",
      name: "a",
      extraArgs: [
        `-http-addr=${http.text}`,
        `-bodies-dir=${folder}/bodies`,
        `-bodies-port=${cluster.takeAddress().port}`,
        `-event-log=${folder}/log`,
        "-event-handler=query:deploy,query:load=echo done",
      ],
    }),
    cluster.start({ kind: "ours", name: "b" }),
  ]);
  const calls: Readonly<Record<string, readonly string[]>> = {
    "version": [],
    "help": ["members"],
    "agent": ["-check"],
    "completion": ["bash"],
    "keygen": [],
    "simulate": ["-nodes=3"],
    "token": ["create", "t", "-allow=read", `-tokens-file=${folder}/tokens`],
    "join": [b.gossip.text],
    "config": ["push", "app", file],
    "doctor": [],
    "event": [`-file=${file}`, "deploy"],
    "events": ["-since=1m"],
    "force-leave": ["-match=b", "-dry-run"],
    "info": [],
    "keys": ["-status"],
    "members": ["-name=(a|b)", "-detailed"],
    "metrics": [],
    "monitor": [],
    "plugin": ["render", "hosts", `-set=file=${folder}/hosts`],
    "check": ["list"],
    "query": ["load"],
    "reachability": [],
    "tags": ["-set=zone=eu"],
    "rollout": ["deploy", "-where=zone=eu", "-settle=0s"],
    "rtt": ["a", "b"],
    "reload": [],
    "seeds": [],
    "timeline": [],
    "top": [],
    "ui": [],
    "why": ["a"],
    "drain": ["a"],
    "leave": [],
  };
  assert.deepEqual(Object.keys(calls).sort(), [...COMMANDS.keys()].sort());
  const call = async (name: string) => {
    const args = calls[name] ?? [];
    const env = { SERF_RPC_ADDR: a.rpc.text };
    const process = new SerfProcess([name, ...args], { env });
    if (name === "monitor") {
      await cluster.eventually("a log", () => process.stdout !== "");
      process.signal("SIGINT");
    }
    const { code } = await process.ended();
    const output = process.stdout + process.stderr;
    assert.doesNotMatch(output, LACKING, name);
    // The doctor warns of what it finds, such as a cluster without encryption.
    if (name !== "doctor") assert.equal(code, 0, `${name}: ${output}`);
  };
  // Each of these needs the one before. The others run at the same time.
  const [first, last] = [["join", "tags"], ["rollout", "drain", "leave"]];
  for (const name of first) await call(name);
  const others = Object.keys(calls)
    .filter((name) => ![...first, ...last].includes(name));
  for (let at = 0; at < others.length; at += AT_ONCE) {
    await Promise.all(others.slice(at, at + AT_ONCE).map(call));
  }
  for (const name of last) await call(name);
  assert.doesNotMatch(a.output, LACKING);
});

/** Turns a feature on by flags alone, and uses it. */
type Feature = (at: {
  readonly cluster: Cluster;
  /** Where nothing is yet. */
  readonly path: string;
  readonly address: FreeAddress;
}) => {
  readonly flags: readonly string[];
  use(agent: Agent): Promise<void>;
};

const FEATURES: Readonly<Record<string, Feature>> = {
  http: ({ address }) => ({
    flags: [`-http-addr=${address.text}`],
    use: () => readPages(address),
  }),
  dns: ({ cluster, address }) => ({
    flags: [`-dns-addr=${address.text}`],
    use: () =>
      cluster.eventually("an answer", async () => {
        const nameServer = { ipAddr: address.host, port: address.port };
        const name = "dns.node.serf";
        const found = await Deno.resolveDns(name, "A", { nameServer });
        return found.length === 1 || found;
      }),
  }),
  tls: ({ address }) => ({
    flags: [
      `-rpc-tls-addr=${address.text}`,
      `-tls-cert-file=${CERTIFICATES}/one.pem`,
      `-tls-key-file=${CERTIFICATES}/one.key`,
    ],
    use: async (agent) => {
      const { code, stdout } = await runCli("ours", [
        ...["members", `-rpc-addr=tls://${address.text}`],
        `-rpc-ca=${CERTIFICATES}/ca.pem`,
      ]);
      assert.match(stdout, /alive/);
      assert.equal(code, 0);
      // It reads the certificate again.
      await agent.succeed("ours", "reload");
    },
  }),
  tokens: ({ cluster, path }) => {
    cluster.writeFile("tokens/tokens", "[]");
    return {
      flags: [`-tokens-file=${path}`],
      use: async (agent) => {
        const token = await runCli("ours", [
          ...["token", "create", "t", "-allow=read", `-tokens-file=${path}`],
        ]);
        agent.signal("SIGHUP");
        await cluster.eventually("the token counts", async () => {
          const auth = `-rpc-auth=${token.stdout.trim()}`;
          const { code } = await agent.command("ours", "members", [auth]);
          return code === 0;
        });
      },
    };
  },
  log: ({ path }) => ({
    flags: [`-event-log=${path}`],
    use: async (agent) => {
      await agent.succeed("ours", "event", ["-coalesce=false", "deploy"]);
      assert.match(await agent.succeed("ours", "timeline"), /deploy/);
    },
  }),
  bodies: ({ cluster, path, address }) => ({
    flags: [`-bodies-dir=${path}`, `-bodies-port=${address.port}`],
    use: async (agent) => {
      const file = cluster.writeFile("app.conf", "workers = 4\n");
      const { code, stdout } = await runCli("ours", [
        ...["config", "push", `-rpc-addr=${agent.rpc.text}`, "app", file],
      ]);
      assert.match(stdout, /^Config 'app' pushed/);
      assert.equal(code, 0);
    },
  }),
  keyring: ({ cluster }) => ({
    flags: [
      `-keyring-file=${
        cluster.writeFile("keyring/keyring", JSON.stringify([randomKey(32)]))
      }`,
    ],
    use: async (agent) => {
      // A key of 24 bytes needs a cipher that is loaded when it is first used.
      const key = randomKey(24);
      await agent.succeed("ours", "keys", [`-install=${key}`]);
      await agent.succeed("ours", "keys", [`-use=${key}`]);
      await agent.succeed("ours", "event", ["deploy"]);
    },
  }),
  tags: ({ path }) => ({
    flags: [`-tags-file=${path}`],
    use: async (agent) => {
      await agent.succeed("ours", "tags", ["-set=zone=eu"]);
      assert.match(Deno.readTextFileSync(path), /"zone"/);
    },
  }),
  seeds: ({ cluster, path, address }) => {
    cluster.writeFile("seeds/seeds", `${address.text}\n`);
    return {
      flags: [
        "-retry-interval=1s",
        ...[`file:${path}`, `exec:cat ${path}`, `dns:localhost:${address.port}`]
          .map((seed) => `-retry-join=${seed}`),
      ],
      use: async (agent) => {
        await cluster.start(
          { kind: "ours", name: "seed" },
          { gossip: address, rpc: cluster.takeAddress() },
        );
        await cluster.eventually(
          "both have met",
          async () => (await agent.members()).size === 2,
        );
      },
    };
  },
  handlers: ({ cluster, path }) => ({
    flags: [`-event-handler=user:deploy=touch ${path}`],
    use: async (agent) => {
      await agent.succeed("ours", "event", ["deploy"]);
      await cluster.eventually("its script", () => Deno.statSync(path).isFile);
    },
  }),
};

async function readPages(address: FreeAddress): Promise<void> {
  for (
    const path of [
      ...["/", "/ui/", "/metrics", "/openapi.json", "/readyz", "/v1/members"],
      ...["/v1/agent", "/v1/why/http", "/v1/plugins", "/v1/sd/prometheus"],
      ...["/v1/coordinates", "/v1/health/service/web"],
    ]
  ) {
    const answer = await fetch(`http://${address.text}${path}`);
    const text = await answer.text();
    assert.ok(answer.ok, `${path}: ${answer.status} ${text}`);
  }
}

testCluster("each feature of an agent works by its flags", async (cluster) => {
  await Promise.all(
    Object.entries(FEATURES).map(async ([name, feature]) => {
      const path = cluster.writeFile(`${name}/x`, "").replace(/x$/, name);
      const address = cluster.takeAddress();
      const { flags, use } = feature({ cluster, path, address });
      const agent = await cluster.start({
        kind: "ours",
        name,
        extraArgs: flags,
      });
      await use(agent);
      assert.doesNotMatch(agent.output, LACKING, name);
    }),
  );
});
