/**
 * HAProxy's own verdict on the servers that we gave it. It checks them over its own network
 * path, so it may find a server DOWN whose agent and checks are well: behind a firewall, with a
 * wrong tag `port`, or bound to 127.0.0.1.
 *
 * Source: HAProxy's management.txt, 9.1 (status, check_status, last_chk).
 */

import { shortText } from "../../../kit/short_text.ts";
import { oneLine } from "../../../kit/visible.ts";
import type { ServerHealth, ServerVerdict } from "../plugin.ts";
import {
  askForStatistics,
  type Row,
  type RunningServer,
} from "./haproxy_process.ts";

/** Longest reason, characters. A part of it is what the server has answered. */
const REASON_MAX = 100;

/** Results of a failed check, for which HAProxy itself only says "Layer4 timeout" and the like. */
const REASONS: Readonly<Record<string, string>> = {
  L4TOUT: "connection timed out",
  L6TOUT: "TLS handshake timed out",
  L7TOUT: "no answer in time",
};

/**
 * Asks HAProxy for its reasons only if a server is down.
 *
 * @param expected the names of the members that should get traffic, by the names of their servers
 * @throws {PluginError} if HAProxy cannot be reached
 */
export async function askForHealth(
  { socket, backend }: { readonly socket: string; readonly backend: string },
  expected: ReadonlyMap<string, string>,
  running: ReadonlyMap<string, RunningServer>,
): Promise<ServerHealth> {
  const members = new Map<string, ServerVerdict>();
  let statistics: ReadonlyMap<string, Row> | undefined;
  for (const [name, member] of expected) {
    const server = running.get(name);
    // That is a difference, which the plug-in corrects.
    if (server?.mode !== "ready") continue;
    const { isUp } = server;
    if (!isUp) statistics ??= await askForStatistics(socket, backend);
    const state = isUp ? "UP" : downText(statistics?.get(name));
    members.set(member, {
      isUp,
      text: `HAProxy has ${oneLine(member)} ${state}`,
    });
  }
  const up = running.values().filter(({ isUp }) => isUp).toArray().length;
  return { up, members };
}

/** The state of a server that gets no traffic, with the reason: "DOWN: connection refused". */
export function downText(statistics: Row | undefined): string {
  const cell = (name: string) => statistics?.get(name) ?? "";
  // A count such as "1/2" follows while checks pass again. It may have come up this moment.
  const state = cell("status").replace(/ \d+\/\d+$/, "").replace(
    /^(UP)?$/,
    "DOWN",
  );
  // A star marks a check that is running.
  const result = cell("check_status").replace("* ", "");
  const said = cell("last_chk");
  let reason = REASONS[result] ?? (said || cell("check_desc"));
  if (result === "L7STS" || result === "L7OKC") {
    reason = `status ${cell("check_code")} ${said}`.trim();
  } else if (result.endsWith("OK")) {
    reason = state === "DOWN"
      ? "its check passes again, but not often enough yet"
      : "";
  }
  const text = reason.replace(
    /^[A-Z](?=[a-z])/,
    (first) => first.toLowerCase(),
  );
  return text === ""
    ? state
    : `${state}: ${oneLine(shortText(text, REASON_MAX))}`;
}
