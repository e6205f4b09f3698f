/** Converts the answers of the HTTP port into the page's state; see `state.js`. */

import { countText } from "./format.js";
import { isInternalQuery } from "./story.js";

/**
 * @typedef {import("./state.js").Entry} Entry
 * @typedef {import("./state.js").Member} Member
 */

/**
 * @param {any} member
 * @returns {Member}
 */
export function memberOf(
  member,
) {
  const { name, addr, port, status, tags, since, service } = member;
  const { gets_work: getsTraffic, unreachable } = member;
  const kind = status !== "alive"
    ? status
    : unreachable
    ? "unreachable"
    : service.drain
    ? "drained"
    : service.health ?? status;
  // A list that programs follow may be held, so traffic and health can disagree.
  const isHealthy = kind === "alive" || kind === "warning";
  const difference = getsTraffic ? "still gets traffic" : "gets no traffic";
  const traffic = getsTraffic === isHealthy ? "" : difference;
  const sinceMs = Date.parse(since);
  return { name, addr, port, status, kind, traffic, tags, sinceMs };
}

/**
 * Adds what only the summaries know, such as the verdicts of load balancers.
 *
 * @param {ReadonlyMap<string, Member>} members
 * @param {import("./state.js").Report | undefined} report
 * @returns {ReadonlyMap<string, Member>}
 */
export function withRemarks(members, report) {
  const result = new Map(members);
  for (const remark of report?.roles.flatMap(({ members }) => members) ?? []) {
    const { name, state, gets_traffic: getsTraffic } = remark;
    const member = members.get(name);
    if (member === undefined) continue;
    if (member.kind !== "alive" && member.kind !== "warning") {
      // A list may keep a server that the balancer has taken out.
      if (!getsTraffic) result.set(name, { ...member, traffic: "" });
    } else if (state === "down") {
      const traffic = "the balancer's check fails";
      result.set(name, { ...member, kind: state, traffic });
    } else if (state === "flapping" || state === "critical") {
      result.set(name, { ...member, kind: state });
    }
  }
  return result;
}

/**
 * What the header says. It is `ok` only if the page knows that all is well.
 *
 * @param {Pick<import("./state.js").State, "report" | "failure" | "checks" | "members">} state
 * @returns {{ level: import("./state.js").Level | "unknown", text: string, more: number }}
 * `more` counts the further problems
 */
export function verdictOf({ report, failure, checks, members }) {
  if (report === undefined || failure !== undefined) {
    return { level: "unknown", text: "The state is unknown", more: 0 };
  }
  const { level, text, doubt, roles, plugins } = report;
  const alarms = [...roles, ...plugins].filter((each) =>
    each.level === "warn" || each.level === "fail"
  );
  if (level === "warn" || level === "fail") {
    return { level, text, more: alarms.length - Number(doubt === undefined) };
  }
  const missing = checks.find(({ ok }) => !ok);
  if (missing) return { level: "warn", text: missing.text, more: 0 };
  if (level === "note") return { level, text, more: 0 };
  const present = [...members.values()].filter((m) => m.status !== "left");
  const count = countText(present.length, "member");
  return { level, text: `All is well: ${count}`, more: 0 };
}

/**
 * @param {any} held
 * @returns {import("./state.js").Held | undefined}
 */
export function heldOf(held) {
  return held === null ? undefined : {
    isCold: held.by === "cold",
    text: held.text,
  };
}

/**
 * @param {import("./stream.js").Message} message
 * @param {import("./story.js").Story} story has got the earlier messages
 * @returns {Entry[]} oldest first
 */
export function entriesOf({ event, id = "", data }, story) {
  const shared = { id, ms: Date.parse(data.at) };
  if (event === "gap") {
    story.skip();
    const names = ["Some events are missing"];
    return [{ id, ms: Date.now(), kind: "gap", names, text: data.reason }];
  }
  const told = (story.tell(event, data) ?? [])
    .map((line, i) => ({ ...shared, ...line, id: `${id}/${i}` }));
  if (event !== "user" && event !== "query") return told;
  const entry = {
    ...shared,
    kind: event === "user" ? "event" : "query",
    names: [data.name],
    text: payloadText(data),
    isInternal: event === "query" && isInternalQuery(data.name),
  };
  return [entry, ...told];
}

/** @param {{ payload?: string, payload_base64?: string }} data */
export function payloadText({ payload, payload_base64: base64 }) {
  return payload ?? `${base64} (base64)`;
}

/**
 * @param {any} agent the answer of `/v1/agent`
 * @returns {(readonly [string, string])[]}
 */
export function factsOf({ version, stats: { serf = {} } }) {
  const queued = ["intent_queue", "event_queue", "query_queue"]
    .reduce((sum, name) => sum + Number(serf[name] ?? 0), 0);
  return [
    ["Version", version],
    ["Encrypted", serf.encrypted === "true" ? "yes" : "no"],
    [
      "Network health",
      serf.health_score === "0" ? "good" : `impaired (${serf.health_score})`,
    ],
    ["Waiting messages", `${queued}`],
  ];
}

/**
 * Returns the failing checks of `/healthz`, or a single passing check if there are none.
 *
 * @param {{ ok: boolean, checks: import("./state.js").Check[] }} health
 */
export function summaryOf({ ok, checks }) {
  return ok
    ? [{ name: "health", ok, text: "Works on time" }]
    : checks.filter((check) => !check.ok);
}
