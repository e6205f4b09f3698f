/**
 * The definition of a setting. Types, defaults, keys in files, flags, help, validation and
 * documentation are all derived from it.
 *
 * Each table is next to the code that uses it: `lib/serf/config.ts` has the settings of the engine.
 * `lib/agent/config/table.ts` combines the tables.
 */

import type { JsonRead } from "./json_reader.ts";

/** The type of a value by its kind. */
export interface PlainValues {
  readonly text: string;
  readonly boolean: boolean;
  readonly integer: number;
  /** Milliseconds; written as a string such as `1m30s`. */
  readonly duration: number;
  /** Values from several configuration sources are concatenated. */
  readonly list: readonly string[];
  /** Values from several configuration sources are merged by key. */
  readonly map: ReadonlyMap<string, string>;
  /** Objects that their own validators check. Values from several sources are concatenated. */
  readonly objects: readonly ReadonlyMap<string, JsonRead>[];
}

/** @typeParam Values the available kinds, and their types */
export type SettingDefinition<Values = PlainValues> =
  & {
    readonly [Kind in keyof Values]: {
      readonly kind: Kind;
      /** Empty, zero or false if omitted. */
      readonly default?: Values[Kind];
    };
  }[keyof Values]
  & {
    /** Its key in files, or `OUTER.INNER`; absent if it is only a flag. */
    readonly key?: string;
    /** The keys that people write for it by mistake, such as Consul's. An error then suggests `key`. */
    readonly foreignKeys?: readonly string[];
    /** Its flag as the help shows it. Without `=`, the default follows. */
    readonly flag?: string;
    /**
     * Describes a valid value, as the end of a sentence. Defaults to the description of its kind.
     */
    readonly takes?: string;
    /** The noun for one item, if the items are objects. */
    readonly item?: string;
    /**
     * The fields of an item that is an object, and their types, if the configuration file parser
     * validates them.
     */
    readonly fields?: ReadonlyMap<string, "string" | "int">;
    /** The field in `fields` that must not be missing or empty. */
    readonly requiredField?: string;
    /** What it does, for documentation and help; without the last period. */
    readonly effect: string;
    /** Replaces `effect` in the help, if the flag needs different wording. */
    readonly help?: string;
    /**
     * Whether an empty string in a later file turns the feature off. For other settings it has no
     * effect: generated files contain empty strings for unset variables, and those must not remove
     * a key, a name or a snapshot.
     */
    readonly emptyStringDisables?: true;
    /** Smallest value that a file may have. */
    readonly min?: number;
    /** Whether the value is never printed. */
    readonly isSecret?: true;
    /**
     * Describes the contents of the file that the setting names, if other users must not read that
     * file.
     */
    readonly holds?: string;
    /** The runtime permissions that the agent must keep after startup if this setting is used. */
    readonly needs?: readonly ("read" | "write" | "run")[];
    /**
     * How a new value takes effect in a running agent. There is no default, so that the author of a
     * definition must decide.
     *
     * - `reload`: a reload passes it to the `reload` of the code that uses it.
     * - `reopening`: a reload closes the part that declares it, and opens it again.
     * - `restart`: a reload keeps the old value, and reports that a restart is needed.
     */
    readonly appliedBy: "reload" | "reopening" | "restart";
    /**
     * Whether it decides who can reach, read or use the agent. A reload that cannot apply it counts
     * as failed, because the operator may have meant to withdraw access.
     */
    readonly limitsAccess?: true;
    /**
     * The protection that the setting provides. An agent refuses to start if the setting appears in
     * configuration text that is ignored, unless another setting with the same `guard` is set. No
     * guard is needed if the port stays closed without the setting.
     */
    readonly guard?: Guard;
    /** How other agents are kept from writing the file or directory that it names. */
    readonly lock?: PathLock;
    readonly isIgnored?: true;
  };

/** A protection that an agent would silently run without, if its settings were lost. */
export type Guard =
  | "keys"
  | "tokens"
  | "tlsKey"
  | "gossipAddress"
  | "rpcAddress";

export type PathLock =
  /** A second agent with this file does not start. */
  | { readonly kind: "file" }
  /** The same for a directory, which the agent creates. `name` names the lock file in it. */
  | { readonly kind: "folder"; readonly name: string }
  /** A second agent only reads this file. `effect` is the consequence there, as a clause. */
  | { readonly kind: "shared"; readonly effect: string };

/** The value of `takes` for a setting that names a file. */
export const PATH = "a path";

/** The definition of an engine setting, which must have a default. */
export type EngineSettingDefinition = SettingDefinition & {
  readonly default: unknown;
};

type EngineSettingTable = Readonly<Record<string, EngineSettingDefinition>>;

export type ValuesOf<
  Definitions extends Readonly<Record<string, { readonly kind: keyof Values }>>,
  Values = PlainValues,
> = { readonly [Name in keyof Definitions]: Values[Definitions[Name]["kind"]] };

export function defaultsOf<Definitions extends EngineSettingTable>(
  definitions: Definitions,
): ValuesOf<Definitions> {
  const named = Object.entries(definitions);
  const entries = named.map(([name, definition]) => [name, definition.default]);
  return Object.fromEntries(entries);
}

/** Returns only the values of the given settings. */
export function pickValues<Definitions extends EngineSettingTable>(
  definitions: Definitions,
  values: ValuesOf<Definitions>,
): ValuesOf<Definitions> {
  const entries = Object.keys(definitions).map((name) => [name, values[name]]);
  return Object.fromEntries(entries);
}
