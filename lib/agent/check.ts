/**
 * Checks a configuration without starting an agent, for `serf agent -check`.
 *
 * It finds every error that would make a start fail, in the order of a start. If a file has one
 * invalid key, its other keys are still checked. A file that is not JSON might contain any setting,
 * so in that case only the errors that no file could correct are reported.
 *
 * `cmd/agent/check.ts` prints the result.
 *
 * Source: serf `command.go` (setupAgent, startAgent), `agent.go` (Create, loadTagsFile,
 * loadKeyringFile), `serf.go` (Create).
 */

import { directoryOf } from "../disk/paths.ts";
import { metaOf } from "../serf/member/tags.ts";
import { decodeBase64 } from "../kit/base64.ts";
import type { LogLevel } from "../kit/log.ts";
import { isMadeByService } from "../disk/usable.ts";
import { checkBind } from "../net/listen_check.ts";
import { resolveBindAddress } from "../net/resolve.ts";
import { UNIX_SCHEME } from "../net/endpoint.ts";
import { isUnsupportedSrv, schemeOf, shownSeed } from "../net/seed_scheme.ts";
import { configFiles } from "./config/files.ts";
import {
  DEFAULT_BIND_PORT,
  type GivenSources,
  mergeSettings,
  resolveSettings,
  warningsOf,
} from "./config/settings.ts";
import { engineProblems, fixedTags } from "./config/engine_config.ts";
import { explainError, originsOf } from "./config/layers.ts";
import { lostGuards } from "./config/lost_guards.ts";
import {
  isSocket,
  type MergedSettings,
  settingOf,
  SETTINGS,
  type SettingsLayer,
} from "./config/table.ts";
import { checkPathConflicts } from "./config/path_conflicts.ts";
import { checkRpcPort } from "../rpc/rpc_port.ts";
import {
  belongsToDisabledPart,
  partsOf,
  validationErrorsOf,
} from "./config/parts.ts";
import { openKeyring } from "../access/keyring.ts";
import { checkDrainTagFits } from "./tags/own_drain.ts";
import { openTags } from "./tags/own_tags.ts";
import type { AgentLog } from "../log/log.ts";
import {
  AgentStartError,
  type ConfigError,
  runStartupStep,
  SettingError,
} from "../system/start_error.ts";
import { allWarnings } from "./warnings.ts";
import { bindText, startText, WARNING } from "../kit/wording.ts";
import { isDenial } from "../disk/denial.ts";

/** The maximum number of errors listed. A file that is not a configuration may have thousands. */
const PROBLEMS_MAX = 40;

export interface ConfigCheckReport {
  /** Errors that a start would fail with, as it would print them. */
  readonly problems: readonly string[];
  /** The messages that a start would print, the warnings, and notes on ignored settings. */
  readonly notes: readonly string[];
  /** Whether each error is a permission that this user lacks. */
  readonly isDenied: boolean;
  /** Absent if a file could not be read. */
  readonly merged?: MergedSettings;
  readonly layers: readonly SettingsLayer[];
}

export async function checkConfiguration(
  { paths, localConfig, flags, flagErrors, world }: GivenSources,
): Promise<ConfigCheckReport> {
  const notes: string[] = [];
  const errors: SettingError[] = [...flagErrors];
  const layers: SettingsLayer[] = [];
  let isUnreadable = false;
  for await (const file of configFiles(paths, { localConfig })) {
    layers.push(file.layer);
    if (file.error !== undefined) errors.push(file.error);
    isUnreadable ||= file.isUnreadable;
  }
  layers.push(flags);
  errors.push(...lostGuards(layers));
  const noted = { ...world, say: (message: string) => notes.push(message) };
  const found: SettingError[] = [];
  const add = (error: SettingError) => {
    found.push(error);
  };
  const merged = mergeSettings(layers, noted, add);
  const settled = await resolveSettings(merged, noted, add);
  if (settled !== undefined) {
    try {
      await checkPathConflicts(settled, paths, layers);
    } catch (error) {
      add(error as ConfigError);
    }
  }
  const logged: string[] = [];
  const log = {
    log(level: LogLevel, text: string) {
      if (level === "WARN") logged.push(text.replace(/^agent: /, ""));
    },
  };
  found.push(
    ...engineProblems(merged),
    ...await environmentProblems(merged, log),
  );
  errors.push(
    ...(isUnreadable
      ? found.filter((error) => isCertain(error, merged, layers))
      : found),
  );
  const problems = errors.slice(0, PROBLEMS_MAX)
    .map((error) => explainError(error, layers));
  if (errors.length > PROBLEMS_MAX) {
    problems.push(`There are ${errors.length - PROBLEMS_MAX} more errors`);
  }
  const isDenied = errors.every(isDenial);
  const warn = (warnings: readonly string[]) =>
    warnings.map((warning) => WARNING + warning);
  if (isUnreadable) {
    return {
      problems,
      isDenied,
      notes: warn([...warningsOf(layers), ...logged]),
      layers,
    };
  }
  notes.push(
    ...warn([...logged, ...await missingDirectories(merged)]),
    ...warn(await allWarnings(merged, layers)),
  );
  for (const { name, key, isIgnored, effect } of SETTINGS) {
    if (!isIgnored) continue;
    for (const { origin, [name]: value } of layers) {
      if (value !== undefined) {
        notes.push(`Note: '${key}' in ${origin}: ${effect}`);
      }
    }
  }
  return { problems, isDenied, notes, merged, layers };
}

/**
 * Whether an error remains, whatever the unreadable file contains. This is the case if the invalid
 * value comes from another source. An error in the settings of a disabled part is not certain,
 * because the unreadable file may enable the part.
 */
function isCertain(
  { setting: name }: ConfigError,
  merged: MergedSettings,
  layers: readonly SettingsLayer[],
): boolean {
  const setting = settingOf(name);
  if (setting === undefined || originsOf(setting.name, layers).length === 0) {
    return false;
  }
  return !belongsToDisabledPart(setting.name, merged);
}

/**
 * Finds the files and addresses that would make a start fail, in the order of a start.
 *
 * @param log gets the warnings that a start would log
 */
export async function environmentProblems(
  merged: MergedSettings,
  log: Pick<AgentLog, "log"> = { log() {} },
): Promise<readonly SettingError[]> {
  const problems: SettingError[] = [];
  const add = (error: unknown) => {
    if (!(error instanceof SettingError)) throw error;
    // Two ports may have the same certificate.
    const isKnown = problems.some(({ message }) => message === error.message);
    if (!isKnown) problems.push(error);
  };
  await runStartupStep("tagsFile", startText(""), async () => {
    const own = await openTags(merged, log);
    const tags = new Map([...own, ...fixedTags(merged)]);
    if (own !== merged.tags) metaOf(tags, merged.protocolVersion);
    await checkDrainTagFits(merged, tags);
  }).catch(add);
  await openKeyring({ ...merged, encryptKey: keyOf(merged) }, { log() {} })
    .catch(add);
  await runStartupStep("bind", bindText(""), async () => {
    const { bind, interfaceName } = merged;
    // `resolveSettings` has already reported an invalid address or interface.
    const at = await resolveBindAddress(bind, DEFAULT_BIND_PORT)
      .catch(() => undefined);
    if (at !== undefined && interfaceName === "") checkBind(at);
  }).catch(add);
  await checkRpcPort(merged.rpcAddr).catch(add);
  for (const part of await partsOf(merged, { areReadFirst: false })) {
    for await (const validationError of validationErrorsOf(part, merged)) {
      add(validationError);
    }
  }
  await checkLocalSeeds(merged, log).catch(add);
  return problems;
}

/**
 * Resolves the seeds whose outcome needs no network, as a start does: files, and unsupported names.
 * Other providers are not queried, because they may not be running yet.
 *
 * @throws {AgentStartError} if no seed of `start_join` yields an address
 */
async function checkLocalSeeds(
  { startJoin, retryJoin }: MergedSettings,
  log: Pick<AgentLog, "log">,
): Promise<void> {
  const isLocal = (seed: string) =>
    schemeOf(seed) === "file" || isUnsupportedSrv(seed);
  if (![...startJoin, ...retryJoin].some(isLocal)) return;
  const { resolveProviderSeed } = await import("./providers/resolve.ts");
  const { signal } = new AbortController();
  const warnings: string[] = [];
  const failureOf = async (seed: string): Promise<string | undefined> => {
    if (!isLocal(seed)) return undefined;
    const from = `from '${shownSeed(seed)}'`;
    const warn = (text: string) => {
      warnings.push(`Seeds ${from}: ${text}`);
    };
    return await resolveProviderSeed(seed, { defaultPort: 0, signal, warn })
      .then(() => undefined, ({ message }) => `No seeds ${from}: ${message}`);
  };
  const atStart = await Promise.all(startJoin.map(failureOf));
  const later = await Promise.all(retryJoin.map(failureOf));
  if (startJoin.length > 0 && !atStart.includes(undefined)) {
    throw new AgentStartError(atStart.join("\n"), { setting: "startJoin" });
  }
  for (const text of new Set([...warnings, ...atStart, ...later])) {
    if (text !== undefined) log.log("WARN", `agent: ${text}`);
  }
}

/**
 * Decodes `encrypt_key`. An invalid key counts as none here, because `resolveSettings` reports it.
 */
function keyOf({ encryptKey }: MergedSettings): Uint8Array | undefined {
  try {
    return encryptKey === "" ? undefined : decodeBase64(encryptKey);
  } catch {
    return undefined;
  }
}

/** Warns of missing directories that a service manager usually creates just before the start. */
async function missingDirectories(merged: MergedSettings): Promise<string[]> {
  const files = [
    ...SETTINGS.filter(({ lock }) => lock?.kind === "file"),
    ...SETTINGS.filter(({ name }) => name === "tagsFile"),
    ...SETTINGS.filter((each) => isSocket(each, merged[each.name])),
  ];
  const needed = new Map<string, string[]>();
  for (const { name, label } of files) {
    const path = String(merged[name]).replace(UNIX_SCHEME, "");
    const directory = directoryOf(path);
    if (!isMadeByService(path) || !await isMissing(directory)) continue;
    needed.getOrInsert(directory, []).push(label);
  }
  return [...needed].map(([directory, keys]) =>
    `The directory ${directory} of '${keys.join("' and '")}' does not exist; ` +
    "create it before the start, unless the service does (StateDirectory= of systemd)"
  );
}

function isMissing(path: string): Promise<boolean> {
  return Deno.stat(path)
    .then(() => false, (error) => error instanceof Deno.errors.NotFound);
}
