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
 * A nack says "I am here, but the target did not answer me". So missing nacks, not missing acks,
 * suggest that this node itself is unhealthy. Lifeguard counts each missing nack. We count them only
 * if all are missing: one nack shows that we send and receive in time, and the other helpers may
 * have failed together with the target.
 *
 * This class only collects answers. `probe.ts` sends the pings and sets the timers, and
 * `probe_report.ts` records the outcome.
 *
 * Source: SWIM (Das et al. 2002), section 3.1; Lifeguard (arXiv 1707.00788), section IV-A.
 */

import type { SwimRecord } from "./member.ts";

/** How a round has ended. */
export type ProbeOutcome =
  /** The target answered directly. */
  | { readonly kind: "answered" }
  /** Another member relayed an ack for an indirect ping. */
  | { readonly kind: "answeredAround" }
  | { readonly kind: "answeredByStream" }
  | {
    readonly kind: "silent";
    /** How many members reported that they did not reach the target either. */
    readonly nacks: number;
    /** How much to add to our own health score. */
    readonly awarenessDelta: number;
  };

export class ProbeRound {
  /** The target's incarnation at the start of the round. A resulting suspicion names this one. */
  readonly incarnation: number;
  #isAnswered = false;
  #isStreamAnswered = false;
  #expectedNacks = 0;
  /**
   * Allocated on the first nack, because most rounds get none, and finished rounds stay in memory
   * for a while to handle late acks.
   */
  #nackedBy: Set<string> | undefined;

  constructor(readonly target: SwimRecord, readonly sentMs: number) {
    this.incarnation = target.incarnation;
  }

  /** Whether the target itself has answered, perhaps too late. */
  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /**
   * Counts a member that we have asked for an indirect ping.
   *
   * @param nacks whether it will send a nack if the target does not answer it
   */
  asked(nacks: boolean): void {
    if (nacks) this.#expectedNacks++;
  }

  answeredDirectly(): void {
    this.#isAnswered = true;
  }

  nack(from: string): void {
    (this.#nackedBy ??= new Set()).add(from);
  }

  /** Records an ack over the stream. The round continues, because a UDP ack may still arrive. */
  answeredByStream(): void {
    this.#isStreamAnswered = true;
  }

  /** The outcome if the time is over and no ack has come. */
  get outcomeWithoutAck(): ProbeOutcome {
    if (this.#isStreamAnswered) return { kind: "answeredByStream" };
    const nacks = this.#nackedBy?.size ?? 0;
    const awarenessDelta = nacks > 0 ? 0 : Math.max(this.#expectedNacks, 1);
    return { kind: "silent", nacks, awarenessDelta };
  }
}
