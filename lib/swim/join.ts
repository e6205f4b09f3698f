/**
 * The state of one join: which addresses to try when, and the outcome.
 *
 * Several addresses are dialed at once, so a dead one costs no time. The first exchange goes
 * ahead, and the others then pass on what it brought: this connects clusters that do not know
 * each other. They wait only briefly, so a silent peer does not hold them up.
 *
 * Source: memberlist `memberlist.go` (Join), which tries one address after the other.
 */

import type { NodeState } from "../wire/messages.ts";
import type { JoinOutcome } from "./output.ts";

/** Most addresses that a join tries at the same time. */
const TRIED_AT_ONCE = 16;
/** How long the other exchanges wait for the first one, ms. */
export const LEAD_MS = 1_000;

/** One address to join. */
export interface JoinTarget {
  /** `ip:port`; the caller resolves names. */
  readonly address: string;
  /** The expected name of the member, for logs only. */
  readonly name?: string;
  /**
   * Asked before we send anything to the address. If it says no, the join fails there.
   *
   * @internal
   */
  readonly isWanted?: () => boolean;
  /**
   * Why we do not join a peer that knows these members. With it, we ask for them first, and
   * neither side merges anything unless it returns `undefined`.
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
  /** Index of the target whose exchange goes ahead; it may take several streams. */
  #lead: number | undefined;
  #isOpen = false;
  /** Exchanges that have yet to begin. */
  #waiting: Begin[] = [];

  constructor(readonly targets: readonly JoinTarget[]) {
    this.#errors = new Array<string | undefined>(targets.length);
  }

  /** Index of the next address to dial; `undefined` if there is none at the moment. */
  nextToDial(): number | undefined {
    const isLimited = this.#running >= TRIED_AT_ONCE ||
      this.#nextIndex >= this.targets.length;
    if (isLimited) return undefined;
    this.#running++;
    return this.#nextIndex++;
  }

  /** A target is connected. Its exchange begins now, or with `open`. @returns whether now */
  connected(index: number, begin: Begin): boolean {
    const mayBegin = this.#isOpen || (this.#lead ??= index) === index;
    if (mayBegin) begin();
    else this.#waiting.push(begin);
    return mayBegin;
  }

  open(): void {
    this.#isOpen = true;
    for (const begin of this.#waiting.splice(0)) begin();
  }

  /** Records the outcome of an address. @param why it failed, `undefined` on success */
  ended(index: number, why: string | undefined): void {
    this.#running--;
    if (why !== undefined) {
      this.#errors[index] = errorText(this.targets[index], why);
    }
    if (index === this.#lead) this.open();
  }

  get isFinished(): boolean {
    return this.#running === 0 && this.#nextIndex >= this.targets.length;
  }

  /** Once it is finished. */
  get outcome(): JoinOutcome {
    const errors = this.#errors.filter((error) => error !== undefined);
    return { contacted: this.targets.length - errors.length, errors };
  }
}

/** The words of Serf 0.9.4, whose command line prints them: no port, a capital letter. */
function errorText(target: JoinTarget | undefined, why: string): string {
  const address = target?.address ?? "";
  const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const capitalized = why.startsWith("no installed") ? `N${why.slice(1)}` : why;
  return `Failed to join ${host}: ${capitalized}`;
}
