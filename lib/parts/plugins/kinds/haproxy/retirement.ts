/**
 * Retires the servers that HAProxy has, but that are no longer wanted.
 *
 *     ready ──▶ drain ──idle, or after 30 s──▶ maint ──idle for 30 s──▶ deleted
 *
 * Deletion is delayed because many versions free a deleted server's memory while a request still
 * waits to retry there. After 30 s without a connection, no request waits any more.
 *
 * Source: HAProxy's fixes 95c4d2482, 1b8c5abee, 7dae3ceaa and ca686e320.
 */

import { formatEndpoint } from "../../../../kit/address.ts";
import type { HaproxyServer, Mode, RunningServer } from "./process.ts";

/**
 * The longest time that a departed server drains, and also the time that it must then be idle
 * before it is deleted, ms.
 */
const RETIREMENT_MS = 30_000;

/** By name, each server's mode, and the monotonic time since which it drains or is idle in it. */
export type Retirements = ReadonlyMap<
  string,
  { readonly mode: Mode; readonly sinceMs: number }
>;

export interface RetirementInput {
  readonly backend: string;
  /** With slots, no server is deleted, because it could not be added again. */
  readonly hasSlots: boolean;
  readonly wanted: readonly HaproxyServer[];
  readonly running: ReadonlyMap<string, RunningServer>;
  /** Whether a server must not be retired, for example because the user has listed it by hand. */
  isForeign(name: string): boolean;
}

export interface KeptSlot extends HaproxyServer {
  readonly member: string;
}

/**
 * Returns the surplus slots that are not retired, because their members are in service. Such a slot
 * follows its member until HAProxy reloads. The member may have no other slot, or one that cannot
 * take its traffic: a backup, a slot that starts slowly, or one with its former member's
 * connections or health.
 *
 * @param leftOut the servers for which the file has no slot
 */
export function keptSlots(
  leftOut: readonly HaproxyServer[],
  { wanted, running, isForeign }: Omit<RetirementInput, "backend" | "hasSlots">,
): KeptSlot[] {
  const names = new Set(wanted.map(({ name }) => name));
  const surplus = [...running].filter(([name]) =>
    !names.has(name) && !isForeign(name)
  );
  if (surplus.length === 0) return [];
  const byAddress = new Map(
    [...wanted, ...leftOut].filter(({ mode }) => mode !== "maint")
      .map((each) => [formatEndpoint(each.ip, each.port), each]),
  );
  return surplus.flatMap(([name, { ip, port }]) => {
    const server = byAddress.get(formatEndpoint(ip, port));
    const member = server?.member;
    return server && member !== undefined ? { ...server, name, member } : [];
  });
}

/**
 * Returns the commands for each server whose next step is due, and the state for the next call. It
 * skips ready servers, which must serve until HAProxy has accepted their replacements.
 */
export function nextRetirementStep(
  before: Retirements,
  { backend, hasSlots, wanted, running, isForeign }: RetirementInput,
  nowMs: number,
): { commands: string[][]; retirements: Retirements } {
  const names = new Set(wanted.map(({ name }) => name));
  const retirements = new Map<string, { mode: Mode; sinceMs: number }>();
  const commands: string[][] = [];
  for (const [name, server] of running) {
    const { mode, connections } = server;
    if (names.has(name) || isForeign(name) || mode === "ready") continue;
    if (hasSlots && mode === "maint") continue;
    if (connections > 0 && wouldCutConnections(server, wanted)) continue;
    const last = before.get(name);
    const isBusy = mode === "maint" && connections > 0;
    const sinceMs = last?.mode === mode && !isBusy ? last.sinceMs : nowMs;
    retirements.set(name, { mode, sinceMs });
    const due = retirementCommands(
      `${backend}/${name}`,
      server,
      nowMs - sinceMs,
    );
    if (due.length > 0) commands.push(due);
  }
  return { commands, retirements };
}

/**
 * Returns the commands for the next step in retiring a server: drain, maintenance, deletion.
 *
 * @param serverId `BACKEND/SERVER`
 * @param elapsedMs how long the server has been draining, or idle in maintenance
 */
export function retirementCommands(
  serverId: string,
  { mode, connections, agentCheck }: RunningServer,
  elapsedMs: number,
): string[] {
  const isOver = elapsedMs >= RETIREMENT_MS;
  if (mode === "maint") {
    return isOver && connections === 0 ? [`del server ${serverId}`] : [];
  }
  if (connections > 0 && !isOver) {
    return mode === "ready" ? [`set server ${serverId} state drain`] : [];
  }
  return [
    ...(agentCheck === "on" ? [`disable agent ${serverId}`] : []),
    `set server ${serverId} state maint`,
  ];
}

/** Returns the commands for the wanted servers that have waited for their last connection to end. */
export function idleCommands(
  { backend, wanted, running }: Pick<
    RetirementInput,
    "backend" | "wanted" | "running"
  >,
): string[][] {
  return wanted.flatMap(({ name, awaitsIdle }) => {
    const actual = awaitsIdle && running.get(name);
    return actual?.mode === "drain" && actual.connections === 0
      ? [[`set server ${backend}/${name} state maint`]]
      : [];
  });
}

/** Finds the wanted server that takes over the address of an unwanted one, if it is in service. */
export function replacementOf(
  { ip, port }: RunningServer,
  wanted: readonly HaproxyServer[],
): HaproxyServer | undefined {
  return wanted.find((each) =>
    each.ip === ip && each.port === port && each.mode !== "maint"
  );
}

/** Whether maintenance would close the connections to a member that is still in service. */
function wouldCutConnections(
  server: RunningServer,
  wanted: readonly HaproxyServer[],
): boolean {
  const { allArgs = [] } = replacementOf(server, wanted) ?? {};
  return allArgs.includes("shutdown-sessions");
}
