/**
 * The interface that an agent provides to its parts, and the services that parts provide.
 *
 * No part imports this file. Each part declares only the properties that it needs, so that a test
 * can fake them, and `lib/agent/config/parts.ts` has the compiler check these declarations against
 * this file.
 */

import type { AgentAccess } from "../access/access.ts";
import type { KeyringSaver } from "../access/keyring.ts";
import type { AgentHost } from "../agent/host.ts";
import type { AgentSettings } from "../agent/config/agent_settings.ts";
import type { FileLocks } from "../agent/file_locks.ts";
import type { OwnTags } from "../agent/tags/own_tags.ts";
import type { RpcHandlers, RpcTarget } from "../rpc/port/rpc_handlers.ts";
import type { Coordinate } from "../coordinate/coordinate.ts";
import type { LoggedProblem } from "../log/recent_problems.ts";
import type { SnapshotStore } from "../disk/snapshot_store.ts";
import type { QueryEvent } from "../serf/event.ts";
import type { Member } from "../serf/member/member.ts";
import type { AgentViews } from "../views/agent_views.ts";
import type { EventHandlers } from "./handlers/event_handlers.ts";
import type { Journal } from "./journal/journal.ts";
import type { EndpointsModule, PartRpcHandlers, PARTS } from "./list.ts";
import type {
  FilesContext,
  PartAgent,
  ProcessContext,
  ServiceHealth,
} from "./part.ts";
import type { DnsService } from "./dns_service.ts";
import type { AgentPlugins } from "./plugins/agent_plugins.ts";
import type { FileExchange } from "./pushed_files/exchange.ts";
import type { TelemetryService } from "./telemetry/open.ts";

/** The context that `open` gets at each stage. */
export interface StageContexts {
  readonly process: ProcessContext;
  readonly access: ProcessContext;
  readonly files: FilesContext;
  readonly journal: ProcessContext;
  readonly agent: AgentContext;
  readonly events: AgentContext;
  readonly ports: AgentContext;
}

/** The `service` of each part that has one, by the name of the part. */
export interface PartServices {
  readonly telemetry: TelemetryService;
  readonly tokens: AgentAccess;
  readonly pushedFiles: FileExchange;
  readonly snapshot: SnapshotStore;
  readonly journal: Journal;
  readonly plugins: AgentPlugins;
  readonly handlers: EventHandlers;
  readonly checks: ServiceHealth;
  readonly dns: DnsService;
}

/** The services in a running agent. A service is `undefined` while its part is not open. */
export type OpenServices = {
  readonly [Name in keyof PartServices]:
    | PartServices[Name]
    | ((typeof PARTS)[Name]["opens"] extends "always" ? never : undefined);
};

/**
 * The agent, as its parts see it.
 *
 * The node starts after the `events` stage. A part that opens earlier must not use `node`, `tags`,
 * `rpcHandlers` or anything about members within `open`.
 */
export interface AgentContext extends PartAgent, RpcTarget {
  // The agent itself.

  readonly tags: OwnTags;
  readonly views: AgentViews;
  readonly access: AgentAccess;
  /** The locks on the files that the agent writes. */
  readonly locks: FileLocks;
  readonly process: AgentHost;
  /** The settings of its start. */
  readonly started: AgentSettings;
  /** A handler for each client request, whether the agent or a part implements it. */
  readonly rpcHandlers: RpcHandlers & PartRpcHandlers;
  /** Loads the endpoints that parts add to the HTTP port. */
  loadEndpoints(): Promise<readonly EndpointsModule[]>;
  /** The latest lines of the log at this level. */
  recentProblems(level: "ERR" | "WARN"): readonly LoggedProblem[];
  /**
   * Reads the configuration again, without applying it.
   *
   * @throws {Error} with the reason
   */
  readSettings(): Promise<AgentSettings>;

  // The cluster.

  /** The number of members that count as alive, but do not answer this agent at the moment. */
  readonly suspectCount: number;
  /** For how long the node's next timer has been overdue, ms. */
  readonly overdueMs: number;
  /** All members, sorted by name. */
  members(): readonly Member[];
  /** Returns `undefined` if the agent does not know the coordinate of the member. */
  coordinate(node: string): Coordinate | undefined;
  /** Reports an address at which a member may be, so that the node joins it. */
  discovered(address: string): void;
  /** Reports that the node, which was started without encryption keys, has keys now. */
  keyringChanged(saver: KeyringSaver): void;
  /**
   * Answers a query.
   *
   * @throws {Error} if the answer is too late or too long, or the query is already answered
   */
  respond(query: QueryEvent, payload: Uint8Array): void;
  /** Whether a client on one of the agent's ports may answer the query. */
  hasResponder(query: QueryEvent): boolean;

  // The services of other parts.

  readonly services: OpenServices;

  // Shortcuts to the three services that receive every event.

  readonly journal: Journal;
  readonly handlers: EventHandlers;
  /** Transfers payloads that are too large for gossip; `undefined` without `bodies_dir`. */
  readonly exchange: FileExchange | undefined;
}
