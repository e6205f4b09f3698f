/**
 * Restarts agents as systemd does, and watches from another member. With the `wan` profile a member
 * may be away for 30 s instead of 5 s, so that a busy machine does not fail the test.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { type Agent, type Cluster, testCluster } from "../tools/e2e/harness.ts";

const SLOW_FAILURE = { name: "web", exec: ["sh", "-c", "sleep 3; exit 2"] };
const JOBS = { name: "jobs", ttl: "1h" };

class Service {
  agent!: Agent;
  readonly note: string;
  readonly #cluster: Cluster;
  readonly #name: string;
  readonly #config: string;

  constructor(cluster: Cluster, name: string, checks: readonly object[]) {
    this.#cluster = cluster;
    this.#name = name;
    this.#config = this.configure({ checks });
    this.note = `${dirname(this.#config)}/restart.json`;
  }

  configure(settings: object): string {
    return this.#cluster.writeFile(
      `${this.#name}/agent.json`,
      JSON.stringify(settings),
    );
  }

  async start(seed: Agent): Promise<void> {
    this.agent = await this.#cluster.start({
      kind: "ours",
      name: this.#name,
      profile: "wan",
      join: [seed.gossip.text],
      extraArgs: [
        `-config-file=${this.#config}`,
        `-snapshot=${this.#config}.snapshot`,
        "-rejoin",
      ],
      env: { RUNTIME_DIRECTORY: dirname(this.note) },
    }, this.agent);
  }

  async end(signal: Deno.Signal): Promise<void> {
    this.agent.signal(signal);
    assert.equal((await this.#cluster.exitOf(this.agent)).code, 0);
  }
}

testCluster(
  "other members do not notice a planned restart",
  async (cluster, step) => {
    const lb = await cluster.start({
      kind: "ours",
      name: "lb",
      profile: "wan",
    });
    const healthy = new Service(cluster, "healthy", [JOBS]);
    const broken = new Service(cluster, "broken", [SLOW_FAILURE]);
    const both = [healthy, broken];
    const shows = (name: string, expected: string) =>
      cluster.eventually(`lb has ${name} as ${expected}`, async () => {
        const { Status, Tags } = (await lb.members()).get(name) ?? {};
        const state = [Status, Tags?.check].join(" ").trim();
        return state === expected || state;
      });
    /** The changes of members that `lb` has logged since an earlier length of its output. */
    const changesSince = (length: number) =>
      lb.output.slice(length).match(/EventMember\w+: \w+/g) ?? [];

    await step(
      "a check without a result is critical, from the join on",
      async () => {
        const joins = await cluster.watch(lb, "member-join");
        await Promise.all(both.map((each) => each.start(lb)));
        await shows("healthy", "alive critical:jobs+no-result");
        assert.match(
          (await lb.command("ours", "why", ["healthy"])).stdout.replaceAll(
            /\s+/g,
            " ",
          ),
          /its check jobs has no result yet/,
        );
        await healthy.agent.succeed("ours", "check", ["pass", "jobs"]);
        await shows("healthy", "alive");
        await shows("broken", "alive critical:web");
        await cluster.eventually(
          "the join of broken has a critical check",
          () =>
            /"broken".*?"critical:web/.test(
              JSON.stringify(
                joins.records.map(({ Members }) =>
                  Members?.map(({ Name, Tags }) =>
                    Name === "broken" && [Name, Tags.check]
                  )
                ),
              ),
            ),
        );
      },
    );

    await step(
      "a restart changes no member, even if it adds a check",
      async () => {
        const length = lb.output.length;
        healthy.configure({ checks: [JOBS, { name: "added", ttl: "1h" }] });
        await Promise.all(both.map(async (each) => {
          await each.end("SIGSTKFLT");
          await each.start(lb);
          assert.ok(!existsSync(each.note));
        }));
        await cluster.prints(broken.agent, "Check web is critical");
        await healthy.agent.succeed("ours", "tags", ["-set", "last=change"]);
        await cluster.prints(
          lb,
          /EventMemberUpdate: healthy[^]*EventMemberUpdate: healthy/,
        );
        assert.deepEqual(changesSince(length), ["EventMemberUpdate: healthy"]);
        await shows("healthy", "alive");
      },
    );

    await step("a stop leaves, and a damaged note is ignored", async () => {
      await healthy.end("SIGINT");
      await shows("healthy", "left");
      Deno.writeTextFileSync(
        healthy.note,
        '{"name":"healthy","parts":{"che',
      );
      await healthy.start(lb);
      await shows("healthy", "alive critical:jobs+added+no-result");
    });

    await step("a restart into another cluster leaves", async () => {
      healthy.configure({ cluster_name: "other" });
      await healthy.end("SIGSTKFLT");
      assert.ok(!existsSync(healthy.note));
      await shows("healthy", "left critical:jobs+added+no-result");
    });
  },
  { ignore: Deno.build.os !== "linux" },
);
