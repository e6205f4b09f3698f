/** Follows the HTTP port's advice for the drain of a member that runs HashiCorp's agent. */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";

testCluster(
  "an advised drain of HashiCorp's agent lasts until it is ended as advised",
  async (cluster) => {
    const http = cluster.takeAddress().text;
    const lb = await cluster.start({
      kind: "ours",
      name: "lb",
      profile: "local",
      extraArgs: [
        `-http-addr=${http}`,
        `-config-file=${
          cluster.writeFile("lb.json", '{"http": {"trust_local": true}}')
        }`,
      ],
    });
    const configure = (tags: string): string =>
      cluster.writeFile("old.json", `{"tags": {${tags}}}`);
    let old = await cluster.start({
      kind: "hashicorp",
      name: "old",
      profile: "local",
      join: [lb.gossip.text],
      extraArgs: [`-config-file=${configure("")}`],
    });
    const hasTag = (wanted: string | undefined): Promise<unknown> =>
      cluster.eventually(`the tag is ${wanted}`, async () => {
        const member = (await lb.members()).get("old");
        return member?.Status === "alive" && member.Tags["drain"] === wanted;
      });
    await hasTag(undefined);
    for (const [action, tag] of [["drain", "yes"], ["undo", undefined]]) {
      const response = await fetch(`http://${http}/v1/members/old/actions`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ action }),
      });
      const { remedies: [command, setting] } = await response.json();
      const [, name, ...args] = command.code.split(" ");
      await old.succeed("hashicorp", name, args);
      configure(tag === undefined ? "" : setting.code);
      await hasTag(tag);
      old = await cluster.restart(old);
      assert.equal((await old.members()).get("old")?.Tags["drain"], tag);
      await hasTag(tag);
    }
  },
);
