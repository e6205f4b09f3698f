/** All mutations, grouped by layer. */

import { AGENT_MISTAKES } from "./agent.ts";
import { CMD_MISTAKES } from "./cmd.ts";
import { ENGINE_MISTAKES } from "./engines.ts";
import { HTTP_MISTAKES } from "./http.ts";
import type { Mistake } from "./mistake.ts";
import { NET_MISTAKES } from "./net.ts";
import { PLUGINS_MISTAKES } from "./plugins.ts";
import { SETTINGS_MISTAKES } from "./settings.ts";

export const ROOMS = {
  agent: AGENT_MISTAKES,
  cmd: CMD_MISTAKES,
  engines: ENGINE_MISTAKES,
  http: HTTP_MISTAKES,
  net: NET_MISTAKES,
  plugins: PLUGINS_MISTAKES,
  settings: SETTINGS_MISTAKES,
} as const satisfies Record<string, readonly Mistake[]>;

export type RoomName = keyof typeof ROOMS;

/**
 * Returns the file's contents with the mutation applied.
 *
 * @throws {Error} if the file does not have the right text exactly once
 */
export function planted(text: string, { file, right, wrong }: Mistake): string {
  const parts = text.split(right);
  if (parts.length !== 2) {
    throw new Error(`${file} has ${parts.length - 1} times: ${right}`);
  }
  return parts.join(wrong);
}
