/**
 * Lists every setting of an agent in one table.
 *
 * Types, defaults, file keys, flags, help, `serf agent -check`, error hints and
 * the table in `docs/reference/configuration.md` are all derived from it. To add a
 * setting, add a definition to `definitions.ts` or to a part (`lib/parts`), and the code that
 * uses it.
 */

import type { Guard, ValuesOf } from "../../kit/setting.ts";
import {
  PART_OUTER_KEYS,
  type PART_SETTINGS,
  PARTS,
} from "../../parts/list.ts";
import type { KindValues, Part } from "../../parts/part.ts";
import { AGENT_SETTINGS, type AgentSettingDefinition } from "./definitions.ts";

export type SettingKind = keyof KindValues;

/**
 * For each kind of setting: its default value and the description of valid
 * values. A definition can override both.
 */
const KINDS: {
  readonly [Kind in SettingKind]: readonly [
    empty: KindValues[Kind],
    takes: string,
  ];
} = {
  text: ["", "a string"],
  boolean: [false, "true or false"],
  integer: [0, "a whole number"],
  duration: [0, 'a duration, such as "30s"'],
  list: [[], "a list of strings"],
  map: [new Map(), "an object of strings"],
  handlers: [[], "a list of handlers"],
  objects: [[], "a list of objects"],
};

/** The keys that hold an object of further keys, with an example for each. */
export const OUTER_KEYS: Readonly<Record<string, string>> = {
  ...PART_OUTER_KEYS,
  views: '{"hold": "10m"}',
};

type Definitions = typeof AGENT_SETTINGS & typeof PART_SETTINGS;

export type SettingName = keyof Definitions;

/** A value for every setting, as files and flags give it. */
export type MergedSettings = ValuesOf<Definitions, KindValues>;

/**
 * The settings from one source. An absent setting keeps the value of earlier
 * layers. So do an empty list, most empty strings, and a `protocolVersion` that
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

export type Setting = AgentSettingDefinition & {
  readonly name: SettingName;
  readonly takes: string;
  /** Name of the flag, without the dash. */
  readonly flagName?: string;
  /** Its name in messages: the key, or the flag if it has no key. */
  readonly label: string;
};

/** The default of `Part.listedAfter`. */
const PARTS_LISTED_AFTER: SettingName = "logJson";

/** Lists these definitions, each followed by those of the parts whose `listedAfter` names it. */
function withPartSettings(
  definitions: Readonly<Record<string, AgentSettingDefinition>>,
): [string, AgentSettingDefinition][] {
  const parts = Object.values<Part>(PARTS);
  const listed: [string, AgentSettingDefinition][] = [];
  for (const [name, definition] of Object.entries(definitions)) {
    listed.push([name, definition]);
    for (const { listedAfter = PARTS_LISTED_AFTER, settings = {} } of parts) {
      if (listedAfter === name) listed.push(...withPartSettings(settings));
    }
  }
  return listed;
}

export const SETTINGS: readonly Setting[] = withPartSettings(AGENT_SETTINGS)
  .map(
    ([name, definition]) => {
      const flagName = definition.flag?.replace(/[= ].*/, "");
      return {
        ...definition,
        name: name as SettingName,
        takes: definition.takes ?? KINDS[definition.kind][1],
        ...(flagName !== undefined && { flagName }),
        label: definition.key ?? `-${flagName}`,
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
export function isGuard(setting: Setting): boolean {
  return isSecretOrFile(setting) || setting.limitsAccess === true ||
    isJobList(setting);
}

/** Whether a setting lists jobs to run: handlers, plug-ins or checks. */
export function isJobList(setting: Setting | undefined): boolean {
  return setting?.kind === "handlers" || setting?.kind === "objects";
}

/** The guard settings of one category, such as "keys". Each can substitute for the others. */
export function settingsOfGuard(guard: Guard): Setting[] {
  return SETTINGS.filter((setting) => setting.guard === guard);
}

/** Whether any setting gives the agent keys, or tokens. */
export function hasGuard(
  settings: MergedSettings,
  guard: "keys" | "tokens",
): boolean {
  return settingsOfGuard(guard).some(({ name }) => settings[name] !== "");
}

/**
 * Whether the setting is a key or a token, or names a file that contains them.
 */
export function isSecretOrFile(setting: Setting | undefined): boolean {
  // `holds` describes the secret contents of the file that the setting names.
  return setting?.isSecret === true || setting?.holds !== undefined;
}

/** Whether a change takes effect only after a restart. */
export function needsRestart({ appliedBy }: Setting): boolean {
  return appliedBy === "restart";
}

/** Whether a listener's address is a Unix socket: `unix:///PATH`. */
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
