/**
 * The stream of `POST /v1/queries`: an `ack` or `response` record for each reply, and at the end
 * `done`, with the totals and the members that sent no ack.
 */

import { payloadJson } from "../journal/journal.ts";
import type { QueryReply } from "../../serf/output.ts";
import type { RecordSource, StreamRecord } from "./streams.ts";

/**
 * The maximum number of replies that are buffered for a slow reader. Further replies are counted as
 * lost.
 */
const WAITING_MAX = 4_096;

/** Receives the replies to a query, and offers them as records. */
export interface QueryRecords extends RecordSource {
  onReply(reply: QueryReply): void;
  /** Called when the query has ended. */
  onDone(): void;
}

/** @param asked the names of the members that are expected to send an ack */
export function queryRecords(asked: readonly string[]): QueryRecords {
  const ackedBy = new Set<string>();
  let responses = 0;
  let lost = 0;
  let waiting: StreamRecord[] = [];
  let state: "running" | "done" | "read" = "running";
  let wake = () => {};
  const summary = () =>
    JSON.stringify({
      asked: asked.length,
      acked: ackedBy.size,
      responses,
      missing: asked.filter((name) => !ackedBy.has(name)),
      sent: true,
      ...(lost > 0 && { lost }),
    });
  return {
    onReply(reply) {
      const { from, kind } = reply;
      if (kind === "ack") ackedBy.add(from);
      else responses++;
      if (waiting.length >= WAITING_MAX) {
        lost++;
        return;
      }
      const payload = kind === "ack" ? {} : payloadJson(reply.payload);
      waiting.push({ event: kind, json: JSON.stringify({ from, ...payload }) });
      wake();
    },
    onDone() {
      state = "done";
      wake();
    },
    take() {
      if (state === "read") return undefined;
      const records = waiting;
      waiting = [];
      if (state === "done") {
        state = "read";
        records.push({ event: "done", json: summary() });
      }
      return records;
    },
    progress: () => ({ event: "progress", json: "{}" }),
    subscribe(listener) {
      wake = listener;
      return () => wake = () => {};
    },
  };
}
