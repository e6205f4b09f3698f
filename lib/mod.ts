/**
 * Serf for programs: embed a member of a cluster, or control a running agent.
 *
 * - `SerfNode` is an embedded node: members, events, queries, keys, coordinates.
 * - `RpcClient` controls a running agent, of this implementation or HashiCorp's. Its methods have
 *   the same names and options. `@serf/serf/rpc` has it without the engine and loads faster.
 * - `HttpClient` reads the HTTP port of our agents: member lists that are protected against mass
 *   removal during a partition or at startup, and streams that resume after a disconnect.
 * - `@serf/serf/engine` is the protocol without sockets, for drivers of your own.
 * - `@serf/serf/sim` is the simulator, for tests.
 *
 * Ciphers are loaded only for nodes with keys.
 *
 * Deno must allow UDP: `"unstable": ["net"]` in deno.json, or `--unstable-net`.
 *
 * ```ts
 * import { SerfNode } from "@serf/serf";
 * import assert from "node:assert/strict";
 *
 * await using node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
 * for (const { name, status } of node.members()) {
 *   assert.equal(`${name} ${status}`, "a alive");
 * }
 * ```
 *
 * @module
 */

// --- An embedded node ---------------------------------------------------------

export { SerfNode } from "./api/serf_node.ts";
export type {
  NodeSettings,
  SerfNodeOptions,
  SnapshotOptions,
} from "./api/serf_node_options.ts";
// `NodeSettings` is made of these.
export type {
  Keyring,
  RestoredSnapshot,
  SerfConfig,
  SerfLimits,
  SnapshotComplaint,
  SnapshotConfig,
  SwimConfig,
  SwimLimits,
} from "./serf/mod.ts";
export type { EncryptKey } from "./api/keyring_loader.ts";
export type { MemberSelection, TextPattern } from "./api/member_selection.ts";
export {
  type NodeEvent,
  type NodeEventOf,
  type NodeEventsOptions,
  ReceivedQuery,
} from "./api/node_event.ts";
export type { Responder } from "./api/responders.ts";
export type { MemberEvent } from "./serf/event.ts";
export type { SerfState } from "./serf/engine.ts";
export { type ProfileName, PROFILES, type SwimProfile } from "./swim/config.ts";
export type {
  Metric,
  MetricKind,
  MetricListener,
  MetricsView,
  Reading,
  SampleSummary,
} from "./kit/metrics.ts";
export type { LogLevel } from "./kit/log.ts";

// --- A client of an agent's HTTP port --------------------------------------------

export * from "./api/http_client.ts";
export type {
  // Why an agent serves an older member list instead of the current one.
  HttpHeld,
  HttpMember,
  HttpMemberList,
  HttpService,
} from "./views/member_json.ts";
export type { MemberResultJson } from "./rpc/member_results.ts";
export type { HttpStreamOptions } from "./api/http_records.ts";

// --- A client of an agent, and what both have in common -------------------------

export * from "./client.ts";

// --- Errors -------------------------------------------------------------------

export { BindError } from "./net/bind.ts";
export { type CloseReason, JoinError } from "./net/driver_options.ts";
export { SnapshotError } from "./disk/snapshot_error.ts";
export { StateError } from "./serf/engine.ts";

export { VERSION } from "./kit/version.ts";
