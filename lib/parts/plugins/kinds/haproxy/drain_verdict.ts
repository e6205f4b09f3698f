/**
 * The rule for drains: HAProxy has a member out only if no running server of the backend can get a
 * new request for it, whoever has made that server. A backend without a plug-in counts only if it is
 * seen to use the member's service.
 *
 * The running servers decide whether the member is out. The file decides only whether waiting
 * helps: a line that it no longer has will go with the next reload, which may be in progress.
 */

import { isLoopbackIp } from "../../../../kit/address.ts";
import { oneLine } from "../../../../kit/visible.ts";
import { monotonicMs } from "../../../../system/clock.ts";
import type { DrainNotes } from "../../lists/drain_notes.ts";
import type { Drain, DrainJudgement } from "../../plugin.ts";
import { type Backend, isOfTemplate } from "./config.ts";
import {
  fetchStatistics,
  type HaproxyServer,
  type HaproxyTableRow,
  queryHaproxy,
  type ServerReach,
  type ServerRow,
} from "./process.ts";
import { type RequestWatch, watchAfter } from "./request_watch.ts";

/** Unlike `disabled`, a comment also works for a line with an agent check. */
const COMMENT_ADVICE =
  "make the line a comment and reload HAProxy, and restore it in the same way after the drain";

export interface DrainedBackend {
  readonly name: string;
  /** The `port` option. */
  readonly port: string;
  readonly socket: string;
  /** The measurements of each member's servers in other backends, by `BACKEND/SERVER`. */
  readonly watches: DrainNotes<Map<string, RequestWatch>>;
  readonly wanted: readonly HaproxyServer[];
  /** The servers of all backends, as HAProxy reports them now. */
  readonly servers: readonly ServerRow[];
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

/** A server that leads to a drained member. */
interface Route {
  readonly server: ServerReach;
  readonly node: string;
}

export async function judgeDrain(
  { nodes, owners, closes, hasLag, pluginBlocks }: Drain,
  backend: DrainedBackend,
): Promise<DrainJudgement> {
  const { name, port, isSticky, hasCookies, persists } = backend;
  const wanted = new Map(backend.wanted.map((each) => [each.name, each]));
  const isOpen = ({ name, accepts }: ServerReach): boolean =>
    accepts === "all" || isSticky && persists ||
    accepts === "sticky" && (isSticky || hasCookies && !wanted.has(name));
  const foreign: ServerReach[] = [];
  const elsewhere: ServerReach[] = [];
  const own: Route[] = [];
  for (const { backend: proxy, name: server, read } of backend.servers) {
    const node = wanted.get(server)?.member;
    if (proxy !== name) {
      if (!pluginBlocks.has(`backend ${proxy}`)) elsewhere.push(read());
    } else if (!wanted.has(server)) foreign.push(read());
    else if (node !== undefined && nodes.has(node)) {
      own.push({ server: read(), node });
    }
  }
  await owners.learn(foreign.filter(isOpen));
  const routeOf = (server: ServerReach): Route | [] => {
    const node = owners.ownerOf(server, port);
    return node === undefined ? [] : { server, node };
  };
  // A backup at localhost is the balancer's own error page, unless the list has the balancer.
  const isErrorPage = ({ server: { name, ip }, node }: Route): boolean =>
    isLoopbackIp(ip) && backend.backups.includes(name) &&
    !backend.wanted.some(({ member }) => member === node);
  const routes = [...foreign.flatMap(routeOf), ...own]
    .filter((each) => !isErrorPage(each));
  const found = routes.filter(({ server }) => isOpen(server));
  const [first] = found;
  if (first === undefined) {
    const others = elsewhere.filter(({ accepts }) => accepts === "all")
      .flatMap(routeOf);
    if (others.length > 0 && hasLag()) {
      for (const node of nodes) backend.watches.delete(node);
    }
    return await judgeOtherBackends(others, backend) ?? {
      unmanaged: others.map(({ server }) => `backend ${server.backend}`),
      open: await countConnections(routes, backend.socket, closes),
    };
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

/** Watches the routes that have the port of their member's service; `undefined` if all are idle. */
async function judgeOtherBackends(
  routes: readonly Route[],
  { socket, wanted, watches }: DrainedBackend,
): Promise<DrainJudgement | undefined> {
  let judgement: DrainJudgement | undefined;
  for (const { server, node } of routes) {
    const own = wanted.find(({ member }) => member === node);
    if (own?.port !== server.port) continue;
    const { backend, name } = server;
    const total = Number(
      (await statisticsOf(server, socket))?.get("stot") ?? 0,
    );
    const all = watches.getOrInsert(node, new Map());
    const key = `${backend}/${name}`;
    const watch = watchAfter(all.get(key), total, monotonicMs());
    all.set(key, watch);
    const member = oneLine(node);
    if (watch.is === "busy") {
      return {
        obstacle:
          `backend ${backend} has no plug-in, and its server ${name} gets requests for ${member}. ` +
          `Give that backend a plug-in too. Or ${COMMENT_ADVICE}`,
      };
    }
    if (watch.is === "unknown") {
      judgement ??= { lag: `backend ${backend} may still use ${member}` };
    }
  }
  return judgement;
}

/**
 * Counts the connections in `mode tcp`. In `mode http`, HAProxy chooses a server for each request, so
 * no connection brings a new one. Only the running process knows its mode for certain.
 */
async function countConnections(
  routes: readonly Route[],
  socket: string,
  closes: boolean,
): Promise<number> {
  let count = 0;
  for (const { server } of routes) {
    let row = await statisticsOf(server, socket);
    if (row?.get("mode") === "http") break;
    if (closes && row !== undefined) {
      const id = `${server.backend}/${server.name}`;
      await queryHaproxy(socket, [`shutdown sessions server ${id}`]);
      row = await statisticsOf(server, socket);
    }
    count += Number(row?.get("scur") ?? 0);
  }
  return count;
}

/** @returns `undefined` if the server has been deleted meanwhile */
async function statisticsOf(
  { backendId, id, name }: ServerReach,
  socket: string,
): Promise<HaproxyTableRow | undefined> {
  return (await fetchStatistics(socket, backendId, id)).get(name);
}

/** Names the line of the file that keeps a server in service; `undefined` if there is none. */
function obstacleOf(
  server: ServerReach,
  node: string,
  { servers, templates, isSticky, persists }: Backend,
  { name, wanted }: DrainedBackend,
): string | undefined {
  const member = oneLine(node);
  const own = wanted.find((each) => each.member === node);
  const line = servers.find((each) => each.name === server.name);
  if (line !== undefined && server.accepts !== "none") {
    const { args } = line;
    const isOff = args.lastIndexOf("disabled") > args.lastIndexOf("enabled");
    if (isOff && !args.includes("agent-check")) return undefined;
    const text =
      `the line "server ${line.name}" of backend ${name} lists ${member}`;
    // With the port 0, a line follows the client's port, and the plug-in's server replaces it.
    if (own !== undefined && [own.port, 0].includes(server.port)) {
      return `${text} too. Delete it and reload HAProxy, unless 'serf plugin status' there names a step that comes first`;
    }
    return `${text}${
      own ? ` with the port ${server.port}` : ""
    }, which is not in the plug-in's list. ` +
      `For now, ${COMMENT_ADVICE}`;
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
