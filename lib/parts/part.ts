/**
 * The life cycle of a part. A part is one job of an agent, such as its DNS port or its event
 * handlers. It is a folder in `lib/parts` with an entry in `list.ts`.
 *
 * If commands work with a part on the whole cluster, that code is in the part's folder `operator/`.
 * It runs in the command, and no agent loads it.
 *
 * Every part goes through the same steps, which `lib/agent/open_parts.ts` drives:
 *
 * 1. Declare. The folder's `part.ts` exports a `Part`: its settings, requests and queries, and
 *    when it opens. Every agent loads this file, so the file imports little.
 * 2. Load. `Part.load` imports the rest of the code, which exports a `LoadedPart` named `part`.
 *    An agent loads only the parts that it uses.
 * 3. Check. `LoadedPart.readers` find the mistakes in the settings, and change nothing.
 *    `serf agent -check` ends after this step.
 * 4. Open. At the part's `Stage` of the start, `LoadedPart.open` gets a context (`context.ts`)
 *    and the settings, and returns an `OpenPart`. If it throws, the agent does not start.
 * 5. Start. When the agent has joined its cluster, it calls `OpenPart.start`, if there is one.
 * 6. Reload, any number of times. `OpenPart.reload` reads the new settings and returns a function
 *    that applies them. The agent calls these functions only if no part has thrown, so a reload
 *    with a mistake changes nothing. Each setting says how it is applied (`appliedBy`). If one
 *    marked `reopening` has changed, the agent instead checks the part, closes it and opens it
 *    again. For one marked `restart`, the part gets the old value.
 * 7. Close. The agent calls `OpenPart.close` once. It also does so if a later step of the start
 *    fails.
 *
 * A part declares the types of the settings and of the context that it needs, and imports no code
 * of the agent. The compiler checks that the agent offers both.
 */

import type { HostPort } from "../kit/address.ts";
import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import type { PlainValues, SettingRow } from "../kit/setting.ts";
import type { AgentLog } from "../log/log.ts";
import type { NodeDriver } from "../net/driver.ts";
import type { SettingError } from "../net/start_error.ts";
import type { QueryEvent } from "../serf/event.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import type { AnswersTo } from "../control/port/answers.ts";
import type { AnyRequest } from "../control/request.ts";
import type { TagChanges } from "../control/requests.ts";
import type { GossipPort, OpenPort } from "../access/open_ports.ts";
import type { ViewSource } from "../views/published.ts";
import type { Keyring } from "../wire/keyring.ts";
import type { HandlerEntry } from "./handlers/spec.ts";

/**
 * The moments of a start at which parts open, in this order. The parts of one stage open in the
 * order of `list.ts`.
 */
export type Stage =
  /** The log and the metrics exist, and nothing else. These parts close last. */
  | "process"
  /** The settings are valid, and no port is bound yet. */
  | "access"
  /** The agent holds its gossip port and the locks on its files, so it may write them. */
  | "files"
  /** All other files are open, so a record of this start will be true. */
  | "journal"
  /** The agent exists, but its node does not gossip yet. */
  | "agent"
  /** The node starts next, and reports events at once. These parts stop before the node. */
  | "events"
  /** The node gossips and the control port is open. */
  | "ports";

/** Requests of clients, by the names of the functions that answer them. */
type Requests = Readonly<Record<string, AnyRequest>>;

/** Maps each kind of setting to the type of its value. */
export interface KindValues extends PlainValues {
  /** Texts or objects; sources are appended. */
  readonly handlers: readonly HandlerEntry[];
}

/**
 * What every agent knows of a part without loading it (step 1).
 *
 * @typeParam Settings what its functions get: the settings as files and flags give them
 * @typeParam Parsed the same after `parse`
 */
export interface Part<Settings = never, Parsed = never> {
  readonly stage: Stage;
  /**
   * - `always`: in every agent.
   * - `ifSet`: only if `mainSetting` is set, which must be marked `reopening` or `restart`.
   * - `onDemand`: for the first of its requests or queries. If `mainSetting` is set, it opens
   *   after the ports without waiting for one. It then stays open until the agent ends.
   */
  readonly opens: "always" | "ifSet" | "onDemand";
  /**
   * The name of the setting that turns the part on. The readers run only if it is set, and an
   * error of `open` is blamed on it, unless the error names another setting.
   */
  readonly mainSetting?: string;
  readonly settings?: Readonly<Record<string, SettingRow<KindValues>>>;
  /**
   * The name of the setting that its settings follow in the table of `serf agent -check`. By
   * default they follow the settings of the log.
   */
  readonly listedAfter?: string;
  /** The keys that hold an object of settings in files, each with an example. */
  readonly outerKeys?: Readonly<Record<string, string>>;
  /**
   * Reports each invalid item of its lists, when the files are merged.
   *
   * @returns these settings without those items
   */
  readonly dropInvalid?: (
    settings: Settings,
    report: (mistake: SettingError) => void,
  ) => object;
  /** Checks the rules between its settings when the files are merged, even if the part is off. */
  readonly checkRules?: (settings: Settings, machine: Machine) => BrokenRules;
  /**
   * Parses settings before a start or a reload. The part gets the returned values in their place.
   *
   * @throws {ConfigError} for the first mistake
   */
  readonly parse?: (settings: Settings) => object | Promise<object>;
  /** Functions like `LoadedPart.warnings` that need no `mainSetting`, by the topic of each. */
  readonly likelyProblems?: {
    readonly [Topic in WarningTopic]?: (
      settings: Settings,
    ) => readonly string[] | Promise<readonly string[]>;
  };
  /** The files that the items of its lists write. The agent keeps them apart from its own. */
  readonly writtenFiles?: (settings: Parsed) => readonly WrittenFile[];
  /** Whether it finds other members while it is on, so that the agent needs no valid seed. */
  readonly findsMembers?: boolean;
  /** The queries of other members that it answers. */
  readonly queries?: readonly AgentQueryName[];
  /** The requests of clients that it answers. */
  readonly requests?: Requests;
  /** The error for one of its requests while it is off. Only a part that opens `ifSet` needs it. */
  readonly refusal?: (request: string) => string;
  /** Loads what it adds to the HTTP port: a `PartEndpoints` of `http/api.ts`. */
  endpoints?(): Promise<object>;
  /** Whether its readers run while the configuration is read, before any part opens. */
  readonly isReadFirst?: boolean;
  load(): Promise<{ readonly part: object }>;
}

/** What `Part.checkRules` may ask about the machine. */
export interface Machine {
  hasInterface(name: string): boolean;
}

export interface BrokenRules {
  /** These keep the agent from starting. */
  readonly mistakes?: readonly SettingError[];
  /** These are printed before the start. Each is a sentence without its period. */
  readonly warnings?: readonly string[];
}

/** Warnings are sorted by topic, in this order. */
export type WarningTopic = "values" | "scripts" | "files" | "addresses";

/** A file that an item of a list writes. */
export interface WrittenFile {
  readonly path: string;
  /** The item, for messages: "the plug-in web". */
  readonly owner: string;
  /** The name of the list, and the position of the item in it. */
  readonly setting: string;
  readonly index: number;
  /**
   * Whether the item may write a file that the agent only reads.
   *
   * @param reader the setting that names that file; `undefined` for a configuration file
   */
  mayProvide(reader: string | undefined): boolean;
}

/** The code of a part (steps 2 to 4). */
export interface LoadedPart<Settings, Context = PartAgent, Service = unknown> {
  /** The beginning of the message if an agent cannot start because of this part. */
  readonly failure?: string;
  /**
   * For each setting, a function that throws if a start would fail because of that setting.
   * `serf agent -check` calls them too, so they must change nothing.
   */
  readonly readers?: {
    readonly [Name in keyof Settings]?: (settings: Settings) => unknown;
  };
  /**
   * Describes the port that the part opens, for the security summary.
   *
   * @param tokens says in words which tokens clients need; empty if they need none
   */
  port?(settings: Settings, tokens: string): Promise<OpenPort>;
  /** The same for a port for other members, which listens on the address of gossip. */
  memberPort?(settings: Settings, gossip: GossipPort): OpenPort;
  /** Finds problems that do not stop a start. Each is a sentence without its period. */
  warnings?(settings: Settings): Promise<readonly string[]>;
  /**
   * Opens the part. This is a property because the compiler checks the parameters of methods
   * less strictly.
   *
   * @throws {Error} with the reason, after releasing what it has opened so far
   */
  readonly open: (
    context: Context,
    settings: Settings,
  ) => OpenPart<Settings, Service> | Promise<OpenPart<Settings, Service>>;
}

/** A part that is open (steps 5 to 7). */
export interface OpenPart<Settings = unknown, Service = unknown> {
  /** Begins work that should wait until the agent has joined its cluster. */
  start?(): void | Promise<void>;
  /**
   * Reads and checks new settings, without applying them yet.
   *
   * @throws {Error} with the reason; the reload then changes nothing
   */
  reload(
    next: Settings,
  ): ApplyReload<Settings> | Promise<ApplyReload<Settings>>;
  close(): void | Promise<void>;

  /** What the agent and other parts may use of it; see `PartServices` in `context.ts`. */
  readonly service?: Service;
  /** Its row in the table that the agent prints when it is up. */
  readonly startUpRow?: StartUpRow;
  /**
   * What it adds to this agent's answer when another member runs `serf why` or `serf doctor`.
   *
   * @param subject the member in question; empty for this agent itself
   */
  whyNotes?(subject: string): readonly unknown[];
  /** A function for each of its `requests`. */
  readonly answers?: AnswersTo<Requests>;
  /** Prepares to answer all of its `queries` that wait, such as by reading files. Never throws. */
  answerer?(): Answerer | Promise<Answerer>;
  /**
   * Adds to one of its `queries`, which this agent sends, the proof that receivers ask for.
   *
   * @param ltime the Lamport time of the query
   */
  prove?(payload: Uint8Array, ltime: bigint): Uint8Array;
}

/**
 * Applies the settings that a reload has read. It neither waits nor throws.
 *
 * @returns the settings whose files have a new content, for the report of the reload
 */
export type ApplyReload<Settings = unknown> = () => readonly (keyof Settings)[];

/**
 * The `reload` of a part whose settings all need a restart, or reopen it. A part with a setting
 * marked `reload` does not open with it.
 */
export function nothingToReload(): ApplyReload {
  return () => [];
}

/** What the agent offers to the parts that open before it exists. */
export interface ProcessContext {
  readonly log: AgentLog;
  readonly metrics: Metrics;
}

/** What the agent offers at the stage `files`. */
export interface FilesContext extends ProcessContext {
  /** The address for gossip, as configured. Its port may be 0. */
  readonly bind: HostPort;
  /** The encryption keys; `undefined` without encryption. */
  readonly keyring: Keyring | undefined;
}

/** The little that a port needs of its agent. `AgentContext` has all that is on offer. */
export interface PortAgent {
  /** The name of the agent's own member. */
  readonly name: string;
  readonly advertised: HostPort;
  readonly metrics: Metrics;
  readonly views: ViewSource;
  log(level: LogLevel, text: string): void;
  /** Sets an entry of the section `agent` of `serf info`. Without a value, deletes the entry. */
  describe(name: string, value?: string): void;
}

/** What a part needs of its agent in order to talk to other members. */
export interface PartAgent extends PortAgent {
  /** The node that gossips. */
  readonly node: NodeDriver;
  /** The tags of the agent's own member. A change resolves when another member knows it. */
  readonly tags: {
    /** @throws {Error} with the text for the user */
    change(changes: TagChanges): Promise<void>;
    /** Replaces the tags that parts publish, beside those of the user. */
    publish(choice: TagChoice): Promise<void>;
  };
  /** Answers a query of another member. If that is impossible, it logs the reason. */
  answer(query: QueryEvent, payload: Uint8Array): void;
}

type Tags = ReadonlyMap<string, string>;

/**
 * Chooses the tags that a part publishes. The space for tags is small and shared with the user.
 *
 * @param fits says whether a candidate fits beside the other tags
 */
export type TagChoice = (fits: (tags: Tags) => boolean) => Tags;

/** Answers one query. The next query of the same name waits until it is done. */
export type Answerer = (query: QueryEvent) => void | Promise<void>;

/** The result of `ServiceHealth.verify` if it was stopped, or if the checks were closed. */
export const VERIFICATION_ABORTED = "aborted before its checks had passed";

/** What a rollout learns from the health checks of its member. */
export interface ServiceHealth {
  /** The names of the checks whose last result was critical. */
  failing(): readonly string[];
  /**
   * Runs the checks again and again until they pass, or the services have had enough time to start.
   *
   * @returns why the member is unhealthy; `undefined` if it is healthy
   */
  verify(options: Verification): Promise<string | undefined>;
}

export interface Verification {
  /** The names of checks that do not count. */
  readonly ignored: readonly string[];
  /** Whether to wait for a new report from applications that report their own health. */
  readonly awaitsReports: boolean;
  readonly stopSignal: AbortSignal;
  /** Called with the reason each time that the verification has to wait. */
  onWait(text: string): void;
}

/** A row of the table that the agent prints when it is up. */
export interface StartUpRow {
  readonly label: string;
  readonly value: string | boolean;
  /** Whether the value is printed in quotes. */
  readonly isQuoted?: boolean;
  /** Whether the row is not aligned with the others, like one row of HashiCorp's agent. */
  readonly isRagged?: boolean;
}
