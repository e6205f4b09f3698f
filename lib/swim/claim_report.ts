/** Tells what claims have changed: to metrics, facts and the log. */

import { FactKind } from "../facts/kinds.ts";
import type { Alive, Dead, Suspect } from "../wire/messages.ts";
import { NAME_LENGTH_MAX } from "./config.ts";
import type { SwimCore } from "./core.ts";
import type { KnownMember } from "./member.ts";
import type { Suspicion } from "./suspicion.ts";

/** Numbers of the states in memberlist's log lines. */
const STATE_NUMBERS = { alive: 0, suspect: 1, dead: 2, left: 3 } as const;

export class ClaimReport {
  readonly #core: SwimCore;

  constructor(core: SwimCore) {
    this.#core = core;
  }

  ignored(name: string, problem: string): void {
    const shown = name.slice(0, NAME_LENGTH_MAX).toWellFormed();
    const text = `ignoring alive message for '${shown}': ${problem}`;
    this.#core.refuse("WARN", text);
  }

  tooFarAhead(
    { name, incarnation }: { name: string; incarnation: number },
    known: number,
  ): void {
    this.#core.metrics.incarnationsRefused.add();
    const text =
      `ignoring incarnation ${incarnation} of '${name}', which is too far ahead (known: ${known})`;
    this.#core.refuse("WARN", text);
  }

  /** Others say of us what is not true. */
  contradicted({ address }: KnownMember, claim: Alive | Suspect | Dead): void {
    const { facts, metrics, nowMs } = this.#core;
    if (claim.kind === "alive") {
      const text =
        `Refuting an alive message for '${claim.node.name}' (${address})`;
      this.#core.logLimited("WARN", text);
      metrics.msgAlive.add();
    } else {
      const text = `Refuting a ${claim.kind} message (from: ${claim.from})`;
      this.#core.logLimited("WARN", text);
      facts?.add(FactKind.refuted, nowMs, claim.node, claim.from);
    }
  }

  /** A dead member, or one that has left, has another address now. */
  moved({ name, address }: KnownMember, toAddress: string): void {
    const text =
      `Updating address for left or failed node ${name} from ${address} to ${toAddress}`;
    this.#core.log("INFO", text);
    this.#core.facts?.add(FactKind.moved, this.#core.nowMs, name, toAddress);
  }

  conflict({ name, address, state }: KnownMember, otherAddress: string): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.conflicts.add();
    facts?.addForgeable(FactKind.claimed, nowMs, name, otherAddress);
    const old = `Old state: ${STATE_NUMBERS[state]}`;
    const text =
      `Conflicting address for ${name}. Mine: ${address} Theirs: ${otherAddress} ${old}`;
    this.#core.refuse("ERR", text);
  }

  /** @param member as it was before the claim */
  alive({ name, state, isLive }: KnownMember, incarnation: number): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.msgAlive.add();
    if (state === "suspect") {
      metrics.suspicionRefuted.add();
      facts?.add(FactKind.refuted, nowMs, name);
    } else if (!isLive && !this.#core.isSelf(name)) {
      facts?.add(FactKind.joined, nowMs, name, "", incarnation);
    }
  }

  /** @param isFirst whether this began the suspicion, rather than confirmed it */
  accused({ node, from }: Suspect, isFirst: boolean): void {
    const { facts, metrics, nowMs } = this.#core;
    (isFirst ? metrics.msgSuspect : metrics.suspicionConfirmed).add();
    facts?.add(FactKind.accused, nowMs, node, from);
  }

  expired(name: string, { expected, confirmations }: Suspicion): void {
    const { metrics } = this.#core;
    metrics.suspicionExpired.add();
    if (confirmations < expected) metrics.degradedTimeout.add();
    const text =
      `Marking ${name} as failed, suspect timeout reached (${confirmations} peer confirmations)`;
    this.#core.log("INFO", text);
  }

  dead({ node, from }: Dead): void {
    const { facts, metrics, nowMs } = this.#core;
    metrics.msgDead.add();
    const kind = node === from ? FactKind.left : FactKind.failed;
    facts?.add(kind, nowMs, node, from);
  }
}
