/** Summarizes the state of plug-ins for `serf why` and `serf doctor`, also at other members. */

import { shortText } from "../../kit/short_text.ts";
import type { RpcPlugin } from "../../control/protocol.ts";

export interface PluginFinding {
  readonly plugin: string;
  /** In a finding about a member, "ok" means that the other program sends it traffic. */
  readonly level: "ok" | "warn" | "fail";
  readonly text: string;
}

/** The most servers that one finding names. */
const SHOWN_MAX = 3;
/** The longest list of servers, in characters. It must fit into the answer to a query. */
const TEXT_MAX = 240;

/**
 * Returns the most serious problem of a plug-in or its servers, or `undefined` if it is healthy.
 * The text omits the plug-in's error, which may contain paths and the output of commands, so it can
 * be sent to every member.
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

/**
 * Explains that a plug-in does nothing because its view has not been filled yet.
 *
 * @param since when the agent began to wait
 */
export function waitingForClusterText(since: string): string {
  return `waiting for the cluster since ${since}: the other program keeps its old list, ` +
    "until this agent has met members that belong in it";
}
