/**
 * The protocol as a state machine without I/O, for custom drivers.
 *
 * `SerfEngine` has no socket, timer or clock. A driver feeds it packets, stream
 * data and the time, and performs its outputs. `docs/internals/architecture.md` describes
 * this contract and `docs/reference/library.md` has an example; `lib/net/driver.ts` and
 * `lib/sim/cluster.ts` are two drivers.
 *
 * @module
 */

export * from "./serf/mod.ts";
export { type EncryptKey, loadKeyring } from "./api/keyring_loader.ts";
