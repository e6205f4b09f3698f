/**
 * The hypotheses about what is wrong with a member. `evidence.ts` explains the terms.
 *
 *     Does the member answer the originator now?
 *       no     -> find the reason: left, crashed, hangs, cut off, other keys, ...
 *       partly -> find what is blocked: UDP, TCP, long packets
 *       yes    -> it is healthy; recent events are explained, but no member is blamed
 *
 * Each hypothesis looks for the facts that its cause leaves behind. It also lists the hypotheses
 * that it beats, which rest on some of the same facts, but explain less. If two hypotheses hold and
 * neither beats the other, both causes are real. The most recent is the verdict, and all ongoing
 * causes are reported with it.
 *
 * The rules for every hypothesis:
 *
 * - The current connectivity test overrules older facts. A member that refuses connections is not
 *   slow.
 * - One sample proves nothing. `symptoms.ts` says how many samples a symptom requires.
 * - If all members look alike, the originator suspects itself first.
 * - If the originator's own system refuses to send, the other member does not count as silent.
 * - If another explanation fits as well, the verdict gives it as its `doubt`.
 *
 * A hypothesis is certain only if no other cause leaves the same facts. Silence alone is never
 * certain, because a dead machine, a cut cable and a lost route look alike from here.
 */

import {
  absenceWords,
  findingsText,
  isInPool,
  verdictInPool,
} from "./balancers.ts";
import { type DiagnosisInput, Evidence } from "./evidence.ts";
import {
  blameFor,
  type CauseFinding,
  isReachedByOthers,
  networkWideFinding,
  networkWideLoss,
  ONGOING_MS,
  originatorIsSlow,
  pastFinding,
  pauseFinding,
  restartFinding,
  SLACK_MS,
  subjectIsSlow,
  uncomparedText,
  unlessAllAlike,
  unreachableFinding,
  wasMissed,
} from "./findings.ts";
import { isSteady, lossText, type Symptom } from "./symptoms.ts";
import { type Cause, type Verdict, WORDS } from "./words.ts";
import {
  checkText,
  explainTraffic,
  type WorkCause,
} from "../../views/traffic_text.ts";

interface Hypothesis {
  /**
   * The causes that are dropped if this hypothesis holds, because they explain less
   * of the same facts.
   */
  readonly beats?: readonly Cause[];
  /**
   * Returns the details of the cause, or `undefined` if the evidence does not
   * support it.
   */
  holds(evidence: Evidence): CauseFinding | undefined;
}

/**
 * The causes that only describe how a member fails to answer. Any more specific
 * cause beats them.
 */
const SILENCE: readonly Cause[] = [
  "hung",
  "turnsAway",
  "silent",
  "cut",
  "gossipBlocked",
  "crashed",
];
/**
 * The causes for a member that answers, but not over every transport or not
 * reliably.
 */
const PARTIAL_FAILURES: readonly Cause[] = [
  "udpFiltered",
  "tcpFiltered",
  "refusal",
  "mtu",
  "lossy",
];
/** Problems of the whole network, and past events on a member that is healthy now. */
const BACKGROUND: readonly Cause[] = [
  "loss",
  "lateness",
  "brokenStreams",
  "duplicates",
  "wasUnreachable",
  "restarted",
  "restartedBlank",
  "paused",
  "clockJumped",
  "moved",
  "keysChanged",
];

/** For this long, a failed deploy counts as a present problem, ms. */
const DEPLOY_MS = 600_000;

const HYPOTHESES: Readonly<Partial<Record<Cause, Hypothesis>>> = {
  // --- It does not answer ---------------------------------------------------------

  left: {
    beats: SILENCE,
    holds(e) {
      const left = e.seenByOthers("left");
      const later = e.seenByOthers("failed", "joined").lastAgoMs;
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
      const { observers: [operator], lastAgoMs } = e.seenByOthers("forced");
      const isOver = e.answers ||
        lastAgoMs > e.seenByOthers("joined").lastAgoMs;
      if (operator === undefined || isOver) return undefined;
      return { isCertain: true, detail: operator };
    },
  },
  replaced: {
    beats: SILENCE,
    holds({ answers, own, traffic }) {
      const owner = traffic?.addressOwner;
      if (answers || own.state === "left" || owner === undefined) {
        return undefined;
      }
      return { isCertain: true, detail: owner };
    },
  },
  crashed: {
    holds(e) {
      if (e.answers || e.stream !== "refused") return undefined;
      // A firewall between two members refuses connections too, so certainty
      // needs a second observer, unless the cluster has only two members.
      const { observers } = e.seenByOthers("refused");
      const isCertain = e.testResult !== undefined &&
        (observers.length > 1 || e.own.known === 2);
      return unlessAllAlike(e, { isCertain });
    },
  },
  hung: {
    holds(e) {
      if (e.answers || e.stream !== "connected") return undefined;
      const isCertain = e.seenByOthers("connected").observers.length > 1;
      return unlessAllAlike(e, { isCertain });
    },
  },
  turnsAway: {
    // A process that hangs does not close connections.
    beats: ["hung"],
    holds: (e) =>
      !e.answers && e.testResult?.isTurnedAway
        ? unlessAllAlike(e, {})
        : undefined,
  },
  silent: {
    holds(e) {
      const isKnown = e.testResult !== undefined ||
        e.seenByOthers("silent", "undialable", "failed").count > 0;
      if (e.answers || e.stream !== "failed" || !isKnown) return undefined;
      const isCompared = e.referenceMembers.size > 0 || e.others.length > 1;
      return isCompared ? {} : { doubt: uncomparedText(e.originator) };
    },
  },
  cannotSend: {
    beats: [
      "silent",
      "cut",
      "gossipBlocked",
      "misaddressed",
      "link",
      "oneWay",
      "slow",
      ...PARTIAL_FAILURES,
      ...BACKGROUND,
    ],
    holds(e) {
      const testResults = e.testResult === undefined
        ? e.testResults
        : [e.testResult];
      const { sendError } = testResults.find((each) => each.sendError) ?? {};
      const isAsked = e.testResult !== undefined || e.subject === e.originator;
      if (sendError === undefined || !isAsked) return undefined;
      const { address, text } = sendError;
      const family = address.startsWith("[") ? "IPv6" : "IPv4";
      const detail = `the ${family} address ${address}: ${text}`;
      return { isCertain: true, blamed: [e.originator], detail };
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
  gossipBlocked: {
    beats: ["silent", "cut"],
    holds: (e) =>
      !e.answers && e.testResult?.stream === "failed" && e.traffic?.portAnswers
        ? {}
        : undefined,
  },
  isolated: {
    beats: SILENCE,
    holds(e) {
      // A machine that refuses a connection proves that the network works.
      const isCutOff = e.testResults.length >= 2 &&
        e.testResults.every(({ stream }) => stream === "failed");
      return e.isAlone && isCutOff ? { blamed: [e.originator] } : undefined;
    },
  },
  keyDiffers: unreadable("keyDiffers"),
  labelDiffers: unreadable("labelDiffers"),
  claimed: {
    beats: ["moved", "restarted", "restartedBlank", ...SILENCE],
    holds(e) {
      const { newest, lastAgoMs } = e.seenByOthers("claimed");
      // If the member joined or moved after the claim, the cluster may have
      // accepted the other node.
      const isSettled =
        lastAgoMs + SLACK_MS > e.seenByOthers("joined", "moved").lastAgoMs;
      if (newest === undefined || lastAgoMs > ONGOING_MS || isSettled) {
        return undefined;
      }
      return { isCertain: true, detail: newest.other };
    },
  },
  misaddressed: {
    beats: ["link", "oneWay", ...SILENCE],
    holds(e) {
      const { newest, lastAgoMs } = e.seenByOthers("heard");
      const isLast = lastAgoMs < 2 * ONGOING_MS &&
        lastAgoMs < e.seenByOthers("joined").lastAgoMs;
      const isSilent = !e.answers && e.stream === "failed";
      if (!isSilent || !isLast || !newest?.other) return undefined;
      return { detail: newest.other };
    },
  },
  slow: {
    beats: ["isolated", "oneWay", "link", "lossy", ...SILENCE, ...BACKGROUND],
    holds: (e) => originatorIsSlow(e) ?? subjectIsSlow(e),
  },
  link: {
    beats: SILENCE,
    holds: (e) =>
      isReachedByOthers(e)
        ? { blamed: [e.subject, e.originator], detail: e.originator }
        : undefined,
  },
  oneWay: {
    beats: ["link", ...SILENCE],
    holds(e) {
      if (!isReachedByOthers(e)) return undefined;
      const isHeardThere =
        e.notedAboutOriginator("heard").lastAgoMs < ONGOING_MS;
      const isHeardHere = e.seenByOthers("heard").lastAgoMs < ONGOING_MS;
      if (isHeardThere === isHeardHere) return undefined;
      const blamed = [e.subject, e.originator];
      const [from, to] = isHeardThere ? blamed : blamed.toReversed();
      return { isCertain: true, blamed, detail: `${from} > ${to}` };
    },
  },

  // --- It answers, but not in every way -------------------------------------------

  udpFiltered: blockedPath("udpFiltered", "slow"),
  tcpFiltered: blockedPath("tcpFiltered"),
  refusal: blockedPath("refusal"),
  mtu: blockedPath("mtu", "tcpFiltered"),
  lossy: {
    holds(e) {
      const finding = blameFor(e, "lossy");
      if (finding === undefined) return undefined;
      // Unless this member stands out, the hypotheses about the whole network
      // explain more.
      const isCommon = finding.blamed !== undefined &&
        (networkWideLoss(e) ?? networkWideFinding(e, "answeredLate")) !==
          undefined;
      if (isCommon) return undefined;
      const isOriginatorFault = finding.isOriginatorFault === true;
      const detail = lossText(
        isOriginatorFault ? e.testResults : [e.testResult],
      );
      // One observer cannot tell a lossy network from its own bad cable, so no member is blamed.
      return { ...finding, detail, ...(isOriginatorFault && { blamed: [] }) };
    },
  },

  // --- It answers, but gets no traffic --------------------------------------------

  // No change of the member reaches such a load balancer, so its agent has to be started first.
  balancerAbsent: {
    beats: BACKGROUND,
    holds({ answers, absentBalancers: blamed, traffic, check }) {
      const isOut = traffic?.getsTraffic === false || check?.isCritical;
      if (!answers || !isOut || blamed.length === 0) return undefined;
      const { text: detail, advice } = absenceWords(blamed);
      return { isCertain: true, blamed, detail, advice };
    },
  },
  // The member's own state comes next, and then what the load balancers make of it.
  leaving: {
    beats: ["slow", ...BACKGROUND],
    holds: ({ answers, isLeaving }) =>
      answers && isLeaving ? { isCertain: true } : undefined,
  },
  drained: trafficHypothesis("drained"),
  held: trafficHypothesis("held"),
  checkFails: trafficHypothesis("checkFails"),
  flaps: trafficHypothesis("flaps"),
  balancerDown: {
    // `held` and `checkWarns` would claim that the member gets traffic. The
    // other traffic causes stay, because they explain why it gets none.
    beats: ["held", "checkWarns", "slow", ...BACKGROUND],
    holds({ answers, balancers, check }) {
      const down = balancers.filter(({ level }) => level === "fail");
      if (!answers || down.length === 0) return undefined;
      const detail = findingsText(down);
      if (
        !check?.isCritical || check.isPending || check.heldUntil !== undefined
      ) {
        return { isCertain: true, detail };
      }
      // The member's own check agrees, so the network is not the cause.
      return {
        isCertain: true,
        detail: `${detail}; ${checkText(check)}`,
        advice: WORDS.checkFails.advice,
      };
    },
  },
  noPort: obstacleHypothesis("port"),
  unreachable: obstacleHypothesis("unreachable"),
  notInStep: {
    beats: BACKGROUND,
    holds({ answers, balancers }) {
      const behind = balancers.filter(({ level }) => level === "warn");
      if (!answers || behind.length === 0) return undefined;
      return { isCertain: true, blamed: [], detail: findingsText(behind) };
    },
  },
  checkWarns: trafficHypothesis("checkWarns"),
  unselected: {
    beats: BACKGROUND,
    holds({ answers, traffic, subject, originator }) {
      const [plugin] = traffic?.emptyLists ?? [];
      if (!answers || plugin === undefined || subject === originator) {
        return undefined;
      }
      return { blamed: [], detail: `plug-in ${plugin} selects no member` };
    },
  },
  deployFailed: {
    holds({ answers, failedDeploy }) {
      if (!answers || failedDeploy === undefined) return undefined;
      const { text, agoMs } = failedDeploy;
      // Later on, somebody has probably repaired it by hand.
      return agoMs < DEPLOY_MS
        ? { isCertain: true, detail: text }
        : { ...pastFinding(agoMs, text), advice: WORDS.deployFailed.advice };
    },
  },

  // --- It is healthy, and something has happened to it ----------------------------

  wasUnreachable: { holds: unreachableFinding },
  restarted: {
    beats: ["wasUnreachable"],
    holds: (e) => restartFinding(e, true),
  },
  restartedBlank: {
    beats: ["wasUnreachable"],
    holds: (e) => restartFinding(e, false),
  },
  paused: {
    beats: ["wasUnreachable"],
    holds: (e) => wasMissed(e) === false ? undefined : pauseFinding(e),
  },
  clockJumped: {
    holds: (e) => wasMissed(e) === false ? pauseFinding(e) : undefined,
  },
  moved: {
    beats: ["restarted", "restartedBlank", "wasUnreachable"],
    holds(e) {
      const { newest, lastAgoMs } = e.seenByOthers("moved");
      if (!e.answers || newest === undefined) return undefined;
      return pastFinding(lastAgoMs, newest.other);
    },
  },
  keysChanged: {
    holds(e) {
      const { newest, lastAgoMs } = e.notedBySubject("keysChanged");
      return newest === undefined
        ? undefined
        : pastFinding(lastAgoMs, newest.other);
    },
  },

  // --- The network as a whole -----------------------------------------------------

  loss: { beats: ["wasUnreachable"], holds: networkWideLoss },
  lateness: {
    beats: ["loss", "wasUnreachable"],
    holds: (e) => networkWideFinding(e, "answeredLate"),
  },
  // Broken connections are rare, so one member for each observer is enough.
  brokenStreams: { holds: (e) => networkWideFinding(e, "broken", 1) },
  duplicates: { holds: (e) => networkWideFinding(e, "repeated") },
};

/**
 * Applies all hypotheses. Returns the best verdict, followed by any others that
 * apply now.
 */
export function explain(
  given: DiagnosisInput,
): readonly [Verdict, ...Verdict[]] {
  const evidence = new Evidence(given);
  const { subject, answers, testResult, isUnconfirmed } = evidence;
  const usual = { isCertain: false, blamed: [subject], agoMs: 0, detail: "" };
  const causes = Object.keys(HYPOTHESES) as Cause[];
  const found = causes.flatMap((cause): Verdict[] => {
    const holding = HYPOTHESES[cause]?.holds(evidence);
    if (holding === undefined) return [];
    const verdict = { ...usual, ...holding, cause };
    const isCertain = verdict.isCertain && verdict.doubt === undefined;
    return [{ ...verdict, isCertain, isUnconfirmed }];
  });
  const beaten = new Set(
    found.flatMap(({ cause }) => HYPOTHESES[cause]?.beats),
  );
  const [best, ...rest] = found.filter(({ cause }) => !beaten.has(cause))
    .sort((a, b) =>
      a.agoMs - b.agoMs ||
      Number(a.isOriginatorFault ?? false) -
        Number(b.isOriginatorFault ?? false)
    );
  if (best !== undefined) {
    return [best, ...rest.filter(({ agoMs }) => agoMs === 0)];
  }
  const isFlawless = testResult === undefined ||
    testResult.stream === "answered" && isSteady(testResult);
  const cause = answers ? "healthy" : "unknown";
  const isKnownOnlyToViews = !answers && given.traffic !== undefined &&
    evidence.own.state === "none";
  if (isKnownOnlyToViews) {
    const detail = given.restoredText ?? "";
    return [{ ...usual, cause: "remembered", isCertain: true, detail }];
  }
  return [{ ...usual, cause, isCertain: answers && isFlawless, blamed: [] }];
}

/**
 * The hypothesis that a path has this symptom.
 *
 * @param beats the causes that it beats, in addition to `BACKGROUND`
 */
function blockedPath(symptom: Symptom, ...beats: readonly Cause[]): Hypothesis {
  return {
    beats: [...beats, ...BACKGROUND],
    holds: (e) => blameFor(e, symptom),
  };
}

/**
 * The hypothesis that the other side is running, but the originator cannot read its
 * messages because of its key or label.
 */
function unreadable(kind: "keyDiffers" | "labelDiffers"): Hypothesis {
  return {
    beats: ["isolated", "left", ...SILENCE],
    holds(e) {
      if (e.stream === "refused") return undefined;
      if (e.isAlone && Evidence.membersWith(e.own, kind) > 0) {
        return { isCertain: true, blamed: [e.originator] };
      }
      const { newest, lastAgoMs } = e.seenByOthers(kind);
      const isLast = lastAgoMs < e.seenByOthers("joined").lastAgoMs &&
        lastAgoMs <= e.seenByOthers("keyDiffers", "labelDiffers").lastAgoMs;
      const isUnread = !e.answers && e.stream !== "failed" && isLast;
      if (newest === undefined || !isUnread) return undefined;
      return { isCertain: true, detail: newest.other };
    },
  };
}

/**
 * The hypothesis that a member answers, but its checks, a drain or a view affect
 * its traffic.
 */
function trafficHypothesis(cause: WorkCause): Hypothesis {
  return {
    beats: ["slow", ...BACKGROUND],
    holds(e) {
      const usual = e.answers ? explainTraffic(e, e.isUnconfirmed) : undefined;
      const verdict = isInPool(e.balancers) ? verdictInPool(usual, e) : usual;
      return verdict?.cause === cause
        ? { ...verdict, isCertain: true }
        : undefined;
    },
  };
}

/** The hypothesis that a member answers, but the lists leave it out for this reason. */
function obstacleHypothesis(obstacle: "port" | "unreachable"): Hypothesis {
  return {
    beats: BACKGROUND,
    holds: ({ answers, traffic }) =>
      answers && traffic?.obstacle === obstacle && !traffic.getsTraffic
        ? { isCertain: true }
        : undefined,
  };
}
