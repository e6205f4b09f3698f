/**
 * Finds out since when a member has been in the state that its row shows.
 *
 * The agent reports only since when a member has had its status, and a member that is critical,
 * drained or unreachable is still `alive`. So the page takes these times from the events, and from
 * the changes that it sees itself. If neither has the time, the row has no age. That is also the
 * case for the members that the agent found when it joined, because they were there before.
 */

/** The members that an agent lists within this time of the first one were there before it, ms. */
const FIRST_CONTACT_MS = 2_000;

/** @typedef {import("./state.js").Member} Member */

export class Ages {
  /**
   * For each member, the state derived from its tags, and when it began according to the events.
   *
   * @type {Map<string, { kind: string, ms: number | undefined, isJoin: boolean }>}
   */
  #byTags = new Map();
  /**
   * When the page saw a member become unreachable, or reachable again.
   *
   * @type {Map<string, number>}
   */
  #reachabilityMs = new Map();
  /** Since when the agent has known the oldest of the other live members. */
  #firstContactMs = -Infinity;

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
        const isJoin = event === "member-join";
        const ms = before && !isJoin ? Date.parse(data.at) : undefined;
        this.#byTags.set(name, { kind, ms, isJoin });
      }
    }
  }

  /**
   * Handles a new list of the members.
   *
   * @param {ReadonlyMap<string, Member> | undefined} before absent if changes may have been missed
   * @param {ReadonlyMap<string, Member>} after
   * @param {string} self the name of the agent
   * @param {number} nowMs
   */
  seeMembers(before, after, self, nowMs) {
    if (before === undefined) this.#reachabilityMs.clear();
    this.#firstContactMs = Infinity;
    for (const { name, status, kind, sinceMs } of after.values()) {
      const was = before?.get(name)?.kind ?? kind;
      if ((was === "unreachable") !== (kind === "unreachable")) {
        this.#reachabilityMs.set(name, nowMs);
      }
      if (status !== "alive" || name === self) continue;
      this.#firstContactMs = Math.min(this.#firstContactMs, sinceMs);
    }
  }

  /**
   * @param {Member} member
   * @returns {number | undefined} `undefined` if it is unknown
   */
  sinceMsOf({ name, status, kind, sinceMs }) {
    if (status !== "alive") return sinceMs;
    const seenMs = this.#reachabilityMs.get(name);
    if (kind === "unreachable") return seenMs;
    const afterMs = sinceMs - this.#firstContactMs;
    const wasThere = afterMs >= 0 && afterMs <= FIRST_CONTACT_MS;
    const joinedMs = wasThere ? undefined : sinceMs;
    const known = this.#byTags.get(name);
    if (kind === "alive") {
      return Math.max(joinedMs ?? 0, seenMs ?? 0, known?.ms ?? 0) || undefined;
    }
    if (known?.kind !== kind) return undefined;
    return known.isJoin ? joinedMs : known.ms;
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
