/** Converts the responses of the HTTP port into the page's state; see `state.js`. */

import { isInternalQuery } from "./event_text.js";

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
  const traffic = trafficNote(kind, getsTraffic, tags);
  const sinceMs = Date.parse(since);
  return { name, addr, port, status, kind, traffic, tags, sinceMs };
}

/**
 * Says whether a member gets traffic, if its state suggests the opposite. Nothing sends traffic to a
 * member without a port.
 *
 * @param {string} kind
 * @param {boolean} getsTraffic
 * @param {Member["tags"]} tags
 */
function trafficNote(kind, getsTraffic, tags) {
  const hasPort = Object.keys(tags).some((key) => /^port($|\.)/.test(key));
  if (getsTraffic && !hasPort) return "";
  const shouldServe = ["alive", "warning", "recovered"].includes(kind);
  if (getsTraffic === shouldServe) return "";
  return getsTraffic ? "still gets traffic" : "gets no traffic";
}

/** Maps the state in a member's own record to the more specific states in the role summaries. */
const REFINEMENTS = new Map([
  ["critical", ["damped"]],
  ["drained", ["deploy-failed"]],
  ["warning", ["critical", "damped", "down", "flapping"]],
  ["alive", [
    "critical",
    "damped",
    "down",
    "flapping",
    "no-port",
    "warning",
    "recovered",
    "weight-0",
    "standby",
  ]],
]);

/**
 * Adds details from the role summaries, such as the check results of load balancers, so that a
 * member's row agrees with its role. The summaries are polled, and may be older than the member's
 * record.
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
    const fits = state === member.kind ||
      REFINEMENTS.get(member.kind)?.includes(state);
    if (!fits) continue;
    const traffic = state === "down"
      ? "the balancer's check fails"
      : trafficNote(state, getsTraffic, member.tags);
    result.set(name, { ...member, kind: state, traffic });
  }
  return result;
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
 * @param {import("./event_text.js").TimelineFormatter} formatter has received the earlier messages
 * @returns {Entry[]} oldest first
 */
export function entriesOf({ event, id = "", data }, formatter) {
  const shared = { id, ms: Date.parse(data.at) };
  if (event === "gap") {
    formatter.skip();
    const names = ["Some events are missing"];
    return [{ id, kind: "gap", names, text: data.reason }];
  }
  const lines = (formatter.format(event, data) ?? [])
    .map((line, i) => ({ ...shared, ...line, id: `${id}/${i}` }));
  if (!["user", "query", "query-file"].includes(event)) return lines;
  const entry = {
    ...shared,
    kind: event === "user" ? "event" : "query",
    names: [data.name],
    text: event === "query-file"
      ? `a file of ${data.payload_bytes} bytes`
      : payloadText(data),
    isInternal: event !== "user" && isInternalQuery(data.name),
  };
  return [entry, ...lines];
}

/** @param {{ payload?: string, payload_base64?: string }} data */
export function payloadText({ payload, payload_base64: base64 }) {
  return payload ?? `${base64} (base64)`;
}

/**
 * @param {any} agent the response of `/v1/agent`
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
    ? [{ name: "health", ok, text: "Timers run on time" }]
    : checks.filter((check) => !check.ok);
}
