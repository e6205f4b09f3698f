/**
 * Refuses settings that would make the agent overwrite its own files, such as a
 * snapshot with the path of the keyring, or a plug-in that writes into the
 * configuration directory.
 *
 * Two settings may name the same file if the agent only reads it, such as a
 * certificate with its key. Plug-ins whose content the operator chooses may
 * write files that the agent only reads; this is how certificates, tokens and
 * settings are distributed.
 */

import { fileNameOf, folderOf } from "../../net/disk/paths.ts";
import { pathWithoutLinks } from "../../net/disk/path_info.ts";
import { ConfigError } from "../../net/start_error.ts";
import { PATH } from "../../kit/setting.ts";
import type { AgentSettings } from "./agent_settings.ts";
import { type SettingName, SETTINGS, type SettingsLayer } from "./table.ts";

/** A file or directory that a setting uses. */
interface UsedPath {
  /** The path with all links resolved. */
  readonly path: string;
  /** The resolved folders in which it appears as a `*.json` file or link. */
  readonly jsonIn: readonly string[];
  /** Its user, for messages: "'keyring_file'". */
  readonly owner: string;
  /** The setting that writes there, or `undefined` if the path is only read. */
  readonly setting?: SettingName | undefined;
}

const CONFIGURATION = "the configuration";

/**
 * Checks that no file is written for one purpose and also used for another.
 *
 * @param configPaths the configuration files and directories
 * @param layers the layers from which `settings` were merged
 * @throws {ConfigError} for the first conflict
 */
export async function checkFilesApart(
  settings: AgentSettings,
  configPaths: readonly string[],
  layers: readonly SettingsLayer[],
): Promise<void> {
  const usedPaths = await Promise.all(
    configPaths.map((path) => usedPathOf(path, CONFIGURATION)),
  );
  const add = async (
    path: string,
    owner: string,
    setting: SettingName | undefined,
    others: readonly UsedPath[] = usedPaths,
  ) => {
    const next = { ...await usedPathOf(path, owner), setting };
    const other = others.find((each) =>
      (each.setting ?? setting) !== undefined && isConflict(each, next)
    );
    if (other !== undefined) {
      throw new ConfigError(
        `${path} belongs to ${other.owner}, so ${owner} cannot use it`,
        {
          setting: (setting ?? other.setting) as SettingName,
          remedy: "needs another file",
        },
      );
    }
    usedPaths.push(next);
  };
  const values: Partial<Record<SettingName, unknown>> = settings;
  for (const { name, key, takes, needs = [] } of SETTINGS) {
    const path = values[name];
    if (takes !== PATH || typeof path !== "string" || path === "") continue;
    await add(path, `'${key}'`, needs.includes("write") ? name : undefined);
  }
  const origins = layers.flatMap(({ plugins = [], origin }) =>
    plugins.map(() => origin)
  );
  for (const [i, { name, kind, plugin }] of settings.plugins.entries()) {
    // Several plug-ins may write blocks of one file; `checkEntries` compares
    // those.
    if (plugin.file === undefined || plugin.part !== undefined) continue;
    const origin = origins[i];
    // A plug-in that replaces the file that declares it would remove itself.
    const declaring = origin === undefined
      ? []
      : [await usedPathOf(origin, CONFIGURATION)];
    const others = usedPaths.filter((used) => !mayWrite(kind.name, used));
    await add(plugin.file, `the plug-in ${name}`, "plugins", [
      ...others,
      ...declaring,
    ]);
  }
}

async function usedPathOf(typed: string, owner: string): Promise<UsedPath> {
  // The name of a missing directory keeps a separator at its end.
  const real = await pathWithoutLinks(typed);
  const path = fileNameOf(real) === "" ? folderOf(real) : real;
  const jsonIn = await Promise.all(
    [typed, path].filter((each) => each.endsWith(".json"))
      .map((each) => pathWithoutLinks(folderOf(each))),
  );
  return { path, jsonIn, owner };
}

/**
 * Whether this kind of plug-in may write a file that the agent reads, because
 * it can produce the expected content.
 */
function mayWrite(kind: string, { owner, setting }: UsedPath): boolean {
  if (setting !== undefined) return false;
  return kind === "config-sync" ||
    kind === "template" && owner !== "'tls_key_file'";
}

/**
 * Whether two paths conflict. A written `*.json` file also conflicts with the
 * configuration directory that contains it.
 */
function isConflict(a: UsedPath, b: UsedPath): boolean {
  return a.path === b.path ||
    a.owner === CONFIGURATION && b.setting !== undefined &&
      b.jsonIn.includes(a.path);
}
