/**
 * The agent's log.
 *
 * Each entry at or above the agent's level goes to standard output, as text or
 * JSON. Entries of all levels also go into a ring buffer, which `serf monitor`
 * reads. `copyTo` adds syslog.
 *
 * Lines for standard output are held back until `open` is called, after the
 * start-up text is printed. A start that fails never shows them.
 *
 * An entry is one line, even if it contains untrusted text: control characters
 * are escaped (`kit/visible.ts`) for all consumers. Only errors that list their
 * causes have further lines, which begin with a tab.
 *
 * We use no library, because the line format, the held-back lines and the ring
 * buffer are most of the code.
 *
 * Source: serf `log_levels.go`, `gated_writer.go`, `log_writer.go`.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { type LogLevel, logLevelRank } from "../kit/log.ts";
import { RingBuffer } from "../kit/ring_buffer.ts";
import { cutText } from "../kit/short_text.ts";
import { visibleEntry } from "../kit/visible.ts";
import { jsonLogLine, textLogLine } from "./line.ts";
import { type LoggedProblem, RecentProblems } from "./recent_problems.ts";

/** Maximum number of lines that are kept for monitors which connect later. */
export const MONITOR_LINES_MAX = 512;
const GATED_LINES_MAX = 4_096;
/**
 * Maximum number of characters of an entry; longer entries are cut. Clients can make us log text
 * that is almost as long as a request, and the ring buffer would keep it.
 */
const ENTRY_LENGTH_MAX = 16_384;
const STDOUT_PREFIX = "    ";

export interface AgentLogOptions {
  /** The least important level that standard output shows. */
  readonly level: LogLevel;
  readonly isJson?: boolean;
  /** Writes whole lines to standard output. */
  write(text: string): void;
  /** The time, ms since 1970; lines show it in the local time zone. */
  now(): number;
}

export type LogListener = (line: string) => void;

/**
 * One entry. Its line is built when it is first read: an agent logs several entries for
 * each message that arrives, and most are never read.
 */
class Entry {
  readonly level: LogLevel;
  readonly #atMs: number;
  #text: string;
  #line: string | undefined;

  constructor(level: LogLevel, atMs: number, text: string) {
    this.level = level;
    this.#atMs = atMs;
    this.#text = text;
  }

  get line(): string {
    if (this.#line === undefined) {
      const at = new Date(this.#atMs);
      this.#line = textLogLine(at, this.level, entryText(this.#text));
      this.#text = "";
    }
    return this.#line;
  }
}

export class AgentLog {
  readonly #options: AgentLogOptions;
  readonly #ring = new RingBuffer<Entry>(MONITOR_LINES_MAX);
  readonly #problems = new RecentProblems();
  readonly #subscribers = new Set<
    { readonly rank: number; readonly listener: LogListener }
  >();
  #rank: number;
  #isJson: boolean;
  #copy: ((level: LogLevel, text: string) => void) | undefined;
  /** The lines that are held back; `undefined` after `open`. */
  #gated: RingBuffer<string> | undefined = new RingBuffer<string>(
    GATED_LINES_MAX,
  );

  constructor(options: AgentLogOptions) {
    this.#options = options;
    this.#isJson = options.isJson ?? false;
    this.#rank = logLevelRank(options.level);
  }

  /** Logs a message that begins with its component, as in `agent: Received event: ...`. */
  log(level: LogLevel, text: string): void {
    const atMs = this.#options.now();
    const rank = logLevelRank(level);
    const entry = new Entry(level, atMs, text);
    this.#ring.push(entry);
    this.#problems.add(level, text, entry, atMs);
    if (rank >= this.#rank) {
      this.#show(
        this.#isJson
          ? jsonLogLine(
            new Date(atMs),
            level,
            shortened(withoutNewline(text)).trimEnd(),
          )
          : `${STDOUT_PREFIX}${entry.line}\n`,
      );
      this.#copy?.(level, entryText(text));
    }
    if (this.#subscribers.size > 0) {
      for (const each of this.#subscribers) {
        if (rank >= each.rank) each.listener(entry.line);
      }
    }
    // Building the line now releases the long text, which the ring buffer would
    // otherwise keep.
    if (text.length > ENTRY_LENGTH_MAX) void entry.line;
  }

  /**
   * Passes all further entries that standard output shows to a second consumer
   * too.
   *
   * @param copy gets the text without time and level; `undefined` removes the
   *   consumer
   */
  copyTo(
    copy: ((level: LogLevel, text: string) => void) | undefined,
  ): void {
    this.#copy = copy;
  }

  /** Writes the lines that were held back. Later lines are written at once. */
  open(): void {
    const gated = this.#gated?.toArray() ?? [];
    this.#gated = undefined;
    for (const text of gated) this.#show(text);
  }

  /** Switches standard output between JSON and text. */
  setJson(isJson: boolean): void {
    this.#isJson = isJson;
  }

  setLevel(level: LogLevel): void {
    this.#rank = logLevelRank(level);
  }

  /**
   * Calls `listener` with each new line at or above `level`, before `log`
   * returns.
   *
   * @returns the recent lines as `backlog`, oldest first, and a function that
   *   ends the subscription
   */
  subscribe(
    level: LogLevel,
    listener: LogListener,
  ): { backlog: string[]; unsubscribe(): void } {
    const subscriber = { rank: logLevelRank(level), listener };
    const backlog = this.#ring.toArray()
      .filter((entry) => logLevelRank(entry.level) >= subscriber.rank)
      .map(({ line }) => line);
    this.#subscribers.add(subscriber);
    return {
      backlog,
      unsubscribe: () => this.#subscribers.delete(subscriber),
    };
  }

  /** The distinct errors or warnings of the last ten minutes, newest first. */
  recentProblems(level: "ERR" | "WARN"): readonly LoggedProblem[] {
    return this.#problems.of(level, this.#options.now());
  }

  /** Writes or holds back a line, which includes its newline. */
  #show(text: string): void {
    if (this.#gated !== undefined) this.#gated.push(text);
    else this.#options.write(text);
  }
}

function entryText(text: string): string {
  return shortened(visibleEntry(withoutNewline(text)));
}

/** Errors that list their causes end in a newline of their own. */
function withoutNewline(text: string): string {
  return text.endsWith("\n") ? text.slice(0, -1) : text;
}

function shortened(text: string): string {
  const missing = text.length - ENTRY_LENGTH_MAX;
  if (missing <= 0) return text;
  // Copy the text by encoding and decoding it, because a slice would keep the
  // whole string in memory.
  const kept = utf8Text(utf8Bytes(cutText(text, ENTRY_LENGTH_MAX)));
  return `${kept} ... (${missing} more characters)`;
}
