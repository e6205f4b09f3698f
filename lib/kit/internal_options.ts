/**
 * The query options that only our own commands and parts set.
 *
 * Programs may pass any object as the options of a query, also one with fields of its own. So these
 * options are stored under a symbol, which no such field can have. They survive `{ ...options }`.
 */

export interface InternalOptions {
  /** Lets our agents request retransmission of lost packets, as `queryResults` does. */
  readonly isReliable?: boolean | undefined;
  /** Whether the payload of a query for results is a file. Only an `RpcClient` reads this. */
  readonly isFile?: boolean | undefined;
  /** Whether `nodes` was expanded from a pattern, not listed explicitly. */
  readonly areNodesMatched?: boolean | undefined;
  /**
   * Targets and counts only members with one of these statuses; absent for all, and empty for
   * none. An `RpcClient` needs the `read` scope for this.
   */
  readonly statuses?: readonly string[] | undefined;
}

const INTERNAL = Symbol("internal options");

/** Copies the options of a query, and adds internal ones. */
export function withInternal<Options extends object>(
  options: Options,
  internal: InternalOptions,
): Options {
  return { ...options, [INTERNAL]: { ...internalOf(options), ...internal } };
}

/** Returns what `withInternal` has added to these options. */
export function internalOf(options: object): InternalOptions {
  return Reflect.get(options, INTERNAL) ?? {};
}
