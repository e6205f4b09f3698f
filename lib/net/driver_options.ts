/** The options of a driver, its listeners and its errors. */

import type { RotationRecord } from "../serf/query/key_record.ts";
import { type HostPort, parseIp } from "../kit/address.ts";
import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import { type SerfConfig, serfConfig } from "../serf/config.ts";
import type { SerfEvent } from "../serf/event.ts";
import type { QueryReply } from "../serf/output.ts";
import type { AddressChoice } from "../serf/member/address_watch.ts";
import { joinErrorText } from "../serf/member/join.ts";
import {
  INBOUND_STREAMS_MAX,
  SILENT_STREAMS_MAX,
} from "../swim/inbound_streams.ts";
import type { SocketPair } from "./bind.ts";
import { CONNECTIONS } from "./connection_budget.ts";
import type { SnapshotStore } from "./disk/snapshot_store.ts";

type GivenSerf = Parameters<typeof serfConfig>[0];

/** Settings of the engine. The driver adds its addresses and the snapshot. */
export type DriverConfig = Omit<GivenSerf, "swim" | "snapshot"> & {
  readonly swim: Omit<
    GivenSerf["swim"],
    "advertiseAddr" | "advertisePort" | "bindPort"
  >;
};

export interface DriverOptions {
  /** From `bindSockets`. The driver closes them, also when it cannot start. */
  readonly sockets: SocketPair;
  /** For a node of a network interface: the addresses that it may bind to, the best one first. */
  interfaceChoices?(): readonly AddressChoice[];
  /** The node is bound to another one of `interfaceChoices` now. */
  onRebound?(host: string): void;
  /** IP address and port to announce, if they differ; port 0 means the bound one. */
  readonly advertise?: HostPort;
  readonly config: DriverConfig;
  /** To restore and to continue. Once the driver has started, its `shutdown` closes it. */
  readonly snapshot?: SnapshotStore;
  readonly metrics?: Metrics;
  /** Receives the engine's events in order. */
  onEvent(event: SerfEvent): void;
  /** `text` begins with the component: `memberlist: ...`, `serf: ...`. */
  onLog(level: LogLevel, text: string): void;
  /**
   * Called about once a second, for work that needs no timer of its own.
   *
   * @param lateMs how late the timer of the node was
   */
  onTimer?(lateMs: number, nowMs: number): void;
  /** The members gave our name to another node, and we have shut down. */
  onNameLost?(): void;
  /**
   * Saves the keys after each change, the primary key first. Called once at a time. Without
   * it, changes last until the shutdown.
   *
   * @param record what we know about a change of the cluster's key, if anything; the
   * next run needs it as `config.keyRecord`
   * @param isRepeated whether the keys are those of the last call: they are given again when
   * that has failed, and when a member asks whether they are saved. What somebody else has
   * changed since may then stay, with an error that says so
   * @throws {Error} with a message for the member that requested the change
   */
  saveKeyring?(
    keys: readonly Uint8Array[],
    record?: RotationRecord,
    isRepeated?: boolean,
  ): Promise<void>;
}

/** Why a node has shut down: its program wanted it, or another node has its name. */
export type CloseReason = "shutdown" | "nameLost";

export interface QueryListener {
  onReply(reply: QueryReply): void;
  onDone(): void;
}

/** No address could be contacted. The message is a list in Go's format. */
export class JoinError extends Error {
  override name = "JoinError";
  /** `ECONNREFUSED` if no program listens at any of the addresses. */
  declare readonly code?: string;

  /** @param errors one text for each address */
  constructor(readonly errors: readonly string[]) {
    super(joinErrorText(errors));
    const isRefused = (text: string) => text.endsWith(": connection refused");
    if (errors.every(isRefused)) this.code = "ECONNREFUSED";
  }
}

/** @throws {RangeError} when a setting is out of range */
export function engineConfig(
  { config, snapshot, saveKeyring }: DriverOptions,
  bound: HostPort,
  advertised: HostPort,
): SerfConfig {
  return serfConfig({
    ...config,
    ...(snapshot && { snapshot: { restored: snapshot.restored } }),
    savesKeyring: saveKeyring !== undefined,
    swim: {
      silentStreamsMax: CONNECTIONS.fitGossip(SILENT_STREAMS_MAX),
      inboundStreamsMax: CONNECTIONS.fitGossip(INBOUND_STREAMS_MAX),
      ...config.swim,
      advertiseAddr: parseIp(advertised.host) as Uint8Array,
      advertisePort: advertised.port,
      bindPort: bound.port,
    },
  });
}
