/**
 * Finds the statements that may depend on a hand-written server, whose line must then stay.
 *
 * HAProxy has many ways to name a server, and gets more. So any word counts where a name can stand:
 *
 * | The word | Counts                                                             |
 * | -------- | ------------------------------------------------------------------ |
 * | `web/a`  | everywhere                                                         |
 * | `a`      | in the backend and its defaults, and beside `srv_` in a frontend   |
 *
 * Names in other files, such as maps and Lua scripts, are not seen.
 *
 * Source: HAProxy's configuration.txt, `use-server`, `track` and 7.3.2.
 */

import { valueOf } from "./arguments.ts";
import type { Section, Statement } from "./grammar.ts";

/** Stands for all servers, where a statement computes or sends a name, or compares an id. */
export const ANY_SERVER = "*";
const NAME = /^[\w.:-]+$/;
const WORDS = /[\w.:/-]+/g;
const WORDS_AFTER_PARENTHESIS = /(?<=\()[\w.:/-]+/g;
/**
 * These statements are full of paths, hosts and names of ACLs. Unless they have `srv_`, a word
 * outside of parentheses equals a server's name only by chance.
 */
const EVERYDAY_KEYWORDS =
  /^(acl|balance|bind|cookie|log.*|mode|option|retries|stats|timeout|\w+conn|(http|tcp)-.*|use_backend)$/;

/**
 * Maps each word that may mean a server of a backend to the place of its statement, as `haproxy.cfg:7`.
 *
 * @param own the backend's section and the `defaults` that it inherits
 * @param all the sections of all files
 */
export function findReferences(
  backend: string,
  { own, all }: Record<"own" | "all", readonly Section[]>,
): Map<string, string> {
  const places = new Map<string, string>();
  for (const section of all) {
    const isOwn = own.includes(section);
    const isFrontend = /^(frontend|listen|defaults)$/
      .test(section.heading.words[0] ?? "");
    for (const statement of section.body) {
      const text = relevantText(statement);
      const names = qualifiedNames(text, backend);
      if (isOwn || isFrontend && text.includes("srv_")) {
        names.push(...bareNames(statement, backend));
      }
      for (const name of names) {
        places.set(name, `${statement.path}:${statement.index + 1}`);
      }
    }
  }
  return places;
}

/**
 * Finds the servers of a backend that another server tracks. It maps each to the backends in which
 * such a server closes its connections when the tracked one goes into maintenance.
 */
export function findTrackers(
  backend: string,
  sections: readonly Section[],
): Map<string, string[]> {
  const trackers = new Map<string, string[]>();
  let inherited: string[] = [];
  for (const { heading: { words: [kind, proxy = ""] }, body } of sections) {
    const defaults = kind === "defaults" ? inherited = [] : [...inherited];
    for (const { words } of body) {
      const [keyword] = words;
      if (keyword === "default-server") defaults.push(...words);
      if (keyword !== "server" && keyword !== "server-template") continue;
      const args = [...defaults, ...words];
      const target = valueOf(args, "track") ?? "";
      const [name, owner = proxy] = target.split("/").reverse();
      if (!name || owner !== backend) continue;
      const cutting = args.includes("shutdown-sessions") ? [proxy] : [];
      trackers.getOrInsert(name, []).push(...cutting);
    }
  }
  return trackers;
}

/** The words after the keyword. A server's own line names another server only with `track`. */
function relevantText({ words: [keyword = "", ...rest] }: Statement): string {
  const isServer = /^(default-server|server|server-template)$/.test(keyword);
  return isServer ? valueOf(rest, "track") ?? "" : rest.join(" ");
}

function qualifiedNames(text: string, backend: string): string[] {
  const prefix = `${backend}/`;
  // Files can have tens of thousands of lines.
  if (!text.includes(prefix)) return [];
  return (text.match(WORDS) ?? []).filter((word) => word.startsWith(prefix))
    .map((word) => word.slice(prefix.length));
}

function bareNames(statement: Statement, backend: string): string[] {
  const { words } = statement;
  const [keyword = "", first = ""] = words;
  const isComputed = keyword === "use-server" && !NAME.test(first);
  const usesAny = keyword === "http-send-name-header" ||
    words.includes("srv_id");
  if (isComputed || usesAny) return [ANY_SERVER];
  const text = relevantText(statement);
  if (!EVERYDAY_KEYWORDS.test(keyword) || text.includes("srv_")) {
    return text.match(WORDS) ?? [];
  }
  // `nbsrv(web)` means the backend, even if a server has the same name.
  return (text.match(WORDS_AFTER_PARENTHESIS) ?? [])
    .filter((word) => word !== backend);
}
