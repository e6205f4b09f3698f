/** A whole agent whose settings come from the variable SERF_LOCAL_CONFIG. */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";

const KEY = "c2VjcmV0IG9mIDE2IGIuLg==";
const CHILDREN = ["handler", "check", "plugin", "seed"] as const;

testCluster(
  "an agent takes its settings from the variable, and its programs do not inherit it",
  async (cluster, step) => {
    const other = await cluster.start({
      kind: "ours",
      name: "n2",
      encrypt: KEY,
    });
    const script = cluster.writeFile(
      "print_env.sh",
      `env > "$0.$$" && mv "$0.$$" "$0.$1"\necho ${other.gossip.text}\n`,
    );
    const config = {
      encrypt_key: KEY,
      tags: { role: "web" },
      retry_join: [`exec:sh ${script} seed`],
      event_handlers: [`user=sh ${script} handler`],
      checks: [{ name: "env", exec: ["sh", script, "check"] }],
      plugins: [{
        use: "exec",
        command: ["sh", script, "plugin"],
      }],
    };
    const agent = await cluster.start({
      kind: "ours",
      name: "n1",
      env: { SERF_LOCAL_CONFIG: JSON.stringify(config), INHERITED: "yes" },
    });
    const assertNotInherited = async (child: typeof CHILDREN[number]) => {
      const read = () => Deno.readTextFileSync(`${script}.${child}`);
      await cluster.eventually(`the ${child} has run`, () => read() !== "");
      assert.match(read(), /^INHERITED=yes$/m);
      assert.ok(!read().includes("SERF_LOCAL_CONFIG"), child);
      assert.ok(!read().includes(KEY), child);
    };

    await step("it joins an encrypted cluster with its tags", async () => {
      await cluster.eventually(
        "n2 sees the role of n1",
        async () => (await other.members()).get("n1")?.Tags.role === "web",
      );
    });

    await step("no program sees the variable", async () => {
      await agent.succeed("ours", "event", ["first"]);
      for (const child of CHILDREN) await assertNotInherited(child);
    });

    await step("a reload keeps its values", async () => {
      Deno.removeSync(`${script}.handler`);
      assert.match(await agent.succeed("ours", "reload"), /nothing/i);
      assert.equal((await agent.members()).get("n1")?.Tags.role, "web");
      await agent.succeed("ours", "event", ["second"]);
      await assertNotInherited("handler");
      assert.ok(!agent.output.includes(KEY));
    });
  },
);
