/**
 * Summarizes the state of plug-ins for `serf why` and `serf doctor`, including on other members.
 */

import { shortText } from "../../kit/short_text.ts";
import type { RpcPlugin } from "../../rpc/protocol.ts";

export interface PluginFinding {
  readonly plugin: string;
  /**
   * In a finding about a member, "ok" means that the other program sends it traffic, "fail" that it
   * does not, and "warn" that the plug-in is not in sync, so the state is unknown.
   */
  readonly level: "ok" | "warn" | "fail";
  readonly text: string;
  /** Set if a pool has the member, and so sends it requests whatever its state. */
  readonly isPool?: true;
}

/** Why `EmptyListGuard` holds a list. */
export const NO_MEMBER_SELECTED =
  "no member that it selects was seen since the start";

/** The state of a plug-in for a pushed file on a member that it does not concern. */
export const NOT_SELECTED =
  'not used, because "where" does not select this member';

/** The finding about a member of a cache pool. */
export const KEPT_IN_POOL =
  "the cache pool retains it, with its share of the keys";

/** Makes a plug-in's warning of a view's text, such as "retains web1 because ...". */
export function listWarning(text: string): string {
  return `The list ${text}`;
}

/** The start of the warning of a start or reload about a plug-in's file. */
export function cannotWriteText(plugin: string): string {
  return `The plug-in ${plugin} cannot write `;
}

/** The maximum number of servers that one finding names. */
const SHOWN_MAX = 3;
/** The longest list of servers, in characters. It must fit into a query response. */
const TEXT_MAX = 240;

/**
 * Returns the most serious problem of a plug-in or its servers, or `undefined` if it is healthy.
 * The text omits the plug-in's error, which may contain paths and the output of commands, so it can
 * be sent to every member.
 */
export function worstFinding(
  status: RpcPlugin,
): PluginFinding | undefined {
  const { name: plugin, in_step: isInSync, held, error, servers } = status;
  if (held?.by === "cold") {
    const text = held.text === NO_MEMBER_SELECTED
      ? "its `where` has selected no member since the plug-in started, so its program keeps the old list"
      : waitingForClusterText(held.since);
    return { plugin, level: "fail", text };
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
  if (!isInSync && error !== null && !status.awaits_reload) {
    return { plugin, level: "fail", text: `not in step since ${error.since}` };
  }
  if (status.pool?.healthy === 0) {
    return status.pool.servers === 0
      ? { plugin, level: "warn", text: "its pool has no server" }
      : { plugin, level: "fail", text: "its pool has no healthy server" };
  }
  const { level, healthy, serving } = status.traffic ?? {};
  if (level === "fail") {
    const text = healthy !== 0
      ? "its server list retains servers that are not healthy"
      : serving === 0
      ? "its server list has no server"
      : "its server list has no healthy server";
    return { plugin, level, text };
  }
  if (status.awaits_reload) {
    return { plugin, level: "warn", text: "its program needs a reload" };
  }
  // One broken server among healthy ones is a problem of its role, not of the plug-in.
  return lastingDown(down).length > 0
    ? { plugin, level: "warn", text }
    : undefined;
}

/**
 * The servers that a load balancer reports as down, except servers that were only just re-added.
 */
export function lastingDown<T extends { readonly returning?: boolean }>(
  down: readonly T[] = [],
): T[] {
  return down.filter(({ returning }) => !returning);
}

/** The text of an error without its step. */
export function reasonOf(
  { text, step }: { readonly text: string; readonly step?: string | undefined },
): string {
  return step ? text.slice(0, -step.length).replace(/[.:]?\s*$/, "") : text;
}

/**
 * The state of a plug-in for clients of its own agent, with the text of its error. A plug-in that
 * is only applying a change is no problem: if that hangs, it gets an error.
 *
 * @param options.isBrief leaves out the step, and what happens next
 */
export function pluginState(
  status: RpcPlugin,
  { isBrief = false } = {},
): Omit<PluginFinding, "plugin"> {
  const { in_step: isInSync, held, error, warnings: [warning] = [] } = status;
  const { level, text } = worstFinding(status) ?? {};
  const hasWorse = status.awaits_reload && level === "fail";
  if (!isInSync && error !== null && held?.by !== "cold" && !hasWorse) {
    const shown = isBrief ? reasonOf(error) : error.text;
    const text = shown.replace(/\s*\n\s*/g, " ");
    const level = status.awaits_reload ? "warn" : "fail";
    if (isBrief || error.next === undefined) return { level, text };
    return { level, text: `${text.replace(/\.$/, "")}. ${error.next}` };
  }
  if (level !== undefined && text !== undefined) return { level, text };
  if (status.selected === false) return { level: "ok", text: NOT_SELECTED };
  if (warning !== undefined) return { level: "warn", text: warning };
  return { level: "ok", text: isInSync ? "in step" : "applies a change" };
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
