/**
 * Lists every setting of an agent in one table.
 *
 * Types, defaults, file keys, flags, help, `serf agent -check`, error hints and
 * the table in `docs/reference/configuration.md` are all derived from it. To add a
 * setting, add a row to `rows.ts` or to a part (`lib/parts`), and the code that
 * uses it.
 */

import type { ValuesOf } from "../../kit/setting.ts";
import { PART_OUTER_KEYS } from "../../parts/list.ts";
import type { KindValues } from "../../parts/part.ts";
import { type Row, ROWS } from "./rows.ts";

export type SettingKind = keyof KindValues;

/**
 * For each kind of setting: its default value and the description of valid
 * values. A row can override both.
 */
const KINDS: {
  readonly [Kind in SettingKind]: readonly [
    empty: KindValues[Kind],
    takes: string,
  ];
} = {
  text: ["", "a text"],
  boolean: [false, "true or false"],
  integer: [0, "a whole number"],
  duration: [0, 'a duration, such as "30s"'],
  list: [[], "a list of texts"],
  map: [new Map(), "an object of texts"],
  handlers: [[], "a list of handlers"],
  objects: [[], "a list of objects"],
};

/** The keys that hold an object of further keys, with an example for each. */
export const OUTER_KEYS: Readonly<Record<string, string>> = {
  ...PART_OUTER_KEYS,
  views: '{"hold": "10m"}',
};

export type SettingName = keyof typeof ROWS;

/** A value for every setting, as files and flags give it. */
export type MergedSettings = ValuesOf<typeof ROWS, KindValues>;

/**
 * The settings from one source. An absent setting keeps the value of earlier
 * layers. So do an empty list, most empty texts, and a `protocolVersion` that
 * is not positive.
 */
export type SettingsLayer = Partial<MergedSettings> & {
  /** The path of the file. It is absent for the command line. */
  readonly origin?: string;
  /** The line number of each setting in that file. */
  readonly lines?: ReadonlyMap<SettingName, number>;
  /** The line number of each item of a list. */
  readonly itemLines?: ReadonlyMap<unknown, number>;
  /**
   * Warnings about settings that have no effect, each without a final period.
   */
  readonly warnings?: readonly string[];
  readonly unread?: readonly UnreadSettings[];
};

/**
 * Settings that a source contains but the agent does not read; see
 * `lost_guards.ts`.
 */
export interface UnreadSettings {
  /** The guards among them: settings whose silent loss would be dangerous. */
  readonly guards: readonly SettingName[];
  /** The error if no other source supplies one of the guards. */
  readonly refusal: string;
  /** The warning otherwise, without a final period. */
  readonly warning: string;
}

export type Setting = Row & {
  readonly name: SettingName;
  readonly takes: string;
  /** Name of the flag, without the dash. */
  readonly flagName?: string;
  /** Its name in messages: the key, or the flag if it has no key. */
  readonly label: string;
};

export const SETTINGS: readonly Setting[] = Object.entries<Row>(ROWS).map(
  ([name, row]) => {
    const flagName = row.flag?.replace(/[= ].*/, "");
    return {
      ...row,
      name: name as SettingName,
      takes: row.takes ?? KINDS[row.kind][1],
      ...(flagName !== undefined && { flagName }),
      label: row.key ?? `-${flagName}`,
    };
  },
);

/** The defaults. An empty node name stands for the name of the host. */
export const DEFAULT_SETTINGS = Object.fromEntries(
  SETTINGS.map(({ name, kind, default: value = KINDS[kind][0] }) =>
    [name, value] as const
  ),
) as unknown as MergedSettings;

export type FileSetting = Setting & { readonly key: string };

/** The settings that files may have, by their keys. */
export const FILE_SETTINGS: ReadonlyMap<string, FileSetting> = new Map(
  SETTINGS.filter((setting): setting is FileSetting =>
    setting.key !== undefined
  ).map((setting) => [setting.key, setting]),
);

/**
 * Whether a setting concerns encryption or access, or lists commands to run.
 */
export function isGuard(
  { holds, isSecret, kind, limitsAccess }: Setting,
): boolean {
  return isSecret === true || limitsAccess === true || holds !== undefined ||
    kind === "handlers" || kind === "objects";
}

/**
 * Whether the setting is a key or a token, or names a file that contains them.
 */
export function isSecretOrFile(setting: Setting | undefined): boolean {
  return setting?.isSecret === true || setting?.holds !== undefined;
}

/** Whether a change takes effect only after a restart. */
export function needsRestart({ appliedBy }: Setting): boolean {
  return appliedBy === "restart";
}

/** Whether a port is a socket in the file system: `unix:///PATH`. */
export function isSocket({ limitsAccess }: Setting, value: unknown): boolean {
  return limitsAccess === true && String(value).startsWith("unix:");
}

/** Finds a setting by its name in `MergedSettings`. */
export function settingOf(name: string | undefined): Setting | undefined {
  return SETTINGS.find((setting) => setting.name === name);
}

/**
 * Returns the names of the settings that differ. A changed role is reported as
 * `tags`.
 */
export function changedSettings(
  a: Partial<MergedSettings>,
  b: Partial<MergedSettings>,
): SettingName[] {
  return SETTINGS.filter(({ name, isIgnored }) =>
    !isIgnored && name !== "role" && comparable(a[name]) !== comparable(b[name])
  ).map(({ name }) => name);
}

function comparable(value: unknown): string | undefined {
  return JSON.stringify(
    value,
    (_, part) => part instanceof Map ? [...part].sort() : part,
  );
}
