/**
 * Formats journal records as sentences, for the dashboard and for `serf timeline`.
 *
 *     member-update, with all tags     ──▶ web2 fails its check http
 *     query serf-rollout, "begin"      ──▶ rollout deploy v42 begins at 3 members, from lb
 *     query serf-rollout, "hold"       ──▶ web1 succeeded in rollout deploy v42 after 2.1 s
 *     query serf-rollout, "run"        ──▶ nothing
 *
 * A record has the new tags of a member, and not the change. So a `TimelineFormatter` must get the
 * records in their order. Any member can send any query, so a payload may have any form.
 *
 * `lib/parts/rollout/messages.ts` defines the requests of rollouts, and `lib/parts/checks/tags.ts`
 * the tags of checks. This file imports nothing, because a browser runs it too.
 */

/**
 * @typedef {object} Line
 * @property {string} kind selects its icon in the dashboard
 * @property {readonly string[]} names what the sentence begins with: members, their number, or a rollout
 * @property {string} text the remainder of the sentence
 *
 * @typedef {Readonly<Record<string, string>>} Tags
 */

/** The queries that agents answer themselves; see `lib/serf/query/member_queries.ts`. */
const INTERNAL_QUERY =
  /^(_serf_.*|serf-(addresses|checks|config|drain|drain-note|encrypt|rollout))$/;
/** The icon and the text for each member event, except `member-update`. */
const MEMBER_EVENTS = new Map([
  ["member-join", { kind: "joined", text: "joined" }],
  ["member-leave", { kind: "left", text: "left" }],
  ["member-failed", { kind: "failed", text: "failed" }],
  ["member-reap", { kind: "left", text: "forgotten" }],
]);
/** For each final state of a member in a rollout, its icon and its text, and its plural if that differs. */
const RESULTS = new Map([
  ["ok", { kind: "ok", text: "succeeded in" }],
  ["failed", { kind: "failed", text: "failed in" }],
  ["unknown", {
    kind: "warning",
    text: "has no known result in",
    plural: "have no known result in",
  }],
]);
/** The icons of tag changes, from the most to the least important. */
const CHANGE_KINDS = ["critical", "warning", "drained", "ok", "updated"];
/** The words of a tag change that depend on whether the line names one member or several. */
const SINGULAR = {
  is: "is",
  has: "has",
  its: "its",
  passes: "passes",
  fails: "fails",
};
const PLURAL = {
  is: "are",
  has: "have",
  its: "their",
  passes: "pass",
  fails: "fail",
};
const CHECK_TAG = /^check(?:\.(.*))?$/s;
const DRAIN_TAG = /^drain(\.|$)/;
/** How many requests and titles of rollouts are remembered. The oldest is forgotten first. */
const REMEMBERED_MAX = 256;

/** @param {string} name of a query */
export function isInternalQuery(name) {
  return INTERNAL_QUERY.test(name);
}

export class TimelineFormatter {
  /**
   * The last tags of each member that has not been forgotten.
   *
   * @type {Map<string, Tags>}
   */
  #tags = new Map();
  /**
   * The titles of rollouts by id, and the requests already shown, because commands repeat requests.
   *
   * @type {Map<string, string>}
   */
  #remembered = new Map();

  /** Forgets the tags of all members, because records are missing. */
  skip() {
    this.#tags.clear();
  }

  /**
   * Formats a member event or an internal query. A repeated request yields no lines.
   *
   * @param {string} type
   * @param {any} record its fields
   * @returns {Line[] | undefined} `undefined` for any other record
   */
  format(type, record) {
    if (type === "query" && isInternalQuery(record.name)) {
      return this.#formatQuery(record);
    }
    // A command repeats `begin` for unresponsive members, and the audit log has each attempt.
    if (type === "change" && / change="rollout /.test(record.text)) {
      return this.#remember(record.text, "") ? undefined : [];
    }
    // A record that was damaged on disk may lack the field.
    if (!Array.isArray(record.members)) return undefined;
    const event = MEMBER_EVENTS.get(type);
    if (event === undefined && type !== "member-update") return undefined;
    /** @type {Map<string, Line & { names: string[] }>} */
    const lines = new Map();
    for (const { name, tags = {} } of record.members) {
      const known = this.#tags.get(name);
      const { kind, text } = event ?? changeOf(known, tags, SINGULAR);
      const line = lines.get(text) ?? { kind, text, names: [] };
      line.names.push(name);
      if (event === undefined && line.names.length === 2) {
        line.text = changeOf(known, tags, PLURAL).text;
      }
      lines.set(text, line);
      if (type === "member-reap") this.#tags.delete(name);
      else this.#tags.set(name, tags);
    }
    return [...lines.values()];
  }

  /**
   * @param {{ name: string, from: string, payload?: string }} query
   * @returns {Line[]}
   */
  #formatQuery({ name, from, payload = "" }) {
    if (name === "serf-drain") {
      const what = payload === "yes" ? "drain" : "end its drain";
      const text = `asks this member to ${what}`;
      return [{ kind: "updated", names: [from], text }];
    }
    if (name !== "serf-rollout") return [];
    try {
      const request = JSON.parse(payload);
      const lines = this.#formatRollout(request, from);
      // Only the results of `hold` are never sent twice.
      if (lines.length === 0 || request.do === "hold") return lines;
      const key = `${request.do} ${request.by}`;
      return this.#remember(key, "") ? lines : [];
    } catch {
      return [];
    }
  }

  /**
   * @param {any} request
   * @param {string} from
   * @returns {Line[]}
   */
  #formatRollout(request, from) {
    const { id, plan, results = [], omittedResults = {} } = request;
    if (request.do === "begin") {
      // The payload of a pushed file only describes the file for the agents.
      const release = plan.name.startsWith("config:") ? "" : plan.payload;
      this.#remember(id, `rollout ${plan.name} ${release}`.trim());
    }
    const title = this.#remembered.get(id) ??
      `rollout ${request.name ?? id}`;
    /** @type {(kind: string, text: string) => Line} */
    const line = (kind, text) => ({ kind, names: [title], text });
    const lines = results.flatMap((/** @type {any} */ each) =>
      resultLines(each, title)
    );
    if (request.do === "begin") {
      return [line("rollout", `${beginningOf(request)}, from ${from}`)];
    }
    if (request.do === "abort") {
      return [line("warning", `is aborted, from ${from}`)];
    }
    if (request.do !== "end" || request.isPartial) return lines;
    const { kind, text } = endOf(request);
    return [...lines, ...countLines(omittedResults, title), line(kind, text)];
  }

  /**
   * @param {string} key
   * @param {string} value
   * @returns {boolean} whether the key is new
   */
  #remember(key, value) {
    const remembered = this.#remembered;
    if (remembered.has(key)) return false;
    remembered.set(key, value);
    const [oldest = ""] = remembered.keys();
    if (remembered.size > REMEMBERED_MAX) remembered.delete(oldest);
    return true;
  }
}

// --- Rollouts -----------------------------------------------------------------

/** @param {any} request the `begin` request */
function beginningOf({ plan: { total, canary }, isResumed, retries }) {
  if (isResumed) return retries ? "is retried" : "is resumed";
  const members = total === 1 ? "1 member" : `${total} members`;
  return (total === undefined ? "begins" : `begins at ${members}`) +
    (canary ? `, with the canary ${canary}` : "");
}

/**
 * @param {any} result
 * @param {string} title
 * @returns {Line[]}
 */
function resultLines({ node, state, ms, text: reason }, title) {
  const wording = RESULTS.get(state);
  if (wording === undefined) return [];
  const took = ms < 1_000 ? `${ms} ms` : `${(ms / 1_000).toFixed(1)} s`;
  const time = ms > 0 ? ` after ${took}` : "";
  const text = `${wording.text} ${title}${time}${reason ? `: ${reason}` : ""}`;
  return [{ kind: wording.kind, names: [`${node}`], text }];
}

/**
 * @param {any} counts by state, the number of members whose results the command has not sent
 * @param {string} title
 * @returns {Line[]}
 */
function countLines(counts, title) {
  return [...RESULTS].flatMap(([state, { kind, text, plural = text }]) => {
    const count = counts?.[state];
    if (!Number.isInteger(count) || count < 1) return [];
    return count === 1
      ? { kind, names: ["1 more member"], text: `${text} ${title}` }
      : { kind, names: [`${count} more members`], text: `${plural} ${title}` };
  });
}

/**
 * @param {any} request the `end` request, which may have no outcome
 * @returns {Omit<Line, "names">}
 */
function endOf({ isCancelled, outcome }) {
  const reason = outcome?.error ? `. ${outcome.error}` : "";
  if (isCancelled) {
    return { kind: "warning", text: `has deployed nothing${reason}` };
  }
  if (outcome === undefined) return { kind: "rollout", text: "has ended" };
  const { ok, total } = outcome;
  const count = total > 0 ? `: ${ok} of ${total} succeeded` : "";
  return reason === ""
    ? { kind: "ok", text: `is done${count}` }
    : { kind: "failed", text: `has ended${count}${reason}` };
}

// --- Tags ---------------------------------------------------------------------

/**
 * Describes a tag change.
 *
 * @param {Tags | undefined} known the previous tags; `undefined` if the records do not go back so far
 * @param {Tags} tags
 * @param {typeof SINGULAR} words
 * @returns {Omit<Line, "names">}
 */
function changeOf(known, tags, words) {
  const before = new Map(Object.entries(known ?? {}));
  const after = new Map(Object.entries(tags));
  const changed = [...new Set([...before.keys(), ...after.keys()])].sort()
    .filter((tag) => before.get(tag) !== after.get(tag));
  /** @type {Omit<Line, "names">[]} */
  const parts = [];
  /** @type {string[]} */
  const others = [];
  for (const tag of changed) {
    const value = after.get(tag);
    const check = checkChangeOf(tag, before.get(tag), value, words);
    if (check !== undefined) {
      parts.push(...recoveryOf(before.get(tag), value, words), check);
    } else if (DRAIN_TAG.test(tag)) continue;
    else others.push(value === undefined ? `no ${tag}` : `${tag}=${value}`);
  }
  if (isDraining(after) && !isDraining(before)) {
    const reason = after.get("drain.reason");
    const text = `${words.is} drained${reason ? `: ${reason}` : ""}`;
    parts.push({ kind: "drained", text });
  } else if (isDraining(before) && !isDraining(after)) {
    parts.push({ kind: "ok", text: `${words.is} no longer drained` });
  }
  if (known !== undefined && others.length > 0) {
    parts.push({ kind: "updated", text: `changed tags: ${others.join(", ")}` });
  } else if (known === undefined || parts.length === 0) {
    // Without the previous tags, the other parts are the current state, and may not be the change.
    parts.unshift({ kind: "updated", text: "changed tags" });
  }
  const kind = CHANGE_KINDS.find((each) => parts.some((p) => p.kind === each));
  return {
    kind: kind ?? "updated",
    text: parts.map(({ text }) => text).join("; "),
  };
}

/**
 * @param {string} tag
 * @param {string | undefined} before
 * @param {string | undefined} after
 * @param {typeof SINGULAR} words
 * @returns {Omit<Line, "names"> | undefined} `undefined` if it is not the tag of a check
 */
function checkChangeOf(tag, before, after, words) {
  const [isCheck, service] = CHECK_TAG.exec(tag) ?? [];
  const { level, names } = failingIn(after ?? before);
  if (isCheck === undefined || level === undefined) return undefined;
  const checks = checksText(names, words) +
    (service === undefined ? "" : ` of the service ${service}`);
  if (after === undefined) {
    return { kind: "ok", text: `${words.passes} ${checks}` };
  }
  if (after.endsWith("+no-result")) {
    return {
      kind: "updated",
      text: `${words.has} no result yet from ${checks}`,
    };
  }
  return level === "critical"
    ? { kind: "critical", text: `${words.fails} ${checks}` }
    : { kind: "warning", text: `${words.has} a warning from ${checks}` };
}

/**
 * Describes the checks that have left a tag which remains. A tag names only the checks of the worst
 * level, and `more` stands for names that do not fit, so either can hide a check that still fails.
 *
 * @param {string | undefined} before
 * @param {string | undefined} after
 * @param {typeof SINGULAR} words
 * @returns {Omit<Line, "names">[]}
 */
function recoveryOf(before, after, words) {
  const [was, is] = [failingIn(before), failingIn(after)];
  // The `-` stands for all names.
  const isHidden = is.level === undefined || is.names.includes("more") ||
    is.names.includes("-") ||
    was.level === "warning" && is.level === "critical" ||
    `${before} ${after}`.includes("+no-result");
  const gone = was.names
    .filter((name) =>
      name !== "more" && name !== "-" && !is.names.includes(name)
    );
  if (isHidden || gone.length === 0) return [];
  const verb = was.level === "warning"
    ? words.passes
    : `no longer ${words.fails}`;
  return [{ kind: "ok", text: `${verb} ${checksText(gone, words)}` }];
}

/** @param {string} value of a check's tag, such as `critical:web+db` */
function failingIn(value = "") {
  const [, level, list] = /^(warning|critical):(.+)$/s.exec(value) ?? [];
  return { level, names: list?.replace(/\+no-result$/, "").split("+") ?? [] };
}

/**
 * @param {readonly string[]} names
 * @param {typeof SINGULAR} words
 */
function checksText(names, words) {
  return `${words.its} check${names.length > 1 ? "s" : ""} ${names.join(", ")}`;
}

/** @param {ReadonlyMap<string, string>} tags */
function isDraining(tags) {
  return /^\s*(yes|true|1|on)\s*$/i.test(tags.get("drain") ?? "");
}
