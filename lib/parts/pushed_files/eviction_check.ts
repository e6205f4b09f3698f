/**
 * Finds out that the members have evicted the file of an event, so that its search can end.
 *
 * A machine that boots gets the events that it has missed, and their files may be gone. A handler
 * with `resume` runs nothing else while it waits for one. That a member lacks a file is normal,
 * unless it is one of the holders that the event names. We then ask the other holders, and further
 * members, in turn. Any other outcome, even a holder that is down, ends the check for good.
 *
 * The last copy may be on a member that is restarting, or still downloading it. So the exchange
 * uses this check only for the events that arrive just after a start.
 */

/** The number of members that must lack the file, unless the cluster is smaller. */
const MEMBERS_ASKED = 16;
/** In a large cluster, a search rarely meets a holder. This request goes to one, after about 12 s. */
const REQUEST_TO_HOLDER = 24;

export class EvictionCheck {
  /** Empty once the check has ended. */
  #holders: readonly string[];
  /** The members that have lacked the file, in a row that began with a holder. */
  readonly #lacking = new Set<string>();

  constructor(holders: readonly string[]) {
    this.#holders = holders;
  }

  get isRunning(): boolean {
    return this.#lacking.size > 0;
  }

  /**
   * The member to ask next; `undefined` leaves the choice to the search.
   *
   * @param asked how many requests the search has made
   */
  next(members: readonly string[], asked: number): string | undefined {
    if (this.isRunning) {
      return [...this.#holders, ...members]
        .find((name) => !this.#lacking.has(name));
    }
    return asked === REQUEST_TO_HOLDER ? this.#holders[0] : undefined;
  }

  /** Call this after each request, even one that could not be sent. */
  answered(name: string, isMissing: boolean): void {
    if (!isMissing) {
      this.#holders = [];
      this.#lacking.clear();
    } else if (this.isRunning || this.#holders.includes(name)) {
      this.#lacking.add(name);
    }
  }

  /** @param peers returns the other live members, by name */
  isEvicted(peers: () => ReadonlyMap<string, unknown>): boolean {
    const lacks = (name: string) => this.#lacking.has(name);
    return this.isRunning && this.#holders.every(lacks) &&
      (this.#lacking.size >= MEMBERS_ASKED || peers().keys().every(lacks));
  }
}
