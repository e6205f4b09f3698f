/** `serf timeline`: prints an agent's journal as readable lines. */

import { oneLine, shortList, visibleEntry } from "../lib/kit/visible.ts";
import { utf8Bytes } from "../lib/kit/bytes.ts";
import {
  decodeFileReference,
  pushedNameOf,
} from "../lib/parts/pushed_files/file_reference.ts";
import { type JsonValue, renderJson } from "../lib/kit/json_writer.ts";
import { quoteText } from "../lib/kit/quote.ts";
import type { RpcEventPage } from "../lib/rpc/protocol.ts";
import {
  isInternalQuery,
  TimelineFormatter,
} from "../lib/parts/http/ui/event_text.js";
import { agentCommand, type Command } from "./cli/command.ts";
import { plainError } from "./cli/plain_error.ts";
import { noteRetention, pagesOf, RETENTION_HELP, shownTime } from "./events.ts";
import { booleanFlag, textFlag } from "./cli/flags.ts";
import {
  auditText,
  KEY_HABITS,
  patternOf,
  VIEW_OF,
} from "../lib/kit/wording.ts";
import type { Terminal } from "./cli/terminal.ts";

/** Parses a line of the audit log; see `docs/reference/access.md`. */
const CHANGE = new RegExp(
  `^${patternOf(auditText, "(\\S+)", "(\\S+)", '"(.*)"', '(\\w+|".*")')}$`,
  "s",
);
/** Matches the audit log's line for a request that a command sends for its own bookkeeping. */
const INTERNAL_CHANGE = new RegExp(
  `${
    patternOf(
      auditText,
      ".*",
      ".*",
      `"(${KEY_HABITS}|query serf-(?:addresses|checks|config|drain-note|rollout))"`,
      "ok",
    )
  }$`,
);

/** The audit log's names for requests that no operator types that way. */
const REQUEST_WORDS: ReadonlyMap<string, string> = new Map([
  ["keys list", "request for the list of keys"],
  ["query serf-drain", "request to begin or end a drain"],
  ["query serf-encrypt", "request about encryption"],
]);

const READ_ERROR = "Error reading events";

export const command: Command = agentCommand({
  help: `timeline [options]
    Shows what happened in the cluster, as this agent saw it.

    ${RETENTION_HELP}
    $ serf timeline -since=1h`,
  flags: {
    "since": textFlag(
      `
      How far to go back, such as 1h or 2d, a time such as
      '2026-12-20 12:21Z', or the cursor of a record.`,
      "24h",
    ),
    "internal": booleanFlag(`
      Also shows the requests that agents answer themselves, such as each
      step of a rollout. JSON always has them.`),
  },

  async run(call) {
    const { format, since, internal } = call.values;
    if (/^\+?0\D*$/.test(since)) {
      call.terminal.err(`-since=${since} is an empty time range; try 1h.\n`);
    }
    return await call.withClient(READ_ERROR, async (client) => {
      if (format === "json") {
        return await printRecords(pagesOf(client, since), call.terminal);
      }
      const formatter = new TimelineFormatter();
      const repeats = new Repeats();
      const show = (lines: readonly string[]): void => {
        for (const line of lines) call.terminal.out(`${line}\n`);
      };
      let lost = 0;
      let firstPage: RpcEventPage | undefined;
      for await (const page of pagesOf(client, since)) {
        firstPage ??= page;
        lost += page.lost;
        if (page.lost > 0) formatter.skip();
        for (const json of page.records) {
          const record = JSON.parse(json) as TimelineRecord;
          show(repeats.add(record, timelineLines(record, formatter, internal)));
        }
      }
      show(repeats.flush());
      if (lost > 0) call.terminal.err(`${lost} records are no longer there\n`);
      if (firstPage !== undefined) noteRetention(call, firstPage);
      return 0;
    });
  },
});

/**
 * Prints the JSON document page by page, because a log may have millions of records. A failure
 * after the first record ends the document with the field `error`.
 *
 * @returns the exit code
 */
export async function printRecords(
  pages: AsyncIterable<
    Pick<RpcEventPage, "records" | "lost" | "inMemorySince">
  >,
  terminal: Pick<Terminal, "out" | "err">,
): Promise<number> {
  let hasBegun = false;
  const end = (fields: JsonValue): void => {
    const list = hasBegun ? "\n  ]" : '{\n  "records": []';
    terminal.out(`${list},${renderJson(fields).slice("{".length)}\n`);
  };
  let lost = 0;
  let since: string | undefined;
  try {
    for await (const page of pages) {
      lost += page.lost;
      since = page.inMemorySince;
      if (page.records.length === 0) continue;
      const items = page.records.map((json) =>
        `\n    ${renderJson(JSON.parse(json), "    ")}`
      );
      terminal.out((hasBegun ? "," : '{\n  "records": [') + items.join(","));
      hasBegun = true;
    }
  } catch (cause) {
    if (!hasBegun) throw cause;
    const error = `${READ_ERROR}: ${(cause as Error).message}`;
    end({ error });
    terminal.err(`${error}\n`);
    return 1;
  }
  end({ lost, ...(since && { in_memory_since: since }) });
  return 0;
}

export interface TimelineRecord {
  readonly [field: string]: string | number | boolean | null;
}

/**
 * Returns the lines for a record. By default, an internal query with nothing to report has no
 * lines.
 *
 * @param formatter must already have received the earlier records
 */
export function timelineLines(
  record: TimelineRecord,
  formatter: TimelineFormatter,
  showsInternal = false,
): string[] {
  const type = String(record["type"]);
  const isHidden = type === "change" && !showsInternal &&
    INTERNAL_CHANGE.test(`${record["text"]}`);
  if (isHidden) return [];
  const texts = formatter.format(type, record)
    ?.map(({ names, text }) => `${shortList(names)} ${text}`) ??
    [whatHappened(type, record)];
  const isInternal = type === "query" && isInternalQuery(`${record["name"]}`);
  if (isInternal && showsInternal) {
    const payload = record["payload"] ?? "";
    texts.unshift(`${whatHappened(type, record)} ${payload}`.trimEnd());
  }
  const at = shownTime(String(record["at"]));
  return texts.map((text) => visibleEntry(oneLine(`${at}  ${text}`)));
}

function whatHappened(type: string, record: TimelineRecord): string {
  switch (type) {
    case "user":
      return eventLine(`${record["name"]}`, `${record["payload"] ?? ""}`);
    case "query":
      return `query ${record["name"]} from ${record["from"]}`;
    case "start":
      return "this agent started";
    case "change":
      return changeLine(String(record["text"]));
    case "view":
      return String(record["text"]).replace(VIEW_OF, "the list of ");
    default:
      return `${type}: ${record["text"] ?? ""}`;
  }
}

/** The payload of a push only describes its file for the agents. */
function eventLine(name: string, payload: string): string {
  const config = pushedNameOf(name);
  const file = config && decodeFileReference(utf8Bytes(payload));
  return file
    ? `config ${config} pushed: ${file.sha256.slice(0, 12)}`
    : `event ${name} ${payload}`.trimEnd();
}

/** Counts the repetitions of a request on one connection, such as the polls of a key rotation. */
class Repeats {
  #line: string | undefined;
  #change: string | undefined;
  #count = 0;

  /** Returns the lines that are complete now. */
  add(record: TimelineRecord, lines: readonly string[]): readonly string[] {
    if (lines.length === 0) return [];
    const change = record["type"] === "change"
      ? `${record["text"]}`
      : undefined;
    if (change !== undefined && change === this.#change) {
      this.#count++;
      return [];
    }
    const earlier = this.flush();
    if (change === undefined) return [...earlier, ...lines];
    [this.#line, this.#change, this.#count] = [lines[0], change, 1];
    return earlier;
  }

  flush(): readonly string[] {
    const line = this.#line;
    this.#line = this.#change = undefined;
    if (line === undefined) return [];
    return [this.#count > 1 ? `${line} (${this.#count} times)` : line];
  }
}

/** Rewrites a line of the audit log as a readable sentence. */
function changeLine(text: string): string {
  const [, token, from, change, result] = CHANGE.exec(text) ?? [];
  if (change === undefined) return `change: ${text}`;
  const by = token === "-" ? from : `${from} with token ${token}`;
  return `${REQUEST_WORDS.get(change) ?? change}, by ${by}${
    result === "ok" ? "" : `: ${errorText(result ?? "")}`
  }`;
}

/** The audit log has an error in quotes, with escapes for its line breaks. */
function errorText(quoted: string): string {
  if (!quoted.includes("\\n")) return quoted;
  try {
    return quoteText(
      plainError(JSON.parse(quoted)).trim().replaceAll(/\s*\n\s*/g, " "),
    );
  } catch {
    // Go's other escapes, such as `\x1b`, are not JSON.
    return quoted;
  }
}
