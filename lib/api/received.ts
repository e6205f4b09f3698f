/**
 * Events and replies as programs see them, whether they come from an embedded node or from an
 * agent. Payloads are bytes, and `text` decodes them.
 */

import { copyBytes, utf8Text } from "../kit/bytes.ts";
import type { UserEvent } from "../serf/event.ts";

/** Base class for received messages that carry a payload, which is often text. */
export class ReceivedPayload {
  /** Shared by all receivers: do not modify it. */
  readonly payload: Uint8Array;

  constructor(payload: Uint8Array) {
    this.payload = payload;
  }

  /** The payload decoded as UTF-8, with U+FFFD for invalid bytes. */
  get text(): string {
    return utf8Text(this.payload);
  }
}

// `console.log` leaves out getters. Deno, Node and Bun all call this method.
Object.defineProperty(
  ReceivedPayload.prototype,
  Symbol.for("nodejs.util.inspect.custom"),
  {
    value(this: ReceivedPayload): object {
      return { ...this, text: this.text };
    },
  },
);

/** A user event, sent by any member, ourselves included. */
export class ReceivedUserEvent extends ReceivedPayload implements UserEvent {
  /** Distinguishes a user event from other events. */
  readonly type = "user";
  /** Lamport time of the event clock; unsigned 64 bits. */
  readonly ltime: bigint;
  /** The name that the sender gave it. */
  readonly name: string;
  /** Whether receivers may keep only the newest event of this name. */
  readonly coalesce: boolean;

  constructor(event: Omit<UserEvent, "type">) {
    // Copy the payload, because the node still passes the original to members that missed it.
    super(copyBytes(event.payload));
    this.ltime = event.ltime;
    this.name = event.name;
    this.coalesce = event.coalesce;
  }
}

/** A member has received our query, and its filters match. */
export interface ReceivedAck {
  readonly kind: "ack";
  /** Name of the member. */
  readonly from: string;
}

/** A member's answer to our query. */
export class ReceivedResponse extends ReceivedPayload {
  /** Distinguishes a response from an ack. */
  readonly kind = "response";
  /** Name of the member. */
  readonly from: string;

  constructor(
    response: { readonly from: string; readonly payload: Uint8Array },
  ) {
    super(response.payload);
    this.from = response.from;
  }
}

/** A reply to our query; each member sends at most one of each kind. */
export type ReceivedReply = ReceivedAck | ReceivedResponse;

/**
 * Stands in place of events that were dropped because the consumer was too slow, or of user events
 * that an embedded node knows it has missed.
 */
export interface LostEvents {
  readonly type: "lost";
  /** How many were dropped, at least 1. More user events may have been missed. */
  readonly count: number;
}
