/**
 * The options of an embedded node, checked and resolved.
 *
 * Options are validated before a socket is opened, except for errors that only the sockets
 * and the engine can notice (a port in use, tags that are too long). After any
 * error nothing is left open.
 */

import { checkUdp, hostName, reportError } from "../platform/mod.ts";
import { type HostPort, parseIp } from "../kit/address.ts";
import { LOG_LEVELS, type LogLevel, logLevelRank } from "../kit/log.ts";
import { type SerfConfig, serfConfig } from "../serf/config.ts";
import {
  type ProfileName,
  PROFILES,
  type SwimConfig,
  type SwimProfile,
} from "../swim/config.ts";
import { NAME_LENGTH_MAX } from "../swim/config.ts";
import type { Keyring } from "../wire/keyring.ts";
import { BindError } from "../net/bind.ts";
import type { DriverConfig } from "../net/driver.ts";
import { checkArguments } from "./checked_calls.ts";
import { type ArgumentValidator, is } from "./argument_kinds.ts";
import { type EncryptKey, loadKeyring } from "./keyring_loader.ts";
import type { WarningSink } from "./misspelled_options.ts";
import { type TextMap, textMap } from "./requests.ts";
import { resolveBindAddress } from "../net/resolve.ts";
import { schemeOf } from "../net/seed_scheme.ts";
import type { SnapshotStore } from "../disk/snapshot_store.ts";

const DEFAULT_PORT = 7_946;

/**
 * Further settings of the protocol. All members of a cluster should use the same.
 * {@linkcode SerfConfig} and {@linkcode SwimConfig} explain each of them, and show its default.
 *
 * ```ts
 * import { type NodeSettings, SerfNode } from "@serf/serf";
 *
 * const settings: NodeSettings = { reconnectTimeoutMs: 3_600_000, label: "shop" };
 * await using node = await SerfNode.start({ bind: "127.0.0.1:0", settings });
 * ```
 */
export type NodeSettings = Partial<
  & Omit<SerfConfig, "savesKeyring" | "snapshot" | "swim" | "tags">
  & Pick<
    SwimConfig,
    | "compression"
    | "crashEvidence"
    | "deadNodeReclaimMs"
    | "factsMax"
    | "label"
    | "membersMax"
    | "packetBytesMax"
    | "silenceEvidence"
    | "streamPings"
    | "verifyIncoming"
    | "verifyOutgoing"
  >
>;

/** The `NodeSettings` that belong to the SWIM layer; all others belong to the Serf layer. */
const SWIM_SETTINGS: readonly string[] = [
  "compression",
  "crashEvidence",
  "deadNodeReclaimMs",
  "factsMax",
  "label",
  "membersMax",
  "packetBytesMax",
  "silenceEvidence",
  "streamPings",
  "verifyIncoming",
  "verifyOutgoing",
] satisfies (keyof NodeSettings)[];

/** The names of all settings: those with a default, and three without. */
function settingNames(): readonly string[] {
  const identity = { name: "a", advertiseAddr: new Uint8Array(4) };
  const { swim: _, tags: __, ...serf } = serfConfig({
    swim: { ...identity, advertisePort: 0 },
  });
  const others = ["keyRecord", "limits", "replaysPast"];
  return [...SWIM_SETTINGS, ...Object.keys(serf), ...others];
}

/** Options of a node. All have defaults. */
export interface SerfNodeOptions {
  /**
   * Unique in the cluster, 1 to 512 characters. If another node claims the same name, the members
   * vote, and the loser shuts down; see `SerfNode.closed`.
   *
   * @default {Deno.hostname()}
   */
  readonly name?: string;
  /**
   * Address to listen on with UDP and TCP: `HOST`, `HOST:PORT`, `[V6]` or `[V6]:PORT`. `0.0.0.0`
   * is every interface. The default port is 7946; with port 0 the system chooses one.
   *
   * @default {"0.0.0.0:7946"}
   */
  readonly bind?: string;
  /**
   * Address to announce to other members, in the same forms, if it differs from
   * `bind`. The default port is that of `bind`. The default host is the bound one,
   * or one of this machine's addresses when bound to every interface.
   */
  readonly advertise?: string;
  /**
   * Addresses of members, in the forms that `SerfNode.join` takes. The node looks for them as long
   * as it is alive, so they may start later, and all nodes may have the same seeds.
   *
   * @default {[]}
   */
  readonly seeds?: string | readonly string[];
  /**
   * Our tags, at most 512 bytes encoded.
   *
   * @default {}
   */
  readonly tags?: TextMap;
  /**
   * Timing: `lan`, `wan` for distant members, `local` for one machine, or your own profile, based
   * on one of `PROFILES`.
   *
   * @default {"lan"}
   */
  readonly profile?: ProfileName | SwimProfile;
  /** Encrypts gossip. The first key encrypts, all of them decrypt. Default none. */
  readonly encryptKey?: EncryptKey | readonly EncryptKey[];
  /**
   * Records the members that are alive and the events already seen, so that the node
   * rejoins its cluster after a restart and receives no event twice. Default none.
   */
  readonly snapshot?: SnapshotOptions;
  /**
   * Further settings of the protocol.
   *
   * @default {}
   */
  readonly settings?: NodeSettings;
  /**
   * Receives log lines. `text` begins with the component: `memberlist: ...`, `serf: ...`. Without
   * it, standard error shows likely errors in the program: misspelled options, responder failures,
   * name conflicts, and failure to reach any seed.
   */
  readonly onLog?: (level: LogLevel, text: string) => void;
  /**
   * Lowest level that `onLog` receives.
   *
   * @default {"INFO"}
   */
  readonly logLevel?: LogLevel;
}

/** Where a node keeps its snapshot, and when it uses it. */
export interface SnapshotOptions {
  /**
   * A file that no other node uses. It is created if missing, but its directory is
   * not. Files of HashiCorp's agent work, too. `PATH.compact` is a temporary file
   * next to it. If a node of another name has written the file, only its addresses are used.
   */
  readonly path: string;
  /**
   * Whether to rejoin even after a leave, such as at the end of `await using`. Otherwise, after a
   * leave the node restores only its clocks.
   *
   * @default {false}
   */
  readonly rejoinAfterLeave?: boolean;
}

/**
 * Checks only the names of an object's fields. `resolveOptions` and the engine check the
 * values.
 */
function named(names: readonly string[]): ArgumentValidator {
  return is.options(
    Object.fromEntries(names.map((name) => [name, is.anything])),
  );
}

const SETTING_NAMES = settingNames();
const PROFILE_FIELDS = Object.keys(PROFILES.lan);

const OPTIONS = is.options({
  name: is.text,
  bind: is.text,
  advertise: is.text,
  seeds: is.either(is.list(is.text), is.text),
  tags: is.record(is.text),
  profile: is.either(is.text, named(PROFILE_FIELDS)),
  encryptKey: is.either(is.list(is.payload), is.payload),
  snapshot: is.options({ rejoinAfterLeave: is.flag }, { path: is.text }),
  settings: named(SETTING_NAMES),
  onLog: is.callback,
  logLevel: is.text,
});

/** What the driver needs to start. */
export interface ResolvedOptions {
  readonly bind: HostPort;
  readonly advertise?: HostPort;
  readonly config: DriverConfig;
  /** The open snapshot store. The caller must close it unless a driver has started with it. */
  readonly snapshot?: SnapshotStore;
  /** Default port of addresses to join. */
  readonly joinPort: number;
}

/**
 * Checks the options, resolves addresses, loads the keys and opens the snapshot.
 *
 * @throws as `SerfNode.start`
 */
export async function resolveOptions(
  options: SerfNodeOptions,
): Promise<ResolvedOptions> {
  checkArguments(
    "start",
    [options],
    { options: OPTIONS },
    warningSink(options),
  );
  try {
    checkUdp();
  } catch (cause) {
    throw new BindError((cause as Error).message, { cause });
  }
  const name = (options.name ?? hostName()).toWellFormed();
  if (name.length < 1 || name.length > NAME_LENGTH_MAX) {
    throw new RangeError(
      `A name must have 1 to ${NAME_LENGTH_MAX} characters, not ${name.length}`,
    );
  }
  for (const seed of [options.seeds ?? []].flat()) {
    if (schemeOf(seed) === undefined) continue;
    throw new SyntaxError(
      `Only agents can ask the provider "${seed}" for seeds`,
    );
  }
  const profile = profileOf(options.profile ?? "lan");
  const settings = options.settings ?? {};
  checkNumbers("setting", settings, SETTING_NAMES);
  const logLevel = logLevelOf(options);
  // Tags and keys are copied first, because the caller may change them while we wait.
  const tags = new Map(textMap(options.tags ?? {}));
  const keyring = await keyringOf(options.encryptKey);
  const bind = await resolveAddress(
    "bind to",
    options.bind ?? "0.0.0.0",
    DEFAULT_PORT,
  );
  const advertise = options.advertise === undefined
    ? undefined
    : await resolveAddress("advertise", options.advertise, 0);
  // An undefined setting would hide its default, and other fields are the program's own.
  const given = Object.entries(settings)
    .filter(([name, value]) =>
      value !== undefined && SETTING_NAMES.includes(name)
    );
  const isSwim = ([name]: [string, unknown]) => SWIM_SETTINGS.includes(name);
  const config: DriverConfig = {
    ...Object.fromEntries(given.filter((entry) => !isSwim(entry))),
    tags,
    isEmbedded: true,
    swim: {
      ...Object.fromEntries(given.filter(isSwim)),
      name,
      profile,
      logLevel,
      ...(keyring && { keyring }),
    },
  };
  let snapshot: SnapshotStore | undefined;
  // Last, so that no error above leaves it open.
  if (options.snapshot !== undefined) {
    const { path, rejoinAfterLeave = false } = options.snapshot;
    const { SnapshotStore } = await import("../disk/snapshot_store.ts");
    const { targetOf } = await import("../disk/atomic_file.ts");
    // Unlike an agent, a program may change its working directory.
    const real = await targetOf(path).catch(() => path);
    snapshot = await SnapshotStore.open(real, { rejoinAfterLeave });
  }
  return {
    bind,
    ...(advertise && { advertise }),
    config,
    ...(snapshot && { snapshot }),
    joinPort: bind.port || DEFAULT_PORT,
  };
}

/** A log function that drops lines below the wanted level and never throws. */
export function logSink(
  options: SerfNodeOptions,
): (level: LogLevel, text: string) => void {
  const { onLog } = options;
  if (onLog === undefined) return () => {};
  const rank = logLevelRank(logLevelOf(options));
  return (level, text) => {
    if (logLevelRank(level) < rank) return;
    try {
      onLog(level, text);
    } catch (error) {
      // A bug in the program's function must not stop the node.
      reportError(error);
    }
  };
}

/** Sends warnings about arguments to `onLog`, or else to standard error. */
export function warningSink(options: SerfNodeOptions): WarningSink {
  return (text) => {
    if (typeof options.onLog !== "function") console.error(text);
    else logSink(options)("WARN", `serf: ${text}`);
  };
}

function profileOf(given: ProfileName | SwimProfile): SwimProfile {
  if (typeof given !== "string") {
    checkNumbers("profile field", given, PROFILE_FIELDS);
    return given;
  }
  if (Object.hasOwn(PROFILES, given)) return PROFILES[given];
  const names = Object.keys(PROFILES).join(", ");
  throw new RangeError(`Unknown profile "${given}", use one of ${names}`);
}

function logLevelOf(options: SerfNodeOptions): LogLevel {
  const { onLog, logLevel = "INFO" } = options;
  if (!LOG_LEVELS.includes(logLevel)) {
    const names = LOG_LEVELS.join(", ");
    throw new RangeError(
      `Unknown log level "${logLevel}", use one of ${names}`,
    );
  }
  // Without `onLog`, only one of the engine's warnings is printed.
  return onLog === undefined ? "WARN" : logLevel;
}

/** Checks single numbers. The engine checks settings that depend on each other. */
function checkNumbers(
  what: string,
  settings: object,
  names: readonly string[],
): void {
  for (const [name, value] of Object.entries(settings)) {
    if (typeof value !== "number" || !names.includes(name)) continue;
    if (Number.isFinite(value) && value >= 0) continue;
    throw new RangeError(`The ${what} ${name} cannot be ${value}`);
  }
}

async function resolveAddress(
  what: "bind to" | "advertise",
  text: string,
  defaultPort: number,
): Promise<HostPort> {
  // Without a port, an IPv6 address needs no brackets.
  const isBareV6 = text.includes(":") && parseIp(text) !== undefined;
  try {
    return await resolveBindAddress(isBareV6 ? `[${text}]` : text, defaultPort);
  } catch (error) {
    throw rephrased(`Cannot ${what} "${text}"`, error);
  }
}

/** An error of the same class, or a `BindError`, that also says what has failed. */
function rephrased(what: string, cause: unknown): Error {
  const Class = [SyntaxError, RangeError].find((each) => cause instanceof each);
  const message = `${what}: ${(cause as Error).message}`;
  return new (Class ?? BindError)(message, { cause });
}

async function keyringOf(
  given: SerfNodeOptions["encryptKey"],
): Promise<Keyring | undefined> {
  if (given === undefined) return undefined;
  const isOne = typeof given === "string" || given instanceof Uint8Array;
  try {
    return await loadKeyring(isOne ? [given] : given);
  } catch (error) {
    throw rephrased("Cannot use encryptKey", error);
  }
}
