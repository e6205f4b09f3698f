/** All mutations, grouped by layer. */

import { AGENT_MUTATIONS } from "./agent.ts";
import { CMD_MUTATIONS } from "./cmd.ts";
import { ENGINE_MUTATIONS } from "./engines.ts";
import { HTTP_MUTATIONS } from "./http.ts";
import type { Mutation } from "./mutation.ts";
import { NET_MUTATIONS } from "./net.ts";
import { PLUGINS_MUTATIONS } from "./plugins.ts";
import { SETTINGS_MUTATIONS } from "./settings.ts";

export const LAYERS = {
  agent: AGENT_MUTATIONS,
  cmd: CMD_MUTATIONS,
  engines: ENGINE_MUTATIONS,
  http: HTTP_MUTATIONS,
  net: NET_MUTATIONS,
  plugins: PLUGINS_MUTATIONS,
  settings: SETTINGS_MUTATIONS,
} as const satisfies Record<string, readonly Mutation[]>;

export type LayerName = keyof typeof LAYERS;

/**
 * Returns the file's contents with the mutation applied.
 *
 * @throws {Error} if the file does not have the right text exactly once
 */
export function applyMutation(
  text: string,
  { file, right, wrong }: Mutation,
): string {
  const parts = text.split(right);
  if (parts.length !== 2) {
    throw new Error(`${file} has ${parts.length - 1} times: ${right}`);
  }
  return parts.join(wrong);
}
