/**
 * The unfinished streams that others have opened to us: how long each may take, and which one to
 * close if there are too many.
 *
 * Anyone can open a stream, even without a key, and send nothing or send slowly. So a full table
 * must not refuse new streams; it closes an old one instead. Streams that have sent nothing cost
 * only a file descriptor, so they have a separate, larger table:
 *
 *     opened ──▶ silent ──first byte──▶ speaking ──▶ complete
 *
 * Three steps choose the stream to close. A stream belongs to the class "members" if its IP address
 * is in the member table, and to "unknown" otherwise. Each step spares honest peers as far as it
 * can recognize them:
 *
 *     members │ unknown      the larger of the two classes
 *        └─ by source        its source with the most streams
 *             └─ by progress the stream of that source with the least progress
 *
 * - Each class is guaranteed half of a table, and may use all of it if the other does not. So a
 *   flood from unknown peers cannot lock out members, even dead ones, and a flood from the address
 *   of a member cannot lock out new nodes.
 * - A source (an address or an IPv6 network) with few streams keeps them while another has more.
 *   There is no fixed share, so hundreds of nodes behind one address may use the whole table.
 * - Progress is the time when the stream was opened, plus the time that its bytes take at
 *   `SLOWEST_BYTES_PER_SECOND`. Honest peers send their request in the first packet.
 */

import { ipOfEndpoint, sourceOfIp } from "../../kit/source.ts";
import type { SwimConfig } from "../config.ts";
import type { StreamId } from "../output.ts";

/**
 * Maximum number of streams with an incomplete message; memberlist has the same
 * (`maxPushPullRequests`).
 */
export const INBOUND_STREAMS_MAX = 128;
/**
 * Maximum number of streams that have sent nothing yet. If an attacker at the same address opens
 * 4,000 streams a second, about what one process can do, an honest peer still has 0.1 s for its
 * first byte.
 */
export const SILENT_STREAMS_MAX = 512;
/** Maximum number of bytes of all unfinished inbound streams together. */
export const INBOUND_BYTES_MAX = 128 * 1024 * 1024;
/**
 * Longest wait for the first byte, ms. A peer that joins several addresses may wait a second
 * before it sends (`LEAD_MS` in `join.ts`), and TCP repeats a lost packet within another second.
 */
export const FIRST_BYTE_MS = 3_000;
/**
 * A stream that sends more slowly is closed early. This rate is about the state of ten members a
 * second; the slowest link that a cluster could use carries several times as much.
 */
export const SLOWEST_BYTES_PER_SECOND = 512;

/** How long the cached addresses of members are used, ms. */
const MEMBER_IPS_AGE_MS = 1_000;

export interface InboundStream {
  readonly id: StreamId;
  /** `ip:port` of the peer. */
  readonly from: string;
  readonly ip: string;
  /** The IPv4 address or the IPv6 network of the peer; see `sourceOfIp`. */
  readonly source: string;
  readonly openedMs: number;
  receivedBytes: number;
}

/** A stream to close, and the reason for the log. */
export interface Eviction {
  readonly stream: InboundStream;
  readonly why: string;
}

/**
 * How to choose the stream to close: take the class and then the source with the highest total
 * weight, and of that source the stream with the lowest rank. The spared stream is never chosen.
 */
interface Rule {
  weigh(stream: InboundStream): number;
  rank(stream: InboundStream): number;
  readonly spared?: InboundStream;
}

export class InboundStreams {
  readonly #members: { all(): readonly { readonly ip: string }[] };
  readonly #silentMax: number;
  readonly #speakingMax: number;
  readonly #silent = new Map<StreamId, InboundStream>();
  readonly #speaking = new Map<StreamId, InboundStream>();
  /** Bytes received by all streams in `#speaking`. */
  #bytes = 0;
  /** The IP addresses of all members, and when they were collected; see `MEMBER_IPS_AGE_MS`. */
  #memberIps: ReadonlySet<string> = new Set();
  #memberIpsMs = -Infinity;

  constructor(
    members: { all(): readonly { readonly ip: string }[] },
    sizes: Pick<SwimConfig, "silentStreamsMax" | "inboundStreamsMax"> = {},
  ) {
    this.#members = members;
    this.#silentMax = sizes.silentStreamsMax ?? SILENT_STREAMS_MAX;
    this.#speakingMax = sizes.inboundStreamsMax ?? INBOUND_STREAMS_MAX;
  }

  add(id: StreamId, from: string, nowMs: number): InboundStream {
    const ip = ipOfEndpoint(from);
    const stream: InboundStream = {
      id,
      from,
      ip,
      source: sourceOfIp(ip),
      openedMs: nowMs,
      receivedBytes: 0,
    };
    this.#silent.set(id, stream);
    return stream;
  }

  delete(id: StreamId): void {
    this.#silent.delete(id);
    const stream = this.#speaking.get(id);
    if (stream === undefined) return;
    this.#speaking.delete(id);
    this.#bytes -= stream.receivedBytes;
  }

  /** Counts bytes of a message that is still incomplete. */
  received(stream: InboundStream, byteCount: number): void {
    if (this.#silent.delete(stream.id)) this.#speaking.set(stream.id, stream);
    stream.receivedBytes += byteCount;
    this.#bytes += byteCount;
  }

  /**
   * Returns a stream to close if there are too many streams or bytes. Close it, and call this again
   * until it returns `undefined`.
   *
   * @param newcomer the stream that was just opened or has just received bytes; it is only chosen
   * for exceeding the limit on bytes
   */
  nextEviction(newcomer: InboundStream, nowMs: number): Eviction | undefined {
    const oldest = { weigh: () => 1, rank: progressMs, spared: newcomer };
    if (this.#silent.size > this.#silentMax) {
      const stream = this.#choose(this.#silent, oldest, nowMs);
      return { stream, why: "Too many streams at once, closing a silent one" };
    }
    if (this.#speaking.size > this.#speakingMax) {
      const stream = this.#choose(this.#speaking, oldest, nowMs);
      return { stream, why: "Too many streams at once, closing one" };
    }
    if (this.#bytes <= INBOUND_BYTES_MAX) return undefined;
    const largest: Rule = {
      weigh: ({ receivedBytes }) => receivedBytes,
      rank: ({ receivedBytes }) => -receivedBytes,
    };
    return {
      stream: this.#choose(this.#speaking, largest, nowMs),
      why:
        `failed to receive: all streams together hold more than ${INBOUND_BYTES_MAX} bytes`,
    };
  }

  #choose(
    streams: ReadonlyMap<StreamId, InboundStream>,
    { weigh, rank, spared }: Rule,
    nowMs: number,
  ): InboundStream {
    this.#lookUpMembers(nowMs);
    const members: InboundStream[] = [];
    const unknownPeers: InboundStream[] = [];
    for (const stream of streams.values()) {
      (this.#memberIps.has(stream.ip) ? members : unknownPeers).push(stream);
    }
    const sum = (some: readonly InboundStream[]) =>
      some.reduce((total, stream) => total + weigh(stream), 0);
    const losers = sum(members) > sum(unknownPeers) ? members : unknownPeers;
    const bySource = new Map<string, number>();
    for (const stream of losers) {
      const { source } = stream;
      bySource.set(source, (bySource.get(source) ?? 0) + weigh(stream));
    }
    const weightOf = ({ source }: InboundStream) => bySource.get(source) ?? 0;
    return losers.filter((stream) => stream !== spared).reduce((worst, one) => {
      const difference = weightOf(one) - weightOf(worst) ||
        rank(worst) - rank(one);
      return difference > 0 ? one : worst;
    });
  }

  #lookUpMembers(nowMs: number): void {
    if (nowMs - this.#memberIpsMs < MEMBER_IPS_AGE_MS) return;
    this.#memberIpsMs = nowMs;
    this.#memberIps = new Set(this.#members.all().map(({ ip }) => ip));
  }
}

/** When the bytes of a stream would have arrived at the slowest rate, ms. */
function progressMs(stream: InboundStream): number {
  return stream.openedMs +
    stream.receivedBytes * 1_000 / SLOWEST_BYTES_PER_SECOND;
}

/**
 * Returns the instant at which a stream is closed unless it receives more bytes.
 *
 * @param streamTimeoutMs the longest time that any stream may take
 */
export function streamDeadlineMs(
  stream: InboundStream,
  streamTimeoutMs: number,
): number {
  return Math.min(
    stream.openedMs + streamTimeoutMs,
    progressMs(stream) + FIRST_BYTE_MS,
  );
}
