/**
 * Records the effects of membership claims in metrics, in the facts for `serf why`, and in the log.
 * `claims.ts` makes the decisions; nothing here changes the member table.
 */

import { FactKind } from "../../facts/kinds.ts";
import type { Alive, Dead, Suspect } from "../../wire/messages.ts";
import { NAME_LENGTH_MAX } from "../config.ts";
import type { SwimCore } from "./core.ts";
import type { SwimRecord } from "./member.ts";
import type { Suspicion } from "./suspicion.ts";

/** Numbers of the states in memberlist's log lines. */
const STATE_NUMBERS = { alive: 0, suspect: 1, dead: 2, left: 3 } as const;

export class ClaimReport {
  readonly #core: SwimCore;

  constructor(core: SwimCore) {
    this.#core = core;
  }

  /** Reports an alive message that we refuse. */
  ignored(name: string, problem: string): void {
    const shown = name.slice(0, NAME_LENGTH_MAX).toWellFormed();
    this.#core.logRejected(
      "WARN",
      `ignoring alive message for '${shown}': ${problem}`,
    );
  }

  /** Reports a claim whose incarnation is implausibly far above the known one. */
  tooFarAhead(
    { name, incarnation }: { name: string; incarnation: number },
    known: number,
  ): void {
    this.#core.metrics.incarnationsRefused.add();
    this.#core.logRejected(
      "WARN",
      `ignoring incarnation ${incarnation} of '${name}', which is too far ahead (known: ${known})`,
    );
  }

  /** Reports a false claim about this node, which we are about to refute. */
  contradicted({ address }: SwimRecord, claim: Alive | Suspect | Dead): void {
    const { facts, metrics, nowMs } = this.#core;
    const isExpected = claim.kind !== "dead" &&
      nowMs < this.#core.restartEndMs;
    const level = isExpected ? "INFO" : "WARN";
    if (claim.kind === "alive") {
      this.#core.logLimited(
        level,
        `Refuting an alive message for '${claim.node.name}' (${address})`,
      );
      metrics.msgAlive.add();
    } else {
      this.#core.logLimited(
        level,
        `Refuting a ${claim.kind} message (from: ${claim.from})`,
      );
      facts?.add(FactKind.refuted, nowMs, claim.node, claim.from);
    }
  }

  /** Reports that a dead or left member has come back at another address. */
  moved({ name, address }: SwimRecord, toAddress: string): void {
    this.#core.log(
      "INFO",
      `Updating address for left or failed node ${name} from ${address} to ${toAddress}`,
    );
    this.#core.facts?.add(FactKind.moved, this.#core.nowMs, name, toAddress);
  }

  /** Reports that a node at another address claims the name of a member. */
  conflict({ name, address, state }: SwimRecord, otherAddress: string): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.conflicts.add();
    facts?.addForgeable(FactKind.claimed, nowMs, name, otherAddress);
    const stateNumber = STATE_NUMBERS[state];
    this.#core.logRejected(
      "ERR",
      `Conflicting address for ${name}. Mine: ${address} Theirs: ${otherAddress} Old state: ${stateNumber}`,
    );
  }

  /**
   * Reports an accepted alive message.
   *
   * @param state the member's state before the claim; `undefined` if it was unknown
   */
  alive(
    name: string,
    state: SwimRecord["state"] | undefined,
    incarnation: number,
  ): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.msgAlive.add();
    if (state === "suspect") {
      metrics.suspicionRefuted.add();
      facts?.add(FactKind.refuted, nowMs, name);
    } else if (state !== "alive" && !this.#core.isSelf(name)) {
      facts?.add(FactKind.joined, nowMs, name, "", incarnation);
    }
  }

  /**
   * Reports an accepted suspect message.
   *
   * @param isFirst whether it began the suspicion, rather than confirmed it
   */
  accused({ node, from }: Suspect, isFirst: boolean): void {
    const { facts, metrics, nowMs } = this.#core;
    (isFirst ? metrics.msgSuspect : metrics.suspicionConfirmed).add();
    facts?.add(FactKind.accused, nowMs, node, from);
  }

  /** Reports that a suspicion has timed out without a refutation. */
  expired(name: string, { expected, confirmations }: Suspicion): void {
    const { metrics } = this.#core;
    metrics.suspicionExpired.add();
    if (confirmations < expected) metrics.degradedTimeout.add();
    this.#core.log(
      "INFO",
      `Marking ${name} as failed, suspect timeout reached (${confirmations} peer confirmations)`,
    );
  }

  /** Reports an accepted dead message. If the member itself sent it, the member has left. */
  dead({ node, from }: Dead): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.msgDead.add();
    const kind = node === from ? FactKind.left : FactKind.failed;
    facts?.add(kind, nowMs, node, from);
  }
}
