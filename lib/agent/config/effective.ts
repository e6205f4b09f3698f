/**
 * Renders the effective settings for `serf agent -check`, as text or as a
 * configuration file.
 *
 * Secrets are never shown. The text says only that they are set, the file omits
 * them, and `***` replaces secrets in headers, commands and URLs. The file also
 * omits settings that exist only as flags.
 */

import { formatDuration } from "../../kit/duration.ts";
import { withoutSecretsIn } from "../../kit/secret_text.ts";
import { shownSeed } from "../../net/seed_scheme.ts";
import { originsOf } from "./layers.ts";
import {
  type MergedSettings,
  type Setting,
  type SettingName,
  SETTINGS,
  type SettingsLayer,
} from "./table.ts";

/**
 * The maximum width of the value column. A longer value pushes its source to
 * the right.
 */
const VALUE_WIDTH_MAX = 32;

const DEFAULT_SOURCE = "default";

type ConfigValue = MergedSettings[SettingName];
type ConfigObject = Record<string, ConfigValue>;

/**
 * Returns lines with the name, value and source of each setting. Settings that
 * a file or flag has set come before the defaults. Each handler and plug-in
 * gets its own line.
 */
export function effectiveText(
  merged: MergedSettings,
  layers: readonly SettingsLayer[],
  { withDefaults = true } = {},
): string[] {
  const rows = SHOWN_SETTINGS.map((setting) => ({
    label: setting.label,
    values: shownValues(setting, merged),
    source: sourceText(setting, layers),
  })).filter(({ source }) => withDefaults || source !== DEFAULT_SOURCE);
  const labelWidth = Math.max(...rows.map(({ label }) => label.length));
  const valueWidth = Math.max(
    ...rows.flatMap(({ values }) => values).map(({ length }) => length)
      .filter((length) => length <= VALUE_WIDTH_MAX),
  );
  const ordered = [
    ...rows.filter(({ source }) => source !== DEFAULT_SOURCE),
    ...rows.filter(({ source }) => source === DEFAULT_SOURCE),
  ];
  return ordered.flatMap(({ label, values, source }) => {
    const [first = "", ...others] = values;
    return [
      `${label.padEnd(labelWidth)}  ${first.padEnd(valueWidth)}  ${source}`,
      ...others.map((value) => `${"".padEnd(labelWidth)}  ${value}`),
    ];
  });
}

/** The settings as a configuration file, without empty settings. */
export function effectiveFile(
  merged: MergedSettings,
): Record<string, ConfigValue | ConfigObject> {
  const file: Record<string, ConfigValue | ConfigObject> = {};
  for (const setting of SHOWN_SETTINGS) {
    if (setting.key === undefined || setting.isSecret) continue;
    const value = valueOf(setting, merged);
    if (isEmpty(value)) continue;
    const [key = "", innerKey] = setting.key.split(".");
    if (innerKey === undefined) file[key] = value;
    else file[key] = { ...file[key] as ConfigObject, [innerKey]: value };
  }
  return file;
}

/**
 * The settings that are shown. `role` is left out because it has been merged
 * into the tags.
 */
const SHOWN_SETTINGS = SETTINGS.filter(({ name, isIgnored }) =>
  name !== "role" && !isIgnored
);

function valueOf({ name, kind }: Setting, merged: MergedSettings): ConfigValue {
  const value = merged[name];
  if (kind === "duration") return formatDuration(value as number);
  // Tags are visible to all members, so they contain no secrets.
  if (kind === "map") return value;
  return kind === "list"
    ? (value as readonly string[]).map(shownSeed)
    : withoutSecretsIn(value) as ConfigValue;
}

function isEmpty(value: ConfigValue): boolean {
  if (value instanceof Map) return value.size === 0;
  return value === "" || (Array.isArray(value) && value.length === 0);
}

/**
 * Formats a value as one line, or as one line for each handler, plug-in or
 * check.
 */
function shownValues(setting: Setting, merged: MergedSettings): string[] {
  const value = valueOf(setting, merged);
  if (isEmpty(value)) return ["(none)"];
  if (setting.isSecret) return ["(set)"];
  if (value instanceof Map) {
    return [[...value].map(([name, text]) => `${name}=${text}`).join(", ")];
  }
  if (!Array.isArray(value)) return [String(value)];
  const items = value.map((item: string | object) =>
    typeof item === "string" ? item : JSON.stringify(
      item,
      (_, value) => value instanceof Map ? Object.fromEntries(value) : value,
    )
  );
  return setting.kind === "list" ? [items.join(", ")] : items;
}

function sourceText(
  { name }: Setting,
  layers: readonly SettingsLayer[],
): string {
  const origins = originsOf(name, layers);
  if (name === "tags") origins.push(...originsOf("role", layers));
  if (origins.length === 0) return DEFAULT_SOURCE;
  const names = origins.map((origin) => origin ?? "command line");
  return [...new Set(names)].join(", ");
}
