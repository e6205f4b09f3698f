/**
 * An agent that loses the vote about its name goes on, as `on_conflict` says.
 *
 * Goal: with `rename` it joins again under another name, with the same process. With `wait`
 * it gets its name back once the other member has gone.
 */

import assert from "node:assert/strict";
import { FakeSystemd } from "../agent/fake_systemd.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";

/** A vote that misses half of the members has no result, and the next comes after 30 s. */
const VOTES_DEADLINE_MS = 200_000;

async function alive(agent: Agent): Promise<string[]> {
  return [...(await agent.members()).values()]
    .filter(({ Status }) => Status === "alive").map(({ Name }) => Name).sort();
}

for (const choice of ["rename", "wait"]) {
  testCluster(
    `on_conflict=${choice} keeps an agent running`,
    async (cluster) => {
      const first = await cluster.start({ kind: "ours", name: "n1" });
      const join = [first.gossip.text];
      await cluster.start({ kind: "ours", name: "n2", join });
      const twin = await cluster.start({ kind: "ours", name: "twin", join });
      await cluster.eventually(
        "three members",
        async () => (await alive(first)).length === 3,
      );
      const config = cluster.writeFile(
        "conflict.json",
        JSON.stringify({ on_conflict: choice }),
      );
      using systemd = Deno.build.os === "linux" ? new FakeSystemd() : undefined;
      const second = await cluster.start({
        kind: "ours",
        name: "twin",
        join,
        extraArgs: [`-config-file=${config}`],
        ...(systemd && {
          env: { NOTIFY_SOCKET: systemd.path, WATCHDOG_USEC: "1000000" },
        }),
      });
      await cluster.prints(
        second,
        /given our name to another member/,
        VOTES_DEADLINE_MS,
      );
      if (choice === "rename") {
        await cluster.eventually("it is there under another name", async () => {
          const names = await alive(first);
          return (names.length === 4 &&
            /^twin-[0-9a-f]{4}$/.test(names.at(-1) ?? "")) || names;
        });
        // The first agent has dropped the permission to open the C library.
        const { stdout } = await second.command("ours", "doctor", [
          "-format=json",
        ]);
        if (systemd) assert.match(stdout, /\d+ of \d+ file descriptors/);
      } else {
        // It waits, and reads its settings again anyway.
        second.signal("SIGHUP");
        assert.equal((await twin.command("ours", "leave")).code, 0);
        await cluster.eventually("it has the name", async () => {
          const twinAt = (await first.members()).get("twin");
          return (twinAt?.Status === "alive" &&
            twinAt.Port === second.gossip.port) || twinAt;
        }, VOTES_DEADLINE_MS);
      }
      assert.equal(second.process.status, undefined);
      if (systemd === undefined) return;
      // After STOPPING=1, or without heartbeats, systemd would kill it.
      await cluster.eventually("systemd sees that it lives", () => {
        const { heard } = systemd;
        const again = heard.lastIndexOf("READY=1");
        return again > heard.indexOf("READY=1") &&
            heard.lastIndexOf("WATCHDOG=1") > again || heard.join();
      });
      assert.ok(!systemd.heard.includes("STOPPING=1"));
    },
  );
}

testCluster(
  "an agent that loses its name during its first join starts again, too",
  async (cluster) => {
    const first = await cluster.start({ kind: "ours", name: "n1" });
    const join = [first.gossip.text];
    await cluster.start({ kind: "ours", name: "twin", join });
    // The join lasts for as long as this seed is awaited, which is longer than the vote.
    const seed = cluster.takeAddress();
    const listener = Deno.listen({ hostname: seed.host, port: seed.port });
    const silence = listener.accept().finally(() => listener.close());
    const config = cluster.writeFile(
      "conflict.json",
      '{"on_conflict":"rename"}',
    );
    const second = await cluster.start({
      kind: "ours",
      name: "twin",
      join: [...join, seed.text],
      extraArgs: [`-config-file=${config}`],
    });
    (await silence).close();
    assert.match(second.output, /given our name to another member/);
    await cluster.eventually("it is there under another name", async () => {
      const names = await alive(first);
      return /^n1,twin,twin-[0-9a-f]{4}$/.test(names.join()) || names;
    });
  },
);
