/**
 * The stream of `POST /v1/queries`: an `ack` or `response` record for each reply, and at the end
 * `done`, with the totals and the members that sent no ack.
 */

import { payloadJson } from "../journal/journal.ts";
import type { QueryReply } from "../../serf/output.ts";
import { RecordQueue } from "./record_queue.ts";

/** Receives the replies to a query, and offers them as records. */
export class QueryRecords extends RecordQueue {
  readonly #ackedBy = new Set<string>();
  #responses = 0;

  /** @param asked the names of the members that are expected to send an ack */
  constructor(private readonly asked: readonly string[]) {
    super();
  }

  readonly onReply = (reply: QueryReply): void => {
    const { from, kind } = reply;
    if (kind === "ack") this.#ackedBy.add(from);
    else this.#responses++;
    const payload = kind === "ack" ? {} : payloadJson(reply.payload);
    this.add(kind, { from, ...payload });
  };

  readonly onDone = (): void => {
    const { asked, lost } = this;
    this.end("done", {
      asked: asked.length,
      acked: this.#ackedBy.size,
      responses: this.#responses,
      missing: asked.filter((name) => !this.#ackedBy.has(name)),
      sent: true,
      ...(lost > 0 && { lost }),
    });
  };
}
