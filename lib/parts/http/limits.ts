/** Limits on the resources that clients of the HTTP port can use. Any host may be a client. */

export const HTTP_LIMITS = {
  /** The longest request line with all headers, bytes. Browsers send 1 to 4 KiB. */
  headBytesMax: 16_384,
  /** The longest body, bytes. The largest useful body is a join with many addresses. */
  bodyBytesMax: 65_536,
  /** The maximum number of streams and long polls at a time. */
  streamsMax: 256,
  /** The maximum number of connections at a time. */
  connectionsMax: 1_024,
  /** The maximum number of connections from one source address; see `kit/source.ts`. */
  connectionsPerSourceMax: 768,
  /** How long a request may take to arrive, from the connect or from its first byte, ms. */
  requestMs: 10_000,
  /** How long a connection may be idle between two requests, ms. */
  idleMs: 60_000,
  /** How long a client may read nothing of its response, ms. A slow reader stays connected. */
  stalledMs: 30_000,
  /**
   * The maximum number of bytes in all responses that are being sent, not counting streams. Without
   * it, a few hundred clients that read one byte at a time would fill the memory.
   */
  sendingBytesMax: 67_108_864,
  /** How long an `Idempotency-Key` is remembered after its response has ended, ms. */
  keyMs: 300_000,
  /** The maximum number of those keys. Beyond it, the oldest are forgotten. */
  keysMax: 4_096,
  /** The maximum number of bytes in the responses that are kept for those keys. */
  keptBytesMax: 16_777_216,
};

export type HttpLimits = Readonly<typeof HTTP_LIMITS>;

/** The connections that remain for other requests while all streams are open. */
const SPARE_CONNECTIONS = 256;
const SPARE_PER_SOURCE = 128;

/** Returns the limits for the `http.max_streams` setting. Those on connections grow with it. */
export function limitsFor(streamsMax: number): HttpLimits {
  const { connectionsMax, connectionsPerSourceMax } = HTTP_LIMITS;
  return {
    ...HTTP_LIMITS,
    streamsMax,
    connectionsMax: Math.max(connectionsMax, streamsMax + SPARE_CONNECTIONS),
    connectionsPerSourceMax: Math.max(
      connectionsPerSourceMax,
      streamsMax + SPARE_PER_SOURCE,
    ),
  };
}
