/**
 * Records the results of probes in our health score, in metrics, in the facts for `serf why`, and
 * in the log. `probe.ts` makes the decisions.
 */

import { FactKind } from "../../facts/kinds.ts";
import { RecurringLine } from "../../kit/recurring_line.ts";
import type { SwimCore } from "./core.ts";
import type { ProbeOutcome, ProbeRound } from "./probe_round.ts";

export class ProbeReport {
  readonly #core: SwimCore;
  readonly #udpWarning = new RecurringLine();

  constructor(core: SwimCore) {
    this.#core = core;
  }

  /** Reports that the direct ack has not come in time. */
  overdue({ target: { name }, sentMs }: ProbeRound): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.probeIndirect.add();
    facts?.add(FactKind.unanswered, nowMs, name, "", nowMs - sentMs);
    this.#core.log("DEBUG", `Failed UDP ping: ${name} (timeout reached)`);
  }

  /** Reports the outcome of a round. Any kind of answer improves our health score. */
  ended({ target: { name }, sentMs }: ProbeRound, outcome: ProbeOutcome): void {
    const { awareness, config, facts, metrics, nowMs } = this.#core;
    const tookMs = nowMs - sentMs;
    metrics.probeNode.record(tookMs);
    awareness.apply(outcome.kind === "silent" ? outcome.awarenessDelta : -1);
    switch (outcome.kind) {
      case "answered":
        if (outcome.isLate) {
          facts?.add(FactKind.answeredLate, nowMs, name, "", tookMs);
        }
        if (tookMs <= config.profile.probeTimeoutMs) {
          metrics.probeRtt.record(tookMs);
        }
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
