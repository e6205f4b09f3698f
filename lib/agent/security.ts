/**
 * Summarizes who can do what to an agent, and warns of settings that are
 * probably too open.
 *
 * None of this keeps an agent from starting.
 */

import { formatEndpoint } from "../kit/address.ts";
import type { JsonRead } from "../kit/json_reader.ts";
import { type JsonValue, renderJson } from "../kit/json_writer.ts";
import { SECRET_NAME } from "../kit/secret_text.ts";
import { modeOf } from "../net/disk/path_info.ts";
import { resolveBindAddress } from "../net/resolve.ts";
import {
  controlPort,
  isBeyond,
  type OpenPort,
  portRows,
  type Reach,
  reachOfHost,
} from "../access/open_ports.ts";
import { DEFAULT_BIND_PORT } from "./config/settings.ts";
import { originsOf } from "./config/layers.ts";
import {
  type MergedSettings,
  type Setting,
  type SettingName,
  SETTINGS,
  type SettingsLayer,
} from "./config/table.ts";
import { partsOf } from "./config/parts.ts";
import { readKeyringFile } from "../access/keyring_file.ts";

export interface SecuritySummary {
  /** The summary for people, as lines with two columns. */
  readonly text: readonly string[];
  /** The same summary as JSON. */
  readonly document: JsonValue;
}

const COMMAND_LINE = "command line";

/** The merged settings, and the files and flags that they come from. */
export interface SettingsWithSources {
  readonly merged: MergedSettings;
  readonly layers: readonly SettingsLayer[];
}

export async function summarizeSecurity(
  { merged, layers }: SettingsWithSources,
): Promise<SecuritySummary> {
  const { advertise, discover, statsdAddr, statsiteAddr, tokensFile } = merged;
  const encryption = await encryptionOf(merged, layers);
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
      handlers === 0 ? "none" : `${handlers}, with the rights of the agent`,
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

/** Warns of ports and files that are too open. Each warning is a sentence without its period. */
export async function securityWarnings(
  { merged, layers }: SettingsWithSources,
): Promise<string[]> {
  const ports = await openPortsOf({ merged, layers });
  const warnings = ports.flatMap(({ reach, danger }) =>
    danger !== undefined && isBeyond(reach) ? [danger] : []
  );
  const files = new Map<string, string>();
  for (const layer of layers) {
    if (layer.origin === undefined) continue;
    const secrets = SETTINGS.flatMap((setting) => secretsOf(setting, layer));
    files.set(layer.origin, secrets.join(" and "));
  }
  for (const { name, holds } of SETTINGS) {
    const path = merged[name];
    if (holds !== undefined && path !== "") files.set(String(path), holds);
  }
  for (const [path, secret] of files) {
    const mode = await modeOf(path);
    if (mode === undefined) continue;
    const shown = mode.toString(8).padStart(4, "0");
    if ((mode & 0o004) !== 0 && secret !== "") {
      warnings.push(
        `Every user of this machine can read ${secret} in ${path}: its mode is ${shown}`,
      );
    }
    if ((mode & 0o002) !== 0) {
      warnings.push(
        `Every user of this machine can change ${path}: its mode is ${shown}`,
      );
    }
  }
  for (const part of await partsOf(merged)) {
    warnings.push(...await part.warnings?.(merged) ?? []);
  }
  // Two ports may have the same certificate.
  return [...new Set(warnings)];
}

/**
 * Names the secrets that one source gives for a setting: a key, a token, or a check or plug-in that
 * seems to contain a secret, for example in an HTTP header.
 */
function secretsOf(
  { name, key, item, isSecret }: Setting,
  layer: SettingsLayer,
): string[] {
  if (isSecret) return layer[name] ? [`'${key}'`] : [];
  if (item === undefined) return [];
  const items = (layer[name] ?? []) as readonly ReadonlyMap<string, JsonRead>[];
  return items.filter((each) => SECRET_NAME.test(renderJson(each as JsonValue)))
    .map((each) =>
      `the secret of the ${item} '${each.get("name") ?? each.get("use")}'`
    );
}

/** Describes every port that these settings open, and who may use it. */
export async function openPortsOf(
  { merged, layers }: SettingsWithSources,
): Promise<readonly OpenPort[]> {
  const { rpcAddr, rpcAuth, tokensFile } = merged;
  const tokens = [
    ...(rpcAuth === "" ? [] : [`token from ${originOf("rpcAuth", layers)}`]),
    ...(tokensFile === "" ? [] : [`tokens of ${tokensFile}`]),
  ].join(", ");
  const ports = [await controlPort("rpc", "control port", rpcAddr, tokens)];
  for (const { port } of await partsOf(merged)) {
    if (port !== undefined) ports.push(await port(merged, tokens));
  }
  return [...ports, ...await memberPorts(merged)];
}

/** Describes the ports for other members: the port for large payloads, if it is on, and gossip. */
async function memberPorts(
  merged: MergedSettings,
): Promise<readonly OpenPort[]> {
  const { bind, bodiesDir, bodiesPort } = merged;
  const hasKey = merged.encryptKey !== "" || merged.keyringFile !== "";
  const users = "members with a key";
  let reach: Reach = "unknown";
  let bodiesAddress = bind;
  try {
    const { host, port } = await resolveBindAddress(bind, DEFAULT_BIND_PORT);
    reach = reachOfHost(host);
    // By default, the port for large payloads is the gossip port plus one.
    bodiesAddress = formatEndpoint(host, bodiesPort || port + 1);
  } catch {
    // `resolveSettings` reports an invalid address.
  }
  if (merged.interfaceName !== "") reach = "one address";
  const gossip = {
    name: "gossip",
    title: "gossip",
    address: bind,
    reach,
    users: hasKey ? users : "no key: anyone may join",
  };
  if (bodiesDir === "") return [gossip];
  return [{
    name: "bodies",
    title: "file port",
    address: bodiesAddress,
    reach,
    users: hasKey ? users : "no key: anyone may send files",
    ...(!hasKey && {
      danger: `Anyone who can reach ${bind} can send files to this agent: ` +
        "'bodies_dir' is set, but there is no encryption key",
    }),
  }, gossip];
}

interface Encryption {
  readonly on: boolean;
  /** Where the keys come from: the path of a file, or `command line`. */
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
  const mode = from === COMMAND_LINE ? undefined : await modeOf(from);
  return {
    on: true,
    keys_from: from,
    // `check.ts` reports what is wrong with the file.
    keys: keyringFile === "" ? 1 : await readKeyringFile(keyringFile)
      .then(({ length }) => length, () => null),
    mode: mode?.toString(8).padStart(4, "0") ?? null,
  };
}

/** Names the source whose value of a setting is in force; `undefined` for a default. */
function originOf(
  setting: SettingName,
  layers: readonly SettingsLayer[],
): string | undefined {
  const origins = originsOf(setting, layers);
  return origins.length === 0 ? undefined : origins.at(-1) ?? COMMAND_LINE;
}
