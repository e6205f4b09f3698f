/** What is measured at a large site. Each job checks that its work was really done. */

import { Random } from "../../../lib/kit/random.ts";
import { pause, until, untilTrue } from "../../../test/tools/until.ts";
import { median } from "../footprint.ts";
import { RELOAD_EVERY_MS } from "./balancers.ts";
import { AGENTS, DEPLOY, type Site } from "./site.ts";

export interface JobOptions {
  /** How long the idle agent is measured, ms. */
  readonly idleMs: number;
  /** How often a short operation is repeated. */
  readonly repeats: number;
}

export interface Job {
  readonly title: string;
  /**
   * @returns the measured time, ms
   * @throws {Error} if the program has not done the work; the site is then of no further use
   */
  run(site: Site, options: JobOptions): Promise<number>;
}

/** After this time without a change, no rate limit delays the next one, ms. */
const REST_MS = RELOAD_EVERY_MS + 200;
/** So many imitated servers change. */
const CHANGING_SERVERS = 10;
const CHANGES_PER_SECOND = 10;
/** The size of the rollout with drains, if the site has so many imitated servers. */
const GROUP_SIZE = 60;

export const JOBS = {
  idle: { title: "CPU time of the idle agent, per second", run: idleCpuMs },
  join: {
    title: "A server joins, and gets a request",
    run: (site, { repeats }) => medianOf(repeats, () => joinMs(site)),
  },
  drain: {
    title: "`drain -wait` in a quiet cluster",
    run: (site, { repeats }) => medianOf(repeats, () => drainMs(site)),
  },
  busy: {
    title: "`drain -wait` while others change",
    async run(site, { repeats }) {
      await using _changes = keepChanging(site);
      return await medianOf(repeats, () => drainMs(site));
    },
  },
  group: {
    title: `\`rollout -drain\` to ${GROUP_SIZE} servers`,
    run: groupRolloutMs,
  },
  rollout: { title: "`rollout` to all servers", run: fullRolloutMs },
} as const satisfies Record<string, Job>;

async function medianOf(
  repeats: number,
  measure: () => Promise<number>,
): Promise<number> {
  const values: number[] = [];
  while (values.length < repeats) values.push(await measure());
  return median(values);
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function idleCpuMs(site: Site, { idleMs }: JobOptions): Promise<number> {
  // The agent first optimizes its code, and collects the garbage of its start.
  await pause(idleMs / 2);
  const before = site.cpuSeconds;
  const seconds = await timeMs(() => pause(idleMs)) / 1_000;
  const cpuMs = 1_000 * (site.cpuSeconds - before);
  // An agent that has lost its members or its balancer would be cheap, too.
  await site.untilInSync();
  return cpuMs / seconds;
}

async function joinMs(site: Site): Promise<number> {
  await pause(REST_MS);
  return await timeMs(async () => {
    const ip = await site.addServer();
    await until("the new server gets a request", () => site.uses(ip));
  });
}

/** Drains the real server, and ends the drain again. Only the drain is measured. */
async function drainMs(site: Site): Promise<number> {
  await pause(REST_MS);
  const ms = await timeMs(() => site.serf("web", "drain", "-wait"));
  if (await site.uses(AGENTS.web)) {
    throw new Error("The server gets requests after a confirmed drain");
  }
  await site.serf("web", "drain", "-wait", "-undo");
  if (!await site.uses(AGENTS.web)) {
    throw new Error("The server gets no requests after a confirmed undo");
  }
  return ms;
}

/**
 * Drains imitated servers, and ends their drains, until the result is disposed of. The order is
 * random: a list that repeats itself could be the same again after a reload, and seem at rest.
 */
function keepChanging({ members }: Site): AsyncDisposable {
  const names = members.names.slice(0, CHANGING_SERVERS);
  const random = new Random(1);
  const drained = new Set<string>();
  const timer = setInterval(() => {
    const name = names[Math.floor(random.fraction() * names.length)] ?? "";
    if (!drained.delete(name)) drained.add(name);
    members.setTags(name, { drain: drained.has(name) ? "yes" : "" });
  }, 1_000 / CHANGES_PER_SECOND);
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      for (const name of drained) await members.setTags(name, { drain: "" });
    },
  };
}

async function groupRolloutMs(site: Site): Promise<number> {
  const names = site.members.names.slice(0, GROUP_SIZE);
  for (const name of names) await site.members.setTags(name, { group: "a" });
  await untilTrue("the agent knows the group", async () => {
    const listed = await site.serf("web", "members", "-tag=group=a");
    return listed.trim().split("\n").length === names.length;
  });
  return await rolloutMs(site, {
    version: "v1",
    flags: ["-where=group=a", "-batch=1/3", "-drain", "-drain-wait=0s"],
    imitated: names,
    total: names.length,
  });
}

function fullRolloutMs(site: Site): Promise<number> {
  return rolloutMs(site, {
    version: "v2",
    flags: ["-where=role=web", "-batch=1/2"],
    imitated: site.members.names,
    total: site.servers,
  });
}

interface Rollout {
  /** Its payload, which no other rollout at this site has. */
  readonly version: string;
  readonly flags: readonly string[];
  /** The imitated servers that the flags select. */
  readonly imitated: readonly string[];
  /** How many servers they select, including the real one. */
  readonly total: number;
}

/** Runs a rollout at the real server. The balancer's timeline must then account for all results. */
async function rolloutMs(
  site: Site,
  { version, flags, imitated, total }: Rollout,
): Promise<number> {
  await site.untilInSync();
  await pause(REST_MS);
  const ms = await timeMs(() =>
    site.serf(
      "web",
      "rollout",
      "-settle=0s",
      "-unverified",
      ...flags,
      DEPLOY,
      version,
    )
  );
  const deployed = site.members.rollouts?.deployed.get(version) ?? [];
  if (deployed.toSorted().join() !== imitated.toSorted().join()) {
    throw new Error(
      `Handlers ran ${deployed.length} times for ${imitated.length} servers`,
    );
  }
  await untilTrue(`the timeline has ${total} successes`, async () => {
    const timeline = await site.serf("balancer", "timeline");
    const successes = successesIn(timeline, version);
    return successes === total || successes;
  }, { everyMs: 1_000 });
  return ms;
}

/** How many members have succeeded in a rollout. A line of a timeline names one, or counts several. */
function successesIn(timeline: string, version: string): number {
  const line = new RegExp(
    `  (.+) succeeded in rollout ${DEPLOY} ${version}\\b`,
    "g",
  );
  const subjects = new Set(timeline.matchAll(line).map(([, who = ""]) => who));
  return subjects.values()
    .map((who) => Number(/^(\d+) .*members?$/.exec(who)?.[1] ?? 1))
    .reduce((sum, count) => sum + count, 0);
}
