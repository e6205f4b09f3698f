/**
 * Decides whether an agent may start although it does not read some settings: those after the
 * end of a file, in a file with another ending, or after a stray word on the command line.
 *
 * It refuses to start only if it would then run without a guard. If another source gives the
 * guard, as the real file does beside its template, there is only a warning.
 */

import { ConfigError } from "../../net/start_error.ts";
import type { WrittenSettings } from "./ignored.ts";
import { originsOf } from "./layers.ts";
import {
  FILE_SETTINGS,
  type SettingName,
  type SettingsLayer,
  type UnreadSettings,
} from "./table.ts";

/** What keeps strangers out. The settings of one group can replace each other. */
const LOCKS: readonly (readonly SettingName[])[] = [
  ["encryptKey", "keyringFile"],
  ["rpcAuth", "tokensFile"],
  ["tlsKeyFile"],
  ["bind", "interfaceName"],
  ["rpcAddr"],
];
/** These count as guards, too, in a text that was clearly meant to be read. */
const OTHER_GUARDS: readonly SettingName[] = [
  "label",
  "clusterName",
  "eventHandlers",
  "plugins",
  "checks",
];
const EVERYWHERE = /^(0\.0\.0\.0|\[?::\]?|)(:\d*)?$/;

/** Whether a setting keeps strangers out. Without their settings, other ports stay closed. */
export function isLock(name: SettingName): boolean {
  return LOCKS.some((group) => group.includes(name));
}

/** The guards among some settings, without those whose value protects no more than the default. */
export function guardsIn(written: WrittenSettings): SettingName[] {
  return [...written].flatMap(([key, value]) => {
    const name = FILE_SETTINGS.get(key.toLowerCase())?.name;
    if (name === undefined || value === "") return [];
    if (!isLock(name) && !OTHER_GUARDS.includes(name)) return [];
    if (name === "bind" && EVERYWHERE.test(value)) return [];
    return name === "rpcAddr" && !value.startsWith("unix:") ? [] : [name];
  });
}

/** @param layers all sources, with the command line */
export function lostGuards(layers: readonly SettingsLayer[]): ConfigError[] {
  return unreadIn(layers).filter((unread) => isLost(unread, layers))
    .map(({ refusal }) => new ConfigError(refusal));
}

/** The warnings about the unread settings that `lostGuards` does not refuse. */
export function unreadWarnings(layers: readonly SettingsLayer[]): string[] {
  const harmless = unreadIn(layers).filter((unread) => !isLost(unread, layers));
  return [...new Set(harmless.map(({ warning }) => warning))];
}

function unreadIn(layers: readonly SettingsLayer[]): UnreadSettings[] {
  return layers.flatMap(({ unread = [] }) => unread);
}

function isLost(
  { guards }: UnreadSettings,
  layers: readonly SettingsLayer[],
): boolean {
  return guards.some((guard) =>
    (LOCKS.find((group) => group.includes(guard)) ?? [guard])
      .every((name) => originsOf(name, layers).length === 0)
  );
}
