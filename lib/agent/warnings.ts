/**
 * All warnings about a configuration with which an agent can start.
 *
 * The log has them at each start and reload, and `serf agent -check`, `serf reload` and
 * `serf doctor` show them. A new doubt about something that a release has accepted belongs into
 * one of the sources below, instead of a refusal.
 */

import { warningsOf } from "./config/settings.ts";
import type { MergedSettings, SettingsLayer } from "./config/table.ts";
import { securityWarnings } from "./security.ts";
import { likelyProblems } from "./likely_problems.ts";

/** @returns a sentence for each, without its period */
export async function allWarnings(
  merged: MergedSettings,
  layers: readonly SettingsLayer[],
): Promise<readonly string[]> {
  return [
    ...warningsOf(layers),
    ...await likelyProblems(merged),
    ...await securityWarnings({ merged, layers }),
  ];
}
