/**
 * The twin test: an agent that restarts must know what a twin knows that kept running.
 *
 *     random steps ─▶ the subject stops ─▶ it starts ─▶ perhaps again ─▶ steps ─▶ all timeouts pass
 *                                          └───────────── the two are compared ──────────────────┘
 *
 * | Kind of outage | While the subject is down            | A difference may last for |
 * | -------------- | ------------------------------------ | ------------------------- |
 * | `quiet`        | nothing happens                      | `SETTLE_MS`               |
 * | `eventful`     | one or two steps happen              | that, plus the outage     |
 * | `long`         | the same, and then all timeouts pass | `SETTLE_MS`               |
 *
 * The subject cannot know when something happened while it was down, so after an eventful outage
 * its timeouts may end later. A twin cannot judge a restart of everything; `situations_test.ts` does.
 */

import { Random } from "../../lib/kit/random.ts";
import type { Consumer, Knowledge } from "./observer.ts";
import { DAY_MS, RestartSite, SERVERS } from "./site.ts";

const SAMPLE_MS = 5_000;
const SETTLE_MS = 15_000;
/** A peer gossips a missed prune again after each state exchange, which may miss the subject too. */
const PRUNE_DELAY_MS = 120_000;
/** A monitor waits this long before it reports a member that it has not seen fail. */
const MONITOR_DELAY_MS = 60_000;
const OUTAGES = ["quiet", "quiet", "eventful", "eventful", "long"] as const;
type Outage = typeof OUTAGES[number];
/** Stands for a member that a consumer is not told about. */
const NOTHING = "nothing";

export interface Difference {
  readonly consumer: Consumer;
  readonly member: string;
  readonly twin: string;
  readonly subject: string;
  /** Why it is accepted; `undefined` if it is a bug. */
  readonly excuse: string | undefined;
}

export interface TwinReport {
  /** One line for each step, with its time. */
  readonly steps: readonly string[];
  readonly differences: readonly Difference[];
}

interface Step {
  /** Whether it needs a server that is running, or one that is not. */
  readonly needsUp: boolean;
  perform(site: RestartSite, name: string): void | Promise<void>;
}

const STEPS = {
  crashes: { needsUp: true, perform: (site, name) => site.crash(name) },
  leaves: { needsUp: true, perform: (site, name) => site.leave(name) },
  "turns critical": {
    needsUp: true,
    perform: (site, name) => site.setTag(name, "check", "critical:http"),
  },
  "is drained": {
    needsUp: true,
    perform: (site, name) => site.setTag(name, "drain", "yes"),
  },
  starts: { needsUp: false, perform: (site, name) => site.start(name) },
  "is forced to leave": {
    needsUp: false,
    perform: (site, name) => site.forceLeave(name),
  },
  "is pruned": {
    needsUp: false,
    perform: (site, name) => site.forceLeave(name, { prune: true }),
  },
  "is released": {
    needsUp: false,
    perform: (site) => site.observers.forEach((each) => each.releasePool()),
  },
} as const satisfies Readonly<Record<string, Step>>;
type StepName = keyof typeof STEPS;

/** Most servers run, so the steps for those that do not are seldom possible. */
const DRAWN: readonly StepName[] = [
  ...Object.keys(STEPS) as StepName[],
  ...["crashes", "crashes", "leaves", "starts", "starts"] as const,
];

export async function playTwins(seed: number): Promise<TwinReport> {
  await using site = await RestartSite.formed({ seed });
  return await new TwinRun(site, seed).play();
}

class TwinRun {
  readonly #site: RestartSite;
  readonly #random: Random;
  readonly #outage: Outage;
  readonly #steps: string[] = [];
  /** The servers that were running when the subject stopped. */
  #upAtStop: readonly string[] = [];
  readonly #lastSteps = new Map<string, LastStep>();
  readonly #differences = new Map<string, Difference>();
  /** When each of the present differences began. */
  #sinceMs = new Map<string, number>();
  /** How long a difference may last; `Infinity` before the restart. */
  #toleranceMs = Infinity;

  constructor(site: RestartSite, seed: number) {
    this.#site = site;
    this.#random = new Random(seed);
    this.#outage = OUTAGES[seed % OUTAGES.length] ?? "quiet";
  }

  async play(): Promise<TwinReport> {
    const [site, random, outage] = [this.#site, this.#random, this.#outage];
    const stop = this.#pick(["crash", "leave"] as const);
    await this.#takeSteps(random.below(5), [15_000, 40_000, 150_000]);

    const stoppedMs = site.cluster.nowMs;
    this.#note(`the subject stops (${stop})`);
    await site[stop]("subject");
    this.#upAtStop = SERVERS.filter((name) => site.node(name).isUp);
    if (outage !== "quiet") await this.#takeSteps(1 + random.below(2));
    await this.#wait(outage === "long" ? DAY_MS + 60_000 : 5_000);
    this.#note("the subject starts");
    await site.start("subject");
    const lagMs = outage === "eventful" ? site.cluster.nowMs - stoppedMs : 0;
    this.#toleranceMs = SETTLE_MS + lagMs;
    await this.#wait(this.#pick([20_000, 200_000]));

    // A second restart shows timeouts that begin again with each process.
    if (random.chance(0.5)) {
      this.#note("the subject restarts");
      await site[stop]("subject");
      await site.start("subject");
      await this.#wait(20_000);
    }
    await this.#takeSteps(random.below(3));
    await this.#wait(DAY_MS + 2 * this.#toleranceMs);
    return { steps: this.#steps, differences: [...this.#differences.values()] };
  }

  async #takeSteps(
    count: number,
    pausesMs: readonly number[] = [15_000, 40_000],
  ): Promise<void> {
    const site = this.#site;
    for (let taken = 0; taken < count;) {
      const [step, name] = [this.#pick(DRAWN), this.#pick(SERVERS)];
      const { isUp, life } = site.node(name);
      const isMissed = !site.observers.has("subject");
      const isPossible = isUp === STEPS[step].needsUp &&
        (life > 0 || step === "starts") &&
        // A release is a command to each proxy.
        !(step === "is released" && isMissed);
      if (!isPossible) continue;
      this.#note(`${name} ${step}`);
      if (step !== "is released") {
        const wasUp = this.#upAtStop.includes(name);
        this.#lastSteps.set(name, { step, isMissed, wasUp });
      }
      await STEPS[step].perform(site, name);
      await this.#wait(this.#pick(pausesMs));
      taken++;
    }
  }

  async #wait(ms: number): Promise<void> {
    const { observers } = this.#site;
    for (let waitedMs = 0; waitedMs < ms; waitedMs += SAMPLE_MS) {
      await this.#site.run(SAMPLE_MS);
      // Reading also lets a pool and a monitor act on the time, as the cycles of plug-ins do.
      const twin = observers.get("twin")?.knowledge;
      const subject = observers.get("subject")?.knowledge;
      if (twin && subject) this.#compare(twin, subject);
    }
  }

  #compare(ofTwin: Knowledge, ofSubject: Knowledge): void {
    const { nowMs } = this.#site.cluster;
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    for (const consumer of Object.keys(ofTwin) as Consumer[]) {
      for (const member of SERVERS) {
        const twin = ofTwin[consumer].get(member) ?? NOTHING;
        const subject = ofSubject[consumer].get(member) ?? NOTHING;
        if (twin === subject) continue;
        const key = [consumer, member, twin, subject].join();
        const sinceMs = before.get(key) ?? nowMs;
        this.#sinceMs.set(key, sinceMs);
        const last = this.#lastSteps.get(member);
        const toleranceMs = this.#toleranceMs +
          (consumer === "monitor" ? MONITOR_DELAY_MS : 0) +
          (last?.isMissed && last.step === "is pruned" ? PRUNE_DELAY_MS : 0);
        if (nowMs - sinceMs < toleranceMs) continue;
        const found = { consumer, member, twin, subject };
        const excuse = excuseOf(found, last, this.#outage);
        const known = this.#differences.get(key);
        if (known === undefined || excuse === undefined) {
          this.#differences.set(key, { ...found, excuse });
        }
      }
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item;
  }

  #note(text: string): void {
    this.#steps.push(
      `${Math.round(this.#site.cluster.nowMs / 1_000)} s: ${text}`,
    );
  }
}

interface LastStep {
  readonly step: StepName;
  /** Whether the subject was down. */
  readonly isMissed: boolean;
  /** Whether the server was running when the subject stopped. */
  readonly wasUp: boolean;
}

/** The accepted kinds of differences. All come from what the state of a peer does not tell. */
function excuseOf(
  { consumer, twin, subject }: Omit<Difference, "excuse">,
  last: LastStep | undefined,
  outage: Outage,
): string | undefined {
  const missed = last?.isMissed ? last.step : undefined;
  const isShownOnly = consumer === "members" || consumer === "http";
  if (twin === "left" && subject === NOTHING) {
    if (isShownOnly && last?.step === "is forced to leave") {
      return "a forced leave removes a restored member at once";
    }
    if (missed === "leaves" && !last?.wasUp) {
      return "a member that came and went during the outage stays unknown";
    }
  }
  if (outage === "long" && consumer === "traffic" && subject === NOTHING) {
    const isDown = last?.step === "leaves" || last?.step === "crashes";
    if (isDown) return "a server that the cluster has reaped is not retained";
  }
  return undefined;
}

export function differenceText(
  { consumer, member, twin, subject }: Difference,
): string {
  return `${consumer} has ${member} as ${subject}, but at the twin as ${twin}`;
}
