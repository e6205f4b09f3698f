/** `serf plugin list` and `show`: describe the available kinds of plug-ins. */

import { formatDuration } from "../../lib/kit/duration.ts";
import type { OptionSpec } from "../../lib/kit/options.ts";
import type {
  PluginKind,
  PluginOptions,
} from "../../lib/parts/plugins/plugin.ts";
import { KIND_NAMES, loadKind } from "../../lib/parts/plugins/registry.ts";
import { renderColumns } from "../cli/format.ts";
import type { PluginCall } from "./flags.ts";
import { instructionLines } from "./notes.ts";
import { givenOptions } from "../cli/given_options.ts";
import { checkOptions } from "../../lib/parts/plugins/entry.ts";

export async function listKinds(call: PluginCall): Promise<number> {
  const kinds = await Promise.all(KIND_NAMES.map(loadKind));
  return call.print({
    text: `${renderColumns(kinds.map(({ name, about }) => [name, about]))}\n`,
    json: { kinds: kinds.map(({ name, about }) => ({ name, about })) },
  });
}

export async function showKind(
  call: PluginCall,
  name: string,
): Promise<number> {
  const kind = await loadKind(name);
  const options = Object.entries(kind.options).map(([key, spec]) => ({
    key,
    type: spec.type,
    default: shownDefault(spec) ?? null,
    required: isRequired(spec),
    about: spec.about,
  }));
  const rows = options.map((
    each,
  ) => [each.key, each.default ?? "(required)", each.about]);
  const instructions = kind.instructions({
    ...exampleOptions(kind),
    ...givenOf(call, kind),
  });
  return call.print({
    text: [
      `${kind.name}: ${kind.about}`,
      "",
      "Options:",
      // Indent afterwards, because `renderColumns` trims its cells.
      ...renderColumns(rows).split("\n").map((line) => `  ${line}`),
      "",
      "In the other program:",
      ...instructionLines(instructions, call.terminal.columns),
      "",
    ].join("\n"),
    json: { name: kind.name, about: kind.about, options, instructions },
  });
}

function isRequired({ default: value, isOptional }: OptionSpec): boolean {
  return value === undefined && !isOptional;
}

/**
 * Formats the default as in a configuration file. Returns `undefined` for a
 * required option.
 */
function shownDefault(spec: OptionSpec): string | undefined {
  const { type, default: value } = spec;
  if (value === undefined || value === "") {
    return isRequired(spec) ? undefined : "(none)";
  }
  if (type === "duration") return formatDuration(value as number);
  return typeof value === "string" ? value : JSON.stringify(value);
}

/**
 * Returns the defaults, with a placeholder such as `FILE` for each required
 * option.
 */
function exampleOptions({ options }: PluginKind): PluginOptions {
  return Object.fromEntries(
    Object.entries(options).flatMap(([key, spec]) => {
      if (spec.default !== undefined) return [[key, spec.default]];
      if (!isRequired(spec)) return [];
      const word = key.toUpperCase();
      const isList = spec.type === "command" || spec.type === "list";
      return [[key, isList ? [word] : word]];
    }),
  );
}

/** The options of `-set`, so that the samples fit them. */
function givenOf({ values }: PluginCall, kind: PluginKind): PluginOptions {
  const given = new Map(givenOptions(values.set, kind.options, kind.name));
  const checked = checkOptions(kind, given, { isPartial: true });
  return Object.fromEntries(
    Object.entries(checked).filter(([key]) => given.has(key)),
  );
}
