/** The scripts of the guides do no harm if they run twice, or beside a second operator. */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { read } from "../packaging/tools.ts";
import { type Cluster, testCluster } from "../tools/e2e/harness.ts";
import { type Outcome, ROOT, run } from "../tools/run.ts";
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

function patchRole(
  role: string,
  env: Record<string, string>,
): Promise<Outcome> {
  return run([`${ROOT}/packaging/patching/patch-role`, role, "0"], { env });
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
    const { code, stdout, stderr } = await patchRole("web", env);
    assert.equal(code, 3, stdout + stderr);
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

testCluster(
  "patch-role needs a token for its handlers, and reports a server that is off",
  async (cluster) => {
    const cwd = installSerf(cluster);
    const PATH = pathWith(cwd);
    const create = async (name: string, scope: string): Promise<string> => {
      const flags = [`-allow=${scope}`, `-tokens-file=${cwd}/tokens`];
      const made = await run([
        `${cwd}/serf`,
        "token",
        "create",
        name,
        ...flags,
      ]);
      assert.equal(made.code, 0, made.stderr);
      return made.stdout;
    };
    const token = await create("handlers", "tags:check");
    const { event_handlers: shipped } = JSON.parse(
      read("packaging/patching/patch.json"),
    ) as { event_handlers: string[] };
    const ready = shipped.find((each) => each.startsWith("query:ready=")) ?? "";
    const lb = await cluster.start({ kind: "ours", name: "lb" });
    const start = (name: string) => {
      const settings = {
        allow_drain: true,
        snapshot_path: `${cwd}/${name}.snapshot`,
        checks: [{ name: "web", exec: "true" }],
        event_handlers: [
          `query:patch=echo ${name} >> '${cwd}/patched'`,
          "query:reboot=true",
          ready.replace("=", `=. '${cwd}/${name}.env'; `)
            .replace("/run/", `${cwd}/`),
        ],
      };
      const file = cluster.writeFile(`${name}.json`, JSON.stringify(settings));
      return cluster.start({
        kind: "ours",
        name,
        tags: { role: "web" },
        join: [lb.gossip.text],
        extraArgs: [`-config-file=${file}`],
        env: { PATH, HOME: cwd },
      });
    };
    const [web1, web2] = [await start("web1"), await start("web2")];
    cluster.writeFile("web1.env", `export SERF_RPC_ADDR=${web1.rpc.text}`);
    const members = (...flags: string[]) =>
      lb.succeed("ours", "members", flags);
    await cluster.eventually(
      "lb knows web2",
      async () => /web2/.test(await members()),
    );
    await web2.succeed("ours", "leave");
    await cluster.eventually(
      "web2 has left",
      async () => /web2.*left/.test(await members()),
    );
    Deno.writeTextFileSync(
      `${cwd}/web1.json`,
      Deno.readTextFileSync(`${cwd}/web1.json`)
        .replace("{", `{"tokens_file":"${cwd}/tokens",`),
    );
    await web1.succeed("ours", "reload");
    const env = { PATH, SERF_RPC_ADDR: lb.rpc.text };

    const refused = await patchRole("web", env);
    assert.equal(refused.code, 1, refused.stdout);
    assert.match(
      refused.stderr,
      /Authentication required[^]*web1 is NOT patched/,
    );
    assert.doesNotMatch(await members(), /drain/);

    Deno.mkdirSync(`${cwd}/.config/serf`, { recursive: true });
    Deno.writeTextFileSync(`${cwd}/.config/serf/token`, token, { mode: 0o600 });
    const partly = await patchRole("web", env);
    assert.equal(partly.code, 3, partly.stdout + partly.stderr);
    assert.match(
      partly.stdout,
      /^web1 is patched\nweb2 is NOT patched.*left\n$/m,
    );

    await lb.succeed("ours", "force-leave", ["-prune", "web2"]);
    await cluster.eventually(
      "web2 is forgotten",
      async () => !/web2/.test(await members()),
    );
    assert.equal((await patchRole("web", env)).code, 0);
    assert.equal(Deno.readTextFileSync(`${cwd}/patched`), "web1\nweb1\n");
    assert.equal((await patchRole("wep", env)).code, 1);
  },
  { needs: ["bash", "jq"] },
);
