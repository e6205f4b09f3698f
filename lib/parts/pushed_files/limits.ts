/** Limits on files: what gossip cannot carry, and members fetch from each other. */

import type { BudgetRate } from "../../kit/budget.ts";

/** Largest file, bytes. */
export const FILE_BYTES_MAX = 16 * 1_048_576;
/** Bytes of all files that a member keeps; the one not used for longest goes first. */
export const KEPT_BYTES_MAX = 64 * 1_048_576;
/**
 * Bytes of all configs, which are never dropped for other files. A file of any size
 * fits beside them. Earlier versions have what the newest ones leave.
 */
export const PUSHED_BYTES_MAX = 48 * 1_048_576;
/** Names of configs. The one pushed longest ago goes first, if a push allows that. */
export const PUSHED_FILES_MAX = 64;
/** Versions of each config that are remembered, the newest one included. */
export const PUSHED_VERSIONS_MAX = 5;
/** Files that a member fetches at the same time; others wait. */
export const FETCHES_MAX = 4;
/** Files that wait to be fetched; further ones are given up immediately. */
export const FETCHES_WAITING_MAX = 64;
/**
 * Of these, files that other members asked us to take. Anybody can ask in a cluster
 * without keys, and must not keep us from fetching those of events.
 */
export const INVITATIONS_MAX = 8;
/** Files that a member sends at the same time. */
export const SENDS_MAX = 8;
/** Connections to the port of files, of all peers and of one. */
export const PEERS_MAX = 256;
export const PEERS_PER_SOURCE_MAX = 64;

/** Requests of one source. A member asks a few times for each new file. */
export const REQUESTS_PER_SOURCE: BudgetRate = { perSecond: 100, burst: 400 };
/**
 * Bytes that one source gets. A new member may fetch all that we keep, twice; in a
 * cluster without encryption, anybody may ask.
 */
export const BYTES_PER_SOURCE: BudgetRate = {
  perSecond: FILE_BYTES_MAX,
  burst: 2 * KEPT_BYTES_MAX,
};
/** Sources that are remembered. */
export const SOURCES_MAX = 1_024;
