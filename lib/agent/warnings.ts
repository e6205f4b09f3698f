/**
 * Collects all warnings about a configuration with which an agent can start.
 *
 * The agent logs them at each start and reload, and `serf agent -check`, `serf reload` and `serf
 * doctor` show them. A warning is for a setting whose result is right, but probably not meant. See
 * "Warn or refuse" in `CONTRIBUTING.md`.
 */

import { ignoredImageFiles } from "./config/image_files.ts";
import { warningsOf } from "./config/settings.ts";
import type { MergedSettings, SettingsLayer } from "./config/table.ts";
import { securityWarnings } from "./security.ts";
import { likelyProblems } from "./likely_problems.ts";

/** Returns one sentence for each warning, without its period. */
export async function allWarnings(
  merged: MergedSettings,
  layers: readonly SettingsLayer[],
): Promise<readonly string[]> {
  return [
    ...warningsOf(layers),
    ...await ignoredImageFiles(merged, layers),
    ...await likelyProblems(merged),
    ...await securityWarnings({ merged, layers }),
  ];
}
