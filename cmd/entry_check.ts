/**
 * Checks a new file of checks or plug-ins together with the other files of the configuration,
 * with the agent's own readers. Only then do limits show, and two entries for one name or file.
 */

import { configFiles, readConfigPaths } from "../lib/agent/config/files.ts";
import { checkFilesApart } from "../lib/agent/config/shared_files.ts";
import {
  DEFAULT_SETTINGS,
  type SettingsLayer,
} from "../lib/agent/config/table.ts";
import { readChecks } from "../lib/parts/checks/entry.ts";

/**
 * Mistakes that the configuration has without the file do not count: it may be incomplete yet,
 * or name files that only the agent can read.
 *
 * @param path of the new file, under a name that the agent does not read
 * @throws {Error} if the agent would refuse its configuration because of this file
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
  const { checkEntries } = await import("../lib/parts/plugins/entry.ts");
  const settings = Object.assign({}, DEFAULT_SETTINGS, ...layers);
  const plugins = await checkEntries(entries);
  checkFilesApart({ ...settings, plugins }, configPaths, layers);
}
