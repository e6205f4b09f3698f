/** The settings that an agent is started with. */

import type { HostPort } from "../../kit/address.ts";
import type { LogLevel } from "../../kit/log.ts";
import type { ParsedSettings } from "../../parts/list.ts";
import type { ProfileName } from "../../swim/config.ts";
import type { MergedSettings } from "./table.ts";

/** The settings that are parsed or resolved from text into other types. */
interface ResolvedSettings extends ParsedSettings {
  /** The address for gossip. Port 0 lets the system choose. */
  readonly bind: HostPort;
  /** The wildcard that was given, if `bind` is an address that we chose from `interfaceName`. */
  readonly interfaceWildcard: string | undefined;
  readonly advertise: HostPort | undefined;
  /** The decoded key. Its length is checked later, by the keyring. */
  readonly encryptKey: Uint8Array | undefined;
  readonly logLevel: LogLevel;
  readonly profile: ProfileName;
}

/** The settings that are used as they are given. */
export type PlainSettings = Omit<MergedSettings, keyof ResolvedSettings>;

/** Settings to start an agent with. The engine checks its own limits. */
export interface AgentSettings extends PlainSettings, ResolvedSettings {}
