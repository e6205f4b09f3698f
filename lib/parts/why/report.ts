/**
 * Builds the response to `serf why`: one JSON document for the command, the HTTP
 * port and the library.
 */

import { factName } from "../../facts/kinds.ts";
import {
  type AgentFinding,
  asUnconfirmed,
  findingsText,
  isInPool,
} from "./balancers.ts";
import { listed, nodeArgument } from "./check.ts";
import {
  type DiagnosisInput,
  isUnconfirmed,
  type ListedTraffic,
} from "./evidence.ts";
import { examinedText } from "./examined.ts";
import { explain } from "./hypotheses.ts";
import {
  ACTS_OF_OTHERS,
  type Cause,
  FACT_WORDS,
  type Verdict,
  verdictWords,
} from "./words.ts";
import { trafficReport, type WorkReport } from "../../views/traffic_text.ts";

/**
 * One line of the timeline: what one or more members recorded at about the same
 * time.
 */
export interface WhyLine {
  /** How long ago it was first seen; `last_ago_ms` is the last time. */
  readonly ago_ms: number;
  readonly last_ago_ms: number;
  readonly fact: string;
  readonly witnesses: readonly string[];
  readonly count: number;
  readonly text: string;
}

/** The result of a load balancer's own checks. */
export interface WhyBalancer {
  /** The member that runs the plug-in; `plugin` is the plug-in's name. */
  readonly agent: string;
  readonly plugin: string;
  readonly up: boolean;
  readonly text: string;
}

/** The explanation of a member's state, for people and programs. */
export interface WhyReport {
  readonly node: string;
  readonly cause: Cause;
  /** If false, `cause` is only the most likely cause. */
  readonly certain: boolean;
  readonly verdict: string;
  readonly advice: string;
  /** The members that the verdict holds responsible; there may be none. */
  readonly blamed: readonly string[];
  /** Further causes that also apply now; absent if there are none. */
  readonly also?: readonly {
    readonly cause: Cause;
    readonly verdict: string;
    readonly advice: string;
  }[];
  /**
   * What was checked and what was not; present only if the member seems healthy
   * now.
   */
  readonly examined?: string;
  /** The observers: the members whose observations were used. */
  readonly witnesses: readonly string[];
  /** What the observers recorded, oldest first. */
  readonly timeline: readonly WhyLine[];
  /**
   * Whether the member gets traffic; absent if the agent does not know the
   * member.
   */
  readonly work?: WorkReport;
  /**
   * What load balancers report about the member; absent if no balancer reports.
   */
  readonly balancers?: readonly WhyBalancer[];
}

/**
 * Equal facts that follow each other within this time are merged into one line.
 */
const MERGE_WITHIN_MS = 15_000;
const LINES_MAX = 100;

/** @param isShared whether the advice is also for other members, so that it says `NODE` */
export function reportOf(given: DiagnosisInput, isShared = false): WhyReport {
  const { subject, observations, traffic, balancers = [] } = given;
  const node = isShared ? "NODE" : nodeArgument(subject);
  const [verdict, ...further] = explain(given);
  const also = further.map((each) => ({
    cause: each.cause,
    ...verdictWords(subject, each, node),
  }));
  const isHealthy = verdict.cause === "healthy" || verdict.agoMs > 0;
  return {
    node: subject,
    cause: verdict.cause,
    certain: verdict.isCertain,
    ...verdictWords(subject, verdict, node),
    blamed: verdict.blamed,
    ...(also.length > 0 && { also }),
    ...(isHealthy && { examined: examinedText(given) }),
    witnesses: [...observations.keys()].sort(),
    timeline: timelineOf(given),
    ...(traffic &&
      { work: correctedTraffic(traffic, given, [verdict, ...further]) }),
    ...(balancers.length > 0 && {
      balancers: balancers.map(({ agent, plugin, level, text }) => (
        { agent, plugin, up: level === "ok", text }
      )),
    }),
  };
}

/**
 * Whether a member gets traffic according to the lists, corrected by what the
 * load balancers report.
 */
function correctedTraffic(
  traffic: ListedTraffic,
  given: DiagnosisInput,
  verdicts: readonly [Verdict, ...Verdict[]],
): WorkReport {
  const { originator, balancers = [], hasLists } = given;
  if (isInPool(balancers)) {
    const text = findingsText(balancers).replace(/^the /, "The ");
    return { gets_work: true, lists: traffic.lists, text };
  }
  const [{ cause }] = verdicts;
  const says = (wanted: Cause) =>
    verdicts.some((each) => each.cause === wanted);
  const isDown = ({ level }: AgentFinding) => level === "fail";
  const isDownIn = (list: string) =>
    balancers.some((each) =>
      each.agent === originator && each.plugin === list && isDown(each)
    );
  const getsNone = balancers.length > 0 && balancers.every(isDown) &&
    traffic.lists.every(isDownIn);
  // A plug-in that is out of sync may list the member although its program does not.
  const lists = traffic.lists.filter((list) =>
    !balancers.some(({ agent, plugin, level }) =>
      agent === originator && plugin === list && level === "warn"
    )
  );
  const report = trafficReport(
    getsNone
      ? { ...traffic, getsTraffic: false, retained: undefined }
      : { ...traffic, lists },
    cause,
  );
  // If no plug-in here lists the member, the agent only knows what such a list
  // would do.
  if (
    traffic.retained !== undefined && cause !== "held" &&
    traffic.lists.length + balancers.length === 0
  ) {
    const text = hasLists || cause === "remembered"
      ? `No plug-in at ${originator} has it in a server list. A server list for its role would retain it ${traffic.retained}`
      : "";
    return { ...report, text };
  }
  // Only some of the lists that retain the member still send it requests.
  const sending = lists.filter((list) => !isDownIn(list));
  const listsText =
    !getsNone && traffic.retained !== undefined && traffic.lists.some(isDownIn)
      ? sending.length === 0
        ? "It gets no traffic from the plug-ins of this agent"
        : `Only ${
          listed(sending.map((list) => `plug-in ${list}`))
        } may still send it traffic, ${traffic.retained}`
      : isUnconfirmed(given)
      ? asUnconfirmed(report.text)
      : report.text;
  const isInVerdict = ({ level }: AgentFinding) =>
    level === "fail" && says("balancerDown") ||
    level === "warn" && says("notInStep");
  const isUnselected = traffic.emptyLists !== undefined &&
    !says("unselected");
  const text = [
    says("noPort") || says("unreachable") ? "" : listsText,
    isUnselected ? `No load balancer at ${originator} selects it` : "",
    findingsText(balancers.filter((each) => !isInVerdict(each)))
      .replace(/^the /, "The "),
  ].filter((each) => each !== "").join(". ");
  return { ...report, text };
}

interface DraftLine {
  readonly firstMs: number;
  lastMs: number;
  count: number;
  readonly fact: string;
  readonly witnesses: Set<string>;
  /** The members that the sentence begins with. */
  readonly actors: Set<string>;
  readonly predicate: string;
}

function timelineOf({ subject, observations }: DiagnosisInput): WhyLine[] {
  const notes = [...observations].flatMap(([observer, { facts }]) =>
    facts.map((fact) => ({ witness: observer, fact }))
  ).sort((a, b) => b.fact.firstAgoMs - a.fact.firstAgoMs);
  const drafts: DraftLine[] = [];
  /**
   * The latest line with each text. Facts are sorted by time, so earlier lines
   * are too old to merge with.
   */
  const latest = new Map<string, DraftLine>();
  for (const { witness: observer, fact } of notes) {
    const name = factName(fact.kind);
    if (name === undefined) continue;
    const { firstAgoMs, lastAgoMs, count, other, value } = fact;
    const predicate = FACT_WORDS[name](subject, other, value);
    const isActOfOther = ACTS_OF_OTHERS.has(name);
    const actor = isActOfOther ? other : observer;
    const key = name === "answeredLate" ? name : `${name} ${predicate}`;
    let draft = latest.get(key);
    if (draft === undefined || draft.lastMs - firstAgoMs > MERGE_WITHIN_MS) {
      draft = {
        firstMs: firstAgoMs,
        lastMs: Infinity,
        count: 0,
        fact: name,
        witnesses: new Set(),
        actors: new Set(),
        predicate,
      };
      drafts.push(draft);
      latest.set(key, draft);
    }
    draft.lastMs = Math.min(draft.lastMs, lastAgoMs);
    // Every observer records the same act of another member, so a sum would only
    // count observers.
    draft.count = isActOfOther ? 1 : draft.count + count;
    draft.actors.add(actor);
    draft.witnesses.add(observer);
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
