/**
 * Records the results of probes in metrics, in the facts for `serf why`, and
 * in the log. `probe.ts` makes the decisions.
 */

import { FactKind } from "../../facts/kinds.ts";
import { putNewest } from "../../kit/bounded_map.ts";
import { RecurringLine } from "../../kit/recurring_line.ts";
import { ipOfEndpoint } from "../../kit/source.ts";
import type { DialOutcome } from "../transport/stream.ts";
import type { SwimCore } from "./core.ts";
import type { SwimRecord } from "./member.ts";
import type { ProbeOutcome, ProbeRound } from "./probe_round.ts";

/** An ack is worth a fact if it takes at least this long, ms, and this many times the mean. */
const LATE_MS = 30;
const LATE_MEANS = 4;
/** Weight of a new round trip in the mean. */
const MEAN_GAIN = 1 / 8;
/** Maximum number of members that we remember as overdue; beyond this, the oldest is dropped. */
const OVERDUE_MAX = 1_024;

const DIAL_FACTS = {
  connected: FactKind.connected,
  refused: FactKind.refused,
  failed: FactKind.undialable,
} as const;

export class ProbeReport {
  readonly #core: SwimCore;
  readonly #udpWarning = new RecurringLine();
  /** The names of the members whose latest probe got no direct ack in time. */
  readonly #overdue = new Map<string, true>();
  #meanMs: number | undefined;

  constructor(core: SwimCore) {
    this.#core = core;
  }

  /** Reports that the direct ack has not come in time. */
  overdue({ target: { name }, sentMs }: ProbeRound): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.probeIndirect.add();
    if (facts !== undefined) putNewest(this.#overdue, name, true, OVERDUE_MAX);
    facts?.add(FactKind.unanswered, nowMs, name, "", nowMs - sentMs);
    this.#core.log("DEBUG", `Failed UDP ping: ${name} (timeout reached)`);
  }

  /** Reports the outcome of a round. */
  ended({ target: { name }, sentMs }: ProbeRound, outcome: ProbeOutcome): void {
    const { facts, metrics, nowMs } = this.#core;
    const tookMs = nowMs - sentMs;
    metrics.probeNode.record(tookMs);
    switch (outcome.kind) {
      case "answered":
        this.#answered(name, tookMs);
        break;
      case "answeredAround":
        facts?.add(FactKind.answeredAround, nowMs, name, "", tookMs);
        break;
      case "answeredByStream": {
        const text =
          `Was able to connect to ${name} over TCP but UDP probes failed, network may be misconfigured`;
        const warning = this.#udpWarning.next(text, nowMs);
        if (warning !== undefined) this.#core.log("WARN", warning);
        facts?.add(FactKind.answeredByStream, nowMs, name);
        break;
      }
      case "silent":
        facts?.add(FactKind.silent, nowMs, name, "", outcome.nacks);
        metrics.probeFailed.add();
        this.#core.log("INFO", `Suspect ${name} has failed, no acks received`);
    }
  }

  #answered(name: string, rttMs: number): void {
    const { config, facts, metrics, nowMs } = this.#core;
    const meanMs = this.#meanMs ?? rttMs;
    this.#overdue.delete(name);
    if (rttMs >= Math.max(LATE_MS, LATE_MEANS * meanMs)) {
      facts?.add(FactKind.answeredLate, nowMs, name, "", rttMs);
    }
    if (rttMs > config.profile.probeTimeoutMs) return;
    metrics.probeRtt.record(rttMs);
    this.#meanMs = meanMs + MEAN_GAIN * (rttMs - meanMs);
  }

  /** Reports a dial. A successful one is only worth a fact while the member's acks are overdue. */
  dialEnded({ name }: SwimRecord, outcome: DialOutcome): void {
    const { facts, nowMs } = this.#core;
    if (outcome === "connected" && !this.#overdue.has(name)) return;
    facts?.add(DIAL_FACTS[outcome], nowMs, name);
  }

  /**
   * Reports a ping from a member that does not answer ours, with its source IP if that is not the
   * announced one. The name in a ping may be forged, so only `serf why` uses this fact.
   */
  pinged({ name, address }: SwimRecord, from: string): void {
    if (!this.#overdue.has(name)) return;
    const { facts, nowMs } = this.#core;
    const ip = ipOfEndpoint(from);
    if (ip === ipOfEndpoint(address)) facts?.add(FactKind.heard, nowMs, name);
    else facts?.addForgeable(FactKind.heard, nowMs, name, ip);
  }

  /**
   * Reports an ack that arrived after its round. It changes no state, but lets `serf why`
   * distinguish late and duplicated acks from lost ones.
   */
  late({ target: { name }, sentMs, isAnswered }: ProbeRound): void {
    const { facts, otherKeys, nowMs } = this.#core;
    if (!isAnswered) {
      facts?.add(FactKind.answeredLate, nowMs, name, "", nowMs - sentMs);
    } else if (!otherKeys.expectsDuplicates) {
      facts?.add(FactKind.repeated, nowMs, name);
    }
  }
}
