/** The records of a stream that reports on one piece of work, such as a query, and ends with it. */

import type { RecordSource, StreamRecord } from "./streams.ts";

/** The maximum number of records that are buffered for a slow reader. Further ones are lost. */
const WAITING_MAX = 4_096;

export class RecordQueue implements RecordSource {
  #waiting: StreamRecord[] = [];
  #lost = 0;
  #isEnded = false;
  #wake = () => {};

  /** How many records did not fit into the buffer. */
  get lost(): number {
    return this.#lost;
  }

  add(event: string, data: unknown): void {
    if (this.#waiting.length >= WAITING_MAX) this.#lost++;
    else this.#push(event, data);
  }

  /** Adds the last record, which is never lost. */
  end(event: string, data: unknown): void {
    this.#push(event, data);
    this.#isEnded = true;
  }

  take(): readonly StreamRecord[] | undefined {
    const records = this.#waiting;
    this.#waiting = [];
    return this.#isEnded && records.length === 0 ? undefined : records;
  }

  progress(): StreamRecord {
    return { event: "progress", json: "{}" };
  }

  subscribe(wake: () => void): () => void {
    this.#wake = wake;
    return () => this.#wake = () => {};
  }

  #push(event: string, data: unknown): void {
    if (this.#isEnded) return;
    this.#waiting.push({ event, json: JSON.stringify(data) });
    this.#wake();
  }
}
