/**
 * The parts that some settings turn on, and what a start would refuse in them.
 *
 * The start, `serf agent -check`, the security summary and the reload go through the list of
 * parts, so none of them knows a part by name.
 */

import { fileErrorText } from "../../net/system_error.ts";
import { type AgentOfParts, PARTS } from "../../parts/list.ts";
import type { LoadedPart, Part } from "../../parts/part.ts";
import {
  ConfigError,
  settingAt,
  type SettingError,
  startErrorOf,
} from "../../net/start_error.ts";
import type { PlainSettings } from "./agent_settings.ts";
import type { SettingName } from "./table.ts";

export type PartName = keyof typeof PARTS;

/** In the order in which they open. */
export const PART_NAMES = Object.keys(PARTS) as PartName[];

/** A part, whichever it is. */
export type AnyPart = LoadedPart<PlainSettings, AgentOfParts>;

export type PartFile<Name extends PartName> = Awaited<
  ReturnType<(typeof PARTS)[Name]["load"]>
>;

export function isOn(
  name: PartName,
  settings: Partial<PlainSettings>,
): boolean {
  const value = (settings as Readonly<Record<string, unknown>>)[name];
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}

/** Loads the parts that are on, in the order in which they open. */
export async function partsOf(
  settings: PlainSettings,
  { areReadFirst }: { readonly areReadFirst?: boolean } = {},
): Promise<readonly AnyPart[]> {
  const names = PART_NAMES.filter((name) => {
    const { isReadFirst = false }: Part = PARTS[name];
    return isOn(name, settings) &&
      (areReadFirst ?? isReadFirst) === isReadFirst;
  });
  return await Promise.all(names.map(loadPart));
}

export async function loadPart(name: PartName): Promise<AnyPart> {
  const { part }: { part: AnyPart } = await PARTS[name].load();
  return part;
}

/**
 * What a start would refuse in the settings of a part. A start reports the first, and
 * `serf agent -check` all.
 */
export async function* mistakesIn(
  { failure = "", readers = {} }: AnyPart,
  settings: PlainSettings,
): AsyncGenerator<SettingError> {
  for (const [name, read] of Object.entries(readers)) {
    try {
      await read(settings);
    } catch (error) {
      const all = error instanceof AggregateError ? error.errors : [error];
      for (const each of all) {
        yield each instanceof ConfigError
          ? each
          : startErrorOf(each, failure, name as SettingName);
      }
    }
  }
}

/**
 * Loads a part and opens it.
 *
 * @throws {SettingError} with what its readers find, so that `serf agent -check` says the
 * same, or else with the reason
 */
export async function openPart<Name extends PartName, Opened>(
  name: Name,
  settings: PlainSettings,
  open: (file: PartFile<Name>) => Opened | Promise<Opened>,
): Promise<Opened> {
  const file = await PARTS[name].load() as PartFile<Name>;
  try {
    return await open(file);
  } catch (error) {
    const part = await loadPart(name);
    for await (const mistake of mistakesIn(part, settings)) throw mistake;
    const verb = part.port === undefined ? "open" : "listen";
    const value = (settings as Readonly<Record<string, unknown>>)[name];
    const reason = fileErrorText(verb, String(value), error);
    const cause = settingAt(error)
      ? error
      : new Error(reason, { cause: error });
    throw startErrorOf(cause, part.failure ?? "", name);
  }
}
