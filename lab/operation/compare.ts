/**
 * Compares two releases by their effects on a site, in virtual time.
 *
 * Each plan runs with the old release alone, and then in each mix of `MIXES`. The plans are calm,
 * because under random faults two correct releases differ by the luck of their timing.
 */

import { type History, serversAt } from "./history.ts";
import { MACHINES, SERVERS } from "./names.ts";
import { parsePlan, type Plan } from "./plan.ts";
import type { Mix } from "./site.ts";
import type { VirtualJob, VirtualRun } from "./virtual_run.ts";

/** Longer than the intervals at which agents exchange their state, and try failed members. */
const AFTERMATH_MS = 45_000;

const MIXES: Readonly<Record<string, Mix>> = {
  "new": { oldMachines: [] },
  "half upgraded": { oldMachines: ["lb", "w3", "w4", "db"] },
  "new agents, old commands": { oldMachines: [], commands: "old" },
};

/** What the guides set up, each in use: steps before a disturbance, and steps after it. */
const SETUPS = {
  "pushed file": ["0s push lb", "70s push db -canary=w1 -batch=2"],
  "rollout": ["0s rollout db -batch=2", "70s rollout mon -drain -batch=2"],
  "drain": ["0s drain w1,w3 via lb", "70s drain w2 for 10s"],
  "checks": [
    "0s checks w1 -ttl; 0s checks w2 -exec; 0s checks w3 -nightly",
    "70s sick w2,w4 for 30s",
  ],
  "events and queries": [
    "0s events db for 2s",
    "70s query lb; 70s events w3 for 2s",
  ],
  "keys": ["0s rotate lb", "70s rotate w1"],
} as const;

const DISTURBANCES = {
  "a restart": "30s restart w1,w3; 40s restart lb,mon",
  "an upgrade": `30s upgrade ${SERVERS}; 40s upgrade lb,db,mon`,
  "a reboot": "20s reboot w1,w3 for 10s; 40s reboot lb for 10s",
  "a retirement": "30s retire w1 for 20s",
} as const;

const OTHERS = {
  "a bad release": "0s badrollout db for 6s -canary=w1 -batch=2 -drain",
  "a bad file": "0s push lb; 10s badpush db for 6s -canary=w1 -batch=2",
  "a file with which the service does not start":
    "0s push lb; 10s badpush db for 0s",
  "a bad file that only causes warnings":
    `0s checks ${SERVERS} -lenient; 10s badpush db for 1s -batch=1`,
  "a rollout that stops a drained server":
    "0s drain w1; 10s badrollout db for 1s -where=name=w1",
  "events during a restart": "0s events db for 15s; 5s restart w1,mon",
  "a member that has left, and a restart during a power cut":
    "0s detach w4; 20s crash w1,w2,w3,db,mon for 60s; 30s restart lb",
} as const;

export const COMPARED_PLANS: ReadonlyMap<string, Plan> = new Map(
  [
    ...Object.entries(SETUPS).flatMap(([setup, [before, after]]) =>
      Object.entries(DISTURBANCES).map(([disturbance, steps]) =>
        [
          `${setup}, through ${disturbance}`,
          `${before}; ${steps}; ${after}`,
        ] as const
      )
    ),
    ...Object.entries(OTHERS),
  ].map(([name, text]) => [name, parsePlan(text)]),
);

/** What a user has seen of a run, by the name of each effect. It contains no times. */
export function effectsOf(history: History): Map<string, string> {
  const { commands, starts, handlerRuns, lists, outcomes, endMs } = history;
  const effects = new Map<string, string>();
  const add = (name: string, values: readonly unknown[]) =>
    effects.set(name, values.join(" ") || "none");
  for (const { at, args, code } of commands) {
    // A new key is random.
    const line = args.join(" ").replace(/ -new=\S+/, "");
    add(`exit code of "serf ${line}" at ${at}`, [code]);
  }
  for (const name of MACHINES) {
    const own = starts.filter(({ server }) => server === name);
    add(
      `starts of the service of ${name}`,
      own.map(({ cause, release, file }) =>
        `${cause}(${cause === "deploy" ? release : file})`
      ),
    );
    const runs = handlerRuns.filter(({ machine }) => machine === name);
    for (const kind of ["event", "query", "member"]) {
      const values = runs.filter(({ handler }) => handler === kind)
        .map(({ value }) => value.replace(" ", ":"));
      add(`runs of the ${kind} handler of ${name}`, values.sort());
    }
  }
  for (const { machine, config, isDrained, sees } of outcomes) {
    add(`file of ${machine}`, [config]);
    add(`${machine} is drained`, [isDrained]);
    add(`members alive at ${machine}`, sees);
  }
  for (const list of lists) {
    const servers = serversAt(list, endMs) ?? ["no answer"];
    add(`traffic by ${list.kind} at ${list.reader}`, servers);
  }
  return effects;
}

/**
 * Plays a plan with the old release, and in each mix.
 *
 * @returns one line for each effect that differs, with the mixes in which it does
 */
export async function differencesOf(
  job: Pick<VirtualJob, "plan" | "seed" | "release"> & { older: string },
  play: (job: VirtualJob) => Promise<VirtualRun>,
): Promise<string[]> {
  // Two releases may start different numbers of processes, and would then get different uptimes.
  const calm = { ...job, aftermathMs: AFTERMATH_MS, isYoung: true };
  const effectsIn = async (variant: Partial<VirtualJob>) =>
    effectsOf(
      (await play({ ...calm, ...variant })).history,
    );
  const before = await effectsIn({ release: job.older });
  const mixesByLine = new Map<string, string[]>();
  for (const [name, mix] of Object.entries(MIXES)) {
    const after = await effectsIn({ mix });
    for (const effect of new Set([...before.keys(), ...after.keys()])) {
      const [old = "none", now = "none"] = [before, after]
        .map((effects) => effects.get(effect));
      if (old === now) continue;
      mixesByLine.getOrInsert(`${effect}: ${old} -> ${now}`, []).push(name);
    }
  }
  return [...mixesByLine].map(([line, mixes]) =>
    `${line} [${mixes.join("; ")}]`
  );
}
