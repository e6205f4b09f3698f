/**
 * Checks the plug-ins in an agent's settings. Every agent loads this file, and the code of the
 * plug-ins only if it has any.
 */

import { ConfigError } from "../../system/start_error.ts";
import type { WrittenFile } from "../part.ts";
import type { CheckedEntry, RawEntry } from "./entry.ts";

interface Settings {
  readonly plugins: readonly RawEntry[];
}

interface OwnSettings {
  readonly nodeName: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface ParsedPlugins {
  readonly plugins: readonly CheckedEntry[];
  /** See `Member.hasBalancer`. */
  readonly hasBalancer?: boolean | undefined;
}

/** @throws {ConfigError} for the first invalid entry */
export async function parsePlugins(
  { plugins }: Settings,
): Promise<ParsedPlugins> {
  if (plugins.length === 0) return { plugins: [], hasBalancer: false };
  const { checkEntries } = await import("./entry.ts");
  try {
    const entries = await checkEntries(plugins);
    return { plugins: entries, hasBalancer: hasBalancer(entries) };
  } catch (cause) {
    throw new ConfigError(`Invalid plug-in: ${(cause as Error).message}`, {
      cause,
      setting: "plugins",
      remedy: "has this plug-in",
    });
  }
}

function hasBalancer(entries: readonly CheckedEntry[]): boolean | undefined {
  if (entries.some(({ kind }) => kind.enforcesDrains)) return true;
  // No drain waits for the programs of these purposes to stop their requests.
  const hasNoLists = entries.every(({ purpose }) =>
    ["file", "monitor", "pool"].includes(purpose)
  );
  return hasNoLists ? false : undefined;
}

/**
 * Lists the files that plug-ins replace. Plug-ins whose content the operator chooses may write
 * files that the agent reads; this is how certificates, tokens and settings are distributed.
 */
export function writtenFiles({ plugins }: ParsedPlugins): WrittenFile[] {
  return plugins.flatMap(({ name, kind, plugin }, index): WrittenFile | [] => {
    // Several plug-ins may write blocks of one file; `checkEntries` compares those.
    if (plugin.file === undefined || plugin.blockName !== undefined) return [];
    return {
      path: plugin.file,
      owner: `the plug-in ${name}`,
      setting: "plugins",
      index,
      mayProvide: (reader) =>
        kind.name === "config-sync" ||
        kind.name === "template" && reader !== "tlsKeyFile",
    };
  });
}

/** Collects the warnings of the plug-ins, and checks that they can write their files. */
export async function pluginWarnings(
  { plugins, nodeName: ownName, tags }: Settings & OwnSettings,
): Promise<string[]> {
  if (plugins.length === 0) return [];
  const { checkEntries } = await import("./entry.ts");
  const { writeWarning } = await import("./files/write_warning.ts");
  // An invalid entry is an error, which `parsePlugins` reports.
  const entries = await checkEntries(plugins).catch(() => []);
  const warnings: string[] = [];
  for (const entry of entries) {
    const { name, plugin, purpose, likelyErrors, whereWarnings } = entry;
    const { warnings: others = [] } = plugin;
    const renderError = plugin.mode === "pushedFile"
      ? undefined
      : plugin.renderError;
    if (renderError !== undefined) {
      warnings.push(`The plug-in ${name} changes nothing: ${renderError}`);
    }
    warnings.push(
      ...[...whereWarnings, ...likelyErrors, ...others].map((text) =>
        `The plug-in ${name}: ${text}`
      ),
    );
    if (purpose === "file" && !entry.selectsOwn({ name: ownName, tags })) {
      continue;
    }
    const warning = await writeWarning(name, plugin);
    if (warning !== undefined) warnings.push(warning);
  }
  return warnings;
}
