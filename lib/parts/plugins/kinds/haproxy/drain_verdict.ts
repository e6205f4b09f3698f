/**
 * The rule for drains: HAProxy has a member out only if no running server of the backend can get a
 * new request for it, whoever has made that server.
 *
 * The running servers decide whether the member is out. The file decides only whether waiting
 * helps: a line that it no longer has will go with the next reload, which may be in progress.
 */

import { isLoopbackIp } from "../../../../kit/address.ts";
import { oneLine } from "../../../../kit/visible.ts";
import type { Drain, DrainJudgement } from "../../plugin.ts";
import { type Backend, isOfTemplate } from "./config.ts";
import type { HaproxyServer, ServerReach } from "./process.ts";

export interface DrainedBackend {
  readonly name: string;
  /** The `port` option. */
  readonly port: string;
  readonly wanted: readonly HaproxyServer[];
  /** The servers of all backends, as HAProxy reports them now. */
  readonly servers: readonly ServerReach[];
  /** Whether a member's clients may stay with it in the state `drain`. */
  readonly isSticky: boolean;
  /** Whether those of a hand-written server may, which can have a cookie of its own. */
  readonly hasCookies: boolean;
  /** Whether such clients stay even in maintenance. */
  readonly persists: boolean;
  /** The names of the hand-written servers that are backups. */
  readonly backups: readonly string[];
  /** Reads the backend from the file again. */
  reread(): Promise<Backend | undefined>;
}

export async function judgeDrain(
  { nodes, owners }: Drain,
  backend: DrainedBackend,
): Promise<DrainJudgement> {
  const { name, port, isSticky, hasCookies, persists } = backend;
  const wanted = new Map(backend.wanted.map((each) => [each.name, each]));
  const isOpen = ({ name, accepts }: ServerReach): boolean =>
    accepts === "all" || isSticky && persists ||
    accepts === "sticky" && (isSticky || hasCookies && !wanted.has(name));
  const { own = [], foreign = [], elsewhere = [] } = Object.groupBy(
    backend.servers,
    (each) =>
      each.backend !== name
        ? "elsewhere"
        : wanted.has(each.name)
        ? "own"
        : "foreign",
  );
  const open = foreign.filter(isOpen);
  await owners.learn(open);
  // A backup at localhost is the balancer's own error page, unless the list has the balancer.
  const isErrorPage = ({ name, ip }: ServerReach, node: string): boolean =>
    isLoopbackIp(ip) && backend.backups.includes(name) &&
    !backend.wanted.some(({ member }) => member === node);
  const found = [
    ...open.map((server) => ({ server, node: owners.ownerOf(server, port) })),
    ...own.filter(isOpen)
      .map((server) => ({ server, node: wanted.get(server.name)?.member })),
  ].flatMap(({ server, node }) =>
    node !== undefined && nodes.has(node) && !isErrorPage(server, node)
      ? [{ server, node }]
      : []
  );
  const [first] = found;
  if (first === undefined) {
    const listing = elsewhere.filter((each) =>
      each.accepts === "all" && owners.ownerOf(each, port) !== undefined
    );
    return { unmanaged: listing.map((each) => `backend ${each.backend}`) };
  }
  const inFile = await backend.reread();
  for (const { server, node } of found) {
    const obstacle = inFile && obstacleOf(server, node, inFile, backend);
    if (obstacle !== undefined) return { obstacle };
  }
  const { server, node } = first;
  return {
    lag: lagOf(server, oneLine(node), wanted.get(server.name), backend),
  };
}

/** Names the line of the file that keeps a server in service; `undefined` if there is none. */
function obstacleOf(
  server: ServerReach,
  node: string,
  { servers, templates, isSticky, persists }: Backend,
  { name, wanted }: DrainedBackend,
): string | undefined {
  const member = oneLine(node);
  const isListed = wanted.some((each) => each.member === node);
  const line = servers.find((each) => each.name === server.name);
  if (line !== undefined && server.accepts !== "none") {
    const { args } = line;
    const isOff = args.lastIndexOf("disabled") > args.lastIndexOf("enabled");
    if (isOff && !args.includes("agent-check")) return undefined;
    return `the line "server ${line.name}" of backend ${name} lists ${member}` +
      (isListed
        ? " too. Delete it and reload HAProxy, unless 'serf plugin status' there names a step that comes first"
        : ", which is not in the plug-in's list. Make it a comment for now, and reload HAProxy");
  }
  const template = templates.find((each) => isOfTemplate(server.name, each));
  if (template !== undefined && server.accepts !== "none") {
    return `the line "server-template ${template.name}" of backend ${name} finds ${member}. ` +
      `Take ${member} out of its DNS name or, if the plug-in has all its servers, delete it and reload HAProxy`;
  }
  return isSticky && persists
    ? `"option persist" keeps the sticky clients of backend ${name} at ${member}. ` +
      'Add "no option persist" at the end of the backend, and reload HAProxy'
    : undefined;
}

/** @param own the wanted server of that name, if it is ours */
function lagOf(
  { name, accepts }: ServerReach,
  member: string,
  own: HaproxyServer | undefined,
  backend: DrainedBackend,
): string {
  const reload = "If that lasts, reload HAProxy";
  if (backend.isSticky && backend.persists) {
    return `HAProxy still has "option persist". ${reload}`;
  }
  if (own === undefined) {
    return `HAProxy still sends requests for ${member} to ${backend.name}/${name}. ${reload}`;
  }
  const place = own.trackers ? ` in backend ${own.trackers.join(", ")}` : "";
  return own.awaitsIdle && accepts === "sticky"
    ? `${member} keeps its sticky clients while it has connections, which "on-marked-down shutdown-sessions"${place} would cut. ` +
      "Close them, or remove that argument and reload HAProxy"
    : `HAProxy still has ${member} in service`;
}
