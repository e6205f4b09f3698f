/**
 * The theories about what is wrong with a member.
 *
 *     does it answer the asker now?
 *       no   -> the reason: left, crashed, hangs, cut off, other keys, ...
 *       half -> the way that is closed: UDP, TCP, long packets
 *       yes  -> it is well. What happened to it lately explains, and accuses nobody
 *
 * Each theory looks for the facts that its cause leaves behind, and says which others it
 * beats: those that leave some of the same facts. So their order means nothing. Where two
 * hold and neither beats the other, both have happened, and the latest counts.
 *
 * A theory is certain only if no other cause leaves the same facts: silence alone never
 * is, because a dead machine, a cut cable and a lost route look alike from here.
 */

import { FactKind, type FactName } from "../../facts/kinds.ts";
import { findingsText } from "./balancers.ts";
import { type Case, Evidence, LATE_MS, type Trial } from "./evidence.ts";
import type { Cause, Verdict } from "./words.ts";
import { explainWork, type WorkCause } from "../views/work_text.ts";

interface Theory {
  /** Causes that leave some of the same facts, but explain less. */
  readonly beats?: readonly Cause[];
  /** What is known of the cause, if the evidence speaks for it. */
  holds(evidence: Evidence): Partial<Omit<Verdict, "cause">> | undefined;
}

/** Something that goes on leaves a fact at least this often, ms. */
const NOW_MS = 30_000;
/** Clocks, and the moments at which members notice the same thing, differ by this, ms. */
const SLACK_MS = 5_000;
/** A member that stood still for less has no trouble that others would notice, ms. */
const STANDSTILL_MS = 2_000;
/** Nobody overlooks a member that does not answer for so long, ms. */
const NOTICED_MS = 30_000;
/** Fewer events of a kind are no pattern. */
const PATTERN = 3;
/** Trouble that one in so many witnesses has is a trouble of the network. */
const SOME = 4;

/** What a member that does not answer looks like in any case. */
const SILENCE: readonly Cause[] = ["hung", "silent", "cut", "crashed"];
/** Trouble of the whole network, and what has happened to a member that is well. */
const BACKGROUND: readonly Cause[] = [
  "loss",
  "lateness",
  "brokenStreams",
  "duplicates",
  "restarted",
  "restartedBlank",
  "paused",
  "clockJumped",
  "moved",
  "keysChanged",
];
/** Trouble with the work of a member, which matters less than a way that is closed. */
const WORK: readonly Cause[] = [
  "balancerDown",
  "drained",
  "held",
  "checkFails",
  "checkWarns",
  "flaps",
];

const THEORIES: Readonly<Partial<Record<Cause, Theory>>> = {
  // --- It does not answer ---------------------------------------------------------

  left: {
    beats: SILENCE,
    holds(e) {
      const left = e.seen("left");
      const later = e.seen("failed", "joined").lastAgoMs;
      const hasLeft = e.own.state === "left" ||
        left.lastAgoMs < Infinity && left.lastAgoMs <= later;
      if (e.answers || !hasLeft) return undefined;
      const others = Evidence.membersWith(e.own, "left");
      return { isCertain: true, detail: others === 0 ? "" : String(others) };
    },
  },
  forced: {
    beats: ["left", ...SILENCE],
    holds(e) {
      const { witnesses: [operator], lastAgoMs } = e.seen("forced");
      const isOver = e.answers || lastAgoMs > e.seen("joined").lastAgoMs;
      if (operator === undefined || isOver) return undefined;
      return { isCertain: true, detail: operator };
    },
  },
  crashed: {
    holds(e) {
      if (e.answers || e.stream !== "refused") return undefined;
      // A firewall between two members refuses too, but not one between all.
      const { witnesses } = e.seen("refused");
      return { isCertain: witnesses.length > 1 || e.own.known === 2 };
    },
  },
  hung: {
    holds(e) {
      if (e.answers || e.stream !== "connected") return undefined;
      return { isCertain: e.seen("connected").witnesses.length > 1 };
    },
  },
  silent: {
    holds(e) {
      const isKnown = e.trial !== undefined ||
        e.seen("silent", "undialable", "failed").count > 0;
      return e.answers || e.stream !== "failed" || !isKnown ? undefined : {};
    },
  },
  cut: {
    beats: ["silent"],
    holds(e) {
      const { missing: { length } } = e;
      const isCut = !e.answers && e.stream === "failed" && length > 0;
      return isCut ? { blamed: [], detail: String(length) } : undefined;
    },
  },
  isolated: {
    beats: SILENCE,
    holds(e) {
      // A machine that refuses a connection proves that the network works.
      const isCutOff = e.trials.length >= 2 &&
        e.trials.every(({ stream }) => stream === "failed");
      return e.isAlone && isCutOff ? { blamed: [e.asker] } : undefined;
    },
  },
  keyDiffers: unreadable("keyDiffers"),
  labelDiffers: unreadable("labelDiffers"),
  claimed: {
    beats: ["moved", "restarted", "restartedBlank", ...SILENCE],
    holds(e) {
      const { newest, lastAgoMs } = e.seen("claimed");
      // Afterwards, the members may have believed the other one.
      const isSettled =
        lastAgoMs + SLACK_MS > e.seen("joined", "moved").lastAgoMs;
      if (newest === undefined || lastAgoMs > NOW_MS || isSettled) {
        return undefined;
      }
      return { isCertain: true, detail: newest.other };
    },
  },
  misaddressed: {
    beats: ["link", "oneWay", ...SILENCE],
    holds(e) {
      const { newest, lastAgoMs } = e.seen("heard");
      const isLast = lastAgoMs < e.seen("joined").lastAgoMs;
      const isSilent = !e.answers && e.stream === "failed";
      if (!isSilent || !isLast || !newest?.other) return undefined;
      return { detail: newest.other };
    },
  },
  slow: {
    beats: ["isolated", "oneWay", "link", ...SILENCE, ...BACKGROUND],
    holds(e) {
      const { shortMs = Infinity, longMs = Infinity } = e.trial ?? {};
      const isLate = Math.min(shortMs, longMs) > LATE_MS &&
        e.seen("answeredLate").lastAgoMs < NOW_MS;
      // A member that is cut off loses the others; a slow one hears of them in the end.
      const isOurs = e.isLagging && e.own.live * 2 > e.own.known &&
        Evidence.membersWith(e.own, "answeredLate") > 0;
      if (isOurs) return { blamed: [e.asker], detail: "0" };
      if (e.subject === e.asker || !isLate) return undefined;
      const refuted = e.noted("refuted").count;
      return { isCertain: refuted >= PATTERN, detail: String(refuted) };
    },
  },
  link: {
    beats: SILENCE,
    holds: (e) =>
      isReachedByOthers(e)
        ? { blamed: [e.subject, e.asker], detail: e.asker }
        : undefined,
  },
  oneWay: {
    beats: ["link", ...SILENCE],
    holds(e) {
      if (!isReachedByOthers(e)) return undefined;
      const isHeardThere = e.back("heard").lastAgoMs < NOW_MS;
      const isHeardHere = e.seen("heard").lastAgoMs < NOW_MS;
      if (isHeardThere === isHeardHere) return undefined;
      const blamed = [e.subject, e.asker];
      const [from, to] = isHeardThere ? blamed : blamed.toReversed();
      return { isCertain: true, blamed, detail: `${from} > ${to}` };
    },
  },

  // --- It answers, but not in every way -------------------------------------------

  udpFiltered: {
    beats: ["slow", ...WORK, ...BACKGROUND],
    holds({ trials, isLagging, trial, asker, subject }) {
      const isOurs = isLagging && trials.every(isStreamOnly);
      if (!isOurs && (trial === undefined || !isStreamOnly(trial))) {
        return undefined;
      }
      return { blamed: [isOurs ? asker : subject] };
    },
  },
  tcpFiltered: answersPingsOnly("failed"),
  refusal: answersPingsOnly("refused"),
  mtu: {
    beats: ["tcpFiltered", ...WORK, ...BACKGROUND],
    holds: ({ trial }) =>
      trial?.shortMs !== undefined && trial.longMs === undefined
        ? {}
        : undefined,
  },

  // --- It answers, but gets no work -----------------------------------------------

  drained: work("drained"),
  held: work("held"),
  checkFails: work("checkFails"),
  checkWarns: work("checkWarns"),
  flaps: work("flaps"),
  balancerDown: {
    // These say that it gets work. The others explain why it gets none.
    beats: ["held", "checkWarns", "slow", ...BACKGROUND],
    holds({ answers, balancers, check }) {
      const down = balancers.filter(({ level }) => level === "fail");
      if (!answers || down.length === 0) return undefined;
      const isFailing = check?.isCritical && check.heldUntil === undefined;
      const also = isFailing ? `; its check ${check.name} fails too` : "";
      return { isCertain: true, detail: findingsText(down) + also };
    },
  },

  // --- It is well, and something has happened to it -------------------------------

  restarted: { holds: (e) => startedAgain(e, true) },
  restartedBlank: { holds: (e) => startedAgain(e, false) },
  paused: {
    holds: (e) => wasMissed(e) === false ? undefined : stoodStill(e),
  },
  clockJumped: {
    holds: (e) => wasMissed(e) === false ? stoodStill(e) : undefined,
  },
  moved: {
    beats: ["restarted", "restartedBlank"],
    holds(e) {
      const { newest, lastAgoMs } = e.seen("moved");
      if (!e.answers || newest === undefined) return undefined;
      return past(lastAgoMs, newest.other);
    },
  },
  keysChanged: {
    holds(e) {
      const { newest, lastAgoMs } = e.noted("keysChanged");
      return newest === undefined ? undefined : past(lastAgoMs, newest.other);
    },
  },

  // --- The network as a whole -----------------------------------------------------

  loss: { holds: (e) => isEverywhere(e, "answeredAround") },
  lateness: {
    beats: ["loss"],
    holds: (e) => isEverywhere(e, "answeredLate"),
  },
  // They are rare.
  brokenStreams: { holds: (e) => isEverywhere(e, "broken", 1) },
  duplicates: { holds: (e) => isEverywhere(e, "repeated") },
};

export function explain(given: Case): Verdict {
  const evidence = new Evidence(given);
  const { subject, answers } = evidence;
  const usual = { isCertain: false, blamed: [subject], agoMs: 0, detail: "" };
  const causes = Object.keys(THEORIES) as Cause[];
  const found = causes.flatMap((cause): Verdict[] => {
    const holding = THEORIES[cause]?.holds(evidence);
    return holding === undefined ? [] : [{ ...usual, ...holding, cause }];
  });
  const beaten = new Set(found.flatMap(({ cause }) => THEORIES[cause]?.beats));
  const [best] = found.filter(({ cause }) => !beaten.has(cause))
    .sort((a, b) => a.agoMs - b.agoMs);
  const cause = answers ? "healthy" : "unknown";
  return best ?? { ...usual, cause, isCertain: answers, blamed: [] };
}

function isStreamOnly({ shortMs, stream }: Trial): boolean {
  return shortMs === undefined && stream === "answered";
}

/** @param stream what becomes of connections */
function answersPingsOnly(stream: Trial["stream"]): Theory {
  return {
    beats: [...WORK, ...BACKGROUND],
    holds: ({ trial, asker }) =>
      trial?.stream === stream && trial.shortMs !== undefined
        ? { detail: asker }
        : undefined,
  };
}

function past(agoMs: number, detail = ""): Partial<Verdict> {
  return { isCertain: true, blamed: [], agoMs, detail };
}

/** Input that the asker could not read lately, while the other side was up. */
function unreadable(kind: "keyDiffers" | "labelDiffers"): Theory {
  return {
    beats: ["isolated", "left", ...SILENCE],
    holds(e) {
      if (e.isAlone && Evidence.membersWith(e.own, kind) > 0) {
        return { isCertain: true, blamed: [e.asker] };
      }
      const { newest, lastAgoMs } = e.seen(kind);
      const isLast = lastAgoMs < e.seen("joined").lastAgoMs;
      const isUnread = !e.answers && e.stream !== "failed" && isLast;
      if (newest === undefined || !isUnread) return undefined;
      return { isCertain: true, detail: newest.other };
    },
  };
}

function isReachedByOthers(e: Evidence): boolean {
  if (e.answers || e.stream !== "failed") return false;
  const around = e.seen("answeredAround").lastAgoMs;
  return e.self !== undefined ||
    around < e.seen("silent", "failed", "joined").lastAgoMs;
}

/** What its services and those who follow them say of a member that is reached. */
function work(cause: WorkCause): Theory {
  return {
    beats: ["slow", ...BACKGROUND],
    holds(e) {
      const verdict = e.answers ? explainWork(e) : undefined;
      return verdict?.cause === cause ? verdict : undefined;
    },
  };
}

function startedAgain(
  e: Evidence,
  remembers: boolean,
): Partial<Verdict> | undefined {
  const started = e.noted("started");
  const stillMs = e.noted("late").newest?.value ?? 0;
  const agoMs = started.lastAgoMs + e.answerMs;
  // The clock of a witness may have jumped since.
  const knew = e.others.filter(([, { facts }]) =>
    facts.some(({ firstAgoMs }) => firstAgoMs > agoMs + 1_000 + stillMs)
  );
  const wasKnown = knew.length * 2 > e.others.length &&
    stillMs < STANDSTILL_MS;
  const hasMemory = (started.newest?.value ?? 0) > 0;
  const isAgain = started.newest !== undefined && (hasMemory || wasKnown);
  if (!isAgain || hasMemory !== remembers) return undefined;
  const others = Evidence.membersWith(e.own, "failed");
  return past(started.lastAgoMs, others === 0 ? "" : String(others));
}

function stoodStill(e: Evidence): Partial<Verdict> | undefined {
  const { newest, lastAgoMs } = e.noted("late");
  if (newest === undefined || newest.value < STANDSTILL_MS) return undefined;
  return past(lastAgoMs, String(newest.value));
}

/** Whether others missed the member while it stood still; `undefined` if nobody can tell. */
function wasMissed(e: Evidence): boolean | undefined {
  const { newest, lastAgoMs } = e.noted("late");
  if (newest === undefined || e.others.length === 0) return undefined;
  const silence = e.seen("unanswered", "silent", "accused", "failed");
  const overlaps = silence.count > 0 &&
    silence.firstAgoMs >= lastAgoMs - SLACK_MS &&
    silence.lastAgoMs <= lastAgoMs + newest.value + SLACK_MS;
  return overlaps || (newest.value < NOTICED_MS ? undefined : false);
}

/**
 * Whether several witnesses have had the same trouble with several members lately. One witness
 * alone cannot tell the network from its own cable.
 */
function isEverywhere(
  { own, others, self, answers }: Evidence,
  name: FactName,
  membersMin = 2,
): Partial<Verdict> | undefined {
  const all = others.map(([, testimony]) => testimony);
  if (self !== undefined && self !== own) all.push(self);
  const members = Evidence.membersWith;
  // Members that are gone or stood still are trouble for all, but not of the network.
  const paused = all.filter((each) => members(each, "late") > 0).length;
  const troubled = all.filter((each) =>
    members(each, name) - members(each, "failed") - paused >= membersMin
  );
  const count = troubled.flatMap(({ tallies }) => tallies)
    .filter(({ kind }) => kind === FactKind[name])
    .reduce((sum, tally) => sum + tally.count, 0);
  const isSo = answers && count >= PATTERN && troubled.length >= 2 &&
    troubled.length * SOME >= all.length;
  return isSo ? { blamed: [], agoMs: 1 } : undefined;
}
