/**
 * What `deno task lab record` measures: the tables of `MEASURED_PAGES`.
 *
 * A command prints Markdown tables on standard output. Tables with the same header become one, also
 * across commands. A command that exits with an error has found a violated guarantee, and changes
 * no document.
 *
 * The whole record must take less than an hour on two processors, so that it is repeated
 * for each release. Longer measurements are listed in lab/README.md.
 */

import type { Table } from "../../build/markdown.ts";
import { columns, rows, rowsWith, transpose } from "./tables.ts";

/** The pages whose tables are all measurements. */
export const MEASURED_PAGES = [
  "docs/benchmarks.md",
  "docs/internals/benchmarks.md",
  "docs/internals/simulations.md",
];
/** The pages that a record fills. */
export const PAGES = [...MEASURED_PAGES, "README.md"];

/** A measurement, which fills the slot of the same name in one of the pages. */
export interface RecordPart {
  readonly commands: readonly string[];
  /** The commands at their smallest size, for `-quick`. Absent if they have only one size. */
  readonly quick?: readonly string[];
  /** How long it usually takes on two processors. */
  readonly minutes: number;
  /** Whether it measures in real time, so that other work on the machine changes the results. */
  readonly isTimed?: boolean;
  /**
   * Whether the kernel ends its processes, together with their namespace. Their CPU time
   * then cannot be told from other work, so the record does not check that the machine was calm.
   */
  readonly hasProcessNamespace?: boolean;
  /** Selects what the page shows of the printed tables; by default all of them. */
  readonly show?: (tables: readonly Table[]) => readonly Table[];
}

/** The titles of the columns for the two programs, by the commands that benchmarks print. */
const PROGRAMS = { "dist/serf": "Ours", "serf": "HashiCorp's" };

/** The titles of the rows in the page, by the titles that `bench:cluster` prints. */
const CLUSTER_TIMES = {
  "user event: last node": "An event has reached all members",
  "query: all acks": "All members have acknowledged a query",
  "storm: each node": "In a storm, an event has reached a member",
  "storm: nodes with every event": "Members that got all events of a storm",
  "cold join (start with -join): all others know":
    "A new agent has started, and all know it",
  "leave: left for all others": "A member leaves, and all know it",
  "leave: the command returns": "`serf leave` returns",
  "killed process: failed for all others":
    "A killed agent is `failed` everywhere",
  "silent machine: out of traffic for all others":
    "A silent machine gets no more traffic",
  "silent machine: failed for all others":
    "A silent machine is `failed` everywhere",
  "restart after that: alive for all others":
    "A failed agent restarts, and all know it",
  "live agents called failed": "Healthy members declared failed",
} as const;

const CLUSTER_COSTS = {
  "start of one agent: RPC answers": "Start of an agent",
  "idle agent: resident memory": "Resident memory of an idle agent",
  "idle agent: private memory": "Private memory of an idle agent",
  "idle agent: CPU, of one core": "CPU use of an idle agent, of one core",
  "idle agent: packets sent per second": "Packets per second of an idle agent",
  "idle agent: sent per second": "Bytes per second of an idle agent",
  "user event: CPU per delivery": "CPU time per single event",
  "user event: bytes per delivery": "Bytes per single event",
  "storm: CPU per delivery": "CPU time per event in a storm",
  "storm: packets per delivery": "Packets per event in a storm",
  "storm: bytes per delivery": "Bytes per event in a storm",
} as const;

const HUNDRED_ROWS = {
  "mass start with -join: all know all": "All start at once, and all know all",
  "mass start with -join: CPU of all": "CPU time of that start",
  "mass start with -join: packets": "Packets of that start",
  "mass start with -join: connections": "Connections of that start",
  "user event: last node": "An event has reached all members",
  "query: all acks": "All members have acknowledged a query",
  "killed process: failed for all others":
    "A killed agent is `failed` everywhere",
  "live agents called failed": "Healthy members declared failed",
} as const;

const OVERHEAD_ROWS = {
  "serf event": "`serf event`",
  "start of an agent": "Start of a lone agent",
  "start of an agent: CPU time": "CPU time of that start",
  "start of a production agent": "Start of a lone production agent",
  "start of a production agent: CPU time": "CPU time of that start",
  "idle agent: resident memory": "Resident memory of a lone agent",
  "idle production agent: resident memory":
    "Resident memory of a lone production agent",
} as const;

const SERVICE_ROWS = {
  "tcp": "TCP service",
  "noPort": "No `port` tag",
  "firewall": "A firewall drops the probes",
  "proxy": "Behind a proxy that accepts every connection",
  "udp": "UDP service",
} as const;

/** The title of the first column, which depends on the size of the cluster. */
function firstTitleOf(table: Table): string {
  return table[0]?.[0] ?? "";
}

/** Selects the columns of the two programs from a table of `bench:cluster` or `bench:working`. */
function bothPrograms(medians: Table): Table {
  const title = firstTitleOf(medians);
  return columns(medians, { [title]: title, ...PROGRAMS });
}

/** Of cells with several values, such as "1 s / 2 s", keeps only the last value. */
function lastValues(table: Table): Table {
  return table.map((row) => row.map((cell) => cell.split(" / ").at(-1) ?? ""));
}

/**
 * By the name of the slot. Simulations run first, side by side, so the longest is at the top. The
 * others follow in order.
 */
export const PARTS: Readonly<Record<string, RecordPart>> = {
  silence: {
    commands: ["deno task lab sim --scenario silence --loss 20"],
    quick: ["deno task lab sim --scenario silence --nodes 5 --loss 20"],
    minutes: 22,
    show: ([times = [], troubles = []]) => [
      columns(times, {
        "nodes": "Members",
        "silent": "Silent machines",
        "loss": "Packet loss",
        "runs": "Runs",
        "out everywhere, median": "No more traffic, median",
        "worst": "Worst",
        "failed, median": "`failed`, median",
        "healthy members out": "Healthy members that lost traffic",
      }),
      columns(troubles, {
        "trouble": "Fault, with 15 members",
        "loss": "Packet loss",
        "runs": "Runs",
        "healthy members out": "Healthy members that lost traffic",
      }),
    ],
  },
  scale: {
    commands: [
      "deno task lab sim --scenario scale --seed 1 --nodes 30",
      "deno task lab sim --scenario scale --seed 1 --nodes 300-3000",
    ],
    quick: ["deno task lab sim --scenario scale --seed 1 --nodes 10-20"],
    minutes: 7,
    show: ([sizes = []]) => [
      transpose(lastValues(columns(sizes, {
        "nodes": "Members",
        "event 50 / 99 / 100 %": "An event has reached all members",
        "event in a busy cluster": "The next event has reached all members",
        "join 50 / 99 / 100 %": "A member joins, and all know it",
        "failure first / 50 / 99 / 100 %":
          "Killed agents are `failed` everywhere",
        "quiet, packets /node/s": "Packets per second of an idle member",
        "quiet, bytes in packets /node/s": "Bytes per second in these packets",
        "copy of the state, bytes": "Bytes in a copy of the state",
        "false failures": "Healthy members declared failed",
      }))),
    ],
  },
  replies: {
    commands: ["deno task lab sim --scenario replies --seed 1"],
    quick: ["deno task lab sim --scenario replies --seed 1 --nodes 20"],
    minutes: 6,
  },
  policy: {
    commands: ["deno task lab sim:traffic"],
    quick: ["deno task lab sim:traffic --runs 2"],
    minutes: 5,
    show: ([harm = []]) => [
      columns(rows(harm, SERVICE_ROWS), {
        "service": "Service",
        "dead": "Dead server",
        "wrong": "Wrong service",
        "sick": "Sick server",
        "short": "Short",
      }),
    ],
  },
  crashes: {
    commands: [
      "deno task lab sim --scenario crashes --seed 1 --nodes 100",
      "deno task lab sim --scenario crashes --seed 1 --nodes 100 --loss 20",
    ],
    quick: ["deno task lab sim --scenario crashes --seed 1 --nodes 5"],
    minutes: 1.5,
    show: ([crashes = []]) => [
      columns(rowsWith(crashes, "crash of a", "process"), {
        "nodes": "Members",
        "loss": "Packet loss",
        "evidence": "`crash_evidence`",
        "known to all, median": "`failed` everywhere, median",
        "worst": "Worst",
        "false failures": "Healthy members declared failed",
      }),
    ],
  },
  cluster: {
    commands: [
      "deno task lab bench:cluster -format=markdown " +
      "-measures=start,join,idle,events,queries,storm,kill,silence:2,leave",
    ],
    quick: [
      "deno task lab bench:cluster -format=markdown -nodes=3 -rounds=1 " +
      "-measures=start:1,join:1,idle:1,events:1,queries:1,storm:1,kill:1,silence:1,leave:1",
    ],
    minutes: 11,
    isTimed: true,
    show: ([medians = []]) => {
      const both = bothPrograms(medians);
      return [rows(both, CLUSTER_TIMES), rows(both, CLUSTER_COSTS)];
    },
  },
  hundred: {
    commands: [
      "deno task lab bench:cluster -format=markdown -nodes=100 " +
      "-measures=mass,events:15,queries:7,kill:1",
    ],
    quick: [
      "deno task lab bench:cluster -format=markdown -nodes=3 -rounds=1 " +
      "-measures=mass:1,events:1,queries:1,kill:1",
    ],
    minutes: 6,
    isTimed: true,
    show: ([medians = []]) => [rows(bothPrograms(medians), HUNDRED_ROWS)],
  },
  traffic: {
    commands: ["deno task lab operation --traffic"],
    minutes: 7,
    isTimed: true,
    hasProcessNamespace: true,
  },
  executable: {
    commands: ["deno task lab bench:executable --no-memory"],
    quick: ["deno task lab bench:executable --no-memory --quick"],
    minutes: 0.3,
    isTimed: true,
  },
  overhead: {
    commands: ["deno task lab bench:overhead"],
    quick: ["deno task lab bench:overhead --quick"],
    minutes: 0.5,
    isTimed: true,
    show: ([costs = []]) => [
      // The part `executable` has the times of the other commands.
      columns(rows(costs, OVERHEAD_ROWS), {
        "": "",
        "ours": "Ours",
        "empty program": "An empty program needs",
        "difference": "Our code adds",
      }),
    ],
  },
  working: {
    commands: ["deno task lab bench:working"],
    quick: ["deno task lab bench:working -seconds=1"],
    minutes: 5.5,
    isTimed: true,
    show: ([usage = []]) => [bothPrograms(usage)],
  },
  members: {
    commands: [
      "deno task lab bench:crowd -real-time -members=10000 -rounds=3 -jobs=idle,departures,restart",
    ],
    quick: ["deno task lab bench:crowd -members=20 -jobs=restart"],
    minutes: 3,
    isTimed: true,
    show: ([jobs = []]) => [
      columns(jobs, {
        [firstTitleOf(jobs)]: firstTitleOf(jobs),
        "pause, dist/serf": "Pause, ours",
        "pause, serf": "Pause, HashiCorp's",
        "processor, dist/serf": "CPU time, ours",
        "processor, serf": "CPU time, HashiCorp's",
        "memory, dist/serf": "Memory, ours",
        "memory, serf": "Memory, HashiCorp's",
      }),
    ],
  },
  site: {
    commands: ["deno task lab bench:site"],
    quick: ["deno task lab bench:site -servers=20 -jobs=join -repeats=1"],
    minutes: 9,
    isTimed: true,
  },
};
