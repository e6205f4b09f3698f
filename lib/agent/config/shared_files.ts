/**
 * Refuses settings that would have the agent write over its own files: a snapshot in the
 * place of the keyring, or a plug-in's file among those of the configuration.
 *
 * Two settings may name one file if the agent only reads it, such as a certificate with
 * its key. Plug-ins whose content the operator chooses may write files that the agent only
 * reads: this is how certificates, tokens and settings reach all members.
 */

import { folderOf } from "../../net/disk/paths.ts";
import { pathWithoutLinks } from "../../net/disk/path_info.ts";
import { ConfigError } from "../../net/start_error.ts";
import { PATH } from "../../kit/setting.ts";
import type { AgentSettings } from "./agent_settings.ts";
import { type SettingName, SETTINGS, type SettingsLayer } from "./table.ts";

/** A file, or a folder with all that is in it. */
interface UsedPath {
  /** Without links. */
  readonly path: string;
  /** For people: "'keyring_file'". */
  readonly owner: string;
  /** At fault, if the agent writes there; `undefined` if it only reads. */
  readonly setting?: SettingName | undefined;
}

const CONFIGURATION = "the configuration";

/**
 * @param configPaths files and folders of the configuration
 * @param layers what `settings` were merged from
 * @throws {ConfigError} for the first file that would serve two settings
 */
export function checkFilesApart(
  settings: AgentSettings,
  configPaths: readonly string[],
  layers: readonly SettingsLayer[],
): void {
  const places: UsedPath[] = configPaths.map((path) => ({
    path: pathWithoutLinks(path),
    owner: CONFIGURATION,
  }));
  const add = (
    path: string,
    owner: string,
    setting: SettingName | undefined,
    rivals: readonly UsedPath[] = places,
  ) => {
    const next = { path: pathWithoutLinks(path), owner, setting };
    const other = rivals.find((each) =>
      (each.setting ?? setting) !== undefined && isSame(each, next)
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
    places.push(next);
  };
  const values: Partial<Record<SettingName, unknown>> = settings;
  for (const { name, key, takes, needs = [] } of SETTINGS) {
    const path = values[name];
    if (takes !== PATH || typeof path !== "string" || path === "") continue;
    add(path, `'${key}'`, needs.includes("write") ? name : undefined);
  }
  const origins = layers.flatMap(({ plugins = [], origin }) =>
    plugins.map(() => origin)
  );
  for (const [i, { name, kind, plugin }] of settings.plugins.entries()) {
    // Several may write parts of one file. `checkEntries` compares them.
    if (plugin.file === undefined || plugin.part !== undefined) continue;
    const origin = origins[i];
    // A plug-in that replaces the file that declares it would remove itself.
    const declaring = origin === undefined
      ? []
      : [{ path: pathWithoutLinks(origin), owner: CONFIGURATION }];
    const rivals = places.filter((place) => !mayWrite(kind.name, place));
    add(plugin.file, `the plug-in ${name}`, "plugins", [
      ...rivals,
      ...declaring,
    ]);
  }
}

/** Whether a kind of plug-in can give a file the content that its reader expects. */
function mayWrite(kind: string, { owner, setting }: UsedPath): boolean {
  if (setting !== undefined) return false;
  return kind === "config-sync" ||
    kind === "template" && owner !== "'tls_key_file'";
}

/** Whether they are one file. A new `*.json` in a folder of the configuration belongs to it. */
function isSame(a: UsedPath, b: UsedPath): boolean {
  return a.path === b.path ||
    a.owner === CONFIGURATION && b.setting !== undefined &&
      b.path.endsWith(".json") && folderOf(b.path) === a.path;
}
