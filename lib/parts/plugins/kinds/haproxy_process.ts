/**
 * The running HAProxy: what servers it has, and the commands that give it others.
 *
 *     in the file, not in HAProxy    add
 *     in both, but different         set address, weight, state, checks
 *     in HAProxy, not in the file    drain ──idle, or after 30 s──▶ maint
 *                                          ──idle for 30 s────────▶ delete
 *
 * Many versions free the memory of a deleted server although a request still waits for
 * its next try there. No request waits for 30 s without a connection.
 *
 * Source: HAProxy's management.txt, 9.3; its fixes 95c4d2482, 1b8c5abee, 7dae3ceaa and
 * ca686e320 (deletion), 8a31783b6 (first settings) and 9a0e0d3a1 (cookies).
 */

import { formatEndpoint, formatIp, parseIp } from "../../../kit/address.ts";
import { systemErrorText } from "../../../net/system_error.ts";
import { askSocket } from "../ask_socket.ts";
import { PluginError } from "../plugin.ts";

/**
 * How long a server that has left serves its clients at most, and how long it must have
 * been idle afterwards before it is deleted, ms.
 */
const RETIREMENT_MS = 30_000;

/**
 * The defaults of HAProxy. Before 3.0, and its corrections of spring 2024, added servers
 * have zeros instead and never use a connection twice.
 */
const DEFAULT_ARGS = [
  "pool-purge-delay",
  "5s",
  "pool-max-conn",
  "-1",
  "error-limit",
  "10",
  "on-error",
  "fail-check",
];
/** Words of `default-server` about names of hosts. Added servers cannot have them. */
const RESOLVER_ARGS = new Set([
  "init-addr",
  "resolvers",
  "resolve-net",
  "resolve-opts",
  "resolve-prefer",
]);

/**
 * The administrative flags for maintenance and drain. 0x04, "disabled in the file", is not
 * among them: it stays set when the server is enabled.
 */
const OUT_OF_SERVICE = 0x01 | 0x02 | 0x08 | 0x10 | 0x20;

export type Mode = "ready" | "drain" | "maint";

/** A server as HAProxy should have it, in its file and in its memory. */
export interface HaproxyServer {
  readonly name: string;
  readonly ip: string;
  readonly port: number;
  readonly weight: number;
  readonly mode: Mode;
  /** What cannot change while HAProxy runs, as the file has it: "backup check". */
  readonly fixed: string;
  /** All that only `add server` can say, with the words of `default-server`. */
  readonly words: readonly string[];
  /** The name of the server that has this slot. */
  readonly owner?: string;
}

export interface RunningServer {
  readonly ip: string;
  readonly port: number;
  readonly weight: number;
  readonly mode: Mode;
  readonly check: CheckState;
  readonly agentCheck: CheckState;
  /** Connections in use; 0 if HAProxy is too old to tell. */
  readonly connections: number;
  /** Whether it uses connections more than once. */
  readonly reuses: boolean;
  /** Whether HAProxy sends it new clients, by its own checks and by what it was told. */
  readonly isUp: boolean;
}

type CheckState = "none" | "off" | "on";

/** Whether a flag such as `check` is set; `no-check` after it takes it back. */
function hasFlag(words: readonly string[], flag: string): boolean {
  return words.lastIndexOf(flag) > words.lastIndexOf(`no-${flag}`);
}

// --- What is different --------------------------------------------------------

export interface Difference {
  readonly server: string;
  /** For people: "has the weight 1, not 5". */
  readonly text: string;
  readonly commands: readonly string[];
}

export interface Comparison {
  readonly backend: string;
  readonly wanted: readonly HaproxyServer[];
  readonly running: ReadonlyMap<string, RunningServer>;
  /** Whether the weights stay as they are until HAProxy is reloaded. */
  readonly hasStaticWeights?: boolean;
  /** Whether added servers need a command to get their cookies. */
  readonly hasDynamicCookies?: boolean;
  /** Whether a server belongs to somebody else. */
  isForeign(name: string): boolean;
}

/** What is to be done; nothing if HAProxy has what the file says. */
export function differences(comparison: Comparison): Difference[] {
  const { backend, wanted, running, isForeign } = comparison;
  const found: Difference[] = [];
  // Commands take effect one by one, so servers get traffic before others lose theirs.
  const { ready = [], others = [] } = Object.groupBy(
    wanted,
    ({ mode }) => mode === "ready" ? "ready" : "others",
  );
  for (const server of [...ready, ...others]) {
    const now = running.get(server.name);
    if (now === undefined) found.push(additionOf(server, comparison));
    else found.push(...changesOf(server, now, comparison));
  }
  const names = new Set(wanted.map(({ name }) => name));
  for (const [name, now] of running) {
    if (names.has(name) || isForeign(name) || now.mode !== "ready") continue;
    found.push({
      server: name,
      text: "gets requests although it has left",
      commands: retirementCommands(`${backend}/${name}`, now, 0),
    });
  }
  return found;
}

/** A new server is in maintenance, and has neither health checks nor a cookie at first. */
function additionOf(
  { name, ip, port, weight, mode, words }: HaproxyServer,
  { backend, hasDynamicCookies = false }: Comparison,
): Difference {
  const serverId = `${backend}/${name}`;
  const known = words.filter((word, i) =>
    !RESOLVER_ARGS.has(word) && !RESOLVER_ARGS.has(words[i - 1] ?? "")
  );
  // Commands have no quotes.
  const all = [...DEFAULT_ARGS, ...known]
    .map((word) => word.replace(/[\\\s;]/g, "\\$&")).join(" ");
  return {
    server: name,
    text: "is missing",
    commands: [
      `add server ${serverId} ${
        formatEndpoint(ip, port)
      } weight ${weight} ${all}`,
      ...(hasDynamicCookies
        ? [`enable dynamic-cookie backend ${backend}`]
        : []),
      ...(hasFlag(words, "check") ? [`enable health ${serverId}`] : []),
      ...(mode === "maint" ? [] : [`set server ${serverId} state ${mode}`]),
      // Earlier, the server would be down until its agent answers.
      ...(hasFlag(words, "agent-check") ? [`enable agent ${serverId}`] : []),
    ],
  };
}

function changesOf(
  { name, ip, port, weight, mode }: HaproxyServer,
  now: RunningServer,
  { backend, hasStaticWeights = false }: Comparison,
): Difference[] {
  const serverId = `${backend}/${name}`;
  const found: Difference[] = [];
  const note = (isSame: boolean, text: string, ...commands: string[]) => {
    if (!isSame) found.push({ server: name, text, commands });
  };
  const hasAgent = now.agentCheck === "on";
  note(
    now.ip === ip && now.port === port,
    `has the address ${formatEndpoint(now.ip, now.port)}, ` +
      `not ${formatEndpoint(ip, port)}`,
    `set server ${serverId} addr ${ip} port ${port}`,
  );
  note(
    // An agent check may change the weight.
    now.weight === weight || hasStaticWeights || hasAgent,
    `has the weight ${now.weight}, not ${weight}`,
    `set server ${serverId} weight ${weight}`,
  );
  note(
    now.mode === mode,
    `is in the state "${now.mode}", not "${mode}"`,
    ...(hasAgent ? [`disable agent ${serverId}`] : []),
    `set server ${serverId} state ${mode}`,
    ...(hasAgent ? [`enable agent ${serverId}`] : []),
  );
  note(now.check !== "off", "is not checked", `enable health ${serverId}`);
  note(now.agentCheck !== "off", "is not checked", `enable agent ${serverId}`);
  return found;
}

/**
 * The next step of a server that has left.
 *
 * @param elapsedMs for how long it has been as it is now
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

// --- What HAProxy says --------------------------------------------------------

/** Why a version such as "2.6.12" cannot do what the plug-in needs; `undefined` if it can. */
export function versionProblem(
  version: string,
  slots: number,
): string | undefined {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const canAdd = major > 2 || major === 2 && minor >= 6;
  return canAdd || slots > 0
    ? undefined
    : `HAProxy ${version} cannot add servers while it runs`;
}

/** What to do about `versionProblem`. */
export const VERSION_ADVICE =
  'Set "slots" to the largest number of servers that you expect';

/** The version in the output of "show info". */
export function versionIn(info: string): string {
  return /^Version: ([\d.]+)/m.exec(info)?.[1] ?? "";
}

/** @throws {PluginError} if HAProxy is away, is too old or does not know the backend */
export async function askForBackend(
  { socket: path, backend, slots }: {
    readonly socket: string;
    readonly backend: string;
    /** 0 if servers are added and deleted. */
    readonly slots: number;
  },
): Promise<{
  /** Differs after a reload or a restart. */
  readonly processId: string;
  readonly running: ReadonlyMap<string, RunningServer>;
}> {
  const answer = await askHaproxy(path, [
    "show info",
    `show servers state ${backend}`,
    // Only servers that leave need it, and HAProxy has it since 2.2.
    ...(slots === 0 ? [`show servers conn ${backend}`] : []),
  ]);
  const limit = versionProblem(versionIn(answer), slots);
  if (limit !== undefined) throw new PluginError(`${limit}. ${VERSION_ADVICE}`);
  try {
    return {
      processId: /^Pid: (\d+)/m.exec(answer)?.[1] ?? "",
      running: readRunningServers(answer),
    };
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    const hint = answer.includes("Can't find backend")
      ? `it has no backend ${backend} yet: reload it once`
      : cause.message;
    throw new PluginError(`HAProxy at ${path}: ${hint}`, { cause });
  }
}

/**
 * Reads the output of "show servers state" and "show servers conn".
 *
 * @throws {SyntaxError} with the words of HAProxy if it is something else
 */
export function readRunningServers(output: string): Map<string, RunningServer> {
  const states = readTable(output, "be_id");
  if (states === undefined) throw new SyntaxError(output.trim());
  const connections = new Map(
    readTable(output, "bkname/svname")?.map((row) => [
      row.get("bkname/svname")?.split("/")[1],
      row,
    ]),
  );
  return new Map(states.map((row) => {
    const name = row.get("srv_name") as string;
    const address = row.get("srv_addr") as string;
    const ip = parseIp(address);
    return [name, {
      ip: ip === undefined ? address : formatIp(ip),
      port: Number(row.get("srv_port")),
      weight: Number(row.get("srv_uweight")),
      mode: modeOf(Number(row.get("srv_admin_state"))),
      check: checkStateOf(Number(row.get("srv_check_state"))),
      agentCheck: checkStateOf(Number(row.get("srv_agent_state"))),
      connections: Number(connections.get(name)?.get("used_cur") ?? 0),
      reuses: connections.get(name)?.get("purge_delay") !== "0",
      isUp: isUp(row),
    }];
  }));
}

/** The operational states 1 and 2 are "warming up" and "running"; 0 and 3 get no new clients. */
function isUp(row: Row): boolean {
  return ["1", "2"].includes(row.get("srv_op_state") ?? "") &&
    (Number(row.get("srv_admin_state")) & OUT_OF_SERVICE) === 0 &&
    Number(row.get("srv_uweight")) > 0;
}

/** The cells of a row by the names of their columns. */
export type Row = ReadonlyMap<string, string>;

/** Rows under a heading. @param first the first word of the heading */
function readTable(
  output: string,
  first: string,
  separator = " ",
): Row[] | undefined {
  const begin = `\n${output}`.indexOf(`\n# ${first}${separator}`);
  if (begin === -1) return undefined;
  const [names = "", ...rows] = output.slice(begin + 2).split("\n");
  const columns = names.split(separator);
  const end = rows.findIndex((row) => row === "" || row.startsWith("#"));
  return rows.slice(0, end === -1 ? rows.length : end).map((row) =>
    new Map(cellsOf(row, separator).map((cell, i) => [columns[i] ?? "", cell]))
  );
}

/** The statistics put a cell in quotes if it has a comma or a quote, which they double. */
function cellsOf(row: string, separator: string): string[] {
  if (separator !== "," || !row.includes('"')) return row.split(separator);
  return `${row},`.matchAll(/(?:"((?:[^"]|"")*)"|([^,]*)),/gy)
    .map(([, quoted, plain = ""]) => quoted?.replaceAll('""', '"') ?? plain)
    .toArray();
}

/** What only the statistics tell, by the name of the server. */
export async function askForStatistics(
  path: string,
  backend: string,
): Promise<ReadonlyMap<string, Row>> {
  const answer = await askHaproxy(path, [`show stat ${backend} 4 -1`]);
  const rows = readTable(answer, "pxname", ",") ?? [];
  return new Map(rows.map((row) => [row.get("svname") ?? "", row]));
}

/** Whether a server may have been made with these words, and with `DEFAULT_ARGS`. */
export function matchesArguments(
  { reuses }: RunningServer,
  statistics: Row,
  words: readonly string[],
  needsCookie: boolean,
): boolean {
  const limit = words[words.lastIndexOf("maxconn") + 1] ?? "";
  const hasLimit = words.includes("maxconn") && /^[1-9]\d*$/.test(limit);
  return (statistics.get("cookie") !== "" || !needsCookie) &&
    (reuses || words.includes("pool-purge-delay")) &&
    (statistics.get("bck") === "1") === words.includes("backup") &&
    (!hasLimit || statistics.get("slim") === limit);
}

/** The flags that `set server ... state` sets. Others have other causes. */
function modeOf(flags: number): Mode {
  if ((flags & 0x01) !== 0) return "maint";
  return (flags & 0x08) !== 0 ? "drain" : "ready";
}

/** Source: CHK_ST_CONFIGURED and CHK_ST_ENABLED in HAProxy, 1.8 to 3.4. */
function checkStateOf(flags: number): CheckState {
  if ((flags & 0x02) === 0) return "none";
  return (flags & 0x04) === 0 ? "off" : "on";
}

/**
 * Sends commands on one line: HAProxy takes one per connection, and closes it after the answer.
 *
 * @param path its Unix socket
 * @returns their answers, one after the other
 * @throws {PluginError} if HAProxy cannot be reached or does not answer in time
 */
export async function askHaproxy(
  path: string,
  commands: readonly string[],
): Promise<string> {
  const line = `${commands.join(";")}\n`;
  try {
    return await askSocket({ transport: "unix", path }, line);
  } catch (cause) {
    const reason = systemErrorText(cause);
    throw new PluginError(`HAProxy at ${path}: ${reason}`, { cause });
  }
}
