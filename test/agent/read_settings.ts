import type { SettingsLayer } from "../../lib/agent/config/table.ts";
import type { AgentSettings } from "../../lib/agent/config/agent_settings.ts";
import {
  type HostEnvironment,
  mergeSettings,
  resolveSettings,
} from "../../lib/agent/config/settings.ts";

/** Merges and resolves settings as an agent does when it starts. */
export async function readSettings(
  layers: readonly SettingsLayer[],
  world: HostEnvironment,
): Promise<AgentSettings> {
  const settings = await resolveSettings(mergeSettings(layers, world), world);
  return settings as AgentSettings;
}
