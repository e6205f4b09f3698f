/**
 * Chooses the name and the id under which HAProxy has a member.
 *
 * Some arguments of a server, such as `backup`, are "fixed": they cannot change at runtime. To
 * change them, the member gets a second server, `web1:1`, and the first server is retired as if the
 * member had left, so no request is lost. Afterwards the member gets its original name back in the
 * same way, because the user's rules may refer to that name.
 *
 * Only a difference that HAProxy shows causes a replacement, because we could not tell the two
 * servers apart after a restart otherwise. Other arguments wait for a reload (`reload_reminder.ts`).
 * So does a server that another one tracks (`awaited_reload.ts`).
 */

import { obstacleToAdding } from "./arguments.ts";
import type { Backend } from "./config.ts";
import { replacementId } from "./ids.ts";
import type { ObservedProcess } from "./observed.ts";
import type { HaproxyServer, RunningServer } from "./process.ts";

/** How many server names are tried for one member: `web1`, `web1:1` and so on. */
const NAMES_MAX = 10;

/** The part of what we know about the running HAProxy that decides the names. */
export interface KnownServers
  extends
    Pick<ObservedProcess, "processId" | "fixedArgs" | "hasExternalCheck"> {
  readonly running: ReadonlyMap<string, Pick<RunningServer, "id">>;
}

export interface NamesInUse {
  /** The fixed arguments of each server in our block of the file, by name. */
  readonly inFile: ReadonlyMap<string, string>;
  readonly observed: KnownServers;
  readonly balancing: Backend["balancing"];
}

/** Gives a server a suffix if HAProxy or its file has a different server with its name or its id. */
export function withFreeNames(
  servers: readonly HaproxyServer[],
  { inFile, observed, balancing }: NamesInUse,
): HaproxyServer[] {
  const { processId, running, hasExternalCheck } = observed;
  const runningIds = new Set(running.values().map(({ id }) => id));
  const isFreeInFile = ({ name, fixedArgs }: HaproxyServer) =>
    isBackup(inFile.get(name) ?? fixedArgs) === isBackup(fixedArgs);
  const isFreeInProcess = (server: HaproxyServer) =>
    running.has(server.name) || observed.fixedArgs.has(server.name)
      ? !needsReplacement(server, observed, balancing)
      : !runningIds.has(server.id ?? 0);
  return servers.map((server) => {
    if (server.isTracked) return server;
    // A second server could not be added.
    if (obstacleToAdding(server.allArgs, hasExternalCheck)) return server;
    let firstFree: HaproxyServer | undefined;
    for (let suffix = 0; suffix < NAMES_MAX; suffix++) {
      const next = withSuffix(server, suffix);
      if (!isFreeInFile(next) || !isFreeInProcess(next)) continue;
      // Before HAProxy's first answer, only the file shows which name is in use.
      if (processId !== "" || inFile.has(next.name)) return next;
      firstFree ??= next;
    }
    return firstFree ?? server;
  });
}

function isBackup(fixedArgs: string): boolean {
  return /^backup( |$)/.test(fixedArgs);
}

/** The name cannot be another member's, because sanitized names have no colon. */
function withSuffix(server: HaproxyServer, suffix: number): HaproxyServer {
  if (suffix === 0) return server;
  const { name, id = 0 } = server;
  return {
    ...server,
    name: `${name}:${suffix}`,
    id: replacementId(id, suffix),
  };
}

/**
 * Whether the running server of this name differs in something that cannot change at runtime.
 *
 * A replacement moves the clients in stick tables, so another id counts only where it does harm:
 * on a hash ring. Elsewhere, the next reload brings the id from the file.
 */
export function needsReplacement(
  { name, id, fixedArgs }: HaproxyServer,
  observed: KnownServers,
  balancing: Backend["balancing"] | undefined,
): boolean {
  const args = observed.fixedArgs.get(name);
  if (args === undefined) return false;
  if (args !== fixedArgs) return true;
  if (id === undefined || observed.running.get(name)?.id === id) return false;
  return balancing === "ring";
}
