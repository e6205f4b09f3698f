/**
 * Generates documentation from the code: `deno task docs`.
 *
 * These are the tables of settings, flags, scopes, metrics and queries between members, the keys
 * that need a restart, and the contents of the reference pages, which a test keeps up to date. The
 * manual pages and completions in `dist/` are not committed.
 */

import { dirname, join } from "node:path";
import { shownFlag } from "../cmd/cli/flags.ts";
import { flagText } from "../cmd/cli/help_text.ts";
import { knownCommands, SHELLS } from "../cmd/completion.ts";
import { COMMANDS as SUBCOMMANDS } from "../cmd/mod.ts";
import {
  MEMBER_QUERIES,
  type MemberQuery,
} from "../lib/serf/query/member_queries.ts";
import { queryScopes } from "../lib/access/query_scopes.ts";
import type { Scope } from "../lib/access/permissions.ts";
import { COMMANDS } from "../lib/agent/request_handlers.ts";
import { settingGroups } from "../cmd/agent/setting_groups.ts";
import {
  DEFAULT_SETTINGS,
  needsRestart,
  type Setting,
} from "../lib/agent/config/table.ts";
import { formatDuration } from "../lib/kit/duration.ts";
import { decodeBody, scopesOf } from "../lib/rpc/request.ts";
import { SWIM_LIMITS } from "../lib/swim/limits.ts";
import { manPages, NO_ENVIRONMENT } from "./man.ts";
import { CONTENTS, tableText } from "./markdown.ts";
import { metricsTable } from "./metrics_table.ts";

const ROOT = join(import.meta.dirname ?? "", "..");

const COMPLETIONS = [
  ["serf.bash", "bash"],
  ["_serf", "zsh"],
  ["serf.fish", "fish"],
] as const;

/** The manual pages and completions of a release, by path. */
export async function documents(): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const [name, text] of await manPages()) files.set(`man/${name}`, text);
  const commands = await knownCommands(SUBCOMMANDS, NO_ENVIRONMENT);
  for (const [name, shell] of COMPLETIONS) {
    files.set(`completions/${name}`, SHELLS[shell](commands));
  }
  return files;
}

/** For docs/reference/configuration.md: a heading and a table for each group of settings. */
function settingsTable(): string {
  return [...settingGroups()].map(([title, settings]) =>
    `### ${title}\n\n${tableOf(settings)}`
  ).join("\n");
}

function tableOf(settings: readonly Setting[]): string {
  const rows = settings.filter(({ key }) => key !== undefined).map((
    setting,
  ) => [
    `\`${setting.key}\``,
    setting.flagName === undefined ? "" : `\`-${setting.flagName}\``,
    defaultText(setting),
    takesText(setting),
    setting.effect,
  ]);
  return tableText([["Key", "Flag", "Default", "Takes", "Effect"], ...rows]);
}

/** What a setting takes. Only the example of a list, an object or an address shows its syntax. */
function takesText({ kind, takes }: Setting): string {
  if (kind === "duration") return "a duration";
  return /[[{]|address/.test(takes) ? takes : takes.replace(/, such as .*/, "");
}

/** The default of a setting, as a file would give it; empty if there is none. */
function defaultText({ name, kind }: Setting): string {
  if (name === "nodeName") return "the host name";
  const value = DEFAULT_SETTINGS[name];
  if (value === "" || typeof value === "object") return "";
  const written = kind === "duration"
    // "24h0m0s" becomes "24h".
    ? formatDuration(value as number).replace(/(?<=[hm])(0m)?0s$/, "")
    : value;
  return `\`${JSON.stringify(written)}\``;
}

/** Matches the paragraph that lists the keys which need a restart. */
const RESTART_KEYS = /^Only these keys need a restart:.*\n(?:.+\n)*/m;

/** Replaces that paragraph in docs/reference/configuration.md, in the layout of `deno fmt`. */
export function withRestartKeys(page: string): string {
  if (!RESTART_KEYS.test(page)) {
    throw new Error("There is no list of the keys that need a restart");
  }
  const keys = [...settingGroups().values()].flat()
    .filter((each) => each.key && needsRestart(each) && !each.isIgnored)
    .map(({ key }) => `\`${key}\``);
  const text = `Only these keys need a restart: ${keys.join(", ")}.`;
  return page.replace(RESTART_KEYS, text.replace(/(.{1,80})(?: |$)/g, "$1\n"));
}

/** What each scope allows, and the commands that need it only sometimes. */
const SCOPE_TEXTS = [
  ["read", "members, statistics, metrics, coordinates, diagnoses"],
  ["stream", "following events and queries"],
  ["respond", "answering queries, and getting their files"],
  ["event:NAME", "sending events with this name"],
  ["query:NAME", "sending queries with this name"],
  ["tags:KEY", "setting and deleting this tag of the agent"],
  ["join", "joining other members"],
  ["leave", "making the agent leave and stop"],
  ["force-leave", "removing failed members"],
  ["keys", "listing and changing the encryption keys"],
  [
    "rollout:NAME",
    "[rollouts](rollouts.md) with this name, which run the handlers of the query NAME",
    "`query`",
  ],
  ["admin", "everything, including the log, which shows what others do"],
] as const;

/**
 * Returns the scopes that a request to the RPC port needs, or none for an
 * unknown name.
 */
function scopesFor(command: string): readonly Scope[] {
  const { request } = COMMANDS.get(command) ?? {};
  if (request === undefined) return [];
  return scopesOf(request, request.args && decodeBody(request.args));
}

/** For docs/reference/access.md, from the requests to the RPC port. */
function scopesTable(): string {
  const commands = [...COMMANDS.keys()].sort().flatMap((command) =>
    scopesFor(command)
      .map((scope) => ({ command, kind: scope.replace(/:.*/, "") }))
  );
  const rows = SCOPE_TEXTS.map(([scope, allows, others]) => {
    const shown = commands.filter(({ kind }) =>
      kind === scope.replace(/:.*/, "")
    ).map(({ command }) => `\`${command}\``);
    return [`\`${scope}\``, allows, [others ?? [], shown].flat().join(", ")];
  });
  return tableText([["Scope", "Allows", "RPC commands"], ...rows]);
}

const ANSWERED: Readonly<Record<MemberQuery["needsKey"], string>> = {
  never: "everybody",
  "to change": "everybody; changes: holders of the key",
  always: "holders of the key",
};

/** For docs/internals/protocol/differences.md, from the queries between members. */
function memberQueriesTable(): string {
  const { perSecond } = SWIM_LIMITS.internalReplies.overAll;
  const rows = Object.entries<MemberQuery>(MEMBER_QUERIES).map((
    [name, { needsKey, costs, changes }],
  ) => [`\`${name}\``, ANSWERED[needsKey], scopeFor(name), costs, changes]);
  return tableText([
    [
      "Query",
      "Answered for",
      "Required scope",
      `Costs a member at most, ${perSecond} times a second`,
      "Changes there",
    ],
    ...rows,
  ]);
}

/** The scope that a client needs so that an agent sends such a query for it. */
function scopeFor(query: string): string {
  // The engine sends its own queries for requests of the same name.
  const [, command] = /^_serf_(.*)$/.exec(query) ?? [];
  const scopes = command === undefined || command === "ping"
    ? queryScopes(query, new Uint8Array())
    : scopesFor(command);
  return scopes.map((scope) => `\`${scope}\``).join(", ") ||
    "none: only agents send it";
}

/**
 * The flags of a command, each with its default and the first sentence of its help. Those for
 * the connection are the same for all commands, and are left out.
 */
async function flagsTable(command: string): Promise<string> {
  const help = (await SUBCOMMANDS.get(command)?.())?.help(NO_ENVIRONMENT);
  const rows = Object.entries(help?.flags ?? {})
    .filter(([name]) => !name.startsWith("rpc-"))
    .map(([name, flag]) => {
      const shown = shownFlag(name, flag);
      const effect = flagText(flag).join(" ").replace(/\.( .*)?$/, "")
        .replaceAll(
          /<\w+>|(?<!\S)-[a-z][\w-]*(?: \w+=\w+)?|\S+=\w+|\w+_\w+/g,
          "`$&`",
        )
        .replaceAll(/'([\w -]+)'/g, "`$1`");
      if (
        flag.kind === "list" || flag.default === "" || flag.default === false
      ) {
        return [`\`-${shown}\``, "", effect];
      }
      const value = shown.slice(`${name}=`.length);
      return [`\`-${name}\``, `\`${value}\``, effect];
    });
  return tableText([["Flag", "Default", "Effect"], ...rows]);
}

/** Replaces the list below "Contents:", if the page has one, by links to its sections. */
function withContents(page: string): string {
  const links = [...page.matchAll(/^## (.*)$/gm)].map(([, title = ""]) => {
    const anchor = title.toLowerCase().replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-");
    return `- [${title}](#${anchor})\n`;
  });
  return page.replace(CONTENTS, () => `Contents:\n\n${links.join("")}`);
}

/** Matches a table, or several that each have a heading of the third level. */
const TABLES = /^(?:\|.*\n)+|^(?:\n?### .*\n\n(?:\|.*\n)+)+/;

/** Replaces the tables directly below a heading, which must exist. */
export function withTable(
  page: string,
  heading: string,
  table: string,
): string {
  const [before, after, ...others] = page.split(`\n## ${heading}\n\n`);
  if (after === undefined || !TABLES.test(after) || others.length > 0) {
    throw new Error(`There is no table below the heading ${heading}`);
  }
  const rest = after.replace(TABLES, "");
  return `${before}\n## ${heading}\n\n${table}${rest}`;
}

/** The pages that may have generated tables or contents, by path, as they should be. */
export async function generatedPages(): Promise<Map<string, string>> {
  const read = (path: string): string =>
    Deno.readTextFileSync(join(ROOT, path));
  const pages = new Map<string, string>();
  for (const { name } of Deno.readDirSync(join(ROOT, "docs/reference"))) {
    const path = `docs/reference/${name}`;
    if (name.endsWith(".md")) pages.set(path, withContents(read(path)));
  }
  const tables = [
    ["docs/reference/configuration.md", "Keys", settingsTable()],
    ["docs/internals/metrics.md", "All metrics", await metricsTable()],
    ["docs/reference/access.md", "Scopes", scopesTable()],
    ["docs/reference/pushed-files.md", "Options", await flagsTable("config")],
    ["docs/reference/rollouts.md", "Options", await flagsTable("rollout")],
    [
      "docs/internals/protocol/differences.md",
      "Queries between members",
      memberQueriesTable(),
    ],
  ] as const;
  for (const [path, heading, table] of tables) {
    pages.set(path, withTable(pages.get(path) ?? read(path), heading, table));
  }
  return pages;
}

if (import.meta.main) {
  for (const [name, page] of await generatedPages()) {
    const path = join(ROOT, name);
    if (page !== Deno.readTextFileSync(path)) {
      Deno.writeTextFileSync(path, page);
    }
  }
  const configuration = join(ROOT, "docs/reference/configuration.md");
  Deno.writeTextFileSync(
    configuration,
    withRestartKeys(Deno.readTextFileSync(configuration)),
  );
  for (const [path, text] of await documents()) {
    const target = join(ROOT, "dist", path);
    Deno.mkdirSync(dirname(target), { recursive: true });
    Deno.writeTextFileSync(target, text);
    console.info(`dist/${path}`);
  }
}
