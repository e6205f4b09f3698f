/**
 * Parses what haproxy.cfg says about a backend outside of our block, and formats the server lines
 * inside the block.
 *
 *     defaults
 *         default-server maxconn 50      ──▶ our servers, too
 *     backend web
 *         default-server ssl             ──▶ our servers, too
 *         # BEGIN serf web ... # END serf web
 *         server old 10.0.0.1:80         ──▶ listed by hand
 *
 * HAProxy applies `default-server` to the servers in its file, but not to servers that are added at
 * runtime. So we must know these arguments, and repeat them in `add server`.
 *
 * Source: HAProxy's configuration.txt, 2.2 (quoting) and 4.
 */

import { formatEndpoint } from "../../../kit/address.ts";
import type { Server } from "../servers.ts";
import type { HaproxyServer } from "./haproxy_process.ts";

export interface Backend {
  /** The servers that somebody has listed by hand, outside of our block. */
  readonly servers: readonly { name: string; address: string }[];
  /** The prefixes of `server-template`. */
  readonly templates: readonly string[];
  /** The arguments of all `default-server` lines that apply to our block. */
  readonly defaults: readonly string[];
  /** Whether a `default-server` follows our block, where it has no effect on it. */
  readonly hasLateDefaults: boolean;
  /**
   * How servers get sticky cookies: "named" needs an argument on each server, "dynamic" does not.
   */
  readonly cookies: "none" | "named" | "dynamic";
  /** Whether a request that cannot connect to one server is tried at another. */
  readonly redispatches: boolean;
  /** The index of the line after which a new block is inserted. */
  readonly insertAfter: number;
}

/** The keywords that begin a section, up to HAProxy 3.4. */
const SECTIONS = new Set([
  "global",
  "defaults",
  "frontend",
  "backend",
  "listen",
  "peers",
  "resolvers",
  "mailers",
  "userlist",
  "program",
  "http-errors",
  "ring",
  "log-forward",
  "log-profile",
  "cache",
  "fcgi-app",
  "crt-store",
  "traces",
  "acme",
  "healthcheck",
]);

interface Line {
  readonly index: number;
  readonly words: readonly string[];
}

/**
 * Reads the section of a backend, and what it inherits from `defaults`.
 *
 * @param lines the file without our block
 * @param blockAt the index of the line that follows our block; absent if there is no block yet
 * @returns `undefined` if there is no such backend
 */
export function readBackend(
  lines: readonly string[],
  name: string,
  blockAt: number = Infinity,
): Backend | undefined {
  const all = lines.map((line, index) => ({ index, words: wordsOf(line) }));
  const opening = all.find(({ words: [keyword, given] }) =>
    (keyword === "backend" || keyword === "listen") && given === name
  );
  if (opening === undefined) return undefined;
  const own = sectionAt(all, opening.index);
  const inherited = defaultsFor(all, opening);
  const of = (keyword: string, section: readonly Line[]) =>
    section.filter(({ words }) => words[0] === keyword);
  const isEarly = ({ index }: Line) => index < blockAt;
  const ownDefaults = of("default-server", own);
  const both = [...inherited, ...own];
  const cookies = of("cookie", both).at(-1);
  const hasKey = of("dynamic-cookie-key", both).length > 0;
  return {
    servers: of("server", own)
      .map(({ words: [, name = "", address = ""] }) => ({ name, address })),
    templates: of("server-template", own).map(({ words }) => words[1] ?? ""),
    defaults: [
      ...of("default-server", inherited),
      ...ownDefaults.filter(isEarly),
    ].flatMap(({ words }) => words.slice(1)),
    hasLateDefaults: !ownDefaults.every(isEarly),
    cookies: cookies === undefined
      ? "none"
      : cookies.words.includes("dynamic") && hasKey
      ? "dynamic"
      : "named",
    redispatches: redispatches(both),
    insertAfter: ownDefaults.at(-1)?.index ?? opening.index,
  };
}

/**
 * Whether failed connections are retried at another server. The last line of each setting counts.
 * An interval of 0, or `retries 0`, disables it.
 */
function redispatches(lines: readonly Line[]): boolean {
  const texts = lines.map(({ words }) => words.join(" "));
  const option = texts.findLast((text) =>
    /^(no |default )?option redispatch\b/.test(text)
  );
  const retries = texts.findLast((text) => text.startsWith("retries "));
  return /^option redispatch(?! 0$)/.test(option ?? "") &&
    retries !== "retries 0";
}

/** The lines of a section, without its heading. */
function sectionAt(all: readonly Line[], index: number): readonly Line[] {
  const following = all.slice(index + 1);
  const length = following.findIndex(({ words }) =>
    SECTIONS.has(words[0] ?? "")
  );
  return length === -1 ? following : following.slice(0, length);
}

/** The section `defaults` that a backend names with `from`, or else the last one. */
function defaultsFor(
  all: readonly Line[],
  { index, words }: Line,
): readonly Line[] {
  const from = words[2] === "from" ? words[3] : undefined;
  const found = all.slice(0, index).findLast(({ words: [keyword, name] }) =>
    keyword === "defaults" && (from === undefined || name === from)
  );
  return found === undefined ? [] : sectionAt(all, found.index);
}

/** Whether a frontend may send requests to a backend. A computed backend name counts as a use. */
export function isBackendUsed(text: string, name: string): boolean {
  return text.split("\n").map(wordsOf).some(([keyword = "", given = ""]) =>
    keyword === "listen" && given === name ||
    /^(default|use)_backend$/.test(keyword) &&
      (given === name || given.includes("%["))
  );
}

/**
 * Splits a line into words as HAProxy does, removing quotes, backslashes and the comment.
 * Environment variables are not expanded.
 */
export function wordsOf(line: string): string[] {
  const words: string[] = [];
  const pattern = /\s*(#.*|(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[^\s"'\\#])+)/gy;
  for (const [, word = ""] of line.matchAll(pattern)) {
    if (word.startsWith("#")) break;
    words.push(
      word.replace(
        /"((?:\\.|[^"\\])*)"|'([^']*)'|\\(.)/g,
        (_, soft, hard, one) => hard ?? one ?? soft?.replace(/\\(.)/g, "$1"),
      ),
    );
  }
  return words;
}

// --- The servers in our block -------------------------------------------------

/**
 * Describes a server as HAProxy should have it.
 *
 * @param name the name of the server, or of its slot
 * @param server `undefined` for an empty slot
 */
export function haproxyServer(
  name: string,
  server: Server | undefined,
  { args, words, weight: share }: {
    /** The option `server_args`. */
    readonly args: string;
    /** The words of `default-server`, followed by those of `server_args`. */
    readonly words: readonly string[];
    readonly weight: number;
  },
): HaproxyServer {
  // An empty slot gets a dummy address. HAProxy never connects to a disabled server.
  const { address: ip, port } = server ?? { address: "127.0.0.1", port: 9 };
  const state = server === undefined ? "down" : server.state;
  const weight = state === "draining" ? 0 : share;
  const isBackup = server?.member.service.isBackup === true;
  const isDisabled = state === "down" || DISABLED.test(args);
  const fixedArgs = `${isBackup ? "backup " : ""}${args}`.replace(DISABLED, "")
    .trim();
  const mode = isDisabled ? "maint" : weight === 0 ? "drain" : "ready";
  const allArgs = isBackup ? [...words, "backup"] : words;
  return { name, ip, port, weight, mode, fixedArgs, allArgs };
}

/**
 * The line of a server in the file:
 *
 *     server web1 10.0.0.1:8080 weight 1 check               alive
 *     server web2 10.0.0.2:8080 weight 0 check               draining
 *     server web3 10.0.0.3:8080 weight 1 disabled check      failed
 *     server web4:1 10.0.0.4:8080 weight 1 backup check      has become a backup
 *     server slot1 10.0.0.1:8080 weight 1 check # web1       in a slot
 *     server slot2 127.0.0.1:9 weight 1 disabled check       an empty slot
 */
export function lineOf(
  { name, ip, port, weight, mode, fixedArgs, owner }: HaproxyServer,
): string {
  return [
    `server ${name} ${formatEndpoint(ip, port)} weight ${weight}`,
    ...(mode === "maint" ? ["disabled"] : []),
    ...(fixedArgs === "" ? [] : [fixedArgs]),
    ...(owner === undefined ? [] : [`# ${owner}`]),
  ].join(" ");
}

const DISABLED = /(?:^|\s)disabled(?=\s|$)/;

/** Reads the fixed arguments of each server in our block, by the server's name. */
export function fixedWordsIn(
  lines: readonly string[],
): ReadonlyMap<string, string> {
  const pattern = /^server (\S+) \S+ weight \d+(.*)$/;
  return new Map(lines.flatMap((line) => {
    const [, name, fixedArgs = ""] = pattern.exec(line) ?? [];
    return name ? [[name, fixedArgs.replace(DISABLED, "").trim()]] : [];
  }));
}

/** Whether the file defines a server of this name outside of our block. */
export function isListedByHand(
  { servers, templates }: Pick<Backend, "servers" | "templates">,
  name: string,
): boolean {
  return servers.some((each) => each.name === name) ||
    templates.some((prefix) =>
      name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length))
    );
}

/** Sorts servers that are down after all others. */
export function downLast(a: Server, b: Server): number {
  const isDown = ({ state }: Server) => Number(state === "down");
  return isDown(a) - isDown(b);
}

/**
 * Assigns servers to slots. Members keep their slots, so clients that stick to a server are not
 * moved. If there are too few slots, servers that are down are left out first.
 *
 * @param before the previous lines of the block, whose comments name the member in each slot
 */
export function slotsOf(
  servers: readonly Server[],
  count: number,
  before: readonly string[],
): (Server | undefined)[] {
  const waiting = new Map(
    servers.toSorted(downLast).slice(0, count)
      .map((server) => [server.name, server]),
  );
  const slots = new Array<Server | undefined>(count).fill(undefined);
  for (const line of before) {
    const [, slot, name = ""] = /^server slot(\d+) .* # (\S+)$/.exec(line) ??
      [];
    const server = waiting.get(name);
    if (server === undefined || Number(slot) > count) continue;
    slots[Number(slot) - 1] = server;
    waiting.delete(name);
  }
  const newcomers = waiting.values();
  return slots.map((kept) => kept ?? newcomers.next().value);
}
