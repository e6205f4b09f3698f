/**
 * Turns the sources of settings into what an agent and its engine are started with.
 *
 *     defaults, files, flags ──merge──▶ MergedSettings ──resolve──▶ AgentSettings
 *     (layers of raw values)            (raw values)               (typed, resolved)
 *                                                                        │
 *                                       DriverConfig ◀──engineConfig─────┘
 *
 * There are two steps, as in the original. The merge checks the layers together
 * and prints warnings. Resolving turns texts into values, and asks the resolver
 * and the machine's network interfaces. Both report mistakes in the order of the
 * original, and stop at the first by default.
 *
 * Source: serf `config.go` (MergeConfig, AddrParts), `command.go` (readConfig,
 * setupAgent), `serf.go` (Create).
 */

import type { HostPort } from "../../kit/address.ts";
import { decodeBase64 } from "../../kit/base64.ts";
import { LOG_LEVELS, type LogLevel, parseLogLevel } from "../../kit/log.ts";
import { interfaceAddresses, isWildcard } from "../../net/interfaces.ts";
import { type Lookup, resolveBindAddress } from "../../net/resolve.ts";
import { addressMistake } from "../../net/seed_address.ts";
import { schemeOf, shownSeed } from "../../net/seed_scheme.ts";
import type { CheckedEntry, RawEntry } from "../../parts/plugins/entry.ts";
import { CLUSTER_TAG } from "../../serf/member/cluster_name.ts";
import { type ProfileName, PROFILES } from "../../swim/config.ts";
import {
  checkResuming,
  type EventHandler,
  type HandlerEntry,
  HandlerSpecError,
  parseHandler,
} from "../../parts/handlers/spec.ts";
import { ConfigError, SettingError } from "../../net/start_error.ts";
import { readConfigPaths, type ReadOptions } from "./files.ts";
import { addressOnInterface } from "./interface_address.ts";
import { mistakesIn, partsOf } from "./parts.ts";
import type { AgentSettings } from "./agent_settings.ts";
import { emptyValueWarnings, explainError, mergeLayers } from "./layers.ts";
import { lostGuards, unreadWarnings } from "./lost_guards.ts";
import { checkFilesApart } from "./shared_files.ts";
import {
  type MergedSettings,
  type SettingName,
  type SettingsLayer,
} from "./table.ts";

/** Gossip port of an address without a port. */
export const DEFAULT_BIND_PORT = 7946;
/** An address without a host. IPv6 without brackets has more colons. */
const PORT_ALONE = /^(\[\])?:[^:]*$/;
const NO_INTERFACE = "route ip+net: no such network interface";
/** Shortest pause between joins, and shortest broadcast timeout, ms. */
const WAIT_MS_MIN = 1_000;

/** The machine that settings are checked against. */
export interface ConfigWorld {
  hostname(): string;
  readonly lookup?: Lookup;
  /** Addresses of a network interface; `undefined` if it does not exist. */
  interfaceAddresses?(name: string): readonly string[] | undefined;
  /** Prints a warning, or a choice that was made. */
  say?(message: string): void;
}

/** What a command line says about settings. */
export interface GivenSources {
  /** Files and directories, in their order. */
  readonly paths: readonly string[];
  /** The valid flags, and what is wrong with the others. */
  readonly flags: SettingsLayer;
  readonly flagMistakes: readonly ConfigError[];
  readonly world: ConfigWorld;
}

/** The sources of an agent's settings, at the start and for reloads. */
export class SettingsSources {
  /** What each source says, by the last `merge`. */
  layers: readonly SettingsLayer[] = [];
  #merged: MergedSettings | undefined;

  constructor(readonly given: GivenSources) {}

  /** Whether standard output is JSON, as far as the sources were read. */
  get isJson(): boolean {
    return (this.#merged ?? this.given.flags).logJson ?? false;
  }

  /** @throws {ConfigError} with the first mistake */
  async merge(options: ReadOptions = {}): Promise<MergedSettings> {
    const { paths, flags, flagMistakes: [mistake], world } = this.given;
    if (mistake !== undefined) throw mistake;
    this.layers = [...await readConfigPaths(paths, options), flags];
    const [lost] = lostGuards(this.layers);
    if (lost !== undefined) throw lost;
    this.#merged = mergeSettings(this.layers, world);
    return this.#merged;
  }

  /** @throws {ConfigError} with the first mistake */
  async resolve(
    merged: MergedSettings,
    world = this.given.world,
  ): Promise<AgentSettings> {
    const settings = await resolveSettings(merged, world) as AgentSettings;
    checkFilesApart(settings, this.given.paths, this.layers);
    return settings;
  }

  /**
   * Like `merge`, for a reload. Also finds the mistakes with which the next start would fail,
   * but looks up no names: a name server that is away must not keep a reload from working.
   *
   * @param prepare reads the files that the new settings name
   * @throws {ConfigError} with a message that is already explained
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

/** What they say in vain, each a sentence without its period. */
export function warningsOf(layers: readonly SettingsLayer[]): string[] {
  return [
    ...layers.flatMap(({ warnings = [] }) => warnings),
    ...unreadWarnings(layers),
    ...emptyValueWarnings(layers),
  ];
}

/** Called with each mistake. If it returns, the search for mistakes goes on. */
type ReportMistake = (error: SettingError) => void;

/** @param item the one of a list at fault */
function mistakeIn(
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
 * Merges the layers and applies the rules between settings: the node's name
 * defaults to the machine's, the role becomes a tag, and waits that are too
 * short become 1 s. Handlers with a mistake are left out if `report` returns.
 *
 * @throws {ConfigError} what `report` throws
 */
export function mergeSettings(
  layers: readonly SettingsLayer[],
  world: ConfigWorld,
  report: ReportMistake = refuse,
): MergedSettings {
  const merged = mergeLayers(layers);
  const handlers: EventHandler[] = [];
  const validEntries: HandlerEntry[] = [];
  for (const entry of merged.eventHandlers) {
    try {
      const handler = parseHandler(entry);
      checkResuming(handler, handlers, merged.eventLog !== "");
      handlers.push(handler);
      validEntries.push(entry);
    } catch (error) {
      if (!(error instanceof HandlerSpecError)) throw error;
      const { message, hint } = error;
      const text = hint === "" ? message : `${message}\n    ${hint}`;
      report(mistakeIn("eventHandlers", text, entry, "has this handler"));
    }
  }
  const { interfaceName, role } = merged;
  if (interfaceName !== "" && addressesOf(interfaceName, world) === undefined) {
    report(
      mistakeIn("interfaceName", `Invalid network interface: ${NO_INTERFACE}`),
    );
  }
  checkDiscovery(merged, world, report);
  const say = (message: string) => world.say?.(message);
  if (role !== "") {
    say("Deprecation warning: 'Role' has been replaced with 'Tags'");
  }
  const clampToMinimum = (name: string, ms: number) => {
    if (ms >= WAIT_MS_MIN) return ms;
    say(`Warning: '${name}' is too low. Setting to 1s`);
    return WAIT_MS_MIN;
  };
  const { clusterName } = merged;
  const result = {
    ...merged,
    eventHandlers: validEntries,
    nodeName: merged.nodeName || world.hostname(),
    tags: new Map([
      ...merged.tags,
      ...(role === "" ? [] : [["role", role]] as const),
      ...(clusterName === "" ? [] : [[CLUSTER_TAG, clusterName]] as const),
    ]),
    retryIntervalMs: clampToMinimum("RetryInterval", merged.retryIntervalMs),
    broadcastTimeoutMs: clampToMinimum(
      "BroadcastTimeout",
      merged.broadcastTimeoutMs,
    ),
  };
  if (merged.rejoinAfterLeave && merged.snapshotPath === "") {
    say("Warning: 'RejoinAfterLeave' enabled without snapshot file");
  }
  return result;
}

/**
 * @returns `undefined` if there were mistakes and `report` did not throw
 * @throws {ConfigError} what `report` throws
 */
export async function resolveSettings(
  merged: MergedSettings,
  world: ConfigWorld,
  report: ReportMistake = refuse,
): Promise<AgentSettings | undefined> {
  let isValid = true;
  /** A step without a result ends the search, or makes all results void. */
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
  const encryptKey = await attempt(() =>
    merged.encryptKey === "" ? undefined : blaming(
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
    for await (const mistake of mistakesIn(part, merged)) {
      report(mistake);
      isValid = false;
    }
  }
  const plugins = await attempt(() => readPlugins(merged.plugins));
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
    plugins,
    eventHandlers: merged.eventHandlers.map(parseHandler),
  };
}

/** @throws {ConfigError} for the first mistake */
export async function readPlugins(
  entries: readonly RawEntry[],
): Promise<readonly CheckedEntry[]> {
  if (entries.length === 0) return [];
  const { checkEntries } = await import("../../parts/plugins/entry.ts");
  return await blaming(
    "Invalid plug-in",
    "plugins",
    () => checkEntries(entries),
    { remedy: "has this plug-in" },
  );
}

/** @throws {ConfigError} if a text is not `KEY=VALUE` */
export function parseTags(texts: readonly string[]): Map<string, string> {
  return new Map(texts.map((text) => {
    const equals = text.indexOf("=");
    if (equals < 1) throw new ConfigError(`Error: Invalid tag: '${text}'`);
    return [text.slice(0, equals), text.slice(equals + 1)];
  }));
}

/** @throws {ConfigError} if the level does not exist */
export function readLogLevel(text: string): LogLevel {
  const level = parseLogLevel(text);
  if (level !== undefined) return level;
  throw new ConfigError(
    `Invalid log level: ${text.toUpperCase()}. ` +
      `Valid log levels are: [${LOG_LEVELS.join(" ")}]`,
    { setting: "logLevel" },
  );
}

function checkDiscovery(
  merged: MergedSettings,
  world: ConfigWorld,
  report: ReportMistake,
): void {
  const { discover, mdnsInterface, mdnsDisableIpv4, mdnsDisableIpv6 } = merged;
  if (mdnsInterface !== "" && discover === "") {
    const text = "mDNS interface specified without enabling mDNS discovery";
    report(mistakeIn("mdnsInterface", text));
  }
  if (
    mdnsInterface !== "" && addressesOf(mdnsInterface, world) === undefined
  ) {
    const text = `Invalid mDNS network interface: ${NO_INTERFACE}`;
    report(mistakeIn("mdnsInterface", text));
  }
  // The original checks this only if an interface is named.
  if (discover !== "" && mdnsDisableIpv4 && mdnsDisableIpv6) {
    const text = "Invalid mDNS configuration: both IPv4 and IPv6 are disabled";
    report(mistakeIn("mdnsDisableIpv4", text));
  }
}

/** Whether an agent has a way to find its cluster. */
export function hasUsableSeed(
  { startJoin, retryJoin, discover }: MergedSettings,
): boolean {
  return discover !== "" ||
    [...startJoin, ...retryJoin].some((seed) =>
      schemeOf(seed) !== undefined || addressMistake(seed) === undefined
    );
}

/**
 * Checks the form of a seed. Nothing is looked up: a name may be unknown now and known later.
 *
 * @param canJoin whether another way leads to the cluster. A wrong address is then only a
 * warning; see `trouble_ahead.ts`
 * @throws {ConfigError} if it can never name a member
 */
async function checkSeed(
  setting: "startJoin" | "retryJoin",
  seed: string,
  canJoin: boolean,
): Promise<void> {
  if (schemeOf(seed) !== undefined) {
    const { parseProvider } = await import(
      "../../parts/discovery/providers/spec.ts"
    );
    const what = `Invalid seed '${shownSeed(seed)}'`;
    return await blaming(what, setting, () => void parseProvider(seed), {
      item: seed,
    });
  }
  // Scripts give an empty variable to the first agent of a cluster.
  if (seed === "" || canJoin) return;
  const mistake = addressMistake(seed);
  if (mistake === undefined) return;
  const text = `Invalid address to join '${
    shownSeed(seed)
  }': it ${mistake.what}`;
  throw mistakeIn(setting, `${text}\n    ${mistake.remedy}`, seed);
}

function addressesOf(
  name: string,
  world: ConfigWorld,
): readonly string[] | undefined {
  return (world.interfaceAddresses ?? interfaceAddresses)(name);
}

function bindOnInterface(
  name: string,
  bind: HostPort,
  world: ConfigWorld,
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
  world: ConfigWorld,
): Promise<HostPort> {
  return await blaming(
    `Invalid ${setting} address`,
    setting,
    () => {
      // For `bind` it means `0.0.0.0`, which others cannot reach.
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

function isInterface(name: string, world: ConfigWorld): boolean {
  try {
    return addressesOf(name, world) !== undefined;
  } catch {
    // The system does not list its interfaces.
    return false;
  }
}

/** Turns any error of a step into a mistake in the setting. */
async function blaming<T>(
  what: string,
  setting: SettingName,
  step: () => T | Promise<T>,
  more: { readonly item?: unknown; readonly remedy?: string } = {},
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
  throw mistakeIn(
    "onConflict",
    `on_conflict must be stop, rename or wait, not ${text}`,
  );
}

function readProfile(text: string): ProfileName {
  if (Object.hasOwn(PROFILES, text)) return text as ProfileName;
  throw mistakeIn("profile", `Unknown profile: ${text}`);
}
