/** Limits on the files that members fetch from each other, and on the port that serves them. */

import type { BudgetRate } from "../../kit/budget.ts";

/** The largest file, bytes. */
export const FILE_BYTES_MAX = 16 * 1_048_576;
/**
 * The total size of the stored files, bytes. Beyond it, the least recently used file is evicted.
 */
export const STORED_BYTES_MAX = 64 * 1_048_576;
/**
 * The number of stored files. Beyond it, the least recently used file is evicted. It leaves room
 * for all remembered versions of all configs, and for the files of several full queues of handlers.
 */
export const STORED_FILES_MAX = 4_096;
/**
 * The total size of all configs, bytes. Other files never evict a config, and the largest file
 * still fits alongside them. Earlier versions get the space that the newest versions leave.
 */
export const PUSHED_BYTES_MAX = 48 * 1_048_576;
/**
 * The maximum number of configs. A push beyond this needs `-displace`, and evicts the oldest
 * config.
 */
export const PUSHED_FILES_MAX = 64;
/** Versions of each config that are remembered, the newest one included. */
export const PUSHED_VERSIONS_MAX = 5;
/** The maximum number of downloads at a time. Further searches wait. */
export const FETCHES_MAX = 4;
/**
 * The maximum number of searches at a time, including those that wait. Further searches fail at
 * once.
 */
export const FETCHES_WAITING_MAX = 64;
/**
 * The maximum number of searches started by invitations from other members. Without encryption
 * anybody can invite us, and that must not keep us from fetching the files of events.
 */
export const INVITATIONS_MAX = 8;
/** The maximum number of files that a member sends at a time. */
export const SENDS_MAX = 8;
/** The maximum number of connections to the file port, in total and from one source address. */
export const PEERS_MAX = 256;
export const PEERS_PER_SOURCE_MAX = 64;

/** The rate of requests from one source. A member sends a few for each new file. */
export const REQUESTS_PER_SOURCE: BudgetRate = { perSecond: 100, burst: 400 };
/**
 * The rate of bytes sent to one source, because without encryption anybody may ask. The burst lets
 * a new member fetch all our files twice.
 */
export const BYTES_PER_SOURCE: BudgetRate = {
  perSecond: FILE_BYTES_MAX,
  burst: 2 * STORED_BYTES_MAX,
};
/** The maximum number of sources whose budgets are tracked. */
export const SOURCES_MAX = 1_024;
