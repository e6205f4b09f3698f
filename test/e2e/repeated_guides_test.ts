/** The scripts of the guides do no harm if they run twice, or beside a second operator. */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { read } from "../packaging/tools.ts";
import { type Cluster, testCluster } from "../tools/e2e/harness.ts";
import { type Outcome, run } from "../tools/run.ts";
import { commandOf } from "../tools/serf.ts";

/** Creates the command `serf` in the cluster's folder, and returns that folder. */
function installSerf(cluster: Cluster, flags = ""): string {
  const words = commandOf("ours").map((word) => `'${word}'`).join(" ");
  const path = cluster.writeFile(
    "serf",
    `#!/bin/sh\nexec ${words} "$@" ${flags}\n`,
  );
  Deno.chmodSync(path, 0o755);
  return dirname(path);
}

function pathWith(folder: string): string {
  return `${folder}:${Deno.env.get("PATH")}`;
}

testCluster(
  "a guide's line that creates a token keeps its file if it runs again",
  async (cluster) => {
    const cwd = installSerf(cluster, "-tokens-file=tokens");
    const blocks = [
      ...read("docs/guides/keys-and-tokens.md").matchAll(
        /^```sh\n(.*?)^```$/gms,
      ),
    ]
      .map(([, block = ""]) =>
        block.replace("/root/", "").replace("serf reload\n", "")
      )
      .filter((block) => block.includes("serf token create"));
    assert.equal(blocks.length, 2);
    const runAll = async (): Promise<readonly Outcome[]> => {
      const outcomes: Outcome[] = [];
      for (const block of blocks) {
        outcomes.push(
          await run(["bash", "-c", block], {
            cwd,
            env: { PATH: pathWith(cwd) },
          }),
        );
      }
      return outcomes;
    };
    const tokens = (): string[] =>
      ["serf-token", "ci-token"].map((name) =>
        Deno.readTextFileSync(`${cwd}/${name}`)
      );
    for (const { code, stderr } of await runAll()) {
      assert.equal(code, 0, stderr);
    }
    const first = tokens();
    for (const token of first) assert.match(token, /^\S+\n$/);
    for (const { code, stderr } of await runAll()) {
      assert.equal(code, 1);
      assert.match(stderr, /there is a token '\w+' already/);
    }
    assert.deepEqual(tokens(), first);
  },
  { needs: ["bash"], ignore: Deno.build.os !== "linux" },
);

testCluster(
  "patch-role leaves the drains alone that begin during its run",
  async (cluster) => {
    const cwd = installSerf(cluster);
    const [, script = ""] = /^install .*patch-role << 'END'\n([^]*?)^END$/m
      .exec(read("docs/guides/patching.md")) ?? [];
    cluster.writeFile("patch-role", script.replaceAll("sleep 10", "sleep 0"));
    const lb = await cluster.start({ kind: "ours", name: "lb" });
    const env = { PATH: pathWith(cwd), SERF_RPC_ADDR: lb.rpc.text };
    // While web1 is patched, a colleague drains it, and two servers that come later.
    const colleague =
      "serf drain -reason=disk web1; serf drain -reason=disk web2; serf drain web3";
    const names = ["web1", "web2", "web3", "web4", "web5"];
    for (const name of names) {
      const patch = `echo ${name} >> '${cwd}/patched'; ${
        name === "web1" ? colleague : ""
      }`;
      const settings = {
        allow_drain: true,
        snapshot_path: `${cwd}/${name}.snapshot`,
        event_handlers: [
          `query:patch=${patch}`,
          "query:reboot,query:ready=true",
        ],
      };
      const file = cluster.writeFile(`${name}.json`, JSON.stringify(settings));
      await cluster.start({
        kind: "ours",
        name,
        // The tags of web5 leave no room for the reason of a drain.
        tags: {
          role: "web",
          ...(name === "web5" && { notes: "x".repeat(470) }),
        },
        join: [lb.gossip.text],
        extraArgs: [`-config-file=${file}`],
        env,
      });
    }
    const members = async (...flags: string[]): Promise<string> =>
      (await lb.succeed("ours", "members", flags)).match(/^web\d/gm)?.sort()
        .join(" ") ?? "";
    await cluster.eventually(
      "lb knows all",
      async () => await members() === names.join(" "),
    );
    const { code, stdout, stderr } = await run(["bash", "patch-role", "web"], {
      cwd,
      env,
    });
    assert.equal(code, 0, stdout + stderr);
    assert.match(stderr, /^Warning: .*reason/m);
    assert.equal(await members("-tag=drain=yes"), "web1 web2 web3");
    assert.equal(Deno.readTextFileSync(`${cwd}/patched`), "web1\nweb4\nweb5\n");
    assert.match(stdout, /^web1 stays drained/m);
    assert.deepEqual(stdout.match(/^web\d(?= is NOT patched)/gm), [
      "web2",
      "web3",
    ]);
  },
  { needs: ["bash", "jq"] },
);
