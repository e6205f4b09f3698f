/**
 * What `deno task record` measures, in the order in which it does: the tables of
 * docs/benchmarks.md.
 *
 * A command prints Markdown tables on standard output. Tables with the same header, also of
 * several commands, become one. A command that ends with an error has broken a promise, and
 * changes no page.
 */

import { formatValue } from "../bench/cluster/report.ts";
import type { Chart } from "./chart.ts";
import type { Table } from "../../build/markdown.ts";
import {
  columns,
  groupsOf,
  lasts,
  rowsWith,
  sorted,
  turned,
} from "./tables.ts";

/** One place in a page. */
export interface Part {
  readonly commands: readonly string[];
  /** The same in seconds, to see that it works; absent if that is impossible. */
  readonly quick?: readonly string[];
  /** How long it usually takes on two processors. */
  readonly minutes: number;
  /** Measures the executable in real time, so other work on the machine changes the results. */
  readonly isTimed?: boolean;
  /** A flag of the command for a file with what is done, from which it continues. */
  readonly journal?: string;
  /** The tables in the output, if it has none in Markdown. */
  readonly read?: (output: string) => Table[];
  /** What the page shows of the tables. */
  readonly show?: (tables: readonly Table[]) => readonly Table[];
  /** A picture of all tables. */
  readonly chart?: (tables: readonly Table[]) => PageChart;
}

/** A picture, and its place as the page calls it. */
export interface PageChart extends Chart {
  readonly path: string;
}

/** `deno bench --json`, as far as it is used here. */
interface BenchReport {
  readonly benches: readonly {
    readonly name: string;
    readonly results: readonly { readonly ok?: { readonly avg: number } }[];
  }[];
}

/** Of all benchmarks of single parts, those that the page shows. */
const UNITS = /code: ping$|: gossip, AES|^push\/pull: (?:en|de)code$/;

/** Rows of two programs in turn become one, with "ours; theirs" in each cell. */
function besideEachOther([header = [], ...rows]: Table): Table {
  return [
    header,
    ...groupsOf(rows, 2).map(([ours = [], theirs = []]) =>
      ours.map((cell, i) => i === 0 ? cell : `${cell}; ${theirs[i]}`)
    ),
  ];
}

/** Clusters of 15 and of 30 agents with the same measures, without the ratios. */
function twoSizes([, ...small]: Table, [, ...large]: Table): Table {
  const programs = ["dist/serf", "serf"];
  const titles = ["15 agents", "30 agents", "mixed"].flatMap((cluster) =>
    programs.map((program) => `${program}, ${cluster}`)
  );
  return [
    ["Medians", ...titles],
    ...small.map(([measure = "", ours = "", theirs = "", , ...mixed], i) => [
      ...[measure, ours, theirs, ...large[i]?.slice(1, 3) ?? ["", ""]],
      ...mixed,
    ]),
  ];
}

/** Each rate has the processor time of one request in the next row. */
function controlPort([, ...rows]: Table): Table {
  return [
    ["", "ours", "HashiCorp's", "processor time, ours", "HashiCorp's"],
    ...groupsOf(rows, 2).map((group) => [
      group[0]?.[0] ?? "",
      ...group.flatMap((row) => row.slice(1, 3)),
    ]),
  ];
}

/** A row for each log, and a column for each of the four jobs. */
function jobsOfLogs([, ...rows]: Table): Table {
  const [jobs = [], ...others] = groupsOf(rows, 4);
  const partOf = (title = "", part: number) => title.split(": ")[part] ?? "";
  return [
    ["Log", ...jobs.map(([title]) => partOf(title, 1))],
    ...[jobs, ...others].map((group) => [
      partOf(group[0]?.[0], 0),
      ...group.map(([, longest, all]) => `${longest}; ${all}`),
    ]),
  ];
}

/** By the name of the place. */
export const PARTS: Readonly<Record<string, Part>> = {
  // --- Promises: simulated, except where noted ---
  // First, because it takes longest and the others can run beside it.
  soak: {
    commands: ["deno task soak"],
    quick: ["deno task soak --agents=4 --minutes=0.2"],
    minutes: 122,
    show: (tables) => tables.slice(1),
    chart: ([curve = []]) => ({
      path: "soak.svg",
      title: "Means over the agents that run all the time",
      table: curve,
    }),
  },
  campaign: {
    // 30,000 hours of simulated nodes.
    commands: ["deno task campaign --runs 3200"],
    quick: ["deno task campaign --runs 4"],
    minutes: 90,
    journal: "--journal",
    // Not how often each fault happened.
    show: (tables) => tables.slice(0, 2),
  },
  news: {
    commands: [
      "deno task sim --story times --seed 1",
      "deno task sim --story times --seed 1 --nodes 1000 --loss 0",
    ],
    quick: ["deno task sim --story times --seed 1 --nodes 5 --loss 0"],
    minutes: 30,
    show: ([times = []]) => [
      columns(times, {
        "nodes": "Nodes",
        "loss": "Loss",
        "timing": "Timing",
        "event, last member: median / worst": "Event",
        "query, last ack": "Query, last ack",
        "join, known to all": "Join",
        "leave, known to all": "Leave",
        "packets, bytes per node and second: quiet": "Quiet traffic",
        "... with events": "With 3 events/s",
      }),
    ],
  },
  crashes: {
    commands: [
      "deno task sim --story crashes --seed 1 --nodes 100",
      "deno task sim --story crashes --seed 1 --nodes 100 --loss 20",
      "deno task sim --story crashes --seed 1 --nodes 500",
    ],
    quick: ["deno task sim --story crashes --seed 1 --nodes 5"],
    minutes: 5,
    // Without the evidence, both take as long as the crash of a machine.
    show: ([crashes = []]) => [
      columns(rowsWith(crashes, "evidence", "on"), {
        "nodes": "Nodes",
        "loss": "Loss",
        "crash of a": "Crash of a",
        "known to all, median": "Known to all: median",
        "90 %": "90 %",
        "worst": "Worst",
        "not found": "Not found",
        "false failures": "Live members called failed",
      }),
    ],
  },
  silence: {
    commands: ["deno task sim --story silence"],
    quick: ["deno task sim --story silence --nodes 5 --loss 0"],
    minutes: 10,
  },
  storm: {
    commands: ["deno task sim --story storm --seed 1"],
    quick: ["deno task sim --story storm --seed 1 --nodes 5"],
    minutes: 10,
  },
  lifeguard: {
    commands: ["deno task sim --story lifeguard --seed 1 --slow 1,4,16"],
    quick: ["deno task sim --story lifeguard --seed 1 --slow 1 --nodes 10"],
    minutes: 20,
    show: ([, table = []]) => [
      [["Slow members", ...table[0]?.slice(1) ?? []], ...table.slice(1)],
    ],
  },
  views: {
    commands: ["deno task sim --story views --seeds 60 --nodes 4-12"],
    quick: ["deno task sim --story views --seeds 1 --nodes 4"],
    minutes: 5,
    show: ([lists = []]) => [
      turned(columns(lists, {
        "": "Lists",
        "lists published": "published",
        "lost over half of their members": "lost over half of their members",
        "showed failures while cut off":
          "showed failures while their agent was cut off",
        "shown too early": "were shown before the agent knew the cluster",
        "holds: shrink": "held back: most members failed",
        "alone": "... the agent was cut off",
        "cold": "... the agent did not know the cluster yet",
        "ended by time": "... for as long as allowed",
        "longest": "... longest",
      })),
    ],
  },
  why: {
    commands: ["deno task sim --story why --seeds 5"],
    quick: ["deno task sim --story why --seeds 1"],
    minutes: 5,
  },
  crowd: {
    commands: [
      "deno task sim --story crowd --seed 1 --nodes 1000",
      "deno task sim --story crowd --seed 1 --nodes 2000",
    ],
    quick: ["deno task sim --story crowd --seed 1 --nodes 20"],
    minutes: 10,
    show: ([crowds = []]) => [
      turned(columns(crowds, {
        "members": "Members",
        "join them, 20 a second": "Newcomers, 20 a second",
        "join known to all, median / 99 % / worst":
          "Join known to all: median / 99 % / worst",
        "event, last member": "Event known to all",
        "complete after the last start": "All know all after the last start",
        "busiest node, packets / bytes in a second":
          "Busiest node: packets / bytes in a second",
      })),
    ],
  },
  scale: {
    commands: [
      "deno task sim --story scale --seed 1",
      "deno task sim --story scale --seed 1 --nodes 300-3000",
      "env DENO_V8_FLAGS=--max-old-space-size=8000 " +
      "deno task sim --story scale --seed 1 --nodes 10000",
    ],
    quick: ["deno task sim --story scale --seed 1 --nodes 10-20"],
    minutes: 20,
    show: ([sizes = []]) => [
      turned(columns(sorted(sizes), {
        "nodes": "Nodes",
        "join 50 / 99 / 100 %": "Join known to 50 / 99 / 100 %",
        "event 50 / 99 / 100 %": "Event known to 50 / 99 / 100 %",
        "false failures": "Live nodes called failed",
        "real time / most memory so far": "The simulation took",
      })),
    ],
    chart: ([sizes = []]) => ({
      path: "growth.svg",
      title: "A quiet cluster and three pieces of news, by number of nodes",
      isLogarithmic: true,
      table: lasts(columns(sorted(sizes), {
        "nodes": "nodes",
        "join 50 / 99 / 100 %": "a join is known to all",
        "event 50 / 99 / 100 %": "an event",
        "failure first / 50 / 99 / 100 %": "a crash",
        "quiet, packets /node/s": "packets per node and second",
        "quiet, bytes in packets /node/s": "their bytes",
        "copy of the state, bytes": "a copy of the state, bytes",
      })),
    }),
  },
  fuzz: {
    commands: ["deno task fuzz 6 25000"],
    quick: ["deno task fuzz 6 10"],
    minutes: 30,
  },
  work: {
    commands: ["deno task fuzz:work 1 200"],
    quick: ["deno task fuzz:work 1 1 multicast"],
    minutes: 20,
  },
  situations: {
    commands: ["deno task faults:compare"],
    quick: ["deno task faults:compare --only pause"],
    minutes: 10,
    isTimed: true,
  },
  faults: {
    commands: ["deno task faults:compare --links"],
    quick: ["deno task faults:compare --links --seconds 2 --only none"],
    minutes: 15,
    isTimed: true,
    show: ([lost = [], failed = [], healed = []]) => [
      lost.map(([fault = "", ...cells], i) =>
        i === 0 ? ["Fault", ...cells] : [
          fault,
          ...cells.map((cell, column) =>
            [cell, failed[i]?.[column + 1], healed[i]?.[column + 1]].join("; ")
              .replaceAll(/ of \d+/g, "")
          ),
        ]
      ),
    ],
  },
  floods: {
    commands: ["deno task floods --seconds 20"],
    quick: ["deno task floods --seconds 1 --only accusations"],
    minutes: 15,
    isTimed: true,
    // Ours, then HashiCorp's.
    show: ([floods = []]) => [
      besideEachOther(columns(floods, {
        "flood": "Flood",
        "failed": "Called failed",
        "probes in time": "Probes in time",
        "joins": "Joins",
        "slowest join": "Slowest join",
        "memory": "More memory",
        "CPU": "Processor",
        "bytes out/in": "Bytes out per byte in",
        "log": "Log",
      })),
    ],
  },

  // --- Costs, beside HashiCorp's agents ---
  cluster: {
    commands: [
      "deno task bench:cluster -mix=8+7 -format=markdown",
      "deno task bench:cluster -nodes=30 -format=markdown",
    ],
    quick: [
      "deno task bench:cluster -nodes=3 -rounds=1 -measures=idle:1,events:2 -format=markdown",
    ],
    minutes: 35,
    isTimed: true,
    show: ([small = [], large = []]) => [twoSizes(small, large)],
  },
  executable: {
    commands: ["deno run -A lab/bench/executable.ts"],
    quick: ["deno run -A lab/bench/executable.ts"],
    minutes: 3,
    isTimed: true,
  },
  kinds: {
    commands: ["deno run -A lab/bench/kinds.ts"],
    quick: ["deno run -A lab/bench/kinds.ts 1"],
    minutes: 4,
    isTimed: true,
  },
  budget: {
    commands: ["deno task bench:budget"],
    minutes: 9,
    isTimed: true,
    // Without the budgets, and without what `cluster` measures, too.
    show: ([start = [], rest = [], , port = []]) => [
      columns(start, {
        "Beside an empty program": "",
        "ours": "ours",
        "reference": "empty program",
      }),
      columns(rest, {
        "Beside itself": "",
        "reference": "before",
        "ours": "after",
      }),
      controlPort(port),
    ],
  },
  start: {
    commands: ["deno run -A lab/bench/start.ts"],
    quick: ["deno run -A lab/bench/start.ts 1"],
    minutes: 2,
    isTimed: true,
  },
  members: {
    commands: ["deno task bench:crowd -members=10000 -rounds=3"],
    quick: ["deno task bench:crowd -members=20 -jobs=restart"],
    minutes: 6,
    isTimed: true,
  },
  readers: {
    commands: ["deno run -A lab/bench/http_readers.ts 60"],
    quick: ["deno run -A lab/bench/http_readers.ts 1"],
    minutes: 2,
    isTimed: true,
    // Not the memory every ten seconds.
    show: (tables) => tables.slice(1),
  },
  log: {
    commands: ["deno run -A lab/bench/event_log.ts"],
    quick: ["deno run -A lab/bench/event_log.ts 10"],
    minutes: 2,
    isTimed: true,
    show: ([jobs = []]) => [jobsOfLogs(jobs)],
  },
  units: {
    commands: ["deno bench --json -A lab/bench/wire_bench.ts"],
    quick: ["deno bench --json -A lab/bench/wire_bench.ts"],
    minutes: 1,
    isTimed: true,
    read: (output) => {
      const { benches }: BenchReport = JSON.parse(output);
      return [[
        ["Part", "Mean"],
        ...benches.filter(({ name }) => UNITS.test(name))
          .map(({ name, results }) => [
            name,
            formatValue((results[0]?.ok?.avg ?? NaN) / 1_000, "µs"),
          ]),
      ]];
    },
  },
  growth: {
    commands: ["deno task sim --nodes 1000 --seed 1"],
    quick: ["deno task sim --nodes 130 --seed 1"],
    minutes: 3,
    show: ([chapters = []]) => [
      columns(chapters, {
        "chapter": "Chapter",
        "virtual time": "Took",
        "packets per node and second": "Packets per node and second",
        "bytes": "Bytes",
        "live nodes called dead": "Live nodes called failed",
      }),
    ],
  },
  queries: {
    commands: ["deno task sim --story queries --seed 1"],
    quick: ["deno task sim --story queries --seed 1 --nodes 10"],
    minutes: 3,
    show: (tables) => tables.slice(1, 2),
  },
};
