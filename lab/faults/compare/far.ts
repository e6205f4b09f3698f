/**
 * Real agents on links with delay:
 * `deno task lab faults:compare --far [--only WORD] [--seconds N]`.
 *
 * Six of our agents and six of HashiCorp's run at the same time. In each cluster, one member is
 * behind the link. Three of our agents keep a list of servers, the far one among them. The
 * comparison fails if
 *
 * - a member loses its traffic with ours, while HashiCorp's agents suspect no member,
 * - our idle cluster sends more than 1.5 times as many bytes over the link, or
 * - a silent machine gets traffic for more than 0.35 of the time that HashiCorp's agents take to
 *   call it failed. `--only silent` plays only that.
 *
 * This file is also the program that runs in the sandbox of a cluster.
 */

import { tableText } from "../../../build/markdown.ts";
import { Delay, type DelayTimes } from "../../../test/tools/network/delay.ts";
import { commandIn } from "../../../test/tools/serf.ts";
import { runInSandbox, serveJob } from "../../../test/tools/network/sandbox.ts";
import { comesTrue, pause } from "../../../test/tools/until.ts";
import { type Machine } from "./machine.ts";
import { type Programs, Site } from "./site.ts";

const BYTES_RATIO_MAX = 1.5;
const SILENCE_RATIO_MAX = 0.35;
const SILENCES = 11;
/** No cluster takes this long, beyond the time for which it is watched, unless it hangs. */
const SETUP_MS_MAX = 600_000;

function steady(delayMs: number): DelayTimes {
  return { delayMs, jitterMs: delayMs / 20 };
}

/** 40 ms, but longer for 3 s in every 10. */
function spikes(spikeMs: number): DelayTimes {
  return {
    get delayMs() {
      return performance.now() % 10_000 < 3_000 ? spikeMs : 40;
    },
    jitterMs: 2,
  };
}

/** The round trips of the link. All of the delay is in one direction. */
const LINKS: Readonly<Record<string, DelayTimes>> = {
  "2 ms": steady(2),
  "150 ms": steady(150),
  "450 ms": steady(450),
  "600 ms": steady(600),
  "800 ms": steady(800),
  "mobile, 200 to 800 ms": { delayMs: 500, jitterMs: 300 },
  "spikes of 800 ms": spikes(800),
  "spikes of 1.5 s": spikes(1_500),
};
const PROFILES = ["lan", "wan"] as const;

interface Job {
  /** A key of `LINKS`; without one, machines go silent instead. */
  readonly link: string | undefined;
  readonly profile: typeof PROFILES[number];
  readonly seconds: number;
  readonly programs: Programs;
  readonly folder: string;
}

interface Outcome {
  readonly suspicions: number;
  /** How often an agent took a member out of traffic or called it failed. */
  readonly removals: number;
  /** On the link, in both directions, with all headers. */
  readonly bytesPerSecond: number;
  /** For each silent machine, the time until it was out of traffic or failed everywhere, ms. */
  readonly silencesMs: readonly number[];
}

export interface FarOptions {
  readonly only: string;
  readonly seconds: number;
  readonly atOnce: number;
  readonly folder: string;
}

/** Runs one row with our program and with HashiCorp's. */
function playBoth(
  row: Pick<Job, "link" | "profile">,
  { seconds, folder }: FarOptions,
): Promise<Outcome[]> {
  const hashicorp = commandIn(Deno.env.get("SERF_ORACLE") ?? "serf");
  const ours = commandIn(Deno.env.get("SERF_UNDER_TEST"));
  return Promise.all([true, false].map(async (isOurs) => {
    const name = `${row.link ?? "silent"} ${row.profile} ${
      isOurs ? "ours" : "hashicorp"
    }`;
    const job: Job = {
      ...row,
      seconds,
      programs: { tested: isOurs ? ours : hashicorp, hashicorp, isOurs },
      folder: `${folder}/${name.replace(/\W+/g, "-")}`,
    };
    Deno.mkdirSync(job.folder, { recursive: true });
    const outcome = await runInSandbox<Outcome>(import.meta.url, job, "piped");
    if (outcome.kind === "failed") {
      throw new Error(`${name}: ${outcome.errors}`);
    }
    return outcome.result;
  }));
}

/**
 * Prints the tables.
 *
 * @returns whether our agents kept within all limits
 * @throws {RangeError} if `only` is in no row's name
 */
export async function compareFar(options: FarOptions): Promise<boolean> {
  const { only, seconds, atOnce } = options;
  if (!(seconds > 0)) throw new RangeError("--seconds takes a positive number");
  const rows = Object.keys(LINKS)
    .flatMap((link) => PROFILES.map((profile) => ({ link, profile })))
    .filter(({ link, profile }) => `${link}/${profile}`.includes(only));
  const hasSilence = "silent".includes(only);
  if (rows.length === 0 && !hasSilence) {
    throw new RangeError(`No row has '${only}' in its name`);
  }
  const lines: string[][] = [];
  let isRight = true;
  const judged = (text: string, isWithin: boolean) => {
    isRight &&= isWithin;
    return isWithin ? text : `**${text}**`;
  };
  const waiting = rows.entries();
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (const [i, row] of waiting) {
      const [ours, theirs] = await playBoth(row, options) as [Outcome, Outcome];
      const ratio = ours.bytesPerSecond / theirs.bytesPerSecond;
      lines[i] = [
        row.link,
        row.profile,
        `${ours.suspicions} : ${theirs.suspicions}`,
        judged(
          `${ours.removals} : ${theirs.removals}`,
          ours.removals === 0 || theirs.suspicions > 0,
        ),
        `${Math.round(ours.bytesPerSecond)} : ${
          Math.round(theirs.bytesPerSecond)
        }`,
        judged(ratio.toFixed(2), ratio <= BYTES_RATIO_MAX),
      ];
      console.error(lines[i].join(" | "));
    }
  }));
  if (rows.length > 0) {
    const head = [
      "Round trip (ours : HashiCorp's)",
      "Profile",
      "Suspicions",
      "Out of traffic or failed",
      "Bytes/s",
      "Ratio",
    ];
    console.log(tableText([head, ...lines]));
  }
  if (hasSilence) {
    const both = await playBoth({ link: undefined, profile: "lan" }, options);
    const [ours, theirs] = both.map(({ silencesMs }) =>
      silencesMs.toSorted((a, b) => a - b)
    ) as [number[], number[]];
    const medianOf = (sorted: number[]) => sorted[sorted.length >> 1] as number;
    const textOf = (sorted: number[]) =>
      `${(medianOf(sorted) / 1_000).toFixed(2)} (${
        ((sorted.at(-1) as number) / 1_000).toFixed(2)
      })`;
    const ratio = medianOf(ours) / medianOf(theirs);
    console.log(tableText([
      [
        "Silent machine, median (worst), s",
        "Ours: out of traffic",
        "HashiCorp's: failed",
        "Ratio",
      ],
      [
        `${SILENCES} times`,
        textOf(ours),
        textOf(theirs),
        judged(ratio.toFixed(2), ratio <= SILENCE_RATIO_MAX),
      ],
    ]));
  }
  return isRight;
}

// --- In the sandbox ---------------------------------------------------------

const REMOVED = /(?:EventMemberFailed: (\w+)|(\w+) is unreachable)/;

async function play(
  { link, profile, seconds, programs, folder }: Job,
): Promise<Outcome> {
  Deno.chdir(folder);
  const site = new Site(programs);
  const all = await site.machines("a1", "a2", "a3", "a4", "a5", "a6");
  const [a1, a2, a3, , , far] = all;
  const readers = [a1, a2, far];
  for (const { name, settings } of programs.isOurs ? readers : []) {
    settings["plugins"] = [{
      use: "servers-file",
      format: "lines",
      file: `${folder}/${name}.servers`,
    }];
  }
  const times = link === undefined ? undefined : LINKS[link];
  using _delay = times &&
    new Delay(site.network.linkOf(far.name), times);
  await site.start(
    all,
    () => [
      `-profile=${profile}`,
      `-encrypt=${"A".repeat(43)}=`,
      "-tag=role=web",
      "-tag=port=80",
    ],
  );
  // Until the gossip about the joins has ended, and most round trips are measured.
  await pause(profile === "lan" ? 15_000 : 30_000);

  const seen = all.map(({ lines }) => lines.length);
  const bytesBefore = await bytesAt(far);
  const startMs = performance.now();
  const silencesMs: number[] = [];
  if (link !== undefined) await pause(1_000 * seconds);
  else {
    while (silencesMs.length < SILENCES) {
      silencesMs.push(await timeSilence(site, a3, readers));
    }
  }
  const bytes = await bytesAt(far) - bytesBefore;
  const lines = all.flatMap(({ lines }, i) => lines.slice(seen[i]));
  return {
    suspicions:
      lines.filter((line) => /Suspect \w+ has failed/.test(line)).length,
    removals: lines.filter((line) => REMOVED.test(line)).length,
    bytesPerSecond: 1_000 * bytes / (performance.now() - startMs),
    silencesMs,
  };
}

async function bytesAt({ namespace }: Machine): Promise<number> {
  const { stdout } = await namespace.run(
    "ip -json -statistics link show eth0".split(" "),
  );
  const [{ stats64: { rx, tx } }] = JSON.parse(stdout);
  return rx.bytes + tx.bytes;
}

/** Cuts a machine off, and returns the time until all observers have removed its member, ms. */
async function timeSilence(
  site: Site,
  victim: Machine,
  observers: readonly Machine[],
): Promise<number> {
  const seen = observers.map(({ lines }) => lines.length);
  const isRemoved = () =>
    observers.every(({ lines }, i) =>
      lines.slice(seen[i]).some((line) =>
        REMOVED.exec(line)?.includes(victim.node)
      )
    );
  site.cut(victim);
  const startMs = performance.now();
  await comesTrue(isRemoved, { withinMs: 60_000, everyMs: 10 });
  const tookMs = performance.now() - startMs;
  site.heal();
  await site.agree();
  // The health scores recover, and the next cut meets another moment of the probes.
  await pause(10_000 + 2_000 * Math.random());
  return tookMs;
}

if (import.meta.main) {
  await serveJob((job: Job) => {
    const limitMs = SETUP_MS_MAX + 1_000 * job.seconds;
    setTimeout(() => {
      throw new Error(`The cluster has not ended after ${limitMs} ms`);
    }, limitMs);
    return play(job);
  });
}
