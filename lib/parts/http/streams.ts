/**
 * Streams of records, as Server-Sent Events or as lines of JSON.
 *
 *     event: member-failed                  {"event":"member-failed","id":"x7-42","data":{...}}
 *     id: x7-42
 *     data: {"at":"...","members":[...]}
 *
 * A stream sends a `progress` record with the reader's position at its start, and after 15 s
 * without any record. So both sides notice a dead connection, and a reader can resume even if its
 * filter matches few events. When the port closes, the last record is `end`.
 *
 * Source: HTML standard, "Server-sent events".
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import type { LongLivedCall } from "./endpoint.ts";
import type {
  BodySegments,
  ByteStream,
  HttpRequest,
  HttpResponse,
} from "./message.ts";

export interface StreamRecord {
  readonly event: string;
  /** The position after this record, for `Last-Event-ID`. */
  readonly id?: string;
  /** The data as JSON, already encoded so that many readers can share it. */
  readonly json: string | BodySegments;
}

type Taken = readonly StreamRecord[] | undefined;

/** Where a stream gets its records. The stream pulls them when its client is ready for more. */
export interface RecordSource {
  /** Returns the records since the last call, a few hundred at most, or `undefined` at the end. */
  take(): Taken | Promise<Taken>;
  /** Returns the `progress` record with the reader's position. */
  progress(): StreamRecord;
  /** Calls `wake` whenever there may be new records. Returns a function that unsubscribes. */
  subscribe(wake: () => void): () => void;
}

export const SSE = "text/event-stream";
export const NDJSON = "application/x-ndjson";
/** The content types of streams. */
export const STREAM_TYPES = [SSE, NDJSON];

/** The part of a declaration that all endpoints with resumable streams share. */
export const RESUMABLE = {
  headers: {
    "Last-Event-ID":
      "The id of the last record that you have, to continue after it",
  },
  types: STREAM_TYPES,
};

/** A stream sends `progress` when it has been quiet for two of these intervals, ms. */
const QUIET_INTERVAL_MS = 7_500;

/**
 * Returns a response that streams the records of a source.
 *
 * @param onEnd called once, when the stream has ended or is refused
 * @throws {Problem} 503 if too many streams are open
 */
export function streamOf(
  call: LongLivedCall,
  source: RecordSource,
  onEnd: () => void = () => {},
): HttpResponse & { readonly body: ByteStream } {
  const isNdjson = wantsNdjson(call.request);
  let release: () => void;
  try {
    release = call.reserveStream((reason) => stream.end(reason));
  } catch (error) {
    onEnd();
    throw error;
  }
  // Create the stream only after it has a slot, because nothing would close a refused stream.
  const stream = new RecordStream(
    source,
    isNdjson ? ndjsonFrame : sseFrame,
    () => {
      release();
      onEnd();
    },
  );
  return {
    headers: {
      "Content-Type": isNdjson ? NDJSON : SSE,
      // Without this header, nginx would buffer the records.
      "X-Accel-Buffering": "no",
    },
    body: stream,
  };
}

export function wantsNdjson({ headers }: HttpRequest): boolean {
  return headers.get("accept")?.includes(NDJSON) ?? false;
}

class RecordStream implements ByteStream {
  readonly #unsubscribe: () => void;
  readonly #timer: ReturnType<typeof setInterval>;
  #wake: (() => void) | undefined;
  #isQuiet = false;
  #isProgressDue: boolean;
  #endReason: string | undefined;
  #isClosed = false;

  constructor(
    readonly source: RecordSource,
    readonly frameOf: FrameOf,
    readonly onClose: () => void,
  ) {
    this.#isProgressDue = source.progress().id !== undefined;
    this.#unsubscribe = source.subscribe(() => this.#wake?.());
    this.#timer = setInterval(() => {
      this.#isProgressDue = this.#isQuiet;
      this.#isQuiet = true;
      if (this.#isProgressDue) this.#wake?.();
    }, QUIET_INTERVAL_MS);
  }

  /** Makes the stream send its remaining records, then `end`, and close. */
  end(reason: string): void {
    this.#endReason ??= reason;
    this.#wake?.();
  }

  async read(): Promise<Uint8Array | BodySegments | undefined> {
    while (!this.#isClosed) {
      // Set this up before `take`, so that a record that arrives meanwhile wakes us.
      const woken = new Promise<void>((resolve) => this.#wake = resolve);
      const records = await this.source.take();
      if (records === undefined) return undefined;
      if (records.length > 0) return this.#bytesOf(records);
      if (this.#endReason !== undefined) {
        this.close();
        const json = JSON.stringify({ reason: this.#endReason });
        return this.#bytesOf([{ event: "end", json }]);
      }
      if (this.#isProgressDue) return this.#bytesOf([this.source.progress()]);
      await woken;
    }
    return undefined;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#unsubscribe();
    this.#wake?.();
    this.onClose();
  }

  #bytesOf(records: readonly StreamRecord[]): Uint8Array | BodySegments {
    this.#isQuiet = this.#isProgressDue = false;
    let text = "";
    const segments: Uint8Array[] = [];
    for (const record of records) {
      const [before, after] = this.frameOf(record);
      text += before;
      if (typeof record.json === "string") text += record.json;
      else {
        segments.push(utf8Bytes(text), ...record.json);
        text = "";
      }
      text += after;
    }
    return segments.length === 0
      ? sharedBytes(text)
      : [...segments, utf8Bytes(text)];
  }
}

let lastText = "";
let lastBytes = new Uint8Array();

/**
 * Encodes a string, and caches the last one: readers that wake together mostly get the same text.
 */
function sharedBytes(text: string): Uint8Array {
  if (text !== lastText) {
    lastText = text;
    lastBytes = utf8Bytes(text) as typeof lastBytes;
  }
  return lastBytes;
}

/** Returns the text before and after the data of a record. */
type FrameOf = (
  record: StreamRecord,
) => readonly [before: string, after: string];

function sseFrame({ event, id }: StreamRecord): [string, string] {
  const idLine = id === undefined ? "" : `id: ${id}\n`;
  return [`event: ${event}\n${idLine}data: `, "\n\n"];
}

function ndjsonFrame({ event, id }: StreamRecord): [string, string] {
  const idField = id === undefined ? "" : `"id":"${id}",`;
  return [`{"event":"${event}",${idField}"data":`, "}\n"];
}
