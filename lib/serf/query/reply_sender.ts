/**
 * Sends the acks and responses to queries, directly and through relays.
 *
 * Both go to the originator as one datagram. With a relay factor, that many other members also get
 * a copy and pass it on; the originator counts each sender once. Responses to our own queries are
 * handed over directly, so that a node always receives its own responses. If many members reply,
 * the packets wait in `reply_spreader.ts` first.
 *
 * The number sent per second is limited (`swim/limits.ts`). Beyond the limit, an ack or a copy is
 * dropped, and a response fails with an error. Queries between members cost work that no user has
 * asked for, so they are dropped on arrival if the reply budget is exhausted.
 *
 * A query is answered once. If a response is too long, a shorter one may follow, even if only the
 * relayed copy was too long and the direct one has been sent.
 *
 * Source: serf `event.go` (Respond), `query.go` (relayResponse), `serf.go` (handleQuery).
 */

import { isMemberQuery, MEMBER_QUERIES } from "./member_queries.ts";
import { formatEndpoint, formatIp, isSameIp } from "../../kit/address.ts";
import { EMPTY_BYTES } from "../../kit/bytes.ts";
import {
  encodeSerfMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../wire/serf_messages.ts";
import { refusalOf, type SerfCore, StateError } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import { ReplySpreader } from "./reply_spreader.ts";

/** The prefix of every response error, even if the query has nothing to do with keys. */
const RESPOND_ERROR = "failed to respond to key query: ";

/** A query, and the node that gets our messages about it. */
type Recipient = Pick<
  QueryEvent,
  "ltime" | "id" | "sourceNode" | "sourceAddr" | "sourcePort" | "relayFactor"
>;

export class ReplySender {
  readonly spreader: ReplySpreader;
  readonly #core: SerfCore;
  readonly #handleOwn: (response: QueryResponse) => void;
  readonly #answered = new WeakSet<QueryEvent>();

  /** @param handleOwn takes acks and responses to our own queries */
  constructor(core: SerfCore, handleOwn: (response: QueryResponse) => void) {
    this.#core = core;
    this.#handleOwn = handleOwn;
    this.spreader = new ReplySpreader(core);
  }

  /**
   * Whether to handle a query. A query between members is charged to its budget here, before any
   * work is done for it.
   */
  admits(query: QueryEvent): boolean {
    const { name, sourceNode, sourceAddr: addr, sourcePort: port } = query;
    if (!isMemberQuery(name)) return true;
    const core = this.#core;
    const address = datagramAddress({ addr, port });
    const originator = address && { name: sourceNode, address };
    if (
      originator && core.swim.mayReply(MEMBER_QUERIES[name].budget, originator)
    ) {
      return true;
    }
    const from = address ?? "nowhere";
    core.logRejected("WARN", `too many ${name} queries from ${from}`);
    return false;
  }

  /** Acknowledges a query to its originator. Failures are logged. */
  ack(query: QueryEvent): void {
    const core = this.#core;
    const flags = ResponseFlag.ack |
      (query.wantsResult ? ResponseFlag.report : 0);
    const message = this.#message(query, flags, EMPTY_BYTES);
    const problem = this.#send(query, message, "charged");
    if (problem !== undefined) {
      core.logRejected("ERR", `failed to send ack: ${problem}`);
      return;
    }
    const error = this.#relay(query, message);
    if (error !== undefined) {
      core.logRejected("ERR", `failed to relay ack: ${error}`);
    }
  }

  /** Answers a query; see `SerfEngine.respond`. */
  respond(query: QueryEvent, payload: Uint8Array): void {
    const limit = this.#core.config.queryResponseBytesMax;
    const message = this.#message(query, 0, payload);
    if (!this.fits(query, payload)) {
      throw new RangeError(
        `${RESPOND_ERROR}response exceeds limit of ${limit} bytes`,
      );
    }
    this.checkOpen(query);
    const problem = this.#send(query, message, costOfAnswer(query));
    if (problem !== undefined) {
      throw new StateError(`${RESPOND_ERROR}${problem}`);
    }
    const error = this.#relay(query, message);
    if (error !== undefined) throw new RangeError(`${RESPOND_ERROR}${error}`);
    this.#answered.add(query);
  }

  /**
   * Checks that a query can still be answered.
   *
   * @throws {StateError} if the query was answered already, or its deadline has passed
   */
  checkOpen(query: QueryEvent): void {
    if (this.#answered.has(query)) {
      throw new StateError(`${RESPOND_ERROR}response already sent`);
    }
    if (this.#core.nowMs > query.deadlineMs) {
      throw new StateError(`${RESPOND_ERROR}response is past the deadline`);
    }
  }

  /** Makes further responses to a query fail. */
  markAnswered(query: QueryEvent): void {
    this.#answered.add(query);
  }

  /** Sends the first report of a result. It is also relayed. */
  announce(query: QueryEvent, report: Uint8Array): void {
    // The originator sends a retransmission request if it does not arrive.
    this.exchange(query, ResponseFlag.report, report, costOfAnswer(query));
  }

  /** Resends a report in response to a retransmission request, unless the budget is exhausted. */
  repeat(query: QueryEvent, report: Uint8Array): void {
    const message = this.#message(query, ResponseFlag.report, report);
    this.#send(query, message, "charged");
  }

  /** Sends and relays a message that is requested again if it is lost, so a failure is ignored. */
  exchange(
    to: Recipient,
    flags: number,
    payload: Uint8Array,
    cost: "charged" | "free",
  ): void {
    const message = this.#message(to, flags, payload);
    if (this.#send(to, message, cost) === undefined) this.#relay(to, message);
  }

  /**
   * Answers an internal query, and logs a failure instead of throwing.
   *
   * @param subject names the query in the log line
   */
  respondInternally(
    query: QueryEvent,
    payload: Uint8Array,
    subject: "key" | "conflict" | "why",
  ): void {
    const why = refusalOf(() => this.respond(query, payload));
    if (why === undefined) return;
    this.#core.logRejected(
      "ERR",
      `Failed to respond to ${subject} query: ${why}`,
    );
  }

  /** Whether a response is short enough; its relayed copies may still be too long. */
  fits(query: QueryEvent, payload: Uint8Array): boolean {
    const message = this.#message(query, 0, payload);
    const limit = this.#core.config.queryResponseBytesMax;
    return encodeSerfMessage(message).length <= limit;
  }

  #message(
    query: Recipient,
    flags: number,
    payload: Uint8Array,
  ): QueryResponse {
    const { ltime, id } = query;
    const from = this.#core.name;
    return { kind: "queryResponse", ltime, id, from, flags, payload };
  }

  /**
   * Sends an ack or response directly to the originator.
   *
   * @returns why it was not sent; `undefined` if it was
   */
  #send(
    query: Recipient,
    message: QueryResponse,
    cost: "charged" | "free",
  ): string | undefined {
    const core = this.#core;
    const { sourceAddr: addr, sourcePort: port, sourceNode: name } = query;
    const { advertiseAddr, advertisePort } = core.config.swim;
    if (port === advertisePort && isSameIp(addr, advertiseAddr)) {
      this.#handleOwn(message);
      return undefined;
    }
    const address = datagramAddress({ addr, port });
    if (address === undefined) return "no such address";
    const mayReply = cost === "free" ||
      core.swim.mayReply("queryReplies", { name, address });
    if (!mayReply) return `too many go to ${address}`;
    this.#transmit(query, address, encodeSerfMessage(message));
    return undefined;
  }

  /**
   * Sends copies of an ack or response through as many members as the relay factor asks for.
   *
   * @returns the error; `undefined` if there was none
   */
  #relay(query: Recipient, message: QueryResponse): string | undefined {
    const core = this.#core;
    const { relayFactor, sourceAddr, sourcePort, sourceNode } = query;
    if (relayFactor === 0 || core.memberTable.size < relayFactor + 1) {
      return undefined;
    }
    const frame = encodeSerfMessage({
      kind: "relay",
      dest: { addr: sourceAddr, port: sourcePort, zone: "" },
      destName: sourceNode,
      body: encodeSerfMessage(message),
    });
    const limit = core.config.queryResponseBytesMax;
    if (frame.length > limit) {
      return `relayed response exceeds limit of ${limit} bytes`;
    }
    const address = datagramAddress({ addr: sourceAddr, port: sourcePort });
    if (address === undefined) return "no such address";
    const originator = { name: sourceNode, address };
    // The direct response has been sent, so a copy dropped here is seldom missed.
    let copies = 0;
    while (
      copies < relayFactor && core.swim.mayReply("queryCopies", originator)
    ) copies++;
    if (copies === 0) return undefined;
    for (const relay of core.memberTable.pickRelays(copies)) {
      this.#transmit(query, relay, frame);
    }
    return undefined;
  }

  #transmit(query: Recipient, address: string, body: Uint8Array): void {
    const send = () => this.#core.swim.sendUserMessage(address, body);
    this.spreader.schedule(query, body.length, send);
  }
}

/** The response to a query between members was charged when the query was admitted. */
function costOfAnswer({ name }: QueryEvent): "charged" | "free" {
  return isMemberQuery(name) ? "free" : "charged";
}

/** Names of network interfaces. */
const ZONE = /^[\w.:-]{1,64}$/;

interface Destination {
  /** Address bytes; only 4 or 16 are usable. */
  readonly addr: Uint8Array;
  readonly port: number;
  /** Zone of a link-local IPv6 address; absent or empty if it has none. */
  readonly zone?: string;
}

/**
 * Formats a destination supplied by a peer as `ip:port`; `undefined` if it is not a usable address.
 */
export function datagramAddress(to: Destination): string | undefined {
  const { addr, port, zone = "" } = to;
  if (port < 1 || port > 65_535) return undefined;
  const ip = formatIp(addr);
  if (addr.length === 4) return formatEndpoint(ip, port);
  if (addr.length !== 16) return undefined;
  if (zone === "") return formatEndpoint(ip, port);
  if (!ZONE.test(zone)) return undefined;
  return formatEndpoint(`${ip}%${zone}`, port);
}
