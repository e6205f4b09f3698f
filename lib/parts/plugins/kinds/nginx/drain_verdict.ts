/**
 * The rule for drains: nginx has a member out only if no active worker has a server for it in the
 * upstream. The plug-in's cycle sees to our own line. This looks at the hand-written lines, and at the
 * workers of an old master, which never read the file again.
 *
 * nginx cannot be asked for its servers, so the lines that were read at its last reload stand for
 * them. The files on disk decide only whether waiting helps: a line that they no longer have will go
 * with the next reload, which may be in progress.
 */

import { isLoopbackIp, splitHostPort } from "../../../../kit/address.ts";
import { oneLine } from "../../../../kit/visible.ts";
import type { DrainNotes } from "../../lists/drain_notes.ts";
import type { Endpoint } from "../../lists/server_owners.ts";
import type { Drain, DrainJudgement } from "../../plugin.ts";
import type { ListedServer, Neighbours } from "./hand_written.ts";
import type { OldMaster } from "./workers.ts";

/** A package's upgrade ends the old master by itself within this time, ms. */
const UPGRADE_MS = 10_000;

export interface DrainedUpstream {
  /** The `port` option. */
  readonly port: string;
  /** The drained members that our file has, each with its port. */
  readonly listed: ReadonlyMap<string, number>;
  readonly oldMaster: OldMaster | undefined;
  /** Whether the master in the pid file has active workers. */
  readonly hasWorkers: boolean;
  /** The workers that are shutting down. */
  readonly ending: readonly string[];
  /** For each member, `ending` when it was first seen to be out. Later workers never had it. */
  readonly oldWorkers: DrainNotes<readonly string[]>;
  /** What the active workers have; `undefined` if nginx does not show its configuration to us. */
  readonly running: Neighbours | undefined;
  /** Reads what a reload would give them; `undefined` if nginx refuses its files. */
  reread(): Promise<Neighbours | undefined>;
}

export async function judgeDrain(
  drain: Drain,
  upstream: DrainedUpstream,
): Promise<DrainJudgement> {
  const { port, listed, oldMaster, running } = upstream;
  const [first] = listed.keys();
  if (oldMaster !== undefined && first !== undefined) {
    const { pid, upgradeAgeMs } = oldMaster;
    const text =
      `the workers of nginx's old master, process ${pid}, may still have ${
        oneLine(first)
      }`;
    // A new master without workers is ending. The advice would then stop nginx altogether.
    return upgradeAgeMs < UPGRADE_MS || !upstream.hasWorkers
      ? { lag: text }
      : { obstacle: `${text}. Finish the upgrade there: kill -QUIT ${pid}` };
  }
  if (running === undefined) {
    const warning =
      "may still get requests through hand-written lines, because the agent cannot read nginx's configuration";
    return first === undefined ? {} : { warning };
  }
  const line = await lineIn(running, drain, upstream);
  if (line === undefined) {
    const others = (await running.elsewhere()).filter(({ file, endpoint }) =>
      !drain.pluginFiles.has(file) &&
      drain.owners.ownerOf(endpointOf(endpoint), port) !== undefined
    );
    return {
      unmanaged: others.map(({ upstream }) => `upstream ${upstream}`),
      open: running.keepsConnections ? countOldWorkers(upstream) : 0,
    };
  }
  // The active workers have this line, and will be old workers after the next reload.
  for (const node of listed.keys()) upstream.oldWorkers.delete(node);
  const staying = await lineIn(
    await upstream.reread() ?? running,
    drain,
    upstream,
  );
  if (staying === undefined) {
    return {
      lag: `nginx still has the line "server ${line.name}". ` +
        "If that lasts, reload nginx",
    };
  }
  const text =
    `the line "server ${staying.name}" of upstream ${staying.upstream}`;
  if (!("node" in staying)) {
    return {
      obstacle:
        `${text} may lead to any member, because only nginx can resolve it. ` +
        "If the plug-in has all its servers, delete it and reload nginx",
    };
  }
  const { name, node, place } = staying;
  // That plug-in may not have written its file yet.
  if (drain.pluginFiles.has(place.path)) {
    return {
      lag: `${place.path} still has the line "server ${name}" for ${
        oneLine(node)
      }`,
    };
  }
  const instance = listed.has(node) ? ` with the port ${staying.port}` : "";
  return {
    obstacle: `${text} lists ${oneLine(node)}` +
      (listed.get(node) === staying.port
        ? " too. Delete it and reload nginx, unless 'serf plugin status' there names a step that comes first"
        : `${instance}, which is not in the plug-in's list. ` +
          'Add "down" to it and reload nginx, and restore it in the same way after the drain'),
  };
}

/** Counts the old workers that may have one of the members. */
function countOldWorkers(
  { listed, ending, oldWorkers }: DrainedUpstream,
): number {
  const old = listed.keys().flatMap((node) =>
    oldWorkers.getOrInsert(node, ending)
  );
  return new Set(old).intersection(new Set(ending)).size;
}

/** Finds a hand-written line that sends requests to one of the members, or may do so. */
async function lineIn(
  { listed: lines, unresolved }: Neighbours,
  { owners }: Drain,
  { port, listed }: DrainedUpstream,
): Promise<
  ListedServer & Endpoint & { readonly node: string } | Neighbours["unresolved"]
> {
  const open = [...lines].filter(([, { isOff }]) => !isOff)
    .map(([endpoint, line]) => ({ ...line, ...endpointOf(endpoint) }));
  await owners.learn(open);
  for (const line of open) {
    const node = owners.ownerOf(line, port);
    if (node === undefined) continue;
    // A backup at localhost is the balancer's own error page, unless the list has the balancer.
    const isErrorPage = line.isBackup && isLoopbackIp(line.ip) &&
      !listed.has(node);
    if (!isErrorPage) return { ...line, node };
  }
  // It must not stop the drains of all other members, such as databases.
  return listed.size > 0 ? unresolved : undefined;
}

function endpointOf(text: string): Endpoint {
  const { host: ip, port } = splitHostPort(text);
  return { ip, port };
}
