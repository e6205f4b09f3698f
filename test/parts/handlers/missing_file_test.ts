/** On an agent without `bodies_dir`, no handler runs for an event whose payload is a file. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { CARRIER } from "../pushed_files/fleet.ts";

const SOURCE = "/root/job";

testVirtual(
  "a handler gets the file of an event, or does not run",
  async (cluster) => {
    const runs: string[] = [];
    cluster.install("note", ({ args, env }, { name }) => {
      runs.push(`${name} ${args[0]} ${env.SERF_USER_EVENT}`);
      return 0;
    });
    const [a] = await cluster.start(["a"], {
      ...CARRIER,
      event_handlers: ["user:job=note plain"],
    });
    const [b] = await cluster.start(["b"], {
      event_log: "/tmp/events",
      event_handlers: [
        "user=note plain",
        { filter: "user", script: "note resumed", resume: "note" },
        "user:config:wanted=note named",
      ],
    });
    const warnings = () => b.log.match(/\[(WARN|ERR)\].*bodies_dir.*/g) ?? [];
    a.disk.writeText(SOURCE, "make\n".repeat(5_000));

    await a.serf("config", "push", "other", SOURCE);
    await cluster.pause(5_000);
    assert.match(b.log, /\[INFO\].* 'note plain' .*config:other.*bodies_dir/);
    assert.deepEqual(warnings(), []);
    await a.serf("config", "push", "wanted", SOURCE);
    await cluster.pause(5_000);
    assert.match(warnings().join("\n"), /^.*'note named'.*$/);

    await a.serf("event", "-coalesce=false", `-file=${SOURCE}`, "job");
    await cluster.pause(5_000);
    assert.equal(warnings().length, 3);
    assert.deepEqual(runs.splice(0), ["a plain job"]);

    // A payload that only begins like a reference is an ordinary one.
    await a.serf("event", "-coalesce=false", "insure", '{"claim":1,"car":2}');
    await cluster.pause(5_000);
    assert.deepEqual(runs.sort(), ["b plain insure", "b resumed insure"]);
  },
);
