/**
 * Sorts the arguments of hand-written server lines, and decides which of them members get.
 *
 *     server a 10.0.0.1:443 ssl verify none inter 1s cookie a backup
 *                           └─ needed ────┘ └ tuning ┘ └─ its own ─┘
 *
 * Members fail without a needed argument. They serve without tuning, and get their own arguments
 * from their names and tags.
 *
 * Every other argument counts as needed. But it is copied only if the lines also change the protocol,
 * because root's script may refuse it. Plain members most likely work without one that we know. An
 * unknown one may decide anything, so it stops an installation in which members would lack it.
 *
 * Source: HAProxy's configuration.txt, 5.2.
 */

import { hasFlag } from "./arguments.ts";

/** The arguments without a value. */
const FLAGS =
  /^(no-.*|force-.*|send-proxy.*|.*sni-auto|agent-check|allow-0rtt|backup|check|check-(reuse-pool|send-proxy|ssl|via-socks4)|(dis|en)abled|(non-)?stick|pha|renegotiate|ssl|ssl-reuse|strict-maxconn|tfo|tls-tickets)$/;
/** Members get these from their names, tags and addresses. */
const OWN =
  /^((no-)?backup|no-check|cookie|(dis|en)abled|guid|id|init-addr|resolve.*|weight)$/;
/** These say how HAProxy must connect to a server, or check it. */
const PROTOCOL =
  /^((no-)?(check-)?(ssl|send-proxy.*)|(check-)?(alpn|proto)|addr|ca-file|crt|namespace|port|verify)$/;
/** A member that differs from its line in one of these serves none of the line's requests. */
const CHANGES_TRAFFIC = /^(backup|(no-)?(ssl|send-proxy.*)|proto)$/;
const TUNING =
  /^((down|fast)?inter|error-limit|fall|m(ax|in)conn|maxqueue|observe|on-(error|marked-up)|pool-purge-delay|rise|slowstart|tfo)$/;
/**
 * Members serve without these, and never get them: `add server` or root's script refuses them, or
 * `check` replaces them. An `agent-check` would undo drains, and `agent-send` may have a secret.
 * `on-marked-down` would cut the connections to a working service when only its agent stops.
 */
const NEVER_COPIED =
  /^(agent-.*|interface|log-proto|max-reuse|non-stick|on-marked-down|pool-(low|max)-conn|source|tcp-ut|track|usesrc)$/;
/** Like tuning, these may suit only one machine, unless a second line has them too. */
const OF_ONE_MACHINE = /^(addr|check-sni|redir|sni|verifyhost)$/;
/** The remaining arguments that we know. Most are details of TLS and of the PROXY protocol. */
const OTHER =
  /^(ciphers|ciphersuites|(client-)?sigalgs|crl-file|curves|npn|proxy-v2-options|socks4|ssl-m(ax|in)-ver|ws)$/;
/** Matches an argument that `server_args` can have without quotes. */
const PLAIN = /^[\w-]+( [^\s"'\\#;$]+)?$/;

/** Maps each keyword to its text with the value, such as "verify" to "verify none". */
export type Arguments = ReadonlyMap<string, string>;

/** Reads the arguments of a server, except for its own ones. The last value of a keyword counts. */
export function argumentsIn(words: readonly string[]): Arguments {
  const found = new Map<string, string>();
  for (let i = 0; i < words.length; i++) {
    const keyword = words[i] as string;
    const text = FLAGS.test(keyword)
      ? keyword
      : `${keyword} ${words[++i] ?? ""}`.trimEnd();
    if (!OWN.test(keyword)) found.set(keyword, text);
  }
  return found;
}

/** Whether a server may fail without this argument. */
export function isNeeded(keyword: string): boolean {
  return keyword !== "check" && !TUNING.test(keyword) &&
    !NEVER_COPIED.test(keyword);
}

/** Whether we cannot tell what a server loses with this argument. */
export function isUnknown(keyword: string): boolean {
  return isNeeded(keyword) &&
    ![FLAGS, PROTOCOL, OF_ONE_MACHINE, OTHER].some((each) =>
      each.test(keyword)
    );
}

/** Whether requests fail, or go to a backup, if a server has or lacks this argument by mistake. */
export function changesTraffic(keyword: string): boolean {
  return CHANGES_TRAFFIC.test(keyword);
}

/** Whether HAProxy notices the failure of a server with these words. */
export function isChecked(words: readonly string[]): boolean {
  return hasFlag(words, "check") || words.includes("track");
}

/** The arguments that all of these lines have with the same value, and that members can get. */
export function sharedArguments(lines: readonly Arguments[]): Arguments {
  return new Map(
    [...lines[0] ?? []].filter(([keyword, text]) =>
      // HAProxy takes `from` only directly after the address, where our lines have their id.
      PLAIN.test(text) && !NEVER_COPIED.test(keyword) && keyword !== "from" &&
      lines.every((args) => args.get(keyword) === text)
    ),
  );
}

/** The keywords that any of these lines has, each once. */
export function keywordsOf(lines: readonly Arguments[]): string[] {
  return [...new Set(lines.flatMap((args) => [...args.keys()]))];
}

/** Lists keywords for a message. Their values stay out of it, because the file may be private. */
export function keywordList(keywords: readonly string[]): string {
  return keywords.map((each) => `"${each}"`).join(", ");
}

/** What becomes of the arguments of hand-written lines. */
export interface ArgumentChoice {
  /** What all members get, in the order of the first line: root accepts what a line has exactly so. */
  readonly copied: Arguments;
  /** The keywords that some servers need, but that the lines do not agree on. */
  readonly conflicting: readonly string[];
  /** The other keywords that members do not get. */
  readonly dropped: readonly string[];
}

/**
 * Chooses the arguments for all members.
 *
 * @param ofMembers the lines that list members
 * @param all also the lines of other machines, which only show that a value suits more than one
 */
export function chooseArguments(
  ofMembers: readonly Arguments[],
  all: readonly Arguments[],
): ArgumentChoice {
  const keywords = keywordsOf(ofMembers);
  const changesProtocol = keywords.some((keyword) => PROTOCOL.test(keyword));
  const shared = sharedArguments(ofMembers);
  const canCopy = ([keyword, text]: [string, string]): boolean => {
    if (isNeeded(keyword) && !changesProtocol) return false;
    if (!TUNING.test(keyword) && !OF_ONE_MACHINE.test(keyword)) return true;
    return all.filter((args) => args.get(keyword) === text).length > 1;
  };
  const copied = new Map([...shared].filter(canCopy));
  const conflicting = keywords.filter((keyword) =>
    changesProtocol && isNeeded(keyword) && !shared.has(keyword)
  );
  // Members are always checked.
  const dropped = keywords.filter((keyword) =>
    keyword !== "check" && !copied.has(keyword) &&
    !conflicting.includes(keyword)
  );
  return { copied, conflicting, dropped };
}
