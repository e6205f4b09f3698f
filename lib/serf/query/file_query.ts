/**
 * Sends a query whose payload is a file, for `serf query -results -file`.
 *
 * If the query does not fit into a packet, each target member gets a copy (`direct_query.ts`) over a
 * TCP stream of its own, as a user message of memberlist. HashiCorp's agents read those too. A copy
 * arrives whole or not at all, and is then handled like any query: it needs a lease, and runs at
 * most once. Large datagrams would be simpler, but many networks drop IP fragments, and they would
 * delay the pings in the same socket.
 *
 * Agents add a newline to a payload that lacks one, which would damage a file. So such a query has
 * `VERBATIM_FILTER`. We take it as the request to add nothing. HashiCorp's agents and our earlier
 * releases take it as a filter for a tag that they lack, and do not run the query.
 */

import { formatEndpoint } from "../../kit/address.ts";
import { equalBytes } from "../../kit/bytes.ts";
import {
  encodeFilter,
  encodeSerfMessage,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { copyFor } from "./direct_query.ts";

/** Limits the sockets and buffers of a query. A stream to a silent member lasts until its timeout. */
const STREAMS_MAX = 32;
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

/** The state of one member's copy. After `unreachable`, the member cannot have the query. */
export type Copy =
  | { readonly kind: "queued" | "sending" | "sent" }
  | { readonly kind: "unreachable" | "broken"; readonly why: string };

export class StreamedCopies {
  readonly #core: SerfCore;
  readonly #query: QueryMessage;
  readonly #copies = new Map<string, Copy>();
  #queue: string[] = [];

  constructor(core: SerfCore, query: QueryMessage) {
    this.#core = core;
    this.#query = query;
  }

  /** @param names of other members */
  start(names: readonly string[]): void {
    this.#queue = names.toReversed();
    for (const name of names) this.#copies.set(name, { kind: "queued" });
    for (let i = 0; i < STREAMS_MAX; i++) this.#sendNext();
  }

  copyOf(name: string): Copy | undefined {
    return this.#copies.get(name);
  }

  /** Drops the copy of a member that has its result, unless its stream is open. */
  cancel(name: string): void {
    if (this.#copies.get(name)?.kind === "queued") this.#copies.delete(name);
  }

  #sendNext(): void {
    const { memberTable, swim } = this.#core;
    for (let name; (name = this.#queue.pop()) !== undefined;) {
      const member = memberTable.member(name);
      if (member === undefined) this.cancel(name);
      if (member === undefined || !this.#copies.has(name)) continue;
      this.#copies.set(name, { kind: "sending" });
      return swim.streamUserMessage(
        { name, address: formatEndpoint(member.ip, member.port) },
        encodeSerfMessage(copyFor(this.#query, name)),
        (failure) => {
          this.#copies.set(
            member.name,
            failure === undefined ? { kind: "sent" } : {
              kind: failure.isDialed ? "broken" : "unreachable",
              why: failure.why,
            },
          );
          this.#sendNext();
        },
      );
    }
  }
}
