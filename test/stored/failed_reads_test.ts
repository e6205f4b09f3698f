/** An agent takes no failed read for a missing file, and loses no waiting event to a passing error. */

import assert from "node:assert/strict";
import { BODIES, FILE, Fleet } from "../parts/pushed_files/fleet.ts";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

const SNAPSHOT = "/run/snapshot";
const DRAIN = `${SNAPSHOT}.drain`;
const TAGS = "/run/tags.json";
const EVENTS = "/var/lib/serf/events";
const TABLE = `${BODIES}/configs.json`;
const STAND_IN = "the stored drain could not be read";

const READS: readonly ("read" | "list" | "stat" | "open")[] = [
  "read",
  "list",
  "stat",
  "open",
];

function errorOf(code: string): Error {
  return Object.assign(new Error(`${code} (os error 5)`), { code });
}

/** Makes reads of the matching paths fail, so many times or until the result is called. */
function failReads(
  { disk }: VirtualMember,
  pattern: string | RegExp,
  { code = "EIO", times = Infinity, calls = READS } = {},
): () => void {
  for (const name of calls) {
    const call: (path: string, options?: Deno.OpenOptions) => unknown =
      disk[name].bind(disk);
    disk[name] = ((path: string, options?: Deno.OpenOptions) => {
      const isHit = !options?.write && !options?.append &&
        (typeof pattern === "string" ? path === pattern : pattern.test(path));
      if (isHit && times-- > 0) throw errorOf(code);
      return call(path, options);
    }) as never;
  }
  return () => times = 0;
}

function asideIn({ disk }: VirtualMember, directory: string): string[] {
  return disk.list(directory).map(({ name }) => name)
    .filter((name) => name.includes(".aside-"));
}

async function drainOf(member: VirtualMember): Promise<string> {
  const tags = await member.tags();
  return tags["drain.reason"] ?? tags.drain ?? "no";
}

// --- The drain ------------------------------------------------------------------

for (const settings of [{}, { tags_file: TAGS }]) {
  const how = "tags_file" in settings ? "with" : "without";
  for (const stored of ["disk", "no"]) {
    testVirtual(
      `a member is drained until it has read its drain "${stored}", ${how} a tags file`,
      async (cluster) => {
        const [a] = await cluster.start(["a"], {
          ...settings,
          snapshot_path: SNAPSHOT,
        });
        if (stored !== "no") await a.serf("drain", `-reason=${stored}`);
        failReads(a, DRAIN, { times: 1 });
        await a.restart();
        assert.equal(await drainOf(a), stored, "after a single error");
        const repair = failReads(a, DRAIN);
        await a.restart();
        assert.match(a.log, /\[ERR\].*snapshot\.drain.*serf drain -undo/);
        assert.equal((await a.serf("tags", "-set", "role=web")).code, 0);
        await cluster.pause(60_000);
        assert.equal(await drainOf(a), STAND_IN);
        repair();
        await cluster.until("a read", async () => await drainOf(a) === stored);
        assert.equal((await a.tags()).role, "web");
        await a.restart();
        assert.equal(await drainOf(a), stored);
        assert.deepEqual(asideIn(a, "/run"), []);
      },
    );
  }
}

testVirtual(
  "a command outdates a drain file that is unread",
  async (cluster) => {
    const [a] = await cluster.start(["a"], { snapshot_path: SNAPSHOT });
    for (const [command, drain] of [["drain", "yes"], ["drain -undo", "no"]]) {
      const repair = failReads(a, DRAIN);
      await a.restart();
      assert.equal((await a.serf(...`${command}`.split(" "))).code, 0);
      repair();
      await cluster.pause(60_000);
      assert.equal((await a.tags()).drain ?? "no", drain);
      await a.restart();
      assert.equal((await a.tags()).drain ?? "no", drain);
    }
  },
);

testVirtual(
  "-undo ends the drain of a file that is a directory",
  async (cluster) => {
    const [a] = await cluster.start(["a"], { snapshot_path: SNAPSHOT });
    a.disk.writeText(`${DRAIN}/file`, "text");
    await a.restart();
    assert.equal(await drainOf(a), STAND_IN);
    assert.equal((await a.serf("drain", "-undo")).code, 0);
    await a.restart();
    assert.equal(await drainOf(a), "no");
    const [aside] = asideIn(a, "/run");
    assert.equal(a.disk.readText(`/run/${aside}/file`), "text");
  },
);

// --- Handlers with `resume` -------------------------------------------------------

/** A member whose handler notes its events, and waits while `isHeld`. */
class Jobs {
  ran = "";
  isHeld = false;
  member!: VirtualMember;

  private constructor(private readonly cluster: VirtualCluster) {}

  static async start(
    cluster: VirtualCluster,
    settings: Settings = {},
  ): Promise<Jobs> {
    const jobs = new Jobs(cluster);
    cluster.install("job", async ({ env }, { agent }) => {
      await cluster.until("the handler may go on", () => !jobs.isHeld);
      if (agent.status === undefined) jobs.ran += env.SERF_USER_EVENT;
      return 0;
    });
    [jobs.member] = await cluster.start(["a"], {
      event_log: EVENTS,
      event_handlers: [{ filter: "user", script: "job", resume: "jobs" }],
      ...settings,
    });
    return jobs;
  }

  /** Also lets the handler begin. */
  async send(names: string, ...flags: string[]): Promise<void> {
    for (const name of names) {
      const sent = await this.member.serf(
        "event",
        "-coalesce=false",
        ...flags,
        name,
      );
      assert.equal(sent.code, 0, sent.stdout + sent.stderr);
    }
    await this.cluster.spread();
  }
}

testVirtual(
  "events wait while the agent cannot fork, however often it restarts",
  async (cluster) => {
    const jobs = await Jobs.start(cluster);
    const { programs } = jobs.member.machine;
    const get = programs.get;
    programs.get = () => {
      throw errorOf("EAGAIN");
    };
    await jobs.send("123");
    for (
      const signal of ["SIGINT", "SIGKILL", "SIGSTKFLT", "SIGINT"] as const
    ) {
      await cluster.pause(10_000);
      await jobs.member.stop(signal);
      await jobs.member.restart();
    }
    programs.get = get;
    await cluster.until("all have run", () => jobs.ran === "123");
  },
);

for (
  const [what, pattern, code, ms] of [
    ["the event log", /\.jsonl$/, "EMFILE", 200_000],
    ["the event log", /\.jsonl$/, "EIO", 20_000],
    ["the payload", /bodies\/\w{64}$/, "EMFILE", 200_000],
  ] as const
) {
  testVirtual(`events wait while ${what} gives ${code}`, async (cluster) => {
    const jobs = await Jobs.start(cluster, { bodies_dir: BODIES });
    const a = jobs.member;
    a.disk.writeText(FILE, "x".repeat(20_000));
    jobs.isHeld = true;
    await jobs.send("12", `-file=${FILE}`);
    // The reader waits for its position, so the errors begin before its first read.
    const repairPosition = failReads(a, `${EVENTS}/handler-jobs`);
    await a.restart();
    const repair = failReads(a, pattern, { code });
    repairPosition();
    jobs.isHeld = false;
    await cluster.pause(ms);
    assert.equal(jobs.ran, "");
    repair();
    await cluster.until("both have run", () => jobs.ran === "12");
  });
}

testVirtual(
  "a handler goes on behind a bad block of the event log",
  async (cluster) => {
    const jobs = await Jobs.start(cluster);
    const a = jobs.member;
    jobs.isHeld = true;
    await jobs.send("1");
    const repairPosition = failReads(a, `${EVENTS}/handler-jobs`);
    await a.restart();
    failReads(a, /\.jsonl$/);
    repairPosition();
    jobs.isHeld = false;
    await cluster.pause(10_000);
    await jobs.send("2");
    await cluster.until("the new event has run", () => jobs.ran === "2");
    assert.match(a.log, /has lost events/);
  },
);

for (const pattern of [EVENTS, `${EVENTS}/runs`, /\.jsonl$/]) {
  testVirtual(
    `events wait for a handler with resume while the agent cannot read ${pattern}`,
    async (cluster) => {
      const jobs = await Jobs.start(cluster);
      const a = jobs.member;
      await jobs.send("1");
      await cluster.until("it has run", () => jobs.ran === "1");
      jobs.isHeld = true;
      await jobs.send("2");
      const repair = failReads(a, pattern);
      if (pattern === EVENTS) {
        await a.restart();
        assert.match(a.log, /\[ERR\].*The event log stays as it is/);
      } else {
        await assert.rejects(a.restart(), /has ended/);
        assert.match(a.log, /Error opening the event log/);
      }
      jobs.isHeld = false;
      repair();
      failReads(a, pattern, { times: 2 });
      await a.restart();
      await jobs.send("3");
      await cluster.until("the rest has run", () => jobs.ran === "123");
    },
  );

  testVirtual(
    `an agent without such a handler runs if it cannot read ${pattern}`,
    async (cluster) => {
      const [a] = await cluster.start(["a"], { event_log: EVENTS });
      await cluster.spread();
      failReads(a, pattern);
      await a.restart();
      assert.match(a.log, /\[ERR\].*The event log stays as it is/);
    },
  );
}

testVirtual(
  "an event in a log that could not be read does not run after a newer one",
  async (cluster) => {
    const jobs = await Jobs.start(cluster);
    const a = jobs.member;
    jobs.isHeld = true;
    await jobs.send("1");
    const repair = failReads(a, EVENTS);
    await a.restart();
    jobs.isHeld = false;
    await jobs.send("2");
    await cluster.until("the new event has run", () => jobs.ran === "2");
    repair();
    await a.restart();
    await jobs.send("3");
    await cluster.until("the next has run", () => jobs.ran.endsWith("3"));
    assert.equal(jobs.ran, "23");
  },
);

// --- Pushed files -----------------------------------------------------------------

for (const pattern of [BODIES, TABLE, /bodies\/\w{64}$/]) {
  testVirtual(
    `the only member keeps its config while it cannot read ${pattern}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, "a");
      const a = fleet.first;
      await fleet.push("one\n");
      a.disk.remove(FILE);
      const repair = failReads(a, pattern);
      await a.restart();
      await cluster.pause(100_000);
      assert.match(a.log, /\[WARN\].*EIO/i);
      assert.equal((await a.serf("config", "status", "app")).code, 1);
      repair();
      await cluster.until("it is back", () => fleet.fileOf("a") === "one\n");
      assert.deepEqual(asideIn(a, BODIES), []);
    },
  );
}

testVirtual(
  "another member replaces a table that stays unreadable",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    const b = cluster.at("b");
    b.disk.remove(FILE);
    failReads(b, TABLE);
    await b.restart();
    await cluster.until("it is back", () => fleet.fileOf("b") === "one\n");
    assert.equal(asideIn(b, BODIES).length, 1);
  },
);

testVirtual(
  "another member replaces a file that stays unreadable",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    const b = cluster.at("b");
    b.disk.remove(FILE);
    const repair = failReads(b, /bodies\/\w{64}$/, { calls: ["read", "open"] });
    const rename = b.disk.rename.bind(b.disk);
    b.disk.rename = (from, to) => {
      if (from.endsWith(".part")) repair();
      rename(from, to);
    };
    await b.restart();
    await cluster.until("it is back", () => fleet.fileOf("b") === "one\n");
  },
);

// --- Permissions ------------------------------------------------------------------

testVirtual(
  "a tags file keeps its mode if it cannot be examined",
  async (cluster) => {
    const [a] = await cluster.start(["a"], { tags_file: TAGS });
    await a.serf("tags", "-set", "n=0");
    a.disk.chmod(TAGS, 0o644);
    for (let nth = 1; nth <= 4; nth++) {
      let calls = 0;
      const stat = a.disk.stat;
      a.disk.stat = (path) => {
        if (path === TAGS && ++calls === nth) throw errorOf("EIO");
        return stat.call(a.disk, path);
      };
      await a.serf("tags", "-set", `n=${nth}`);
      a.disk.stat = stat;
      assert.equal((a.disk.stat(TAGS).mode ?? 0) & 0o777, 0o644);
    }
  },
);

// --- The snapshot -----------------------------------------------------------------

testVirtual(
  "one failed read of the snapshot does not stop the start",
  async (cluster) => {
    const [a] = await cluster.start(["a", "b"], { snapshot_path: SNAPSHOT });
    failReads(a, SNAPSHOT, { times: 1, calls: ["read"] });
    await a.restart({ start_join: [] });
    await cluster.spread();
    assert.match((await a.serf("members")).stdout, /^b .*alive/m);
  },
);
