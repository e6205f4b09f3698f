/** What an agent says of its plug-ins to `serf why` and `serf doctor`, here and at other members. */

import { shortText } from "../../kit/short_text.ts";
import type { RpcPlugin } from "../../control/protocol.ts";

export interface PluginFinding {
  readonly plugin: string;
  /** Of a member: "ok" if the other program sends it traffic, and "fail" if not. */
  readonly level: "ok" | "warn" | "fail";
  readonly text: string;
}

/** Servers that a text names. */
const SHOWN_MAX = 3;
/** Longest list of servers, characters. It must fit into the answer to a query. */
const TEXT_MAX = 240;

/**
 * The worst that is wrong with a plug-in or its servers; `undefined` if all is well. It has no
 * output of programs and no paths, so every member may be told.
 */
export function worstFinding(
  { name: plugin, in_step: isInStep, held, error, servers }: RpcPlugin,
): PluginFinding | undefined {
  if (held?.by === "cold") {
    return { plugin, level: "fail", text: waitingForClusterText(held.since) };
  }
  const { up = 0, down = [] } = servers ?? {};
  const more = down.length - SHOWN_MAX;
  const text = shortText(
    down.slice(0, SHOWN_MAX).map(({ text }) => text).join("; "),
    TEXT_MAX,
  ) +
    (more > 0 ? `; and ${more} more` : "");
  if (down.length > 0 && up === 0) {
    return { plugin, level: "fail", text: `no server is up: ${text}` };
  }
  if (!isInStep && error !== null) {
    return { plugin, level: "fail", text: `not in step since ${error.since}` };
  }
  return down.length > 0 ? { plugin, level: "warn", text } : undefined;
}

/** @param since when the agent began to wait */
export function waitingForClusterText(since: string): string {
  return `waiting for the cluster since ${since}: the other program keeps its old list, ` +
    "until this agent has met members that belong in it";
}
