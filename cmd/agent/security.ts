/**
 * The section "Security" of `serf agent -check`, which summarizes who can do what to an agent.
 * Scripts read its fields. The ports of parts appear in it automatically.
 */

import { readKeyringFile } from "../../lib/access/keyring_file.ts";
import { portRows } from "../../lib/access/open_ports.ts";
import { recognizeUsers } from "../../lib/access/other_users.ts";
import { LOCAL_CONFIG } from "../../lib/agent/config/local_config.ts";
import type {
  MergedSettings,
  SettingsLayer,
} from "../../lib/agent/config/table.ts";
import {
  COMMAND_LINE,
  openPortsOf,
  originOf,
  type SettingsWithSources,
} from "../../lib/agent/security.ts";
import type { JsonValue } from "../../lib/kit/json_writer.ts";
import { modeOf } from "../../lib/disk/path_info.ts";

export interface SecuritySummary {
  /** The summary for people, as lines with two columns. */
  readonly text: readonly string[];
  /** The same summary as JSON. */
  readonly document: JsonValue;
}

export async function summarizeSecurity(
  { merged, layers }: SettingsWithSources,
): Promise<SecuritySummary> {
  const { advertise, discover, statsdAddr, statsiteAddr, tokensFile } = merged;
  const encryption = await encryptionOf(merged, layers);
  using _users = recognizeUsers();
  const ports = await openPortsOf({ merged, layers });
  const reachOf = (name: string) =>
    ports.find((port) => port.name === name)?.reach ?? "unknown";
  const handlers = merged.eventHandlers.length;
  const metricsTo = [statsdAddr, statsiteAddr].filter((at) => at !== "");
  const logLevel = merged.logLevel.toUpperCase();
  const syslog = merged.enableSyslog ? merged.syslogFacility : "";
  const validatesNames = merged.validateNodeNames;
  const rows = [
    ["encryption", encryptionText(encryption)],
    ...portRows(ports, advertise),
    [
      "handlers",
      handlers === 0 ? "none" : `${handlers}, with the agent's permissions`,
    ],
    ["discovery", discover || "off"],
    ["metrics", metricsTo.join(", ") || "not sent"],
    ["log", logLevel + (syslog && `, copied to syslog ${syslog}`)],
    ["node names", validatesNames ? "validated" : "any"],
  ] as const;
  const width = Math.max(...rows.map(([name]) => name.length));
  return {
    text: rows.map(([name, value]) => `${name.padEnd(width)}  ${value}`),
    document: {
      encryption: { ...encryption },
      rpc: {
        address: merged.rpcAddr,
        reach: reachOf("rpc"),
        token: merged.rpcAuth !== "",
        token_from: originOf("rpcAuth", layers) ?? null,
        tokens_file: tokensFile || null,
      },
      gossip: {
        bind: merged.bind,
        reach: reachOf("gossip"),
        advertise: advertise || null,
      },
      ports: ports.map(({ name, address, reach, users }) => ({
        name,
        address,
        reach,
        users,
      })),
      handlers,
      discover: discover || null,
      metrics_to: metricsTo,
      log_level: logLevel,
      syslog: syslog || null,
      validates_names: validatesNames,
    },
  };
}

interface Encryption {
  readonly on: boolean;
  /** Where the keys come from: the path of a file, the variable, or `command line`. */
  readonly keys_from: string | null;
  /** Number of keys; `null` if the file cannot be read. */
  readonly keys: number | null;
  /** Mode of that file, such as `0600`. */
  readonly mode: string | null;
}

function encryptionText({ on, keys_from, keys, mode }: Encryption): string {
  if (!on) return "off: anyone who can reach the gossip port can take part";
  const count = keys === null ? "keys" : keys === 1 ? "1 key" : `${keys} keys`;
  return `on, ${count} from ${keys_from}` + (mode ? `, mode ${mode}` : "");
}

async function encryptionOf(
  { encryptKey, keyringFile }: MergedSettings,
  layers: readonly SettingsLayer[],
): Promise<Encryption> {
  if (keyringFile === "" && encryptKey === "") {
    return { on: false, keys_from: null, keys: null, mode: null };
  }
  const from = keyringFile || (originOf("encryptKey", layers) ?? COMMAND_LINE);
  const mode = from === COMMAND_LINE || from === LOCAL_CONFIG
    ? undefined
    : await modeOf(from);
  return {
    on: true,
    keys_from: from,
    // `checkConfiguration` reports what is wrong with the file.
    keys: keyringFile === "" ? 1 : await readKeyringFile(keyringFile)
      .then(({ length }) => length, () => null),
    mode: mode?.toString(8).padStart(4, "0") ?? null,
  };
}
