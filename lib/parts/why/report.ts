/** The answer to `serf why`, as one JSON document for all who show it. */

import { factName } from "../../facts/kinds.ts";
import { type AgentFinding, findingsText } from "./balancers.ts";
import type { Case } from "./evidence.ts";
import { examinedText } from "./examined.ts";
import { explain } from "./theories.ts";
import {
  ACTS_OF_OTHERS,
  type Cause,
  FACT_WORDS,
  verdictWords,
} from "./words.ts";
import {
  type DescribedTraffic,
  heldText,
  trafficReport,
  type WorkReport,
} from "../../views/traffic_text.ts";

/** One line of the history: what one or several members noted at about one time. */
export interface WhyLine {
  /** When it began and when it was last seen, ms ago. */
  readonly ago_ms: number;
  readonly last_ago_ms: number;
  readonly fact: string;
  readonly witnesses: readonly string[];
  readonly count: number;
  readonly text: string;
}

/** The verdict of a load balancer's own checks. */
export interface WhyBalancer {
  /** The member that has the plug-in, and the name of the plug-in. */
  readonly agent: string;
  readonly plugin: string;
  readonly up: boolean;
  readonly text: string;
}

/** Why a member is as it is, for people and programs. */
export interface WhyReport {
  readonly node: string;
  readonly cause: Cause;
  /** If not, it is only the most likely cause. */
  readonly certain: boolean;
  readonly verdict: string;
  readonly advice: string;
  /** The members that the verdict is about. */
  readonly blamed: readonly string[];
  /** Further causes that hold now, too; missing if there are none. */
  readonly also?: readonly {
    readonly cause: Cause;
    readonly verdict: string;
    readonly advice: string;
  }[];
  /** What was looked at, and what was not; only if the member seems well now. */
  readonly examined?: string;
  /** Who has answered. */
  readonly witnesses: readonly string[];
  /** Oldest first. */
  readonly timeline: readonly WhyLine[];
  /** Whether it gets work; missing if the agent does not know the member. */
  readonly work?: WorkReport;
  /** What load balancers that should send it traffic say of it; missing if none can tell. */
  readonly balancers?: readonly WhyBalancer[];
}

/** Equal notes that follow each other within this time are one line, ms. */
const MERGE_WITHIN_MS = 15_000;
const LINES_MAX = 100;

export function reportOf(given: Case): WhyReport {
  const { subject, testimonies, traffic, balancers = [] } = given;
  const [verdict, ...further] = explain(given);
  const also = further.map((each) => ({
    cause: each.cause,
    ...verdictWords(subject, each),
  }));
  const isHealthy = verdict.cause === "healthy" || verdict.agoMs > 0;
  return {
    node: subject,
    cause: verdict.cause,
    certain: verdict.isCertain,
    ...verdictWords(subject, verdict),
    blamed: verdict.blamed,
    ...(also.length > 0 && { also }),
    ...(isHealthy && { examined: examinedText(given) }),
    witnesses: [...testimonies.keys()].sort(),
    timeline: timelineOf(given),
    ...(traffic && { work: correctedTraffic(traffic, given, verdict.cause) }),
    ...(balancers.length > 0 && {
      balancers: balancers.map(({ agent, plugin, level, text }) => (
        { agent, plugin, up: level === "ok", text }
      )),
    }),
  };
}

/** What the lists say of a member, corrected by what the balancers do. */
function correctedTraffic(
  traffic: DescribedTraffic,
  { asker, balancers = [] }: Case,
  cause: Cause,
): WorkReport {
  const isDown = ({ level }: AgentFinding) => level === "fail";
  const isDownIn = (list: string) =>
    balancers.some((each) =>
      each.agent === asker && each.plugin === list && isDown(each)
    );
  const getsNone = balancers.length > 0 && balancers.every(isDown) &&
    traffic.lists.every(isDownIn);
  const report = trafficReport(
    getsNone ? { ...traffic, getsTraffic: false, held: undefined } : traffic,
    cause,
  );
  const isKeptInList = traffic.held !== undefined || traffic.isLastServer;
  // Without a list here, the agent knows only what one would do.
  if (
    isKeptInList && cause !== "held" &&
    traffic.lists.length + balancers.length === 0
  ) {
    const text =
      `No plug-in at ${asker} has it in a list. A list of its role would keep it: ${
        heldText(traffic)
      }`;
    return { ...report, text };
  }
  const unmentioned = balancers.filter((each) =>
    cause !== "balancerDown" || !isDown(each)
  );
  const text = [report.text, findingsText(unmentioned)].filter((each) =>
    each !== ""
  )
    .join(". ");
  return { ...report, text };
}

interface DraftLine {
  readonly firstMs: number;
  lastMs: number;
  count: number;
  readonly fact: string;
  readonly witnesses: Set<string>;
  /** Who the line is about. */
  readonly actors: Set<string>;
  readonly predicate: string;
}

function timelineOf({ subject, testimonies }: Case): WhyLine[] {
  const notes = [...testimonies].flatMap(([witness, { facts }]) =>
    facts.map((fact) => ({ witness, fact }))
  ).sort((a, b) => b.fact.firstAgoMs - a.fact.firstAgoMs);
  const drafts: DraftLine[] = [];
  /** The last one of each text. Earlier ones are too old already. */
  const latest = new Map<string, DraftLine>();
  for (const { witness, fact } of notes) {
    const name = factName(fact.kind);
    if (name === undefined) continue;
    const { firstAgoMs, lastAgoMs, count, other, value } = fact;
    const predicate = FACT_WORDS[name](subject, other, value);
    const isActOfOther = ACTS_OF_OTHERS.has(name);
    const actor = isActOfOther ? other : witness;
    const key = name === "answeredLate" ? name : `${name} ${predicate}`;
    let draft = latest.get(key);
    if (draft === undefined || draft.lastMs - firstAgoMs > MERGE_WITHIN_MS) {
      draft = {
        ...{ firstMs: firstAgoMs, lastMs: Infinity, count: 0 },
        ...{ fact: name, witnesses: new Set(), actors: new Set(), predicate },
      };
      drafts.push(draft);
      latest.set(key, draft);
    }
    draft.lastMs = Math.min(draft.lastMs, lastAgoMs);
    // Of a deed, only the number of witnesses would be counted.
    draft.count = isActOfOther ? 1 : draft.count + count;
    draft.actors.add(actor);
    draft.witnesses.add(witness);
  }
  return drafts.slice(-LINES_MAX).map((draft) => ({
    ago_ms: draft.firstMs,
    last_ago_ms: draft.lastMs,
    fact: draft.fact,
    witnesses: [...draft.witnesses],
    count: draft.count,
    text: `${namesText([...draft.actors])} ${draft.predicate}`,
  }));
}

function namesText(names: readonly string[]): string {
  const [first = "", second, third] = names;
  if (second === undefined) return first;
  if (names.length === 2) return `${first} and ${second}`;
  if (names.length === 3) return `${first}, ${second} and ${third}`;
  return `${first}, ${second} and ${names.length - 2} more`;
}
