/**
 * Each event runs once across a planned restart, wherever it is at that moment.
 *
 * @slow it restarts whole agents in many situations
 */

import assert from "node:assert/strict";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

const SNAPSHOT = { snapshot_path: "/tmp/snapshot", rejoin_after_leave: true };
const SEEDS = { retry_join: ["10.0.0.1", "10.0.0.2", "10.0.0.3"] };
const SLOW = { filter: "query:slow", script: "slow", timeout: "1m" };

/** Three members whose script `note` takes `runMs`, and records the events for which it ended. */
async function startSite(
  cluster: VirtualCluster,
  settings: Settings,
  runMs = 0,
) {
  const runs = new Map<VirtualMember, string[]>();
  cluster.install("slow", () => cluster.pause(20_000).then(() => 0));
  cluster.install("note", async ({ env }, member) => {
    const { agent } = member;
    await cluster.pause(runMs);
    // systemd kills the scripts of an agent that has ended.
    if (agent.status !== undefined) return 1;
    const event = env.SERF_USER_EVENT ?? `${env.SERF_EVENT}`;
    runs.set(member, [...runs.get(member) ?? [], event]);
    return 0;
  });
  const members = await cluster.start(["a", "b", "c"], {
    event_handlers: ["user=note", SLOW],
    ...settings,
  });
  await cluster.pause(5_000);
  return { members, runsOf: (member: VirtualMember) => runs.get(member) ?? [] };
}

/** Sends an event every 0.3 s, and returns the names of those that the agent accepted. */
async function sendEvents(
  cluster: VirtualCluster,
  sender: VirtualMember,
  ...flags: string[]
): Promise<string[]> {
  const sent = [];
  for (let i = 0; i < 30; i++) {
    const name = `${sender.name}${i}`;
    sent.push(
      sender.serf("event", ...flags, name).then(({ code }) =>
        code === 0 ? [name] : []
      ),
    );
    await cluster.pause(300);
  }
  return (await Promise.all(sent)).flat();
}

async function restart(
  member: VirtualMember,
  settings: Settings = {},
  signal: Deno.Signal = "SIGSTKFLT",
): Promise<void> {
  await member.stop(signal);
  await member.restart({ start_join: [], ...settings });
}

const SETTINGS: Record<string, Settings> = {
  "a snapshot": SNAPSHOT,
  "seeds": SEEDS,
  "a snapshot and seeds": { ...SNAPSHOT, ...SEEDS },
  "a handler that resumes": {
    ...SNAPSHOT,
    event_log: "/tmp/events",
    event_handlers: [{ filter: "user", script: "note", resume: "note" }, SLOW],
  },
};

for (const [title, settings] of Object.entries(SETTINGS)) {
  for (const count of [1, 3]) {
    testVirtual(
      `each event runs once while ${count} of 3 agents restart, with ${title}`,
      async (cluster) => {
        // The script is slower than the events, so that they queue.
        const { members, runsOf } = await startSite(cluster, settings, 400);
        const [a, b] = members;
        a.spawn("query", "slow");
        const sent = Promise.all([
          sendEvents(cluster, a),
          sendEvents(cluster, b, "-coalesce=false"),
        ]);
        await cluster.pause(1_000);
        await Promise.all(members.slice(0, count).map((each) => restart(each)));
        const names = (await sent).flat().sort();
        assert.ok(names.length > 50);
        await cluster.pause(30_000);
        for (const member of members) {
          assert.deepEqual(runsOf(member).toSorted(), names, member.name);
        }
      },
    );
  }
}

for (const signal of ["SIGSTKFLT", "SIGINT"] as const) {
  testVirtual(
    `each event runs once across ${signal} with a snapshot alone`,
    async (cluster) => {
      const { members: [a, b], runsOf } = await startSite(cluster, SNAPSHOT);
      b.env = {};
      await b.restart();
      a.spawn("query", "slow");
      const sent = sendEvents(cluster, a, "-coalesce=false");
      await cluster.pause(1_000);
      await restart(b, {}, signal);
      const names = await sent;
      await cluster.pause(10_000);
      assert.deepEqual(runsOf(b), names);
    },
  );
}

testVirtual(
  "an event that arrives during a leave runs once",
  async (cluster) => {
    const { members: [a, b], runsOf } = await startSite(cluster, SNAPSHOT);
    // One of these delays makes the event arrive in the middle of the leave.
    const delaysMs = [0, 50, 100, 150, 200, 250, 300];
    for (const delayMs of delaysMs) {
      const sent = a.serf("event", "-coalesce=false", `${delayMs}`);
      await cluster.pause(delayMs);
      await restart(b, {}, "SIGINT");
      await sent;
      await cluster.pause(10_000);
    }
    assert.deepEqual(runsOf(b), delaysMs.map(String));
  },
);

testVirtual(
  "a member that left for good gets no events of its absence",
  async (cluster) => {
    const settings = { ...SNAPSHOT, rejoin_after_leave: false };
    const { members: [a, b], runsOf } = await startSite(cluster, settings);
    const sent = sendEvents(cluster, a, "-coalesce=false");
    await cluster.pause(1_000);
    await b.stop("SIGINT");
    await sent;
    const before = runsOf(b);
    await b.restart({ start_join: [] });
    await a.serf("join", b.machine.ip);
    await cluster.pause(10_000);
    assert.deepEqual(runsOf(b), before);
  },
);

testVirtual("a held member event runs after the restart", async (cluster) => {
  const handlers = { event_handlers: ["member-update=note"] };
  const { members: [a, b], runsOf } = await startSite(cluster, {
    ...SNAPSHOT,
    ...handlers,
  });
  const restarted = restart(b);
  await cluster.pause(1_500);
  await a.serf("tags", "-set", "role=web");
  await restarted;
  await cluster.pause(10_000);
  assert.deepEqual(runsOf(b), ["member-update"]);
});

testVirtual("an event waits for its file across a restart", async (cluster) => {
  const files = { ...SNAPSHOT, bodies_dir: "/tmp/bodies" };
  const { members: [a, b], runsOf } = await startSite(cluster, files);
  const heal = cluster.system.network.cut([b.machine.ip], [7947]);
  a.disk.writeText("/tmp/file", "content", 0o600);
  await a.serf("event", "-file=/tmp/file", "large");
  await restart(b);
  assert.deepEqual(runsOf(b), []);
  heal();
  await cluster.pause(30_000);
  assert.deepEqual(runsOf(b), ["large"]);
});

testVirtual("an event whose handler is gone is reported", async (cluster) => {
  const { members: [a, b] } = await startSite(cluster, SNAPSHOT, 2_500);
  for (const name of ["first", "second"]) await a.serf("event", name);
  await restart(b, { event_handlers: [] });
  assert.match(b.log, /\[WARN\] agent: Lost user:second: it waited for 'note'/);
});

testVirtual("a start that fails reports the events it got", async (cluster) => {
  const { members: [a, b] } = await startSite(cluster, SNAPSHOT, 2_500);
  for (const name of ["first", "second"]) await a.serf("event", name);
  await assert.rejects(restart(b, { profile: "unknown" }), /b has ended/);
  assert.match(b.agent.stderr, /Lost 1 event\(s\) that waited for the restart/);
});

testVirtual(
  "an agent that cannot write the note runs the waiting events itself",
  async (cluster) => {
    const { members: [a, b], runsOf } = await startSite(
      cluster,
      SNAPSHOT,
      1_500,
    );
    b.disk.fullDirectory = b.env.RUNTIME_DIRECTORY;
    const names = ["first", "second", "third"];
    for (const name of names) await a.serf("event", "-coalesce=false", name);
    await restart(b);
    await cluster.pause(10_000);
    assert.deepEqual(runsOf(b), names);
    assert.match(b.log, /The restart may be noticed: /);
  },
);

testVirtual("a leave reports the events that still wait", async (cluster) => {
  const { members: [a, b] } = await startSite(cluster, SNAPSHOT, 20_000);
  for (const name of ["first", "second"]) await a.serf("event", name);
  await b.stop("SIGINT");
  assert.match(b.log, /\[WARN\] agent: Lost 1 event\(s\) that waited/);
});

testVirtual(
  "a script that outlasts the restart is reported",
  async (cluster) => {
    const { members: [a, b] } = await startSite(cluster, SNAPSHOT, 20_000);
    await a.serf("event", "long");
    await restart(b);
    assert.match(
      b.log,
      /\[WARN\] agent: Script 'note' for user:long has not ended/,
    );
  },
);

testVirtual(
  "a stop during a restart leaves, and hands nothing over",
  async (cluster) => {
    const { members: [a, b] } = await startSite(cluster, SNAPSHOT, 20_000);
    for (const name of ["first", "second"]) await a.serf("event", name);
    b.agent.signal("SIGSTKFLT");
    await cluster.pause(4_900);
    await b.stop("SIGINT");
    assert.match(a.log, /EventMemberLeave: b /);
    assert.match(b.log, /\[WARN\] agent: Lost 1 event\(s\) that waited/);
  },
);

testVirtual(
  "an agent that restarts into its first cluster gets no old events",
  async (cluster) => {
    const { members: [a], runsOf } = await startSite(cluster, {});
    await a.serf("event", "old");
    const settings = { start_join: [], event_handlers: ["user=note"] };
    await Promise.race([cluster.start(["d"], settings), cluster.spread()]);
    await restart(cluster.at("d"), SEEDS);
    await cluster.pause(10_000);
    assert.match(a.log, /EventMemberJoin: d /);
    assert.deepEqual(runsOf(cluster.at("d")), []);
  },
);

testVirtual("a planned restart logs no warning", async (cluster) => {
  const settings = { ...SNAPSHOT, ...SEEDS };
  const { members } = await startSite(cluster, settings);
  // A change of tags raises the incarnation.
  await members[1].reload({ tags: { role: "web" } });
  for (let i = 0; i < 20; i++) {
    await cluster.pause(5_050);
    await restart(members[1]);
  }
  const warnings = members.flatMap(({ log }) =>
    log.match(/\[(WARN|ERR)\].*/g) ?? []
  );
  // Virtual machines have no C library.
  assert.deepEqual(warnings.filter((line) => !line.includes("SIGUSR1")), []);
});

/** What happens in the cluster while `b` is off. The seed `a` must not take `b` for a new member. */
const ABSENCES: Record<string, (cluster: VirtualCluster) => unknown> = {
  "has left": () => {},
  "was forced to leave": (cluster) => cluster.at("a").serf("force-leave", "b"),
  "was pruned": (cluster) => cluster.at("a").serf("force-leave", "-prune", "b"),
  "is unknown to its seed": (cluster) => {
    cluster.at("a").disk.writeText(SNAPSHOT.snapshot_path, "", 0o600);
    return restart(cluster.at("a"), { start_join: ["10.0.0.3"] }, "SIGKILL");
  },
};

for (const [title, happen] of Object.entries(ABSENCES)) {
  testVirtual(`a member that ${title} runs missed events`, async (cluster) => {
    const { members: [a, b, c], runsOf } = await startSite(cluster, SNAPSHOT);
    // The join of the seed races with the rejoin from the snapshot.
    const names = ["1", "2", "3", "4", "5", "6"];
    for (const name of names) {
      await b.stop("SIGINT");
      await cluster.pause(40_000);
      await happen(cluster);
      await c.serf("event", "-coalesce=false", name);
      await cluster.pause(20_000);
      await b.restart({ start_join: [], retry_join: [a.machine.ip] });
      await cluster.pause(60_000);
    }
    assert.deepEqual(runsOf(b), names);
  });
}

testVirtual(
  "another cluster's snapshot brings no old events",
  async (cluster) => {
    const { members: [a, b], runsOf } = await startSite(cluster, SNAPSHOT);
    await b.stop("SIGINT");
    await a.serf("force-leave", "-prune", "b");
    await a.serf("event", "old");
    await cluster.pause(40_000);
    // That cluster has the same names, at other addresses.
    const path = SNAPSHOT.snapshot_path;
    const moved = b.disk.readText(path)!.replaceAll("10.0.0.", "10.0.9.");
    b.disk.writeText(path, moved, 0o600);
    await b.restart();
    await a.serf("event", "new");
    await cluster.pause(60_000);
    assert.deepEqual(runsOf(b), ["new"]);
  },
);

testVirtual("a planned restart keeps the changes of tags", async (cluster) => {
  const tags = { role: "web", dc: "east", old: "1" };
  const [a] = await cluster.start(["a"], { ...SNAPSHOT, tags });
  await a.serf("tags", "-set=weight=0", "-set=dc=west", "-delete=old");
  const changed = { role: "web", dc: "west", weight: "0" };
  for (let i = 0; i < 2; i++) {
    await restart(a);
    assert.deepEqual(await a.tags(), changed);
    await a.reload({});
    assert.deepEqual(await a.tags(), changed);
  }
  for (const signal of ["SIGINT", "SIGKILL"] as const) {
    await a.serf("tags", "-set=weight=0");
    await restart(a, {}, signal);
    assert.deepEqual(await a.tags(), tags);
  }
});

for (const how of ["restart", "reload"]) {
  testVirtual(`at a ${how}, an edited tag ends its change`, async (cluster) => {
    const tags = { edited: "1", removed: "1", deleted: "1", same: "1" };
    const [a] = await cluster.start(["a"], { ...SNAPSHOT, tags });
    const sets = ["edited", "removed", "added", "same"];
    await a.serf("tags", "-delete=deleted", ...sets.map((n) => `-set=${n}=2`));
    const edited = { edited: "3", added: "3", deleted: "3", same: "1" };
    for (const next of [edited, tags]) {
      await (how === "reload"
        ? a.reload({ tags: next })
        : restart(a, { tags: next }));
      assert.deepEqual(await a.tags(), { ...next, same: "2" });
    }
    if (how === "restart") return;
    assert.deepEqual(
      a.log.match(/(?<=Edited settings replace .*: ).*/g)?.map((names) =>
        names.split(", ").sort()
      ),
      [["added", "deleted", "edited", "removed"]],
    );
  });
}

testVirtual("a new tags file ends the changes of tags", async (cluster) => {
  const [a] = await cluster.start(["a"], SNAPSHOT);
  await a.serf("tags", "-set=weight=0");
  a.disk.writeText("/tmp/tags", '{"role": "web"}');
  await restart(a, { tags_file: "/tmp/tags" });
  assert.deepEqual(await a.tags(), { role: "web" });
});

testVirtual("changes of tags without room stop no restart", async (cluster) => {
  const [a] = await cluster.start(["a"], SNAPSHOT);
  await a.serf("tags", `-set=one=${"x".repeat(300)}`);
  assert.doesNotMatch(a.log, /no room/);
  const tags = { two: "x".repeat(300) };
  await restart(a, { tags });
  assert.deepEqual(await a.tags(), tags);
  assert.match(a.log, /\[WARN\] agent: .* no room .*: one\n/);
});

/** Edits of the snapshot of `b`, after which it does not prove that `b` has missed an event. */
const DOUBTFUL_SNAPSHOTS: Record<string, (text: string) => string> = {
  "has no owner": (text) => text.replaceAll(/^# owner: .*\n/gm, ""),
  "has only one of the live members": (text) =>
    text.replaceAll("10.0.0.1:", "10.0.9.1:"),
};

for (const [title, edit] of Object.entries(DOUBTFUL_SNAPSHOTS)) {
  testVirtual(
    `a snapshot that ${title} brings no old events`,
    async (cluster) => {
      const { members: [a, b, c], runsOf } = await startSite(cluster, SNAPSHOT);
      await b.stop("SIGINT");
      await a.serf("force-leave", "-prune", "b");
      await a.serf("event", "old");
      await cluster.pause(40_000);
      const path = SNAPSHOT.snapshot_path;
      b.disk.writeText(path, edit(b.disk.readText(path)!), 0o600);
      // The join of the seed wins against the rejoin from the snapshot.
      const heal = cluster.system.network.cut([c.machine.ip]);
      await b.restart({ start_join: [a.machine.ip] });
      heal();
      await a.serf("event", "new");
      await cluster.pause(60_000);
      assert.deepEqual(runsOf(b), ["new"]);
    },
  );
}

testVirtual(
  "a handler with resume gets missed files in order",
  async (cluster) => {
    const { members: [a, b], runsOf } = await startSite(cluster, {
      ...SNAPSHOT,
      bodies_dir: "/var/lib/serf/bodies",
      event_log: "/var/lib/serf/events",
      event_handlers: [{
        filter: "user",
        script: "note",
        resume: "note",
      }],
    });
    await b.stop("SIGINT");
    const names = ["v1", "v2", "v3"];
    for (const [i, name] of names.entries()) {
      a.disk.writeText("/tmp/file", name.repeat(300_000 / 100 ** i));
      await a.serf("event", "-file=/tmp/file", name);
    }
    await a.serf("event", "restart");
    await cluster.pause(20_000);
    await b.restart();
    await cluster.pause(60_000);
    assert.deepEqual(runsOf(b), [...names, "restart"]);
  },
);
