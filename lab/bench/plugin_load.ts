/**
 * Measures the cost of plug-ins in a large cluster with high churn.
 *
 *     deno task bench:plugins
 *
 * An agent's views and its host of plug-ins run with 1,000 made-up members, of which 50
 * change each second: first their tags, then they leave and return. Each kind writes a
 * real file. CPU time and memory are those of the process, beyond the same process
 * without a plug-in. Linux only.
 */

import { NO_OTHERS } from "../../test/tools/fake_views.ts";
import { ViewDriver } from "../../lib/views/view_driver.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { monotonicMs } from "../../lib/net/clock.ts";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { AgentPlugins } from "../../lib/parts/plugins/agent_plugins.ts";
import type { Member, MemberStatus } from "../../lib/serf/member/member.ts";
import { member as fakeMember } from "../../test/tools/fake_agent.ts";
import { pause, until } from "../../test/tools/until.ts";
import { type EntryJson, rawEntry } from "../../test/tools/plugins/harness.ts";
import { RULES } from "../../test/tools/views/cluster.ts";
import { cpuSecondsOf, memoryOf } from "./footprint.ts";
import { positionals, readArguments } from "../arguments.ts";

const MEMBERS = 1_000;
const CHANGES_PER_SECOND = 50;
const SECONDS = 20;

export type Churn = "tags" | "leaves";

export interface Load {
  readonly members: number;
  readonly changesPerSecond: number;
  readonly seconds: number;
  readonly unrest: Churn;
}

export interface Cost {
  readonly changes: number;
  /** Lists that the view has published. */
  readonly lists: number;
  readonly renders: number;
  readonly cpuSeconds: number;
  readonly privateMb: number;
}

/** @param entry absent to measure the process without a plug-in */
export async function measure(
  load: Load,
  entry: EntryJson | undefined,
): Promise<Cost> {
  const members = Array.from({ length: load.members }, (_, i) => member(i, 0));
  const indexes = new Map(members.map(({ name }, i) => [name, i]));
  const metrics = new Metrics();
  const views = new ViewDriver({
    probe: () => Promise.resolve({ service: "accepted" }),
    rules: RULES,
    startedMs: monotonicMs(),
    metrics,
    engine: {
      isPruned: () => false,
      members: () => [...members],
      departureOf: () => undefined,
      member: (name) => members[indexes.get(name) ?? -1],
      metMember: (name) => members[indexes.get(name) ?? -1],
      statusMs: () => 0,
    },
    log: () => {},
  });
  const host = new AgentPlugins({
    views,
    cluster: NO_OTHERS,
    metrics,
    log: () => {},
  });
  const checked = await checkEntries(
    entry === undefined ? [] : [rawEntry(entry)],
  );
  let renders = 0;
  await host.replace(checked.map(({ kind, ...rest }) => ({
    ...rest,
    kind: {
      ...kind,
      open(options, tools) {
        const plugin = kind.open(options, tools);
        if (plugin.mode === "pushedFile") return plugin;
        const { render } = plugin;
        plugin.render = (...given) => {
          renders++;
          return render.apply(plugin, given);
        };
        return plugin;
      },
    },
  })));
  const isInStep = () => host.report().every((each) => each.in_step);
  await until("the first list", isInStep);
  const view = await views.open({});
  let lists = 0;
  view.subscribe(() => lists++);
  renders = 0;

  const startSeconds = cpuSecondsOf(Deno.pid);
  const startMs = monotonicMs();
  let changes = 0;
  for (let seconds = 0; seconds < load.seconds;) {
    seconds = Math.min((monotonicMs() - startMs) / 1_000, load.seconds);
    const changed = new Set<string>();
    for (; changes < seconds * load.changesPerSecond; changes++) {
      const i = changes % load.members;
      changed.add(members[i]?.name ?? "");
      const hasLeft = members[i]?.status === "left";
      members[i] = load.unrest === "tags"
        ? member(i, changes + 1)
        : member(i, 0, hasLeft ? "alive" : "left");
    }
    views.membersChanged(changed);
    await pause(20);
  }
  const cost = {
    changes,
    lists,
    renders,
    cpuSeconds: cpuSecondsOf(Deno.pid) - startSeconds,
    privateMb: memoryOf(Deno.pid).privateMb,
  };
  await until("the last list", isInStep);
  await host.replace([]);
  views.close();
  return cost;
}

function member(
  i: number,
  version: number,
  status: MemberStatus = "alive",
): Member {
  return fakeMember(`web-${i}`, {
    ip: `10.0.${i >> 8}.${i & 255}`,
    status,
    tags: { role: "web", port: "8080", v: `${version}` },
  });
}

if (import.meta.main) {
  readArguments(
    "Usage: deno task bench:plugins",
    (args) => positionals(args, 0),
  );
  const folder = Deno.makeTempDirSync();
  Deno.writeTextFileSync(
    `${folder}/in`,
    "{% for s in servers %}{{ s.name }} {{ s.addr }}:{{ s.port }} {{ s.tags.v }}\n{% endfor %}",
  );
  const entries: (EntryJson | undefined)[] = [
    undefined,
    { use: "servers-file", file: `${folder}/json` },
    { use: "hosts", file: `${folder}/hosts` },
    { use: "template", template: `${folder}/in`, file: `${folder}/out` },
  ];
  console.info(
    `${MEMBERS} members, ${CHANGES_PER_SECOND} changes a second for ${SECONDS} s`,
  );
  for (const unrest of ["tags", "leaves"] as const) {
    for (const entry of entries) {
      const cost = await measure({
        members: MEMBERS,
        changesPerSecond: CHANGES_PER_SECOND,
        seconds: SECONDS,
        unrest,
      }, entry);
      console.info([
        `${unrest}: ${entry?.use ?? "no plug-in"}`.padEnd(22),
        `${cost.changes} changes`,
        `${cost.lists} lists`,
        `${cost.renders} renders`,
        `${(100 * cost.cpuSeconds / SECONDS).toFixed(1)} % of a processor`,
        `${cost.privateMb.toFixed(0)} MB`,
      ].join("  "));
    }
  }
  Deno.removeSync(folder, { recursive: true });
}
