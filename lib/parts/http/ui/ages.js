/**
 * Finds out since when a member has been in the state that its row shows.
 *
 * The agent reports only since when a member has had its status, and a member that is critical,
 * drained or unreachable is still `alive`. So the page takes these times from the events, and from
 * the changes that it sees itself. If neither has the time, the row has no age.
 */

/** @typedef {import("./state.js").Member} Member */

export class Ages {
  /**
   * For each member, the state derived from its tags, and when it began according to the events.
   *
   * @type {Map<string, { kind: string, ms: number | undefined }>}
   */
  #byTags = new Map();
  /**
   * When the page saw a member become unreachable, or reachable again.
   *
   * @type {Map<string, number>}
   */
  #reachabilityMs = new Map();

  /**
   * Handles an event. Events must be passed in order.
   *
   * @param {import("./stream.js").Message} message
   */
  seeEvent({ event, data }) {
    if (event === "gap") this.#byTags.clear();
    if (!event.startsWith("member-")) return;
    for (const { name, tags } of data.members) {
      const kind = kindByTags(tags);
      const before = this.#byTags.get(name);
      if (event === "member-reap") {
        this.#byTags.delete(name);
        this.#reachabilityMs.delete(name);
      } else if (before?.kind !== kind) {
        // The first event about a member may repeat an older state.
        const isChange = before !== undefined || event === "member-join";
        const ms = isChange ? Date.parse(data.at) : undefined;
        this.#byTags.set(name, { kind, ms });
      }
    }
  }

  /**
   * Handles a change in the member list.
   *
   * @param {Member | undefined} before
   * @param {Member} after
   * @param {number} nowMs
   */
  seeChange(before, after, nowMs) {
    const was = before?.kind === "unreachable";
    if (before !== undefined && was !== (after.kind === "unreachable")) {
      this.#reachabilityMs.set(after.name, nowMs);
    }
  }

  /** Call this with each new list of all members, because changes may have been missed. */
  forgetChanges() {
    this.#reachabilityMs.clear();
  }

  /**
   * @param {Member} member
   * @returns {number | undefined} `undefined` if it is unknown
   */
  sinceMsOf({ name, status, kind, sinceMs }) {
    if (status !== "alive") return sinceMs;
    const seenMs = this.#reachabilityMs.get(name);
    if (kind === "unreachable") return seenMs;
    const known = this.#byTags.get(name);
    if (kind !== "alive") return known?.kind === kind ? known.ms : undefined;
    return Math.max(sinceMs, seenMs ?? 0, known?.ms ?? 0);
  }
}

/**
 * Derives the state from the tags, with the same precedence as `memberOf` in `answers.js`.
 *
 * @param {Readonly<Record<string, string>>} tags
 */
function kindByTags({ check = "", drain = "" }) {
  if (/^\s*(yes|true|1|on)\s*$/i.test(drain)) return "drained";
  return /^(critical|warning):/.exec(check)?.[1] ?? "alive";
}
