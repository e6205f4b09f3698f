/**
 * Programs as users of each release wrote them still work. Each checks what it gets. Their
 * types are checked in `outsider_test.ts`, which also runs those that need no agent.
 */

import assert from "node:assert/strict";
import { randomKey, testCluster } from "../tools/e2e/harness.ts";

const FOLDER = import.meta.dirname ?? "";
/** Longer than any of them takes on a busy machine. */
const LIMIT_MS = 120_000;

async function run(path: string, ...args: readonly string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", `${FOLDER}/${path}`, ...args],
    env: { NO_COLOR: "1" },
    signal: AbortSignal.timeout(LIMIT_MS),
  }).output();
  const [out, err] = [stdout, stderr].map((bytes) =>
    new TextDecoder().decode(bytes)
  );
  assert.ok(success, `${path}\n${out}${err}`);
}

/** Programs for a cluster, in the order in which one can take them. */
const PROGRAMS = {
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
};
const CHECKS = `{"checks": [{"name": "web", "ttl": "1h"}]}`;

for (const [release, names] of Object.entries(PROGRAMS)) {
  testCluster(`programs for the agents of ${release} work`, async (cluster) => {
    const encrypt = randomKey(16);
    const http = cluster.takeAddress();
    const checks = cluster.writeFile("checks.json", CHECKS);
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
    for (const name of names) {
      const at = name === "http" ? [http.text] : [a.rpc.text, a.gossip.text];
      await run(`${release}/programs/${name}.ts`, ...at);
    }
  });
}
