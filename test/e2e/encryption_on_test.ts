/** A running cluster turns on encryption, and all members stay alive. */

import assert from "node:assert/strict";
import { Agreement } from "./agreement.ts";
import { type Agent, randomKey, testCluster } from "../tools/e2e/harness.ts";

const NAMES = ["n1", "n2", "n3"];

testCluster(
  "serf keys -encrypt needs no restart of our agents",
  async (cluster, step) => {
    const agreement = new Agreement(cluster);
    const key = randomKey(32);
    const agents: Agent[] = [];
    const encrypt = () => ours(0).command("ours", "keys", ["-encrypt"]);
    const ours = (at: number) => agents[at] as Agent;
    const configure = (name: string, settings: Record<string, unknown>) =>
      cluster.writeFile(`${name}.json`, JSON.stringify(settings));

    await step(
      "three of ours and one of HashiCorp's, without a key",
      async () => {
        for (const name of [...NAMES, "hashicorp"]) {
          const isOurs = name !== "hashicorp";
          const agent = await cluster.start({
            kind: isOurs ? "ours" : "hashicorp",
            name,
            join: agents.slice(0, 1).map(({ gossip }) => gossip.text),
            extraArgs: isOurs ? [`-config-file=${configure(name, {})}`] : [],
          });
          agents.push(agent);
          agreement.expect(agent, { status: "alive" });
        }
        await agreement.reach();
      },
    );

    await step("nothing changes while one member has no key", async () => {
      for (const name of NAMES.slice(1)) {
        const keyring_file = cluster.writeFile(
          `${name}.keyring`,
          JSON.stringify([key]),
        );
        configure(name, { keyring_file });
      }
      const { code, stdout } = await encrypt();
      assert.equal(code, 1, stdout);
      assert.match(
        stdout,
        /to do: {2}n1 {2}its configuration has no keyring_file/,
      );
      assert.match(stdout, /Nothing was changed\n$/);
      const keyring_file = cluster.writeFile(
        "n1.keyring",
        JSON.stringify([key]),
      );
      configure("n1", { keyring_file });
    });

    await step("plaintext stays until all members have the key", async () => {
      ours(2).signal("SIGSTOP");
      agreement.expect(ours(2), { status: "failed" });
      await agreement.reach();
      const { code, stdout } = await encrypt();
      assert.equal(code, 1, stdout);
      assert.match(
        stdout,
        /hashicorp +- +plain\nn1 +\w{16} +sending\n/,
      );
      assert.match(
        stdout,
        /to do: {2}hashicorp {2}runs HashiCorp's agent: put the key into its configuration, and restart/,
      );
      assert.match(stdout, /to do: {2}n3 {9}is away: wait until it is back/);
      const status = await ours(0).command("ours", "keys", ["-status"]);
      assert.doesNotMatch(status.stdout, /too far ahead/);
      ours(2).signal("SIGCONT");
      agreement.expect(ours(2), { status: "alive" });
      await agreement.reach();
    });

    await step("the last member gets the key by hand", async () => {
      agents[3] = await cluster.restart(ours(3), { encrypt: key });
      agreement.expect(ours(3), { status: "alive" });
      await agreement.reach();
      const { code, stdout } = await encrypt();
      assert.equal(code, 0, stdout);
      await agreement.reach();
      const status = await ours(1).command("ours", "keys", ["-status"]);
      assert.equal(status.code, 0, status.stdout);
      assert.match(status.stdout, /All members encrypt, and refuse plaintext/);
    });

    await step("a restart and a reload change nothing", async () => {
      await ours(0).succeed("ours", "reload");
      agents[1] = await cluster.restart(ours(1), {
        join: [ours(0).gossip.text],
      });
      agreement.expect(ours(1), { status: "alive" });
      await agreement.reach();
    });
  },
);
