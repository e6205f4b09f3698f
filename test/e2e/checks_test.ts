/** Checks of real agents, as HashiCorp's members and their handlers see them. */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { testCluster } from "../tools/e2e/harness.ts";

testCluster(
  "HashiCorp's members show which checks fail",
  async (cluster, step) => {
    const folder = dirname(cluster.writeFile("conf/agent.json", "{}"));
    const web = await cluster.start({
      kind: "ours",
      name: "web",
      profile: "local",
      tags: { role: "web" },
      extraArgs: [`-config-dir=${folder}`],
    });
    const seen = cluster.writeFile("seen", "");
    const other = await cluster.start({
      kind: "hashicorp",
      name: "other",
      profile: "local",
      join: [web.gossip.text],
      extraArgs: [`-event-handler=member-update=cat >> ${seen}`],
    });
    const tagsSeen = async () => (await other.members()).get("web")?.Tags ?? {};
    const healthy = cluster.writeFile("healthy", "");
    const check = (...args: readonly string[]) =>
      web.command("ours", "check", args);

    await step("a check that passes is no news", async () => {
      const added = await check(
        "add",
        "app",
        `-exec=test -e ${healthy} || exit 2`,
        "-set=interval=1s",
        "-set=rise=1",
        "-set=fall=1",
      );
      assert.match(added.stdout, /^Wrote .*check-app\.json\napp {2}passing /);
      assert.deepEqual(await tagsSeen(), { role: "web" });
    });
    await step("one that fails is", async () => {
      await Deno.remove(healthy);
      await cluster.eventually("the other member shows it", async () => {
        const tags = await tagsSeen();
        return tags.check === "critical:app" || JSON.stringify(tags);
      });
      const { code } = await check("run", "app");
      assert.equal(code, 2);
      await cluster.eventually("its handler has heard of it", () => {
        const text = Deno.readTextFileSync(seen);
        return text.includes("check=critical:app") || text;
      });
    });
    await step("until it passes again, or is removed", async () => {
      await Deno.writeTextFile(healthy, "");
      const isWell = () =>
        cluster.eventually("the tag is gone", async () => {
          const tags = await tagsSeen();
          return tags.check === undefined || JSON.stringify(tags);
        });
      await isWell();
      await Deno.remove(healthy);
      await cluster.eventually(
        "it fails again",
        async () => (await tagsSeen()).check !== undefined,
      );
      const { stdout } = await check("remove", "app");
      assert.match(stdout, /^Removed /);
      await isWell();
    });
  },
);
