/**
 * Handler scripts that continue after a restart of the agent.
 *
 *     journal ──▶ events after the place of handler a ──▶ its script      DIR/handler-a
 *         └─────▶ events after the place of handler b ──▶ its script      DIR/handler-b
 *
 * The journal on disk is the queue. So no event waits in memory, and a slow script can fall
 * behind as far as the journal goes back. Each script gets one event after another.
 *
 * The place of a handler is saved before its script is begun, and when it has ended. If the
 * agent ends in between, the event is repeated in its next run, at most `TRIES_MAX` times: the
 * script may itself be what ends the agent, for instance by a reboot.
 */

import { pathIn } from "../../net/disk/paths.ts";
import {
  eventOf,
  type Journal,
  type RecordedEvent,
} from "../journal/journal.ts";
import { MODE } from "../journal/runs.ts";
import { utf8Bytes } from "../../kit/bytes.ts";
import type { LogLevel } from "../../kit/log.ts";
import { replaceFile, writeAll } from "../../net/disk/atomic_file.ts";
import { isEventWanted } from "../../control/event_filter.ts";
import type { RpcEventPage } from "../../control/protocol.ts";
import type { ScriptEvent } from "./input.ts";
import type { EventHandler } from "./spec.ts";

const TRIES_MAX = 3;
/** Older events are not handled, ms: an old order to deploy or to restart may do harm. */
const AGE_MAX_MS = 24 * 3_600_000;
/** Longest wait for new records, ms. */
const WAIT_MS = 60_000;
/** Records that are read together, since a page may cost reading a whole segment. */
const PAGE_SIZE = 512;
/** Pause between notes of the place while no event is for the script, ms. */
const IDLE_SAVE_INTERVAL_MS = 60_000;

const FILE_PREFIX = "handler-";
/** Not a temporary one, which may be about to be renamed. */
const BOOKMARK_FILE = /^handler-[\w-]+$/;
const BOOKMARK_TEXT = /^([0-9a-f]{8}-\d{1,15}) (\d) *\n$/;
const BOOKMARK_LENGTH = 32;

export interface ResumingOptions {
  readonly journal: Journal;
  readonly folder: string;
  /**
   * @param id the cursor of the event; the script gets it, to recognise a repetition
   * @returns whether the script has ended; if not, the agent ends before it
   */
  run(handler: EventHandler, event: ScriptEvent, id: string): Promise<boolean>;
  log(level: LogLevel, text: string): void;
  /** For events that a script never saw. */
  onLost(count: number): void;
}

export class ResumedHandlers {
  readonly #options: ResumingOptions;
  #handlers: ReadonlyMap<string, EventHandler> = new Map();
  /** Those that read the journal, until they have ended. */
  readonly #running = new Map<string, Promise<void>>();
  /** Their bookmarks, once these are read. */
  readonly #bookmarks = new Map<string, Bookmark>();
  #onProgress: () => void = () => {};
  #isStopped = false;

  constructor(options: ResumingOptions) {
    this.#options = options;
  }

  /**
   * Replaces the handlers. One whose name stays continues where it is. The place of a name
   * that is gone is forgotten, so that nothing old is repeated when the name is used again.
   */
  replace(handlers: readonly EventHandler[]): void {
    this.#handlers = new Map(
      handlers.map((handler) => [handler.own?.resume ?? "", handler]),
    );
    for (const name of this.#savedNames()) this.#forgetUnused(name);
    for (const name of this.#handlers.keys()) {
      if (!this.#running.has(name)) this.#running.set(name, this.#follow(name));
    }
  }

  /** Waits until each handler has handled what is in the journal now. */
  finish(): Promise<void> {
    const { journal } = this.#options;
    const last = journal.newest;
    const isBehind = (name: string) => {
      const { cursor = "" } = this.#bookmarks.get(name) ?? {};
      return (journal.numberOf(cursor) ?? 0) < last;
    };
    return new Promise((resolve) => {
      this.#onProgress = () => {
        if (![...this.#running.keys()].some(isBehind)) resolve();
      };
      this.#onProgress();
    });
  }

  /**
   * No further script begins.
   *
   * @returns fulfilled when no handler reads the journal any more, after it was closed
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running.values());
  }

  #handlerOf(name: string): EventHandler | undefined {
    const isEnding = this.#isStopped || this.#options.journal.isClosed;
    return isEnding ? undefined : this.#handlers.get(name);
  }

  async #follow(name: string): Promise<void> {
    const { journal, folder } = this.#options;
    let savedMs = -Infinity;
    try {
      const path = pathIn(folder, FILE_PREFIX + name);
      const bookmark = await Bookmark.open(path, journal.newestId);
      this.#bookmarks.set(name, bookmark);
      let handler: EventHandler | undefined;
      while ((handler = this.#handlerOf(name)) !== undefined) {
        const { records, next } = await this.#read(handler, bookmark.cursor);
        for (const json of records) {
          handler = this.#handlerOf(name);
          if (handler === undefined) return;
          const recorded = eventOf(json);
          if (recorded === undefined) continue;
          const isWanted = isEventWanted(handler.filters, recorded.event);
          if (isWanted && !await this.#handle(recorded, handler, bookmark)) {
            return;
          }
          bookmark.moveTo(recorded.id);
          if (isWanted) await this.#save(bookmark, handler);
        }
        bookmark.moveTo(next);
        this.#onProgress();
        if (journal.now() - savedMs >= IDLE_SAVE_INTERVAL_MS) {
          savedMs = journal.now();
          await this.#save(bookmark, handler);
        }
      }
    } catch (error) {
      this.#logError(this.#handlers.get(name), "gets no more events", error);
    } finally {
      this.#running.delete(name);
      this.#bookmarks.delete(name);
      this.#onProgress();
      this.#forgetUnused(name);
    }
  }

  /** The next records; after an error, those that come from now on. */
  async #read(
    handler: EventHandler,
    since: string,
  ): Promise<Pick<RpcEventPage, "records" | "next">> {
    const { journal, onLost } = this.#options;
    try {
      const query = { since, max: PAGE_SIZE, waitMs: WAIT_MS };
      const page = await journal.read(query);
      if (page.lost > 0) {
        onLost(page.lost);
        this.#logError(
          handler,
          `was too slow, or the event log is damaged: ${page.lost} events are gone`,
        );
      }
      return page;
    } catch (error) {
      onLost(1);
      this.#logError(handler, "has lost events", error);
      return { records: [], next: journal.newestId };
    }
  }

  /** @returns whether the event is done; if not, the agent ends */
  async #handle(
    { id, atMs, event }: RecordedEvent,
    handler: EventHandler,
    bookmark: Bookmark,
  ): Promise<boolean> {
    const { journal, run, onLost } = this.#options;
    const refusal = bookmark.tries >= TRIES_MAX
      ? `the agent has ended ${bookmark.tries} times while the script ran`
      : journal.now() - atMs > AGE_MAX_MS
      ? "it is older than a day"
      : undefined;
    if (refusal !== undefined) {
      onLost(1);
      this.#logError(handler, `does not get event ${id}: ${refusal}`);
      return true;
    }
    bookmark.countTry();
    await this.#save(bookmark, handler);
    return await run(handler, event, id);
  }

  async #save(
    bookmark: Bookmark,
    handler: EventHandler | undefined,
  ): Promise<void> {
    try {
      await bookmark.save();
    } catch (error) {
      this.#logError(
        handler,
        "may get events again, for its position cannot be saved",
        error,
      );
    }
  }

  #logError(
    handler: EventHandler | undefined,
    what: string,
    error?: unknown,
  ): void {
    const reason = error instanceof Error ? `: ${error.message}` : "";
    const text = `agent: Script '${handler?.script}' ${what}${reason}`;
    this.#options.log("ERR", text);
  }

  #savedNames(): string[] {
    try {
      return [...Deno.readDirSync(this.#options.folder)]
        .filter(({ name }) => BOOKMARK_FILE.test(name))
        .map(({ name }) => name.slice(FILE_PREFIX.length));
    } catch {
      // The journal complains about a folder that is gone.
      return [];
    }
  }

  /** At once, so that a new handler of this name does not find the file. */
  #forgetUnused(name: string): void {
    if (this.#handlers.has(name) || this.#running.has(name)) return;
    try {
      Deno.removeSync(pathIn(this.#options.folder, FILE_PREFIX + name));
    } catch {
      // It is gone, or the disk fails, which the log has said.
    }
  }
}

/**
 * How far a handler has come; a small file.
 *
 * It is written twice for each event, so it is overwritten in place, which costs about a
 * hundredth of starting a script. It always has the same length, and the system writes it as a
 * whole, so a crash of the agent leaves either the old place or the new one.
 *
 * Releases that cannot read it take it for a new one, and lose the events that wait. So its
 * form must stay, or its name must change. Its format is that of the file `runs`.
 */
class Bookmark {
  readonly #path: string;
  #cursor: string;
  #tries: number;

  private constructor(path: string, cursor: string, tries: number) {
    this.#path = path;
    this.#cursor = cursor;
    this.#tries = tries;
  }

  /**
   * Reads a bookmark, or makes one. If a new one cannot be written, `save` reports it.
   *
   * @param begin the cursor if there is none yet
   * @throws {Error} if there is one that cannot be read: the events that wait would be lost
   * with a later bookmark, and repeated with an earlier one
   */
  static async open(path: string, begin: string): Promise<Bookmark> {
    let text: string;
    try {
      text = await Deno.readTextFile(path);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
      const bookmark = new Bookmark(path, begin, 0);
      await replaceFile(path, bookmark.#bytes, { mode: MODE }).catch(() => {});
      return bookmark;
    }
    const [, cursor, tries] = BOOKMARK_TEXT.exec(text) ?? [];
    if (cursor !== undefined) return new Bookmark(path, cursor, Number(tries));
    throw new Error(
      `${path} is damaged, so nobody knows where it was. Its events wait. ` +
        "Delete the file to begin with new ones, and restart the agent",
    );
  }

  /** The journal's cursor of the last event that is done. */
  get cursor(): string {
    return this.#cursor;
  }

  /** How often the script has been started for the next event. */
  get tries(): number {
    return this.#tries;
  }

  countTry(): void {
    this.#tries++;
  }

  moveTo(cursor: string): void {
    this.#cursor = cursor;
    this.#tries = 0;
  }

  async save(): Promise<void> {
    const options = { write: true, create: true, mode: MODE };
    // Each time, because somebody may have deleted it.
    using file = await Deno.open(this.#path, options);
    await writeAll(file, this.#bytes);
  }

  get #bytes(): Uint8Array {
    const text = `${this.#cursor} ${this.#tries}`;
    return utf8Bytes(`${text.padEnd(BOOKMARK_LENGTH - 1)}\n`);
  }
}
