/**
 * A user's program that calls each entry point of the installed package, with each kind of
 * address. It runs on Node, Bun and Deno, and prints what each call has returned, as JSON.
 *
 *     node npm_library_user.mjs SETTINGS
 *
 * `npm_library_test.ts` has the type of the settings, and the expected results.
 */

import process from "node:process";
import { HttpClient, SerfNode } from "@serf/serf";
import { PROFILES, Random, serfConfig, SerfEngine } from "@serf/serf/engine";
import { RpcClient } from "@serf/serf/rpc";
import { Cluster, simulate, startPlan } from "@serf/serf/sim";

const { gossip, rpc, http, ca, token, key } = JSON.parse(process.argv[2]);
const results = {};

/** Records the result or the error, so that one failure does not hide the others. */
async function attempt(name, call) {
  try {
    results[name] = await call();
  } catch (error) {
    results[name] = `${error}`;
  }
}

async function withNode(name, options, use) {
  const node = await SerfNode.start({
    name: `${name}-${process.pid}`,
    bind: "127.0.0.1:0",
    encryptKey: key,
    ...options,
  });
  try {
    return await use(node);
  } finally {
    await node.shutdown();
  }
}

async function withRpc(options, use) {
  const client = await RpcClient.connect({ ca, authKey: token, ...options });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

async function withHttp(options, use) {
  const client = new HttpClient({ token, ...options });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

/** Returns the agent's status at this node, which may need a minute on a busy machine. */
async function statusOfAgent(node) {
  for (let i = 0; i < 1_200 && !node.member("a"); i++) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return node.member("a")?.status;
}

const AGENTS = { tags: { role: "agent" } };
const namesOf = (members) => members.map(({ name }) => name);
const listOverRpc = async (client) => namesOf(await client.members(AGENTS));
const listOverHttp = async (client) =>
  namesOf((await client.members(AGENTS)).members);

for (const [kind, address] of Object.entries(gossip)) {
  await attempt(
    `join ${kind}`,
    () =>
      withNode(`join-${kind}`, {}, async (node) => {
        await node.join([address]);
        return await statusOfAgent(node);
      }),
  );
  await attempt(
    `seeds ${kind}`,
    () => withNode(`seeds-${kind}`, { seeds: [address] }, statusOfAgent),
  );
}
await attempt(
  "bind name",
  () =>
    withNode(
      "bind",
      { bind: "localhost:0" },
      (node) => node.member(node.name).status,
    ),
);

for (const [kind, address] of Object.entries(rpc)) {
  await attempt(`rpc ${kind}`, () => withRpc({ address }, listOverRpc));
}
await attempt(
  "rpc wrong token",
  () => withRpc({ address: rpc.ip, authKey: "wrong" }, listOverRpc),
);
await attempt(
  "rpc unknown authority",
  () =>
    withRpc({ address: rpc["tls self-signed"], ca: undefined }, listOverRpc)
      .catch(({ message }) =>
        /certificate/.test(message) ? "refused" : message
      ),
);
for (const [kind, address] of Object.entries(http)) {
  await attempt(`http ${kind}`, () => withHttp({ address }, listOverHttp));
}
await attempt(
  "http wrong token",
  () =>
    withHttp({ address: http.ip, token: "wrong" }, listOverHttp)
      .catch(({ status }) => status),
);

await attempt("history", () =>
  withRpc({ address: rpc.ip }, async (client) => {
    const history = { events: 0, lost: 0 };
    for (let page = { next: "", hasMore: true }; page.hasMore;) {
      // Without `bytesMax`, the agent would unpack the records itself.
      page = await client.readEvents({ since: page.next, bytesMax: 65_536 });
      history.lost += page.lost;
      history.events += page.records
        .filter((json) => JSON.parse(json).type === "user").length;
    }
    return history;
  }));

await attempt("engine", () => {
  const swim = {
    name: "a",
    profile: PROFILES.lan,
    advertiseAddr: Uint8Array.of(10, 0, 0, 1),
    advertisePort: 7946,
  };
  const engine = new SerfEngine(serfConfig({ swim }), {
    random: new Random(1),
    nextNonce: () => new Uint8Array(12),
  });
  engine.start(0);
  return namesOf(engine.members());
});

const plan = startPlan(4, { overMs: 1_000 });
await attempt(
  "simulate",
  () =>
    simulate({
      seed: 1,
      nodes: 4,
      plan,
      untilMs: 20_000,
      demandsAgreement: true,
    })
      .violations,
);
await attempt("simulate a key rotation", () => {
  const oldKey = new Uint8Array(16);
  const cluster = new Cluster({ seed: 1, keys: [oldKey] });
  const nodes = cluster.addNodes(4);
  const action = { kind: "rotateKeys", untilMs: 600_000 };
  cluster.schedule([...plan, { atMs: 10_000, action }]);
  const hasOnlyNewKey = ({ keyring }) =>
    keyring?.keys().every((key) => `${key}` !== `${oldKey}`);
  return cluster.runUntil(600_000, () => nodes.every(hasOnlyNewKey));
});

console.info(JSON.stringify(results));
