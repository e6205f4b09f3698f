/**
 * Manages the life cycle of one agent's parts, which `lib/parts/part.ts` describes.
 *
 * A reload closes and reopens each part that has a changed setting marked `reopening`:
 *
 *     close those parts ──▶ apply the new tokens, handlers and so on ──▶ open those parts
 *
 * In this order no port is ever open without its tokens, whether the reload adds or removes them.
 * A part that does not open with the new settings is opened with its old settings again.
 *
 * A request may open a part on demand at any time, also during a reload. Both kinds of opening go
 * through one queue, so no part opens twice. Requests do not wait while a reload reads its files:
 * a part that they open meanwhile has the old settings, and gets the new ones at the reload's end.
 */

import type { RequestContext } from "../rpc/port/rpc_handlers.ts";
import { defined } from "../kit/assert.ts";
import { pause } from "../system/clock.ts";
import type { OpenServices, StageContexts } from "../parts/context.ts";
import type { PartName, PartRpcHandlers } from "../parts/list.ts";
import type {
  Answerer,
  OpenPart,
  RestartNotes,
  StartUpRow,
  StartupStage,
  TagChoice,
} from "../parts/part.ts";
import { reportError } from "../platform/mod.ts";
import type { PlainSettings } from "./config/agent_settings.ts";
import {
  declarationOf,
  isOn,
  loadPart,
  openPart,
  PART_NAMES,
  type PartSettings,
  validationErrorsOf,
} from "./config/parts.ts";
import {
  changedSettings,
  DEFAULT_SETTINGS,
  type MergedSettings,
  type SettingName,
  settingOf,
} from "./config/table.ts";

/** Calls `OpenPart.answerer`, after opening the part if necessary. */
export type AnswererSource = () => Answerer | Promise<Answerer>;

/** Applies prepared settings, and returns the settings whose files have changed. */
export type ApplySettings = () => readonly SettingName[];

/** Pause before a reload tries again to open a part, ms. */
const REOPEN_PAUSE_MS = 5;
/**
 * The maximum number of attempts to reopen a part. A port that was just closed may not be free yet,
 * because a child process that is being started has a copy of each socket for a moment.
 */
const REOPEN_TRIES_MAX = 40;

/** The state of one part. It is created when startup reaches the part's stage. */
interface Slot {
  readonly name: PartName;
  /** The context passed to `open`, also when a reload or a request opens the part. */
  readonly context: unknown;
  /** `undefined` while the part is off, or has not been needed yet. */
  part: OpenPart<PlainSettings> | undefined;
  /** The settings that the part has, or will be opened with. */
  settings: PlainSettings;
  /** Set while the part opens on demand. */
  opening?: Promise<OpenPart<PlainSettings>> | undefined;
  /** Whether the part opens on demand, and was not open when the last reload was prepared. */
  hasMissedReload?: boolean;
  /** Whether the part is permanently closed, because the agent is shutting down. */
  isClosed: boolean;
}

export class OpenParts {
  /**
   * The service of each part. The service of an always-open part must not be accessed before its
   * stage.
   */
  readonly services: OpenServices = Object.defineProperties(
    {} as OpenServices,
    Object.fromEntries(
      PART_NAMES.map((name) => [name, { get: () => this.#serviceOf(name) }]),
    ),
  );

  readonly #slots = new Map<PartName, Slot>();
  /** The end of the queue in which requests and reloads open parts. It never rejects. */
  #queue: Promise<unknown> = Promise.resolve();

  // --- Opening and closing --------------------------------------------------

  /**
   * Opens the parts of a stage, one after the other. Parts that open on demand are only
   * registered.
   *
   * @param cleanup gets a function for each part that closes it. A caller that prefers `close`
   * discards these functions after a successful start
   * @throws {SettingError} for the first part that cannot be opened
   */
  async open<At extends StartupStage>(
    stage: At,
    context: StageContexts[At],
    settings: At extends "agent" | "events" ? PartSettings : PlainSettings,
    cleanup: AsyncDisposableStack,
  ): Promise<void> {
    for (const name of PART_NAMES) {
      if (declarationOf(name).stage !== stage) continue;
      const part = isWanted(name, settings) && !isOnDemand(name)
        ? await openPart(name, context, settings)
        : undefined;
      const slot: Slot = { name, context, part, settings, isClosed: false };
      this.#slots.set(name, slot);
      cleanup.defer(() => closeSlot(slot));
    }
  }

  /**
   * Opens the on-demand parts whose main setting is set, without waiting for a request.
   *
   * @throws {SettingError} for the first part that cannot be opened
   */
  async openConfigured(): Promise<void> {
    for (const { name, settings } of this.#slots.values()) {
      if (isOnDemand(name) && isOn(name, settings)) {
        await this.#ensureOpen(name);
      }
    }
  }

  /** Notifies the parts that the agent has joined its cluster. */
  async start(): Promise<void> {
    for (const { part } of this.#slots.values()) await part?.start?.();
  }

  /** Closes all parts of a stage at the same time. They begin to close before this returns. */
  async close(stage: StartupStage): Promise<void> {
    const slots = [...this.#slots.values()]
      .filter(({ name }) => declarationOf(name).stage === stage);
    await Promise.all(slots.map(closeSlot));
  }

  // --- Using the parts ------------------------------------------------------

  /** The rows that parts add to the agent's start-up table. */
  get startUpRows(): readonly StartUpRow[] {
    return [...this.#slots.values()].flatMap(({ part }) =>
      part?.startUpRow ?? []
    );
  }

  /** The notes that parts add to this agent's `serf why` response; see `OpenPart.whyNotes`. */
  whyNotes(subject: string): readonly unknown[] {
    return [...this.#slots.values()].flatMap(({ part }) =>
      part?.whyNotes?.(subject) ?? []
    );
  }

  /** See `LoadedPart.initialTags`. */
  async initialTags(
    settings: PlainSettings,
    notes: RestartNotes | undefined,
  ): Promise<TagChoice> {
    const name = PART_NAMES.find((name) =>
      declarationOf(name).publishesTags && isOn(name, settings)
    );
    const part = name && await loadPart(name);
    return part?.initialTags?.(settings, notes) ?? (() => new Map());
  }

  /** See `Part.holdAtStart`. */
  holdAtStart(
    settings: PlainSettings,
    notes: RestartNotes | undefined,
  ): string | undefined {
    const reason = PART_NAMES.filter((name) => isOn(name, settings))
      .map((name) => declarationOf(name).holdAtStart).find(Boolean);
    return reason && notes ? notes.hold as string | undefined : reason;
  }

  /** See `OpenPart.restartNote`. */
  get restartNotes(): RestartNotes {
    return Object.fromEntries(
      this.#slots.values().map((
        { name, part },
      ) => [name, part?.restartNote?.()]),
    );
  }

  /** Finds the responder for another member's query; `undefined` if no part handles it. */
  answererFor(query: string): AnswererSource | undefined {
    const slot = this.#slotOfQuery(query);
    if (slot === undefined) return undefined;
    if (slot.part === undefined && !isOnDemand(slot.name)) return undefined;
    return async () => {
      // Queries may still be waiting when the agent ends.
      if (slot.isClosed) return () => {};
      const part = await this.#ensureOpen(slot.name);
      return await part.answerer?.() ?? (() => {});
    };
  }

  /** Returns the payload of a query that this agent sends, with a proof if its part adds one. */
  prove(query: string, payload: Uint8Array, ltime: bigint): Uint8Array {
    return this.#slotOfQuery(query)?.part?.prove?.(payload, ltime) ?? payload;
  }

  /** A handler for each request that a part serves. It opens a part on demand if necessary. */
  get answers(): PartRpcHandlers {
    return Object.fromEntries(PART_NAMES.flatMap((name) => {
      const { requests = {} } = declarationOf(name);
      return Object.keys(requests).map((request) => [
        request,
        (args: unknown, caller: RequestContext) => {
          const answer = ({ answers }: OpenPart<PlainSettings>) =>
            defined(answers?.[request], request)(args, caller);
          if (isOnDemand(name)) return this.#ensureOpen(name).then(answer);
          const part = this.#slots.get(name)?.part;
          if (part !== undefined) return answer(part);
          const { refusal } = declarationOf(name);
          throw new Error(defined(refusal, `the refusal of ${name}`)(request));
        },
      ]);
    })) as PartRpcHandlers;
  }

  #serviceOf(name: PartName): unknown {
    const service = this.#slots.get(name)?.part?.service;
    return declarationOf(name).opens === "always"
      ? defined(service, `the service of ${name}`)
      : service;
  }

  #slotOfQuery(query: string): Slot | undefined {
    return this.#slots.values().find(({ name }) =>
      declarationOf(name).queries?.some((each) => each === query)
    );
  }

  /** Returns a part, and opens it first if it is not open. */
  async #ensureOpen(name: PartName): Promise<OpenPart<PlainSettings>> {
    const slot = this.#slots.get(name);
    if (slot === undefined || slot.isClosed) {
      throw new Error("The agent has shut down");
    }
    if (slot.part !== undefined) return slot.part;
    return await (slot.opening ??= this.#enqueue(() => openOnDemand(slot)));
  }

  #enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(task);
    this.#queue = result.catch(() => {});
    return result;
  }

  // --- Reloading ------------------------------------------------------------

  /**
   * Passes the new settings to each open part for validation, without applying them. Parts that the
   * reload may open are checked as for a start.
   *
   * @throws {Error} for the first error
   */
  async prepareReload(next: PartSettings): Promise<ApplySettings> {
    const applies: ApplySettings[] = [];
    for (const slot of this.#slots.values()) {
      const { name } = slot;
      const isReopened = needsReopening(slot, next);
      // A port that stays open is not checked: its validators would find its address in use.
      if ((isReopened || isOnDemand(name)) && isOn(name, next)) {
        const part = await loadPart(name);
        for await (const error of validationErrorsOf(part, next)) throw error;
      }
      if (isReopened) continue;
      const { part } = slot;
      const apply = await part?.reload(next);
      applies.push(() => {
        slot.hasMissedReload = isOnDemand(name) && part === undefined;
        slot.settings = next;
        return apply?.() ?? [];
      });
    }
    return () => applies.flatMap((apply) => apply());
  }

  /** Remembers the current settings, and returns a function that calls `OpenPart.changeWarnings`. */
  prepareWarnings(next: PartSettings): () => string[] {
    const before = [...this.#slots.values()]
      .map((slot) => [slot, slot.settings] as const);
    return () =>
      before.flatMap(([{ part }, settings]) =>
        part?.changeWarnings?.(settings, next) ?? []
      );
  }

  /**
   * Closes the parts that have a changed setting marked `reopening`.
   *
   * @param losesTokens whether the reload removes the last token. A port could then be open to
   * unauthenticated clients at its old address, so it stays closed if the new settings fail
   * @returns a function that opens them with the new settings, and returns the error messages
   */
  closeChanged(
    next: PlainSettings,
    losesTokens: boolean,
  ): () => Promise<readonly string[]> {
    const changed = [...this.#slots.values()]
      .filter((slot) => needsReopening(slot, next));
    for (const slot of changed) {
      // This must not be awaited: a client of the part may be waiting for this very reload.
      Promise.resolve(slot.part?.close()).catch(reportError);
      slot.part = undefined;
    }
    return () =>
      this.#enqueue(async () => {
        const problems: (string | undefined)[] = [];
        for (const slot of changed) {
          problems.push(await reopen(slot, next, losesTokens));
        }
        for (const slot of this.#slots.values()) {
          if (slot.hasMissedReload) {
            problems.push(await finishReload(slot, next));
          }
        }
        return problems.filter((problem) => problem !== undefined);
      });
  }

  /**
   * The values in effect of all settings marked `reopening`. A failed reopening keeps old values.
   */
  get settings(): Partial<MergedSettings> {
    return Object.fromEntries(
      this.#slots.values().flatMap(({ name, settings }) =>
        reopeningSettingsOf(name).map((each) => [each, settings[each]])
      ),
    );
  }
}

function isOnDemand(name: PartName): boolean {
  return declarationOf(name).opens === "onDemand";
}

/** Whether a part should be open with these settings, even if no request needs it. */
function isWanted(name: PartName, settings: PlainSettings): boolean {
  return declarationOf(name).opens === "always" || isOn(name, settings);
}

/** The settings of a part that are marked `reopening`. */
function reopeningSettingsOf(name: PartName): (keyof PlainSettings)[] {
  return Object.entries(declarationOf(name).settings ?? {})
    .filter(([, { appliedBy }]) => appliedBy === "reopening")
    .map(([setting]) => setting as keyof PlainSettings);
}

function needsReopening(
  { name, settings }: Slot,
  next: PlainSettings,
): boolean {
  const reopening: readonly SettingName[] = reopeningSettingsOf(name);
  return reopening.length > 0 &&
    changedSettings(settings, next).some((each) => reopening.includes(each));
}

async function openOnDemand(slot: Slot): Promise<OpenPart<PlainSettings>> {
  try {
    // A reload may have opened the part while the request waited in the queue.
    return slot.part ??= await openPart(slot.name, slot.context, slot.settings);
  } finally {
    slot.opening = undefined;
  }
}

async function closeSlot(slot: Slot): Promise<void> {
  slot.isClosed = true;
  // The request that is opening the part gets the error, if there is one.
  if (slot.opening !== undefined) await slot.opening.catch(() => {});
  await slot.part?.close();
}

/**
 * Opens a part with the new settings, or else with the old ones.
 *
 * @param losesTokens see `OpenParts.closeChanged`
 * @returns an error message; `undefined` if the new settings are in effect
 */
async function reopen(
  slot: Slot,
  next: PlainSettings,
  losesTokens: boolean,
): Promise<string | undefined> {
  const old = slot.settings;
  const problem = await openWithRetries(slot, next);
  if (problem === undefined) return undefined;
  const main = defined(declarationOf(slot.name).mainSetting, "main setting");
  const isBack = !losesTokens && await openWithRetries(slot, old) === undefined;
  // With its main setting off, the next reload sees a change and tries again.
  if (!isBack) slot.settings = { ...old, [main]: DEFAULT_SETTINGS[main] };
  const outcome = isBack ? "stays as it was" : "is off now";
  return `${problem}; '${settingOf(main)?.label}' ${outcome}`;
}

/**
 * Finishes a reload for an on-demand part that was not open when the reload was prepared. If a
 * request has opened it since, it gets the new settings. Otherwise it opens if the new settings
 * enable it.
 *
 * @returns an error message; `undefined` on success
 */
async function finishReload(
  slot: Slot,
  next: PlainSettings,
): Promise<string | undefined> {
  slot.hasMissedReload = false;
  if (slot.isClosed) return undefined;
  if (slot.part === undefined) {
    return isOn(slot.name, next)
      ? await openWithRetries(slot, next)
      : undefined;
  }
  try {
    const apply = await slot.part.reload(next);
    apply();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** @returns why the part did not open; `undefined` if it is open, or the settings turn it off */
async function openWithRetries(
  slot: Slot,
  settings: PlainSettings,
): Promise<string | undefined> {
  const { name, context } = slot;
  for (let tries = 1;; tries++) {
    try {
      slot.part = isWanted(name, settings)
        ? await openPart(name, context, settings)
        : undefined;
      slot.settings = settings;
      // The agent may have ended while the part was opening.
      if (slot.isClosed) await slot.part?.close();
      return undefined;
    } catch (error) {
      if (tries === REOPEN_TRIES_MAX) return (error as Error).message;
      await pause(REOPEN_PAUSE_MS);
    }
  }
}
