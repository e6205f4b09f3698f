/**
 * An RPC client for running agents, of this implementation or HashiCorp's. It does not load the
 * engine, so programs that need nothing else start faster with it.
 *
 * @module
 */

export { RpcClient } from "./api/checked_client.ts";
export {
  KeyError,
  // The base class of `RpcClient`, which documents its methods.
  type RpcClient as RpcRequests,
  type RpcClientOptions,
  type RpcMemberSelection,
  UnsupportedCommandError,
} from "./api/rpc_client.ts";
export {
  type RpcEvent,
  type RpcEventsOptions,
  type RpcMemberEvent,
  RpcReceivedQuery,
} from "./api/rpc_event.ts";
export {
  RPC_ADDRESS_DEFAULT,
  type RpcEventPage,
  type RpcEventQuery,
  type RpcForcedLeaves,
  type RpcKeyDetails,
  type RpcKeyReport,
  type RpcMember,
  type RpcMetricsInterval,
  type RpcMetricsReport,
  type RpcMetricTally,
  type RpcPlugin,
  type RpcPluginsReport,
  type RpcReloadReport,
  type RpcSeed,
  type RpcSeedPlace,
  type RpcSeedsReport,
  type RpcStats,
} from "./rpc/protocol.ts";
export type { WorkCause, WorkReport } from "./views/traffic_text.ts";
export type { WhyBalancer, WhyLine, WhyReport } from "./parts/why/report.ts";
export type { Cause } from "./parts/why/words.ts";
export type { Check, DoctorReport, Level } from "./parts/why/check.ts";
export { RecordText, type RecordValue } from "./rpc/records.ts";

// --- What it has in common with an embedded node --------------------------------

export type {
  EventStreamOptions,
  Payload,
  QueryOptions,
  QueryResultsOptions,
  TagChanges,
  TextMap,
} from "./api/requests.ts";
export * from "./api/received.ts";
export type { MemberResult, ResultState } from "./rpc/member_results.ts";
export type { NodeEventType } from "./api/node_event.ts";
export { QueryReplies, type QueryResult } from "./api/query_replies.ts";
export { Subscription, type SubscriptionOptions } from "./api/subscription.ts";
export type { MemberEventType, UserEvent } from "./serf/event.ts";
export type { KeyReport, QueryReply } from "./serf/output.ts";
export type { Member, MemberStatus } from "./serf/member/member.ts";
export type { Coordinate } from "./coordinate/coordinate.ts";
export { formatEndpoint, formatIp } from "./kit/address.ts";
export type { JsonValue } from "./kit/json_writer.ts";
