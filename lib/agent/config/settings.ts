/**
 * Turns the sources of settings into the values that an agent and its engine
 * start with.
 *
 *     defaults, files, flags ──merge──▶ MergedSettings ──resolve──▶ AgentSettings
 *     (layers of raw values)            (raw values)               (typed, resolved)
 *                                                                        │
 *                                       DriverConfig ◀──engineConfig─────┘
 *
 * There are two steps, as in HashiCorp's agent. Merging combines the layers,
 * checks rules between settings and prints warnings. Resolving parses strings
 * into values, and consults DNS and the machine's network interfaces. Both
 * steps report errors in the same order as HashiCorp's agent, and by default
 * stop at the first.
 *
 * Source: serf `config.go` (MergeConfig, AddrParts), `command.go` (readConfig,
 * setupAgent), `serf.go` (Create).
 */

import type { HostPort } from "../../kit/address.ts";
import { decodeBase64 } from "../../kit/base64.ts";
import { LOG_LEVELS, type LogLevel, parseLogLevel } from "../../kit/log.ts";
import {
  interfaceAddresses,
  isWildcard,
  NO_INTERFACE,
} from "../../net/interfaces.ts";
import { type Lookup, resolveBindAddress } from "../../net/resolve.ts";
import { addressProblem } from "../../net/seed_address.ts";
import { schemeOf, shownSeed } from "../../net/seed_scheme.ts";
import { type ProfileName, PROFILES } from "../../swim/config.ts";
import { ConfigError, SettingError } from "../../system/start_error.ts";
import { readConfigPaths, type ReadOptions } from "./files.ts";
import { addressOnInterface } from "./interface_address.ts";
import {
  declarationOf,
  DECLARATIONS,
  isOn,
  parseForParts,
  PART_NAMES,
  partsOf,
  validationErrorsOf,
  withoutInvalidItems,
} from "./parts.ts";
import type { AgentSettings } from "./agent_settings.ts";
import { emptyValueWarnings, explainError, mergeLayers } from "./layers.ts";
import { lostGuards, unreadWarnings } from "./lost_guards.ts";
import { checkPathConflicts } from "./path_conflicts.ts";
import {
  type MergedSettings,
  type SettingName,
  type SettingsLayer,
} from "./table.ts";
import type { PlainSettings } from "./agent_settings.ts";
import { DEPRECATION, WARNING } from "../../kit/wording.ts";

/** Gossip port of an address without a port. */
export const DEFAULT_BIND_PORT = 7946;
/**
 * Matches a port without a host, such as `:7946`, but not an IPv6 address
 * without brackets.
 */
const PORT_ALONE = /^(\[\])?:[^:]*$/;
/** The minimum for the retry interval and for the broadcast timeout. */
const WAIT_MS_MIN = 1_000;

/** The host functions that validation needs. Tests replace it. */
export interface HostEnvironment {
  hostname(): string;
  readonly lookup?: Lookup;
  /** Addresses of a network interface; `undefined` if it does not exist. */
  interfaceAddresses?(name: string): readonly string[] | undefined;
  /** Prints a warning, or a choice that was made. */
  say?(message: string): void;
}

/** The sources of settings that the command line and the environment give. */
export interface GivenSources {
  /** Files and directories, in their order. */
  readonly paths: readonly string[];
  /** The text of `SERF_LOCAL_CONFIG`. It ranks above the files and below the flags. */
  readonly localConfig?: string | undefined;
  /** The layer of the valid flags. `flagErrors` has the errors for invalid flags. */
  readonly flags: SettingsLayer;
  readonly flagErrors: readonly ConfigError[];
  readonly world: HostEnvironment;
}

/**
 * Reads, merges and resolves an agent's settings, at the start and for each
 * reload.
 */
export class SettingsSources {
  #layers: readonly SettingsLayer[] = [];
  #merged: MergedSettings | undefined;

  constructor(readonly given: GivenSources) {}

  /** The layers that the last `merge` has read. */
  get layers(): readonly SettingsLayer[] {
    return this.#layers;
  }

  /**
   * Whether the log is JSON. Before the first merge, only the flags are
   * considered.
   */
  get isJson(): boolean {
    return (this.#merged ?? this.given.flags).logJson ?? false;
  }

  /**
   * Reads the files, and merges them with the variable and the flags.
   *
   * @throws {ConfigError} for the first error
   */
  async merge(
    options: Pick<ReadOptions, "isReload"> = {},
  ): Promise<MergedSettings> {
    const { paths, localConfig, flags, flagErrors: [validationError], world } =
      this.given;
    if (validationError !== undefined) throw validationError;
    const files = await readConfigPaths(paths, { ...options, localConfig });
    this.#layers = [...files, flags];
    const [lost] = lostGuards(this.layers);
    if (lost !== undefined) throw lost;
    this.#merged = mergeSettings(this.layers, world);
    return this.#merged;
  }

  /**
   * Repeats a `merge` that has succeeded. If that fails, as for a pipe or a file with a new mistake,
   * the earlier settings stay, as they do when a reload fails.
   */
  async mergeOrKeep(warn: (text: string) => void): Promise<MergedSettings> {
    const [layers, merged] = [this.#layers, this.#merged];
    try {
      return await this.merge({ isReload: true });
    } catch (error) {
      if (merged === undefined) throw error;
      warn(
        `Keeping the settings as they were first read: ${
          (error as Error).message
        }`,
      );
      this.#layers = layers;
      return merged;
    }
  }

  /**
   * Resolves merged settings, and checks that no two of them write the same
   * file.
   *
   * @throws {ConfigError} for the first error
   */
  async resolve(
    merged: MergedSettings,
    world = this.given.world,
  ): Promise<AgentSettings> {
    const settings = await resolveSettings(merged, world) as AgentSettings;
    await checkPathConflicts(settings, this.given.paths, this.layers);
    return settings;
  }

  /**
   * Like `merge`, but for a reload. It also finds the errors that would make
   * the next start fail. It does not resolve host names, so that a reload works
   * while DNS is down.
   *
   * @param prepare reads the files that the new settings name
   * @throws {ConfigError} whose message already includes the hint of
   *   `explainError`
   */
  async mergeAgain(
    prepare: (next: MergedSettings) => Promise<void>,
  ): Promise<MergedSettings> {
    try {
      const next = await this.merge({ isReload: true });
      await prepare(next);
      const lookup: Lookup = () => Promise.resolve(["127.0.0.1"]);
      await this.resolve(next, { ...this.given.world, lookup });
      return next;
    } catch (cause) {
      const text = cause instanceof SettingError
        ? explainError(cause, this.layers)
        : (cause as Error).message;
      throw new ConfigError(text, { cause });
    }
  }
}

/**
 * Returns the warnings about settings that have no effect, each without a final
 * period.
 */
export function warningsOf(layers: readonly SettingsLayer[]): string[] {
  return [
    ...layers.flatMap(({ warnings = [] }) => warnings),
    ...unreadWarnings(layers),
    ...emptyValueWarnings(layers),
  ];
}

/**
 * Is called with each error. If it returns instead of throwing, validation
 * continues.
 */
type OnSettingError = (error: SettingError) => void;

/**
 * Builds an error for a setting.
 *
 * @param item the invalid item, if the setting is a list
 */
function settingError(
  setting: SettingName,
  message: string,
  item?: unknown,
  remedy?: string,
): ConfigError {
  return new ConfigError(message, { setting, item, remedy });
}

function refuse(error: SettingError): never {
  throw error;
}

/**
 * Merges the layers and applies the rules between settings: the node name
 * defaults to the host name, the role becomes a tag, and waits that are too
 * short become 1 s. Invalid items of lists are left out if `report` returns.
 *
 * @throws {ConfigError} if `report` throws it
 */
export function mergeSettings(
  layers: readonly SettingsLayer[],
  world: HostEnvironment,
  report: OnSettingError = refuse,
): MergedSettings {
  const merged = withoutInvalidItems(mergeLayers(layers), report);
  const { interfaceName, role } = merged;
  const hasInterface = (name: string) => addressesOf(name, world) !== undefined;
  if (interfaceName !== "" && !hasInterface(interfaceName)) {
    report(
      settingError(
        "interfaceName",
        `Invalid network interface: ${NO_INTERFACE}`,
      ),
    );
  }
  const partWarnings: string[] = [];
  for (const { checkRules } of DECLARATIONS) {
    const broken = checkRules?.(merged, { hasInterface });
    for (const validationError of broken?.errors ?? []) report(validationError);
    partWarnings.push(...broken?.warnings ?? []);
  }
  const say = (message: string) => world.say?.(message);
  if (role !== "") {
    say(`${DEPRECATION}'Role' has been replaced with 'Tags'`);
  }
  const clampToMinimum = (name: string, ms: number) => {
    if (ms >= WAIT_MS_MIN) return ms;
    say(`${WARNING}'${name}' is too low. Setting to 1s`);
    return WAIT_MS_MIN;
  };
  const result = {
    ...merged,
    nodeName: merged.nodeName || world.hostname(),
    tags: new Map([
      ...merged.tags,
      ...(role === "" ? [] : [["role", role]] as const),
    ]),
    retryIntervalMs: clampToMinimum("RetryInterval", merged.retryIntervalMs),
    broadcastTimeoutMs: clampToMinimum(
      "BroadcastTimeout",
      merged.broadcastTimeoutMs,
    ),
  };
  for (const warning of partWarnings) say(`${WARNING}${warning}`);
  return result;
}

/**
 * Parses and resolves the merged settings.
 *
 * @returns `undefined` if there were errors and `report` did not throw
 * @throws {ConfigError} if `report` throws it
 */
export async function resolveSettings(
  merged: MergedSettings,
  world: HostEnvironment,
  report: OnSettingError = refuse,
): Promise<AgentSettings | undefined> {
  let isValid = true;
  /**
   * Runs one step and reports its error. After an error the returned value is a
   * placeholder, which is safe because no settings are returned then.
   */
  const attempt = async <T>(step: () => T | Promise<T>): Promise<T> => {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      report(error);
      isValid = false;
      return undefined as T;
    }
  };
  const logLevel = await attempt(() => readLogLevel(merged.logLevel));

  const given = await attempt(() => readAddress("bind", merged.bind, world));
  const bind = given &&
    await attempt(() => bindOnInterface(merged.interfaceName, given, world));
  const advertise = await attempt(() =>
    merged.advertise === ""
      ? undefined
      : readAddress("advertise", merged.advertise, world)
  );
  // The key is decoded here, because the agent opens its keyring before any part.
  const encryptKey = await attempt(() =>
    merged.encryptKey === "" ? undefined : asSettingError(
      "Invalid encryption key",
      "encryptKey",
      () => decodeBase64(merged.encryptKey),
    )
  );
  const profile = await attempt(() => readProfile(merged.profile));
  const canJoin = hasUsableSeed(merged);
  for (const setting of ["startJoin", "retryJoin"] as const) {
    for (const seed of new Set(merged[setting])) {
      await attempt(() => checkSeed(setting, seed, canJoin));
    }
  }
  for (const part of await partsOf(merged, { areReadFirst: true })) {
    for await (const validationError of validationErrorsOf(part, merged)) {
      report(validationError);
      isValid = false;
    }
  }
  const parsed = await attempt(() => parseForParts(merged));
  await attempt(() => checkOnConflict(merged.onConflict));
  if (!isValid) return undefined;
  return {
    ...merged,
    logLevel,
    bind,
    interfaceWildcard: merged.interfaceName !== "" && isWildcard(given.host)
      ? given.host
      : undefined,
    advertise,
    encryptKey,
    profile,
    ...parsed,
  };
}

/**
 * Parses the values of `-tag`.
 *
 * @throws {ConfigError} if a value is not `KEY=VALUE`
 */
export function parseTags(texts: readonly string[]): Map<string, string> {
  return new Map(texts.map((text) => {
    const equals = text.indexOf("=");
    if (equals < 1) throw new ConfigError(`Error: Invalid tag: '${text}'`);
    return [text.slice(0, equals), text.slice(equals + 1)];
  }));
}

/**
 * Parses the name of a log level, in any case.
 *
 * @throws {ConfigError} if the level does not exist
 */
export function readLogLevel(text: string): LogLevel {
  const level = parseLogLevel(text);
  if (level !== undefined) return level;
  throw new ConfigError(
    `Invalid log level: ${text.toUpperCase()}. ` +
      `Valid log levels are: [${LOG_LEVELS.join(" ")}]`,
    { setting: "logLevel" },
  );
}

/** Whether an agent looks for members without seeds. */
export function hasDiscovery(merged: PlainSettings): boolean {
  return PART_NAMES.some((name) =>
    declarationOf(name).findsMembers && isOn(name, merged)
  );
}

/** Whether an agent has a way to find its cluster. */
export function hasUsableSeed(merged: MergedSettings): boolean {
  return hasDiscovery(merged) ||
    [...merged.startJoin, ...merged.retryJoin].some((seed) =>
      schemeOf(seed) !== undefined || addressProblem(seed) === undefined
    );
}

/**
 * Checks the syntax of a seed. Names are not resolved, since a name that is
 * unknown now may exist later.
 *
 * @param canJoin whether another seed or mDNS can lead to the cluster. An
 *   invalid address then causes only a warning; see `likely_problems.ts`
 * @throws {ConfigError} if the seed can never name a member
 */
async function checkSeed(
  setting: "startJoin" | "retryJoin",
  seed: string,
  canJoin: boolean,
): Promise<void> {
  if (schemeOf(seed) !== undefined) {
    const { parseProvider } = await import(
      "../providers/spec.ts"
    );
    const what = `Invalid seed '${shownSeed(seed)}'`;
    await asSettingError(what, setting, () => parseProvider(seed), {
      item: seed,
    });
    return;
  }
  // Scripts pass an empty variable as the seed of a cluster's first agent.
  if (seed === "" || canJoin) return;
  const validationError = addressProblem(seed);
  if (validationError === undefined) return;
  const text = `Invalid address to join '${
    shownSeed(seed)
  }': it ${validationError.what}`;
  throw settingError(setting, `${text}\n    ${validationError.remedy}`, seed);
}

function addressesOf(
  name: string,
  world: HostEnvironment,
): readonly string[] | undefined {
  return (world.interfaceAddresses ?? interfaceAddresses)(name);
}

function bindOnInterface(
  name: string,
  bind: HostPort,
  world: HostEnvironment,
): HostPort {
  // The merge has reported an interface that does not exist.
  const addresses = name === "" ? undefined : addressesOf(name, world);
  if (addresses === undefined) return bind;
  const chosen = addressOnInterface(name, addresses, bind);
  if (chosen !== bind) {
    world.say?.(`Using interface '${name}' address '${chosen.host}'`);
  }
  return chosen;
}

async function readAddress(
  setting: "bind" | "advertise",
  text: string,
  world: HostEnvironment,
): Promise<HostPort> {
  return await asSettingError(
    `Invalid ${setting} address`,
    setting,
    () => {
      // For `bind`, a missing host means `0.0.0.0`, which cannot be advertised.
      if (setting === "advertise" && PORT_ALONE.test(text)) {
        throw new SyntaxError(`address ${text}: missing host in address`);
      }
      return resolveBindAddress(text, DEFAULT_BIND_PORT, world.lookup);
    },
  ).catch((error: ConfigError) => {
    const [name = ""] = text.split(":");
    if (setting !== "bind" || !isInterface(name, world)) throw error;
    const remedy =
      `takes an address; for the interface ${name}, use -iface or "interface"`;
    throw new ConfigError(error.message, {
      cause: error.cause,
      setting,
      remedy,
    });
  });
}

function isInterface(name: string, world: HostEnvironment): boolean {
  try {
    return addressesOf(name, world) !== undefined;
  } catch {
    // The system does not list its interfaces.
    return false;
  }
}

/**
 * Runs a step, and rethrows any error as a `ConfigError` for the setting, with
 * `what` as its prefix.
 */
async function asSettingError<T>(
  what: string,
  setting: SettingName,
  step: () => T | Promise<T>,
  more: { readonly item?: unknown } = {},
): Promise<T> {
  try {
    return await step();
  } catch (error) {
    throw new ConfigError(`${what}: ${(error as Error).message}`, {
      cause: error,
      setting,
      ...more,
    });
  }
}

function checkOnConflict(text: string): void {
  if (["stop", "rename", "wait"].includes(text)) return;
  throw settingError(
    "onConflict",
    `on_conflict must be stop, rename or wait, not ${text}`,
  );
}

function readProfile(text: string): ProfileName {
  if (Object.hasOwn(PROFILES, text)) return text as ProfileName;
  throw settingError("profile", `Unknown profile: ${text}`);
}
