/**
 * Sends a query whose payload is a file, for `serf query -results -file`.
 *
 * If the query does not fit into a packet, each target member gets a copy (`direct_query.ts`) over a
 * TCP stream of its own, as a user message of memberlist. HashiCorp's agents read those too. A copy
 * arrives whole or not at all, and is then handled like any query: it needs a lease, and runs at
 * most once. Large datagrams would be simpler, but many networks drop IP fragments, and they would
 * delay the pings in the same socket.
 *
 *     knock ──answered──▶ copy ──the member stays silent──▶ knock again, a few times
 *
 * - Every agent ends a stream after the stream timeout, so the copies must not share a slow link
 *   with many others. They would also delay the pings. A *window* limits them: it grows by one with
 *   each quick copy, and shrinks by one with each slow copy.
 * - A *knock* is an empty user message, which agents read and ignore. It keeps dead and frozen
 *   members out of the window. Its duration also tells a distant or lossy path from a full link.
 * - A copy that is sent again has the same Lamport time and id, so all agents drop a duplicate.
 *
 * Agents add a newline to a payload that lacks one, which would damage a file. So such a query has
 * `VERBATIM_FILTER`. We take it as the request to add nothing. HashiCorp's agents take it as a
 * filter for a tag that they lack, and do not run the query.
 */

import { formatEndpoint } from "../../kit/address.ts";
import { EMPTY_BYTES, equalBytes } from "../../kit/bytes.ts";
import { FIRST_BYTE_MS } from "../../swim/transport/inbound_streams.ts";
import {
  encodeFilter,
  encodeSerfMessage,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { copyFor } from "./direct_query.ts";

/** The limit on open knocks, and on open copies. A stream to a silent member lasts until its timeout. */
const STREAMS_MAX = 32;
/** The bytes of the copies that start before anything is known about the link. */
const FIRST_WINDOW_BYTES = 131_072;
/** A member is unreachable after this many failed knocks. */
const KNOCKS_MAX = 2;
/** How often a copy is sent, by how its last stream has ended. HashiCorp's agents ignore some files. */
const SENDS_MAX = { sent: 2, broken: 4 } as const;
const TOO_SLOW = "the connection is slow, or loses packets";
const NEWLINE = 0x0a;

const VERBATIM_FILTER = encodeFilter({
  kind: "tag",
  tag: "_serf_verbatim",
  expr: "yes",
});

/** The filters that a query needs so that no handler gets other bytes than those of the file. */
export function filtersForFile(file: Uint8Array): Uint8Array[] {
  return file.length === 0 || file.at(-1) === NEWLINE ? [] : [VERBATIM_FILTER];
}

export function isVerbatimFilter(filter: Uint8Array): boolean {
  return equalBytes(filter, VERBATIM_FILTER);
}

/** What is known about one member's copy. */
export interface Copy {
  /**
   * - `pending`: it waits for its turn, or is on its way
   * - `sent`: the stream has ended normally. A reset looks the same
   * - `broken`: the stream has failed, or may have been cut off
   * - `unreachable`: the member has not answered the knocks
   */
  readonly state: "pending" | "sent" | "broken" | "unreachable";
  /** How often the file was sent. Before the first time, the member cannot have the query. */
  readonly sends: number;
  /** Why the last attempt has failed. */
  readonly why?: string | undefined;
}

type Transfer = { -readonly [Key in keyof Copy]: Copy[Key] } & {
  readonly name: string;
  failedKnocks: number;
};

export class StreamedCopies {
  readonly #core: SerfCore;
  readonly #query: QueryMessage;
  readonly #transfers = new Map<string, Transfer>();
  readonly #toKnock = new Set<Transfer>();
  readonly #toSend = new Set<Transfer>();
  #knocking = 0;
  #sending = 0;
  /** How many copies may be on their way, 1 to `STREAMS_MAX`. */
  #window = 1;
  #slowestKnockMs = 0;

  constructor(core: SerfCore, query: QueryMessage) {
    this.#core = core;
    this.#query = query;
    this.#setWindow(Math.floor(FIRST_WINDOW_BYTES / query.payload.length));
  }

  /** @param names of other members */
  start(names: readonly string[]): void {
    for (const name of names) {
      const transfer: Transfer = {
        name,
        state: "pending",
        sends: 0,
        failedKnocks: 0,
      };
      this.#transfers.set(name, transfer);
      this.#toKnock.add(transfer);
    }
    this.#proceed();
  }

  copyOf(name: string): Copy | undefined {
    return this.#transfers.get(name);
  }

  /**
   * Sends the file again to a member that has stayed silent after its stream had ended.
   *
   * @returns false if it has been sent often enough
   */
  resend(name: string): boolean {
    const transfer = this.#transfers.get(name);
    if (transfer?.state !== "sent" && transfer?.state !== "broken") {
      return false;
    }
    if (transfer.sends >= SENDS_MAX[transfer.state]) return false;
    transfer.state = "pending";
    this.#toKnock.add(transfer);
    this.#proceed();
    return true;
  }

  /** Opens no further stream to a member that has the query, or its result. */
  cancel(name: string): void {
    const transfer = this.#transfers.get(name);
    if (transfer === undefined) return;
    this.#transfers.delete(name);
    this.#toKnock.delete(transfer);
    this.#toSend.delete(transfer);
  }

  #proceed(): void {
    for (const transfer of this.#toSend) {
      if (this.#sending >= this.#window) break;
      this.#toSend.delete(transfer);
      this.#send(transfer);
    }
    for (const transfer of this.#toKnock) {
      if (this.#knocking >= STREAMS_MAX) break;
      this.#toKnock.delete(transfer);
      this.#knock(transfer);
    }
  }

  #knock(transfer: Transfer): void {
    this.#knocking++;
    this.#stream(transfer, EMPTY_BYTES, (ms, why) => {
      this.#knocking--;
      if (!this.#transfers.has(transfer.name)) return;
      if (why === undefined) {
        this.#slowestKnockMs = Math.max(this.#slowestKnockMs, ms);
        this.#toSend.add(transfer);
        return;
      }
      transfer.why = why;
      if (++transfer.failedKnocks < KNOCKS_MAX) this.#toKnock.add(transfer);
      else transfer.state = "unreachable";
    });
  }

  #send(transfer: Transfer): void {
    const body = encodeSerfMessage(copyFor(this.#query, transfer.name));
    this.#sending++;
    transfer.sends++;
    this.#stream(transfer, body, (ms, why) => {
      this.#sending--;
      this.#setWindow(this.#window + (ms <= this.#quickMs ? 1 : -1));
      // From this age on, our agents close a stream that stalls.
      transfer.why = why ?? (ms >= FIRST_BYTE_MS ? TOO_SLOW : undefined);
      transfer.state = transfer.why === undefined ? "sent" : "broken";
    });
  }

  /**
   * The longest time of a copy that does not point to a full link. A knock takes two round trips,
   * and a copy up to six. The upper limit leaves room for a window that has just doubled.
   */
  get #quickMs(): number {
    const { probeTimeoutMs, streamTimeoutMs } = this.#core.config.swim.profile;
    return Math.min(
      probeTimeoutMs + 3 * this.#slowestKnockMs,
      0.4 * streamTimeoutMs,
    );
  }

  #setWindow(copies: number): void {
    this.#window = Math.max(1, Math.min(copies, STREAMS_MAX));
  }

  /** @param onEnd gets the duration of the stream, and the reason if it has failed */
  #stream(
    { name }: Transfer,
    body: Uint8Array,
    onEnd: (ms: number, why: string | undefined) => void,
  ): void {
    const core = this.#core;
    const { nowMs: beganMs, memberTable, swim } = core;
    const member = memberTable.member(name);
    if (member === undefined) return onEnd(0, "there is no such member");
    const address = formatEndpoint(member.ip, member.port);
    swim.streamUserMessage({ name, address }, body, (why) => {
      onEnd(core.nowMs - beganMs, why);
      this.#proceed();
    });
  }
}
