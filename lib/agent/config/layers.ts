/**
 * The sources of settings, one layer each: whose value counts, and who has given it.
 *
 * Later layers win, by the rule of the value's kind. Nothing is checked here: a bad value does
 * no harm if a later layer replaces it.
 *
 * Source: serf `config.go` (MergeConfig).
 */

import { PATH } from "../../kit/setting.ts";
import type { SettingError } from "../../net/start_error.ts";
import { ORIGINAL_KEYS } from "./ignored.ts";
import {
  DEFAULT_SETTINGS,
  isSecretOrFile,
  type MergedSettings,
  type SettingKind,
  type SettingName,
  settingOf,
  SETTINGS,
  type SettingsLayer,
} from "./table.ts";

/**
 * An empty text in a later layer closes these ports. For other settings it has no effect:
 * generated files have empty texts for variables that are not set, and those must not take away
 * a key, a name or a snapshot.
 */
const CLOSED_BY_EMPTY_TEXT: readonly SettingName[] = [
  "httpAddr",
  "dnsAddr",
  "rpcTlsAddr",
  "bodiesDir",
];

export function mergeLayers(layers: readonly SettingsLayer[]): MergedSettings {
  const merged: Record<string, unknown> = { ...DEFAULT_SETTINGS };
  for (const layer of layers) {
    for (const { name, kind, key = "" } of SETTINGS) {
      if (!says(layer, name)) continue;
      const value = layer[name];
      // An empty text has no meaning of its own, and a zero only for our settings.
      const isDefault = value === "" || value === 0 && ORIGINAL_KEYS.has(key);
      merged[name] = isDefault
        ? DEFAULT_SETTINGS[name]
        : combine(kind, merged[name], value);
    }
  }
  return merged as MergedSettings;
}

/** Whether a layer has an opinion about a setting. */
function says(layer: SettingsLayer, name: SettingName): boolean {
  const value = layer[name];
  if (value === undefined) return false;
  if (name === "protocolVersion") return (layer.protocolVersion ?? 0) > 0;
  if (value === "") {
    // Tags beside a file of tags are refused, so a layer with tags can mean only this.
    const replacesFile = name === "tagsFile" && says(layer, "tags");
    return replacesFile || CLOSED_BY_EMPTY_TEXT.includes(name);
  }
  if (Array.isArray(value)) return value.length > 0;
  return !(value instanceof Map) || value.size > 0;
}

/**
 * Names the values that are empty, zero or false and follow another value. Programs and releases
 * differ in which of the two counts.
 *
 * @returns a sentence for each, without its period
 */
export function emptyValueWarnings(layers: readonly SettingsLayer[]): string[] {
  return SETTINGS.flatMap((setting) => {
    const { name, kind, label } = setting;
    // An empty secret has a warning of its own.
    if (isCollected(kind) || isSecretOrFile(setting)) return [];
    const given = layers.filter((layer) =>
      layer[name] === "" || says(layer, name)
    );
    const last = given.at(-1);
    const before = given.findLast((layer) => Boolean(layer[name]));
    if (last === undefined || before === undefined || before === last) {
      return [];
    }
    const place = `'${label}' in ${last.origin ?? "the command line"}`;
    return says(last, name)
      ? `${place} takes back what ${before.origin} says, which HashiCorp's agent would go by`
      : `${place} is empty and has no effect, so the value in ${before.origin} counts`;
  });
}

function combine(kind: SettingKind, before: unknown, value: unknown): unknown {
  if (!isCollected(kind)) return value;
  const both = [...before as Iterable<unknown>, ...value as Iterable<unknown>];
  return kind === "map" ? new Map(both as [string, string][]) : both;
}

/** Whether each layer adds to the value, instead of replacing it. */
function isCollected(kind: SettingKind | undefined): boolean {
  return kind === "list" || kind === "map" || kind === "handlers" ||
    kind === "objects";
}

/**
 * Where the value of a setting comes from: the last layer that has an opinion,
 * or all that add to a list or map.
 *
 * @returns paths, and `undefined` for the command line; empty for a default
 */
export function originsOf(
  name: SettingName,
  layers: readonly SettingsLayer[],
): (string | undefined)[] {
  return layersWith(name, layers).map(({ origin }) => origin);
}

function layersWith(
  name: SettingName,
  layers: readonly SettingsLayer[],
  { areAll = isCollected(settingOf(name)?.kind) } = {},
): readonly SettingsLayer[] {
  const found = layers.filter((layer) => says(layer, name));
  return areAll ? found : found.slice(-1);
}

/**
 * What helps if the system refuses an address; follows the name of its setting. The ends of the
 * messages are the same on all systems, see `lib/net/system_error.ts`.
 */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [
    /address already in use$/,
    "must name another address; this one is taken, perhaps by another agent",
  ],
  [
    /listen (tcp|udp) \S+: bind: permission denied$/,
    Deno.build.os === "windows"
      ? "must name another port; Windows or another program has reserved this one"
      : "must name another port; those below 1024 need root or CAP_NET_BIND_SERVICE",
  ],
  [
    /bind: too many open files$/,
    "cannot be opened until the limit of open files is raised (ulimit -n)",
  ],
  [/cannot assign requested address$/, "must name an address of this machine"],
  [
    /explicit IP not provided$/,
    "or -advertise must name an address, since this machine has none for others; " +
    "127.0.0.1 is enough for a try",
  ],
];

/**
 * The message of an error, with a second line that names the place at fault, and what it
 * takes. The table describes lists and tags only as files have them, not as flags.
 */
export function explainError(
  { message, setting: name, item, remedy }: SettingError,
  layers: readonly SettingsLayer[],
): string {
  const setting = settingOf(name);
  if (setting === undefined) return message;
  const given = layersWith(setting.name, layers);
  const places = given.flatMap((layer) => {
    const { origin, lines, itemLines, [setting.name]: value } = layer;
    const isInnocent = item !== undefined && Array.isArray(value) &&
      !value.includes(item);
    if (origin === undefined || isInnocent) return [];
    const line = itemLines?.get(item) ?? lines?.get(setting.name);
    return line === undefined ? [origin] : [`${origin}, line ${line}`];
  });
  const { key, kind, flagName, takes } = setting;
  const [, refusal] = REFUSALS.find(([end]) => end.test(message)) ?? [];
  const known = remedy ?? refusal;
  if (places.length > 0) {
    // It is a path already; the file that it names is at fault.
    const hint = known ??
      (takes === PATH ? "names that path" : `takes ${takes}`);
    return `${message}\n    ${places.join(", ")}: "${key}" ${hint}`;
  }
  const isWrong = given.length > 0 && (known !== undefined || takes !== PATH) &&
    ["text", "integer", "duration"].includes(kind);
  return flagName !== undefined && (isWrong || refusal !== undefined)
    ? `${message}\n    -${flagName} ${known ?? `takes ${takes}`}`
    : message;
}
