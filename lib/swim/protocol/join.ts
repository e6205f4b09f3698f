/**
 * The state of one join: which addresses to try when, and the outcome.
 *
 * Several addresses are dialed at once, so an unreachable one costs no time. The first target that
 * connects is the *lead*, and its push/pull runs first. The others wait for it, so that the state
 * they send includes the lead's members; this connects clusters that do not know each other. They
 * wait for `LEAD_MS` at most, so a silent lead does not block them.
 *
 * Source: memberlist `memberlist.go` (Join), which tries one address after the other.
 */

import type { NodeState } from "../../wire/messages.ts";
import type { JoinOutcome } from "../output.ts";
import { FIRST_BYTE_MS } from "../transport/inbound_streams.ts";
import {
  joinFailureText,
  NO_KEY_FITS,
  patternOf,
  resolveFailureText,
} from "../../kit/wording.ts";

/** Maximum number of addresses that a join tries at the same time. */
const TRIED_AT_ONCE = 16;
/** How long the other push/pulls of a join wait for the lead, ms. */
export const LEAD_MS = 1_000;

/**
 * Our agents close a stream whose request they have not read within `FIRST_BYTE_MS`. A peer that
 * refuses the request, for example because of its label, closes the stream at once.
 */
const LATE_EOF_TEXT = "timed out at the other end: EOF";
const UNANSWERED = new RegExp(
  `^${patternOf(resolveFailureText, ".*", "")}|: (dial|read) tcp |: EOF$`,
);

/**
 * Whether an error of a join says that the target has accepted the connection, but that one side
 * was too slow to finish the push/pull.
 */
export function isBusyError(error: string): boolean {
  return error.endsWith(LATE_EOF_TEXT) ||
    /: read tcp \S+ i\/o timeout$/.test(error);
}

/** Whether an error of a join says that no answer has come from the target, for whatever reason. */
export function isUnansweredError(error: string): boolean {
  return UNANSWERED.test(error);
}

/** One address to join. */
export interface JoinTarget {
  /** `ip:port`; the caller resolves names. */
  readonly address: string;
  /** The expected name of the member, for logs only. */
  readonly name?: string;
  /**
   * Called before we send anything to the address. If it returns false, this target fails.
   *
   * @internal
   */
  readonly isWanted?: () => boolean;
  /**
   * Returns why we must not join a peer that lists these members. If this is given, a handshake
   * first fetches the peer's members, and neither side merges anything unless the result is
   * `undefined`.
   *
   * @internal
   */
  readonly refusePeer?: (states: readonly NodeState[]) => string | undefined;
}

type Begin = () => void;

export class Join {
  readonly #errors: (string | undefined)[];
  #nextIndex = 0;
  #running = 0;
  /** Index of the lead. With a handshake, the same target connects twice. */
  #lead: number | undefined;
  /** Whether push/pulls may begin without waiting for the lead. */
  #isWaitOver = false;
  /** Starts the push/pulls that are connected and wait for the lead. */
  #waiting: Begin[] = [];

  constructor(readonly targets: readonly JoinTarget[]) {
    this.#errors = new Array<string | undefined>(targets.length);
  }

  /**
   * Returns the index of the next target and counts it as running, or `undefined` if none may
   * start.
   */
  nextToDial(): number | undefined {
    const isLimited = this.#running >= TRIED_AT_ONCE ||
      this.#nextIndex >= this.targets.length;
    if (isLimited) return undefined;
    this.#running++;
    return this.#nextIndex++;
  }

  /**
   * Handles a connected target: calls `begin` now, or when the wait for the lead is over.
   *
   * @returns whether `begin` was called now
   */
  connected(index: number, begin: Begin): boolean {
    const mayBegin = this.#isWaitOver || (this.#lead ??= index) === index;
    if (mayBegin) begin();
    else this.#waiting.push(begin);
    return mayBegin;
  }

  /** Begins the waiting push/pulls, and lets later ones begin at once. */
  endWaitForLead(): void {
    this.#isWaitOver = true;
    for (const begin of this.#waiting.splice(0)) begin();
  }

  /**
   * Records the outcome of a target.
   *
   * @param why the reason why it failed, or `undefined` on success
   * @param tookMs the time since the dial
   */
  ended(index: number, why: string | undefined, tookMs: number): void {
    this.#running--;
    if (why !== undefined) {
      const isLate = why === "EOF" && tookMs >= FIRST_BYTE_MS;
      const reason = isLate ? LATE_EOF_TEXT : why;
      this.#errors[index] = errorText(this.targets[index], reason);
    }
    if (index === this.#lead) this.endWaitForLead();
  }

  get isFinished(): boolean {
    return this.#running === 0 && this.#nextIndex >= this.targets.length;
  }

  /** The outcome of the join; only valid once `isFinished` is true. */
  get outcome(): JoinOutcome {
    const errors = this.#errors.filter((error) => error !== undefined);
    return { contacted: this.targets.length - errors.length, errors };
  }
}

/**
 * Formats an error as Serf 0.9.4 prints it: without the port, and "No installed keys" capitalized.
 */
function errorText(target: JoinTarget | undefined, why: string): string {
  const address = target?.address ?? "";
  const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const capitalized = why.startsWith(NO_KEY_FITS) ? `N${why.slice(1)}` : why;
  return joinFailureText(host, capitalized);
}
