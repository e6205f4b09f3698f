/**
 * Streams of records, as Server-Sent Events or as lines of JSON.
 *
 *     event: member-failed                  {"event":"member-failed","id":"x7-42","data":{...}}
 *     id: x7-42
 *     data: {"at":"...","members":[...]}
 *
 * At the beginning, and after 15 s without a record, a stream sends one of type `progress` with
 * the reader's position. So both sides notice a dead connection, and a reader can always
 * continue, even if its filter matches little. The last record is `end`, unless the
 * connection breaks.
 *
 * Source: HTML standard, "Server-sent events".
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import type { LastingCall } from "./endpoint.ts";
import type { ByteStream, HttpAnswer, Pieces } from "./message.ts";

export interface StreamRecord {
  readonly event: string;
  /** The position after this record, for `Last-Event-ID`. */
  readonly id?: string;
  /** The data in JSON; as text or bytes, so that many readers can share it. */
  readonly json: string | Pieces;
}

type Taken = readonly StreamRecord[] | undefined;

export interface RecordSource {
  /** The records since the last call, a few hundred at most. `undefined` at the end. */
  take(): Taken | Promise<Taken>;
  /** The position of the reader. */
  progress(): StreamRecord;
  /** @returns ends the subscription */
  subscribe(wake: () => void): () => void;
}

export const SSE = "text/event-stream";
export const NDJSON = "application/x-ndjson";
/** The content types of streams. */
export const STREAM_TYPES = [SSE, NDJSON];

/** What endpoints say whose streams can be continued. */
export const RESUMABLE = {
  headers: {
    "Last-Event-ID":
      "The id of the last record that you have, to continue after it",
  },
  types: STREAM_TYPES,
};

/** A stream tells its position when it was quiet for two of these intervals, ms. */
const QUIET_INTERVAL_MS = 7_500;

/**
 * Answers with a stream.
 *
 * @param onEnd called once when the stream has ended, or if there are too many
 * @throws {Problem} if there are too many
 */
export function streamOf(
  call: LastingCall,
  source: RecordSource,
  onEnd: () => void = () => {},
): HttpAnswer {
  const isNdjson = call.request.headers.get("accept")?.includes(NDJSON) ??
    false;
  let release: () => void;
  try {
    release = call.reserveStream((reason) => stream.end(reason));
  } catch (error) {
    onEnd();
    throw error;
  }
  // Without a place, there must be no stream: nothing would end it.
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
      // nginx would collect the records otherwise.
      "X-Accel-Buffering": "no",
    },
    body: stream,
  };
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

  /** Sends a last record. */
  end(reason: string): void {
    this.#endReason ??= reason;
    this.#wake?.();
  }

  async read(): Promise<Uint8Array | Pieces | undefined> {
    while (!this.#isClosed) {
      // Records that come while these are read count, too.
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

  #bytesOf(records: readonly StreamRecord[]): Uint8Array | Pieces {
    this.#isQuiet = this.#isProgressDue = false;
    let text = "";
    const pieces: Uint8Array[] = [];
    for (const record of records) {
      const [before, after] = this.frameOf(record);
      text += before;
      if (typeof record.json === "string") text += record.json;
      else {
        pieces.push(utf8Bytes(text), ...record.json);
        text = "";
      }
      text += after;
    }
    return pieces.length === 0
      ? sharedBytes(text)
      : [...pieces, utf8Bytes(text)];
  }
}

let lastText = "";
let lastBytes = new Uint8Array();

/** Encodes a text. Readers that are woken together mostly get the same one. */
function sharedBytes(text: string): Uint8Array {
  if (text !== lastText) {
    lastText = text;
    lastBytes = utf8Bytes(text) as typeof lastBytes;
  }
  return lastBytes;
}

/** What a record has before and after its data. */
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
