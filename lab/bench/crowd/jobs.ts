/** The workloads that the measured agent runs in sequence. */

import { TYPE } from "../../../lib/wire/dns/record.ts";
import { pause, until } from "../../../test/tools/until.ts";
import { HANDLED, type MeasuredAgent } from "./agent.ts";
import { askDns, get, HttpClient } from "./clients.ts";
import { ANSWERED, type MemberCommand } from "./members.ts";
import { endOfProbes } from "./probes.ts";

/** An agent among invented members. */
export interface Crowd {
  readonly agent: MeasuredAgent;
  readonly members: number;
  /** Makes the members do something. */
  order(order: MemberCommand): Promise<void>;
}

export interface Job {
  readonly title: string;
  /** Whether HashiCorp's agent has nothing like it. */
  readonly isOurs?: true;
  /** How long the agent is still busy after the job, ms. */
  readonly settleMs: number;
  /**
   * How many changes it makes, or packets it causes. If this is set, its CPU time is that of one,
   * without what an idle agent needs, and pauses are not measured.
   */
  readonly units?: (members: number) => number;
  /** If set, the agent is killed first, and the time until its first answer gets this row. */
  readonly startTitle?: string;
  run(crowd: Crowd): Promise<unknown>;
}

/** How long a request keeps the agent busy, ms. */
const SHORTLY_MS = 500;
/** The same for changes of members, which agents coalesce for up to three seconds. */
const LATER_MS = 3_500;
/** How long changes go on while clients read, ms. */
const READING_MS = 4_000;
const CHANGES = { do: "change", perSecond: 10, ms: READING_MS } as const;

const SINGLE_CHANGES = 8;
const ONE_A_SECOND = { perSecond: 1, ms: 1_000 * SINGLE_CHANGES } as const;

const times = <T>(count: number, work: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, work));

/** A question of twenty clients at the same moment. */
const asked = (title: string, ask: () => Promise<unknown>): Job => ({
  title: `${title}, 20 at once`,
  isOurs: true,
  settleMs: SHORTLY_MS,
  run: () => times(20, ask),
});

/** Clients that read something again and again, or without an end, while members change. */
const followed = (
  title: string,
  count: number,
  read: (client: HttpClient) => Promise<never>,
): Job => ({
  title: `${count} ${title}, 10 changes/s`,
  isOurs: true,
  settleMs: SHORTLY_MS,
  async run({ order }) {
    let isOver = false;
    const clients = await times(count, () => HttpClient.open());
    const ends = clients.map((client) =>
      read(client).catch((error) => {
        if (!isOver) throw error;
      })
    );
    await order(CHANGES);
    isOver = true;
    for (const client of clients) client[Symbol.dispose]();
    await Promise.all(ends);
  },
});

const streamed = (title: string, path: string): Job =>
  followed(`streams of ${title}`, 20, (client) => client.follow(path));

/** @param index finds in the headers what the next request has to name */
const polled = (
  title: string,
  count: number,
  path: string,
  index: RegExp,
): Job =>
  followed(`long polls for ${title}`, count, async (client) => {
    let known = "";
    while (true) {
      const head = await client.get(path + known);
      known = `&index=${index.exec(head)?.[1]}`;
    }
  });
const ETAG = /^ETag: W\/"(.*)"/im;
const CONSUL_INDEX = /^X-Consul-Index: (\d+)/im;

const command = (...args: readonly [string, ...string[]]): Job => ({
  title: `serf ${args.join(" ")}`,
  settleMs: SHORTLY_MS,
  run: ({ agent }) => agent.run(...args),
});

/** One of our commands whose exit code is about the members, which imitate only plain agents. */
const reporting = (...args: readonly [string, ...string[]]): Job => ({
  ...command(...args),
  isOurs: true,
  run: ({ agent }) => agent.exitCodeOf(...args),
});

const failing = (title: string, failures: MemberCommand): Job => ({
  title,
  settleMs: SHORTLY_MS,
  async run({ agent, members, order }) {
    await order(failures);
    await endOfProbes(agent, members);
    const { failed, left } = Object.fromEntries(
      (await agent.rpc.stats()).get("serf") ?? [],
    );
    if (failed === "0" || left !== "0") {
      throw new Error(`${title}: ${failed} have failed, and ${left} have left`);
    }
  },
});

const queried = (title: string, responseBytes: number): Job => ({
  title: `one reply to a query, ${title}`,
  settleMs: SHORTLY_MS,
  units: (members) => 2 * members,
  run: ({ agent, members }) =>
    agent.run(
      "query",
      `-timeout=${1_000 + 2 * members}ms`,
      ANSWERED,
      String(responseBytes),
    ),
});

export const JOBS: Readonly<Record<string, Job>> = {
  exchange: {
    title: "first exchange of state",
    settleMs: LATER_MS,
    async run({ agent, members, order }) {
      await order({ do: "exchange" });
      await until("the agent knows all members", async () => {
        const stats = await agent.rpc.stats();
        return Number(stats.get("serf")?.get("members")) > members;
      }, { everyMs: 500 });
    },
  },
  idle: {
    title: "idle for 4 s",
    settleMs: 0,
    // The consumers poll every 2 s.
    run: () => pause(4_000),
  },
  again: {
    title: "another exchange",
    settleMs: SHORTLY_MS,
    run: ({ order }) => order({ do: "exchange" }),
  },
  changes: {
    title: "10 changes/s",
    settleMs: LATER_MS,
    run: ({ order }) => order(CHANGES),
  },
  tag: {
    title: "one change of tags",
    settleMs: 2 * SHORTLY_MS,
    units: () => SINGLE_CHANGES,
    run: ({ order }) => order({ do: "change", ...ONE_A_SECOND }),
  },
  query: queried("short", 10),
  longquery: queried("900 bytes", 900),
  members: command("members"),
  filter: command("members", "-name=member-7.*"),
  json: command("members", "-format=json"),
  doctor: reporting("doctor"),
  results: reporting("query", "-results", ANSWERED, "10"),
  status: reporting("rollout", "-status", "deploy"),
  rpc: {
    title: "members by RPC, 20 at once",
    settleMs: SHORTLY_MS,
    run: ({ agent }) => times(20, () => agent.rpc.members()),
  },
  list: asked("/v1/members", () => get("/v1/members")),
  health: asked("Consul's health", () => get("/v1/health/service/web")),
  catalog: asked("Consul's services", () => get("/v1/catalog/services")),
  metrics: asked("/metrics", () => get("/metrics")),
  prometheus: asked("/v1/sd/prometheus", () => get("/v1/sd/prometheus")),
  address: asked("DNS, A", () => askDns("web.role.serf", TYPE.A, 100)),
  service: asked("DNS, SRV", () => askDns("_web._tcp.serf", TYPE.SRV, 100)),
  transfer: {
    title: "DNS, transfer of the zone",
    isOurs: true,
    settleMs: SHORTLY_MS,
    run: () => askDns("serf", TYPE.AXFR, 1_000),
  },
  watch: streamed("members", "/v1/watch/members"),
  events: streamed("events", "/v1/events"),
  polls20: polled("members", 20, "/v1/members?", ETAG),
  polls: polled("members", 200, "/v1/members?", ETAG),
  consul: polled(
    "Consul's health",
    200,
    "/v1/health/service/web?",
    CONSUL_INDEX,
  ),
  one: polled("one member", 200, "/v1/members?name=member-1[.].*", ETAG),
  handler: {
    title: "a handler for 100 events in 2 s",
    settleMs: SHORTLY_MS,
    run: ({ order }) =>
      order({ do: "event", name: HANDLED, perSecond: 50, ms: 2_000 }),
  },
  failure: {
    ...failing("one failure", { do: "failSingly", ...ONE_A_SECOND }),
    units: () => SINGLE_CHANGES,
  },
  departures: failing("a tenth of the members fails", {
    do: "fail",
    share: 0.1,
  }),
  outage: failing("30 % of the members fail", { do: "fail", share: 0.3 }),
  // Members that have failed in an earlier job count towards the share.
  collapse: failing("40 % of the members fail", { do: "fail", share: 0.4 }),
  incident: {
    title: "all members fail and return",
    settleMs: LATER_MS,
    async run({ order }) {
      await order({ do: "fail", share: 1 });
      await pause(LATER_MS);
      await order({ do: "return" });
    },
  },
  log: { ...command("events"), isOurs: true },
  timeline: { ...command("timeline"), isOurs: true },
  restart: {
    startTitle: "restart, until the first answer",
    title: "restart, and the exchange after it",
    settleMs: LATER_MS,
    run: ({ agent }) => agent.start(),
  },
};
