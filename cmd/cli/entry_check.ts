/**
 * Validates a new file of checks or plug-ins together with the existing
 * configuration, using the agent's own parsers. Some errors appear only in the
 * combination: exceeded limits, and two entries with the same name or target
 * file.
 */

import { configFiles, readConfigPaths } from "../../lib/agent/config/files.ts";
import { checkPathConflicts } from "../../lib/agent/config/path_conflicts.ts";
import {
  DEFAULT_SETTINGS,
  type SettingsLayer,
} from "../../lib/agent/config/table.ts";
import { readChecks } from "../../lib/parts/checks/entry.ts";

/**
 * Checks that adding a file keeps the configuration valid. Errors that exist
 * without the new file are ignored, because the configuration may still be
 * incomplete or name files that only the agent can read.
 *
 * @param path the new file, under a temporary name that the agent does not read
 * @throws {Error} if the agent would refuse its configuration because of this
 *   file
 */
export async function checkNewEntry(
  path: string,
  configPaths: readonly string[],
): Promise<void> {
  const added = await readConfigPaths([path]);
  const files = configFiles(configPaths, { isReload: true });
  const others = await Array.fromAsync(files, ({ layer }) => layer);
  for (const check of [checkChecks, checkPlugins]) {
    try {
      await check(others, configPaths);
    } catch {
      continue;
    }
    await check([...others, ...added], configPaths);
  }
}

function checkChecks(layers: readonly SettingsLayer[]): void {
  readChecks(layers.flatMap(({ checks = [] }) => checks), (error) => {
    throw error;
  });
}

async function checkPlugins(
  layers: readonly SettingsLayer[],
  configPaths: readonly string[],
): Promise<void> {
  const entries = layers.flatMap(({ plugins = [] }) => plugins);
  if (entries.length === 0) return;
  const { checkEntries } = await import("../../lib/parts/plugins/entry.ts");
  const settings = Object.assign({}, DEFAULT_SETTINGS, ...layers);
  const plugins = await checkEntries(entries);
  await checkPathConflicts({ ...settings, plugins }, configPaths, layers);
}
