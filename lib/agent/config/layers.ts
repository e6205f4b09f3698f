/**
 * Merges layers of settings, and tracks which layer each value came from.
 *
 * Each configuration file is a layer, `SERF_LOCAL_CONFIG` is the next, and the
 * command line is the last. A later layer replaces a single value, and adds to
 * a list or map. Nothing is validated here, because a bad value does no harm if
 * a later layer replaces it.
 *
 * Source: serf `config.go` (MergeConfig).
 */

import { parseLogLevel } from "../../kit/log.ts";
import { PATH } from "../../kit/setting.ts";
import type { SettingError } from "../../system/start_error.ts";
import { UPSTREAM_KEYS } from "./upstream_keys.ts";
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
import { NO_EXPLICIT_IP } from "../../kit/wording.ts";
import { denialText } from "../../disk/denial.ts";

export function mergeLayers(layers: readonly SettingsLayer[]): MergedSettings {
  const merged: Record<string, unknown> = { ...DEFAULT_SETTINGS };
  for (const layer of layers) {
    for (const { name, kind, key = "" } of SETTINGS) {
      if (!isSetIn(layer, name)) continue;
      const value = layer[name];
      // An empty string restores the default. So does 0 for HashiCorp's settings;
      // for the settings that we added, 0 is an ordinary value.
      const isDefault = value === "" || value === 0 && UPSTREAM_KEYS.has(key);
      merged[name] = isDefault
        ? DEFAULT_SETTINGS[name]
        : combine(kind, merged[name], value);
    }
  }
  return merged as MergedSettings;
}

/**
 * Whether a layer sets this setting. Empty lists and maps, and most empty
 * strings, do not count.
 */
function isSetIn(layer: SettingsLayer, name: SettingName): boolean {
  const value = layer[name];
  if (value === undefined) return false;
  if (name === "protocolVersion") return (layer.protocolVersion ?? 0) > 0;
  if (value === "") {
    // Tags together with a tags file are an error, so a layer with tags and an
    // empty `tags_file` must mean to turn the file off.
    const replacesFile = name === "tagsFile" && isSetIn(layer, "tags");
    return replacesFile || settingOf(name)?.emptyStringDisables === true;
  }
  if (Array.isArray(value)) return value.length > 0;
  return !(value instanceof Map) || value.size > 0;
}

/**
 * Warns about each empty, zero or false value that follows another value for
 * the same setting. HashiCorp's agent and our releases differ in which of the
 * two wins.
 *
 * @returns one sentence for each, without a final period
 */
export function emptyValueWarnings(layers: readonly SettingsLayer[]): string[] {
  return SETTINGS.flatMap((setting) => {
    const { name, kind, label } = setting;
    // An empty secret has a warning of its own.
    if (isCollected(kind) || isSecretOrFile(setting)) return [];
    const given = layers.filter((layer) =>
      layer[name] === "" || isSetIn(layer, name)
    );
    const last = given.at(-1);
    const before = given.findLast((layer) => Boolean(layer[name]));
    if (last === undefined || before === undefined || before === last) {
      return [];
    }
    const location = `'${label}' in ${last.origin ?? "the command line"}`;
    return isSetIn(last, name)
      ? `${location} overrides the value in ${before.origin}, which HashiCorp's agent would keep`
      : `${location} is empty and has no effect, so the value in ${before.origin} applies`;
  });
}

/** The text settings for which different strings always have different meanings. */
const LITERAL_SETTINGS: readonly SettingName[] = [
  "nodeName",
  "role",
  "rpcAuth",
];

/**
 * Whether two values of a setting are sure to have different effects. Addresses, paths and numbers
 * never are: they can be equal after a default port, a symbolic link or a minimum is applied.
 */
function surelyDiffers(
  name: SettingName,
  a: MergedSettings,
  b: MergedSettings,
): boolean {
  if (name === "logLevel") {
    return parseLogLevel(a.logLevel) !== parseLogLevel(b.logLevel);
  }
  const isLiteral = typeof a[name] === "boolean" ||
    LITERAL_SETTINGS.includes(name);
  return isLiteral && a[name] !== b[name];
}

/**
 * Warns about each value that has changed in the files, but that a flag overrides. An override
 * that existed before is deliberate, and gets no warning. Neither does a value that may mean the
 * same as the flag.
 *
 * @returns the setting, and a sentence without a final period or the value, which may be a secret
 */
export function overriddenChanges(
  before: readonly SettingsLayer[],
  now: readonly SettingsLayer[],
): { readonly name: SettingName; readonly text: string }[] {
  const [oldFiles, files] = [before.slice(0, -1), now.slice(0, -1)];
  const [old, wanted] = [mergeLayers(oldFiles), mergeLayers(files)];
  const used = mergeLayers(now);
  return SETTINGS.flatMap(({ name, label, flagName }) => {
    const warning = (what: string) => ({
      name,
      text:
        `The new value of ${what} has no effect, because the flag -${flagName} ` +
        "overrides it; restart the agent without that flag",
    });
    if (name === "tags") {
      return [...wanted.tags]
        .filter(([key, value]) =>
          value !== old.tags.get(key) && value !== used.tags.get(key) &&
          // The setting `role` replaces the tag, with or without the flag.
          (key !== "role" || used.role === "")
        )
        .map(([key]) => warning(`the tag '${key}'`));
    }
    const isOverridden = files.some((file) => isSetIn(file, name)) &&
      surelyDiffers(name, wanted, old) && surelyDiffers(name, wanted, used);
    return isOverridden ? warning(`'${label}'`) : [];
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
 * Returns where the value of a setting comes from: the last layer that sets it,
 * or all layers that add to a list or map.
 *
 * @returns file paths or the variable's name, with `undefined` for the command
 *   line; empty if the default applies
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
  const found = layers.filter((layer) => isSetIn(layer, name));
  return areAll ? found : found.slice(-1);
}

/**
 * Hints for errors from binding an address. A hint is printed after the name of
 * the setting. The patterns match on all systems, because
 * `lib/system/system_error.ts` normalises the messages.
 */
const BIND_HINTS: readonly (readonly [RegExp, string])[] = [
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
    new RegExp(`${NO_EXPLICIT_IP}$`),
    "or -advertise must name an address; 127.0.0.1 is enough for a local test",
  ],
];

/**
 * Returns the message of an error, plus a line that names its source (a file and line, or a flag)
 * and the valid values. Flags for lists and tags get no such line, because `takes` describes their
 * JSON form.
 */
export function explainError(
  error: SettingError,
  layers: readonly SettingsLayer[],
): string {
  const { setting: name, item, remedy } = error;
  const setting = settingOf(name);
  if (setting === undefined) return error.message;
  const given = layersWith(setting.name, layers);
  const path = pathOf(setting.takes, given.at(-1)?.[setting.name]);
  const denial = path && denialText(path, error);
  // The readers of some files add it themselves, for the errors of a reload.
  const message = !denial || error.message.includes(denial)
    ? error.message
    : `${error.message} ${denial}`;
  const locations = given.flatMap((layer) => {
    const { origin, lines, itemLines, [setting.name]: value } = layer;
    const lacksItem = item !== undefined && Array.isArray(value) &&
      !value.includes(item);
    if (origin === undefined || lacksItem) return [];
    const line = itemLines?.get(item) ?? lines?.get(setting.name);
    return line === undefined ? [origin] : [`${origin}, line ${line}`];
  });
  const { key, kind, flagName, takes } = setting;
  const [, refusal] = BIND_HINTS.find(([end]) => end.test(error.message)) ?? [];
  const known = remedy ?? refusal;
  if (locations.length > 0) {
    // The value is a valid path, so the file that it names must be at fault.
    const hint = known ??
      (takes === PATH ? "names that path" : `takes ${takes}`);
    return `${message}\n    ${locations.join(", ")}: "${key}" ${hint}`;
  }
  const isWrong = given.length > 0 && (known !== undefined || takes !== PATH) &&
    ["text", "integer", "duration"].includes(kind);
  return flagName !== undefined && (isWrong || refusal !== undefined)
    ? `${message}\n    -${flagName} ${known ?? `takes ${takes}`}`
    : message;
}

/** The file, directory or Unix socket that the value of a setting names, if any. */
function pathOf(takes: string, value: unknown): string | undefined {
  if (typeof value !== "string") return undefined;
  return takes === PATH || value.startsWith("/")
    ? value
    : /^unix:\/\/(.+)/.exec(value)?.[1];
}
