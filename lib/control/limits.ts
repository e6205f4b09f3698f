/**
 * Limits on what clients of the control port can cost, above all strangers: those that may
 * not give commands yet. Anyone who reaches the port can be one. Limits on the size of a
 * request are in `protocol.ts`.
 */

export const RPC_LIMITS = {
  clientsMax: 1_024,
  /**
   * Most strangers among them. A client is one for a few milliseconds, so hundreds are an
   * attack, or many programs that start together. Each may take 20 KiB of memory.
   */
  strangersMax: 768,
  /** 500 programs of one machine can connect together, but not fill all places. */
  strangersPerSourceMax: 512,
  /** How long a client may be a stranger, ms: enough for an overloaded machine. */
  introductionMs: 30_000,
  /** Requests of a stranger before its connection is closed. A client needs two. */
  strangerRequestsMax: 32,
  /** Wrong tokens on one connection; the last one closes it. */
  wrongTokensMax: 3,
  /**
   * Wrong tokens from one source; see `port/token_turns.ts`. At 20 a second, finding a token
   * of 31 bits takes a year and a half on average.
   */
  guessesPerSource: { perSecond: 20, burst: 20 },
  /** Wrong tokens from all sources together, against attacks from many addresses. */
  guesses: { perSecond: 100, burst: 100 },
  /** Most tokens of one source that wait: the last one for about three seconds. */
  waitingTokensPerSourceMax: 64,
  /** Log lines about accepted clients: for all places at a time, and for busy scripts. */
  acceptedLines: { perSecond: 10, burst: 1_024 },
  /** Log lines about mistakes of strangers. */
  complaintLines: { perSecond: 10, burst: 100 },
};

export type RpcLimits = Readonly<typeof RPC_LIMITS>;
