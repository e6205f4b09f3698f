/**
 * Sends a query whose node filter does not fit into one message: each member gets a copy that names
 * only this member.
 *
 * All copies have the same Lamport time and `id`. So a member runs the query once however many
 * copies arrive, the replies belong to one query, and it takes one slot in the members' buffers.
 * HashiCorp's agents and all our releases understand the copies.
 *
 * The copies are not gossiped. Gossip would bring every name to every member many times: 1,000
 * names of 45 characters fill over 50 packets, and each member sends each of them up to 16 times.
 * Instead, a copy asks for an ack, and is repeated until the member replies. We gossip only an
 * empty query with the same Lamport time, so that the clocks of all members advance.
 */

import { formatEndpoint } from "../../kit/address.ts";
import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { millisecondsOf } from "../../kit/duration.ts";
import {
  encodeFilter,
  encodeSerfMessage,
  QueryFlag,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { QUERY_LIFETIME_MS_MIN } from "../queues.ts";
import { PING_QUERY } from "./member_queries.ts";

/** Copies leave in batches, so that the replies do not overflow our socket. */
const BATCH_MIN = 32;
const BATCH_PAUSE_MS = 20;
/**
 * In the first round, larger clusters get larger batches, so that it ends within
 * `QUERY_LIFETIME_MS_MIN`. Later rounds must leave us time to read: most of the silent members have
 * the query, and are spreading their replies (`reply_spreader.ts`).
 */
const BATCHES_MAX = 32;
/** If a fifth of all packets is lost, all rounds miss a member once in 400,000 times. */
const ROUNDS = 8;

/** The copy for one member, of a query whose first filter lists names. */
export function copyFor(query: QueryMessage, name: string): QueryMessage {
  const filter = encodeFilter({ kind: "node", nodes: [name] });
  return {
    ...query,
    filters: query.filters.with(0, filter),
    flags: query.flags | QueryFlag.ack | QueryFlag.noBroadcast,
  };
}

/** A query that matches no member, and only spreads the Lamport time of the given query. */
export function clockQueryOf(query: QueryMessage): QueryMessage {
  return {
    ...query,
    id: query.id ^ 1,
    filters: [encodeFilter({ kind: "node", nodes: [] })],
    flags: 0,
    name: PING_QUERY,
    payload: EMPTY_BYTES,
  };
}

export class DirectQuery {
  readonly #core: SerfCore;
  readonly #query: QueryMessage;
  readonly #beganMs: number;
  #batchSize: number;
  /** The members that have not replied. */
  readonly #silent: Set<string>;
  /** The members that still get a copy in this round. */
  #due: string[];
  #round = 1;
  #timer: Timer | undefined;

  constructor(core: SerfCore, query: QueryMessage, names: readonly string[]) {
    this.#core = core;
    this.#query = query;
    this.#beganMs = core.nowMs;
    this.#silent = new Set(names);
    // Our own queries do not go over the network.
    this.#silent.delete(core.name);
    this.#due = [...this.#silent];
    this.#batchSize = Math.max(
      BATCH_MIN,
      Math.ceil(this.#due.length / BATCHES_MAX),
    );
  }

  start(): void {
    this.#timer = this.#core.deadlines.add(Infinity, () => this.#sendBatch());
    this.#sendBatch();
  }

  /** Notes that a member has the query. */
  heard(name: string): void {
    this.#silent.delete(name);
  }

  stop(): void {
    this.#timer?.close();
    this.#timer = undefined;
  }

  #sendBatch(): void {
    const { config, nowMs } = this.#core;
    const timeoutMs = millisecondsOf(this.#query.timeoutNs);
    // As with gossip, a very short timeout does not keep the query from its members.
    const lifetimeMs = this.#round === 1
      ? Math.max(timeoutMs, QUERY_LIFETIME_MS_MIN)
      : timeoutMs;
    if (nowMs - this.#beganMs >= lifetimeMs) return this.stop();
    const silent = this.#due.filter((name) => this.#silent.has(name));
    this.#due = silent.splice(this.#batchSize);
    for (const name of silent) this.#sendCopy(name);
    if (this.#due.length > 0) return this.#timer?.set(nowMs + BATCH_PAUSE_MS);
    if (this.#round === ROUNDS || this.#silent.size === 0) return this.stop();
    this.#round++;
    this.#batchSize = BATCH_MIN;
    this.#due = [...this.#silent];
    this.#timer?.set(nowMs + config.swim.profile.probeTimeoutMs / 2);
  }

  #sendCopy(name: string): void {
    const { memberTable, swim } = this.#core;
    const member = memberTable.member(name);
    if (member?.status !== "alive" && member?.status !== "leaving") return;
    swim.sendUserMessage(
      formatEndpoint(member.ip, member.port),
      encodeSerfMessage(copyFor(this.#query, name)),
    );
  }
}
