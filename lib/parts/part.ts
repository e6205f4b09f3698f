/**
 * An optional part of an agent is a folder, which only `list.ts` names:
 *
 *     checks/part.ts            its settings and requests, which every agent knows
 *     checks/endpoints.ts       loaded with the HTTP port
 *     checks/member_checks.ts   the rest, loaded if the part is on, or if somebody asks for it
 *
 * It knows its own settings alone, so that these can be in the table of all settings.
 */

import type { HostPort } from "../kit/address.ts";
import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import type { SettingRow } from "../kit/setting.ts";
import type { NodeDriver } from "../net/driver.ts";
import type { QueryEvent } from "../serf/event.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import type { AnswersTo } from "../control/port/answers.ts";
import type { AnyRequest } from "../control/request.ts";
import type { TagChanges } from "../control/requests.ts";
import type { OpenPort } from "../access/open_ports.ts";
import type { ViewSource } from "../views/published.ts";

/** By the names of their answers. */
type Requests = Readonly<Record<string, AnyRequest>>;

export interface Part {
  readonly settings?: Readonly<Record<string, SettingRow>>;
  /** The keys that hold an object of them in files, with an example for each. */
  readonly outerKeys?: Readonly<Record<string, string>>;
  /** What it answers to other members. */
  readonly queries?: readonly AgentQueryName[];
  /** What it answers to clients. */
  readonly requests?: Requests;
  /** Loads its endpoints, with the HTTP port. */
  endpoints?(): Promise<PartEndpoints>;
  /** Whether one of these opens it, although its settings do not turn it on. */
  readonly isOnDemand?: boolean;
  /** Whether `serf agent -check` and a start read its settings together with the files. */
  readonly isReadFirst?: boolean;
  load(): Promise<unknown>;
}

/** What a part adds to the `App` of the HTTP port, whose type needs those of this file. */
export interface PartEndpoints {
  addEndpoints(app: never): void;
}

/** What the rest of a part exports as `part`. */
export interface LoadedPart<Settings, Agent = PartAgent> {
  /** Begins the message if an agent cannot start because of this part. */
  readonly failure?: string;
  /**
   * Turn settings into what the part needs, or throw the reason why a start would fail, by the
   * setting at fault. `serf agent -check` calls them, too, so they change nothing.
   */
  readonly readers?: {
    readonly [Name in keyof Settings]?: (settings: Settings) => unknown;
  };
  /**
   * The port that it opens.
   *
   * @param tokens those that clients need, for people; empty if they need none
   */
  port?(settings: Settings, tokens: string): Promise<OpenPort>;
  /** What keeps no agent from starting, but its clients out; sentences without a period. */
  warnings?(settings: Settings): Promise<readonly string[]>;
  /**
   * Absent if the agent opens it itself, with `openPart`. `OpenParts` opens the others.
   *
   * @throws {Error} with the reason; the agent then does not start
   */
  open?(
    agent: Agent,
    settings: Settings,
  ): OpenPart<Settings> | Promise<OpenPart<Settings>>;
}

type Tags = ReadonlyMap<string, string>;

/** Tags by which a part tells other members something. @param fits whether they have room */
export type TagChoice = (fits: (tags: Tags) => boolean) => Tags;

/** What ports need of their agent. */
export interface PortAgent {
  /** The name of the agent's own member. */
  readonly name: string;
  readonly advertised: HostPort;
  readonly metrics: Metrics;
  readonly views: ViewSource;
  log(level: LogLevel, text: string): void;
  /** Sets a line of the section `agent` of `serf info`, or deletes it without a value. */
  describe(name: string, value?: string): void;
}

/** What the parts need that take part in the cluster. */
export interface PartAgent extends PortAgent {
  /** The node that gossips. */
  readonly node: NodeDriver;
  /** Those of its own member. Changes are fulfilled when another member knows them. */
  readonly tags: {
    /** @throws {Error} with the text for the user */
    change(changes: TagChanges): Promise<void>;
    /** Replaces what the parts say. */
    tell(choice: TagChoice): Promise<void>;
  };
  /** Answers a query of another member, or logs why that cannot be. */
  answer(query: QueryEvent, payload: Uint8Array): void;
}

/** Answers one query. The next one waits until it is done. */
export type Answerer = (query: QueryEvent) => void | Promise<void>;

/** An open part. It is closed when the agent ends, or when a reload opens it anew. */
export interface OpenPart<Settings = unknown> extends Partial<AsyncDisposable> {
  /** For the table that the agent prints when it is up. */
  readonly fact?: StartUpFact;
  /** What it does for each of its requests. */
  readonly answers?: AnswersTo<Requests>;
  /** Prepares the answers to all queries that wait, such as by reading files. Never throws. */
  answerer?(): Answerer | Promise<Answerer>;
  /** Only the part that runs the checks of this member has it. */
  readonly health?: ServiceHealth;
  /** Adds a proof to a query of our own. @param ltime the time of the query */
  prove?(payload: Uint8Array, ltime: bigint): Uint8Array;
  /**
   * Reads what a reload may change.
   *
   * @returns puts it in force, and names the settings whose files have a new content
   * @throws {Error} with the reason; the reload then changes nothing
   */
  prepareReload?(next: Settings): Promise<() => readonly (keyof Settings)[]>;
}

/** What the checks of a member tell a rollout. */
export interface ServiceHealth {
  /** The names of the checks whose last result was critical. */
  failing(): readonly string[];
  /**
   * Runs the checks anew until they pass, or the services have had enough time to start.
   *
   * @returns why the member is not healthy; `undefined` if it is
   */
  verify(options: Verification): Promise<string | undefined>;
}

export interface Verification {
  /** The names of checks that do not count. */
  readonly ignored: readonly string[];
  /** Whether to wait for a new report of applications that report by themselves. */
  readonly awaitsReports: boolean;
  readonly stopSignal: AbortSignal;
  /** Gets the reason each time that it waits. */
  onWait(text: string): void;
}

/** A row of the table that the agent prints when it is up. */
export interface StartUpFact {
  readonly label: string;
  readonly value: string | boolean;
  /** Whether the text has quotes around the value. */
  readonly isQuoted?: boolean;
  /** Whether the row is not aligned; the original has one such row. */
  readonly isRagged?: boolean;
}
