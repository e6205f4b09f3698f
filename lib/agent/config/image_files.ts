/**
 * Finds settings that a user has put into `/etc/serf` of our container image, and that the agent
 * does not read. The image names that directory in its default arguments, and any argument of
 * `docker run` replaces all of them. The agent would then silently run without its key or token.
 *
 * The image cannot always read the directory instead: the Kubernetes sidecar must leave it out.
 */

import { pathWithoutLinks } from "../../disk/path_info.ts";
import { shellWord } from "../../kit/shell_words.ts";
import { pathIn } from "../../disk/paths.ts";
import { readUserFile } from "../../disk/read_user_file.ts";
import { namesIn } from "./files.ts";
import { settingsIn } from "./ignored.ts";
import { isFileOrigin } from "./local_config.ts";
import type { MergedSettings, SettingsLayer } from "./table.ts";

export interface ImagePaths {
  readonly directory: string;
  /**
   * A copy of the image's own file in the directory, over which a user may mount another one. It
   * exists only in the image.
   */
  readonly original: string;
}

/** As in `packaging/docker/Dockerfile`. */
const IMAGE_PATHS: ImagePaths = {
  directory: "/etc/serf",
  original: "/usr/share/serf/image.json",
};

/** Returns a warning for each such file, without its period. Outside the image there is none. */
export async function ignoredImageFiles(
  merged: MergedSettings,
  layers: readonly SettingsLayer[],
  { directory, original }: ImagePaths = IMAGE_PATHS,
): Promise<string[]> {
  const originalText = await textOf(original);
  if (originalText === undefined) return [];
  const listing = await namesIn(directory).catch(() => undefined);
  // A tags file may have keys that look like settings.
  const used = await Promise.all(
    [...layers.map(({ origin }) => origin), merged.tagsFile]
      .filter(isFileOrigin).map(pathWithoutLinks),
  );
  // A setting may name the file for another purpose, as an argument of a handler does.
  const values = JSON.stringify(merged);
  const warnings: string[] = [];
  for (const name of listing?.read ?? []) {
    const path = pathIn(directory, name);
    if (used.includes(await pathWithoutLinks(path))) continue;
    if (values.includes(path)) continue;
    // A file that this user cannot read probably has secrets, so it counts.
    const text = await textOf(path);
    if (text === originalText) continue;
    if (text !== undefined && settingsIn(text).size === 0) continue;
    warnings.push(
      `${path} is not read, because arguments replace the image's ` +
        `-config-dir=${directory}; add that flag, or ` +
        `-config-file=${shellWord(path)}`,
    );
  }
  return warnings;
}

function textOf(path: string): Promise<string | undefined> {
  return readUserFile(path).catch(() => undefined);
}
