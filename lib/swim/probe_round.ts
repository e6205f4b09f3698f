/**
 * One round of probing: what counts as an answer, and what follows if there is none.
 *
 *     ping ──ack───────────────────────────────────────────▶ answered
 *       │ overdue
 *       ▼
 *     indirect pings, and one over a stream ──relayed ack──▶ answeredAround
 *       │ end of the round
 *       ├── the stream was answered ───────────────────────▶ answeredByStream
 *       └── nothing ───────────────────────────────────────▶ silent
 *
 * A nack says "I am here, but the target did not answer me". So missing nacks, not missing
 * acks, are a sign of our own trouble.
 *
 * The round is passive: `probe.ts` sends and keeps the time, and `probe_report.ts` tells what
 * has come out.
 *
 * Source: SWIM (Das et al. 2002), section 3.1; Lifeguard (arXiv 1707.00788), section IV-A.
 */

import type { Member } from "./member.ts";

/** How a round has ended. */
export type ProbeOutcome =
  /** `isLate`: much later than usual. */
  | { readonly kind: "answered"; readonly isLate: boolean }
  | { readonly kind: "answeredAround" }
  | { readonly kind: "answeredByStream" }
  | {
    readonly kind: "silent";
    /** Members that did not reach the target either. */
    readonly nacks: number;
    /** How much worse our own health looks. */
    readonly awarenessDelta: number;
  };

export class ProbeRound {
  /** At the start of the round, named in the suspicion. */
  readonly incarnation: number;
  /** Whether the target itself has answered, perhaps too late. */
  isAnswered = false;
  #isStreamAnswered = false;
  #expectedNacks = 0;
  /** Absent before the first nack: most rounds have none, and late acks keep them for a while. */
  #nackedBy: Set<string> | undefined;

  constructor(readonly target: Member, readonly sentMs: number) {
    this.incarnation = target.incarnation;
  }

  /** Another member pings the target for us. @param nacks whether it tells us of a failure */
  asked(nacks: boolean): void {
    if (nacks) this.#expectedNacks++;
  }

  nack(from: string): void {
    (this.#nackedBy ??= new Set()).add(from);
  }

  /** This only counts at the end of the round: pings should have been answered. */
  answeredByStream(): void {
    this.#isStreamAnswered = true;
  }

  /** The outcome if the time is over and no ack has come. */
  get outcomeWithoutAck(): ProbeOutcome {
    if (this.#isStreamAnswered) return { kind: "answeredByStream" };
    const nacks = this.#nackedBy?.size ?? 0;
    const awarenessDelta = this.#expectedNacks > 0
      ? Math.max(this.#expectedNacks - nacks, 0)
      : 1;
    return { kind: "silent", nacks, awarenessDelta };
  }
}
