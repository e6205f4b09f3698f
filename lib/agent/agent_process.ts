/** What the process of an agent does for it. An agent within another program has none of it. */

import type { Rights } from "../access/rights.ts";
import {
  RpcErrorText,
  type RpcMetricsReport,
  type RpcReloadReport,
  type RpcSeedsReport,
} from "../control/protocol.ts";
import type { AgentSettings } from "./config/agent_settings.ts";
import type { OwnDescriptors } from "./own_descriptors.ts";

export class AgentProcess {
  /** Absent until the agent looks for members. */
  reportSeeds: (() => Promise<RpcSeedsReport>) | undefined;
  /** Reads the settings again, and changes nothing. */
  readSettings: (() => Promise<AgentSettings>) | undefined;
  /** The warnings about the settings in force, as of the last start or reload. */
  doubts: readonly string[] = [];

  /**
   * @param descriptors absent where the system does not tell
   * @param configPaths the files and folders that the settings come from
   */
  constructor(
    readonly descriptors: OwnDescriptors | undefined = undefined,
    readonly configPaths: readonly string[] = [],
  ) {}

  /** The metrics of the last minute, with the names that these rights show. */
  recentMetrics: (rights?: Rights) => RpcMetricsReport = () => (
    { startedMs: 0, intervals: [] }
  );

  /** Reads the settings again, and puts them in force. */
  reload: () => Promise<RpcReloadReport> = () =>
    Promise.reject(new Error(RpcErrorText.stillJoining));

  /** See `GarbageWatch`. */
  freeMemory: () => void = () => {};

  /** The keys of the settings that were read last are in force. */
  onKeys: () => void = () => {};
}
