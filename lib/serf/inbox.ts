/**
 * Decodes and validates messages from other members, and rebroadcasts new messages. We rebroadcast
 * a copy of the received bytes, so that fields unknown to us survive.
 *
 * Source: serf `delegate.go` (NotifyMsg).
 */

import { formatIp } from "../kit/address.ts";
import { unreachable } from "../kit/assert.ts";
import type { Sample } from "../kit/metrics.ts";
import { keyOfMessage } from "../swim/protocol/broadcast_queue.ts";
import { Memo } from "../wire/message_codec.ts";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  type LeaveIntent,
  QueryFlag,
  type QueryMessage,
  type Relay,
  type SerfMessage,
  SerfMessageType,
} from "../wire/serf_messages.ts";
import { WireError } from "../wire/wire_error.ts";
import type { SerfCore } from "./core.ts";
import { LAST_LTIME } from "./lamport.ts";
import type { OwnIntents } from "./member/own_intent.ts";
import type { Queries } from "./query/query.ts";
import { type QueueName, userMessage } from "./queues.ts";
import { datagramAddress } from "./query/reply_sender.ts";

/** A decoded message. Gossip brings each message many times, and all copies share this object. */
interface Received {
  readonly message: SerfMessage;
  readonly body: Uint8Array;
  /** The bytes that we gossip. They are made when they are first needed. */
  copy: Uint8Array | undefined;
  /** The key of these bytes in the queues. */
  key: string | undefined;
  logLine: string | undefined;
}

interface ArrivedQuery {
  readonly query: QueryMessage;
  readonly received: Received;
  readonly from: string;
}

function receive(body: Uint8Array): Received {
  const message = decodeSerfMessage(body);
  return { message, body, copy: undefined, key: undefined, logLine: undefined };
}

/** Recently decoded gossip: each message arrives many times. All engines of a process share it. */
const gossip = new Memo(receive, { slots: 1_024, bytesMax: 640 });

function rebroadcastBytes(received: Received): Uint8Array {
  return received.copy ??= userMessage(received.body);
}

/**
 * Whether a new message may be rebroadcast. A message with the highest Lamport time makes clocks
 * wrap, so it would look new at each arrival and circulate for ever.
 */
function mayRebroadcast({ ltime }: { readonly ltime: bigint }): boolean {
  return ltime !== LAST_LTIME;
}

/** The Lamport clock for each kind of message. */
const CLOCKS = {
  leave: "clock",
  join: "clock",
  userEvent: "eventClock",
  query: "queryClock",
} as const;

/** Whether members pass this kind of message on to each other. */
function isGossip(body: Uint8Array): boolean {
  return (body[0] as number) <= SerfMessageType.query;
}

export class Inbox {
  readonly #core: SerfCore;
  readonly #queries: Queries;
  readonly #intents: OwnIntents;
  readonly #msgsReceived: Sample;
  /** The queries of the current packet, which wait for `endPacket`. */
  readonly #packetQueries: ArrivedQuery[] = [];

  constructor(core: SerfCore, queries: Queries, intents: OwnIntents) {
    this.#core = core;
    this.#queries = queries;
    this.#intents = intents;
    this.#msgsReceived = core.metrics.msgsReceived;
  }

  /**
   * Handles one message. A query waits for `endPacket`.
   *
   * @param body type byte and message; may be a view into a packet
   */
  handle(body: Uint8Array, from = ""): void {
    if (body.length === 0) return;
    this.#msgsReceived.record(body.length);
    const received = this.#decode(body);
    if (received === undefined) return;
    const { message } = received;
    if (this.#isFarAhead(message)) return;
    if (this.#core.isLogged("DEBUG") && message.kind !== "relay") {
      this.#core.log("DEBUG", received.logLine ??= logLineOf(message));
    }
    switch (message.kind) {
      case "leave":
        return this.#onLeave(message, received);
      case "join": {
        const { node, ltime } = message;
        const isNew = this.#core.memberTable.joinIntent(node, ltime);
        return this.#rebroadcast("Intent", isNew, message, received, from);
      }
      case "userEvent": {
        const { swim, userEvents } = this.#core;
        const isFresh = userEvents.handleGossip(
          message,
          swim.inputWaitedMs > 0,
        );
        // Nobody gossips the missed events any more, so ask the sender while this one waits.
        if (userEvents.isBehindAfterSleep()) swim.wantPushPull("gap", from);
        return this.#rebroadcast("Event", isFresh, message, received, from);
      }
      case "query":
        if ((message.flags & QueryFlag.retransmissionRequest) !== 0) {
          return this.#onRetransmissionRequest(message, from);
        }
        this.#packetQueries.push({ query: message, received, from });
        return;
      case "queryResponse":
        return this.#queries.handleResponse(message);
      case "relay":
        return this.#onRelay(message);
      default:
        return unreachable(message);
    }
  }

  /**
   * Handles the queries of a packet, by rising Lamport time. A packet lists the newest first,
   * and the order matters: a key must be installed before it is removed.
   *
   * @returns whether the packet contained any queries
   */
  endPacket(): boolean {
    if (this.#packetQueries.length === 0) return false;
    const arrived = this.#packetQueries.splice(0)
      .sort((a, b) => Number(a.query.ltime - b.query.ltime));
    for (const { query, received, from } of arrived) {
      const isNew = this.#queries.handleQuery(query, from);
      this.#rebroadcast("Query", isNew, query, received, from);
    }
    return true;
  }

  /**
   * Refuses a message whose Lamport time is impossibly far ahead (see `lamport.ts`).
   *
   * @returns whether the message was refused
   */
  #isFarAhead(message: SerfMessage): boolean {
    const core = this.#core;
    const { kind } = message;
    if (kind === "queryResponse" || kind === "relay") return false;
    const clock = core[CLOCKS[kind]];
    return core.refusesTime(clock, message.ltime, kind);
  }

  /**
   * If a retransmission request carries a query that we missed, handles that query as if gossip had
   * brought it.
   */
  #onRetransmissionRequest(request: QueryMessage, from: string): void {
    const missed = this.#queries.handleRetransmissionRequest(request);
    if (missed !== undefined) this.handle(encodeSerfMessage(missed), from);
  }

  #onLeave(intent: LeaveIntent, received: Received): void {
    const { memberTable, queues } = this.#core;
    const decision = memberTable.leaveIntent(intent);
    if (decision === "new" && mayRebroadcast(intent)) {
      queues.putLeave("others", rebroadcastBytes(received));
    }
    if (decision === "refute") this.#intents.refuteLeave();
  }

  /**
   * Queues a new message for gossip. For a message that is already queued, notes who else has it,
   * which can end its retransmission early.
   */
  #rebroadcast(
    queue: QueueName,
    isNew: boolean,
    message: Extract<SerfMessage, { kind: "join" | "userEvent" | "query" }>,
    received: Received,
    from: string,
  ): void {
    const { queues, swim } = this.#core;
    if (isNew && !mayRebroadcast(message)) return;
    const bytes = rebroadcastBytes(received);
    const key = received.key ??= keyOfMessage(bytes);
    if (isNew && swim.hasGossipTargets) {
      if (message.kind === "query") {
        queues.putQuery(bytes, "others", message, key);
      } else queues.put(queue, bytes, "others", { ltime: message.ltime, key });
    }
    queues.heard(queue, key, swim.sidesOf(from));
  }

  /** Relays a message to a node that its sender may not reach. */
  #onRelay(relay: Relay): void {
    const core = this.#core;
    const address = datagramAddress(relay.dest);
    if (address === undefined) {
      const { addr, port } = relay.dest;
      const ip = formatIp(addr);
      core.logRejected(
        "ERR",
        `Error forwarding message to ${ip}:${port}: no such address`,
      );
      return;
    }

    // Members relay only query responses. Nested relays could send one packet through many members.
    if (relay.body[0] !== SerfMessageType.queryResponse) {
      core.logRejected(
        "WARN",
        `Not forwarding message to ${address}: not a query response`,
      );
      return;
    }
    const to = { name: relay.destName, address };
    if (!core.swim.mayReply("forwards", to)) {
      core.logRejected(
        "WARN",
        `Not forwarding message to ${address}: rate limit exceeded`,
      );
      return;
    }
    core.log("DEBUG", `Relaying response to addr: ${address}`);
    core.swim.sendUserMessage(address, relay.body);
  }

  /** @returns `undefined` if the message cannot be decoded, which is logged */
  #decode(body: Uint8Array): Received | undefined {
    try {
      return isGossip(body) ? gossip.get(body) : receive(body);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const level = error.code === "badType" ? "WARN" : "ERR";
      this.#core.logRejected(level, error.detail);
      return undefined;
    }
  }
}

/** The log line for a message, in the form of HashiCorp's agents: `messageJoinType: web1`. */
function logLineOf(message: Exclude<SerfMessage, Relay>): string {
  const { kind } = message;
  const subject = "node" in message
    ? message.node
    : "name" in message
    ? message.name
    : message.from;
  return `message${kind[0]?.toUpperCase()}${kind.slice(1)}Type: ${subject}`;
}
