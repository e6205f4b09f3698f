/**
 * The open parts of an agent, such as its DNS port, and how a reload changes them.
 *
 *     settings ──on──▶ open ◀──first question── waits for it, if it is on demand
 *
 * A reload closes and opens those whose settings have changed; `reopens` in the table of
 * settings says which these are.
 *
 *     close ──▶ new tokens, handlers and so on ──▶ open
 *
 * In this order no port is open without its tokens, even for a moment, whether a reload
 * brings or removes them. A part that does not open comes back with its old settings.
 *
 * Opening for a question and opening for a reload take turns, so no part opens twice. Questions
 * do not wait while a reload reads files. A part that they open meanwhile has the old settings,
 * and gets the new ones in the reload's turn.
 */

import { pause } from "../net/clock.ts";
import { type AgentOfParts, type PartAnswers, PARTS } from "../parts/list.ts";
import type { Asker } from "../control/port/answers.ts";
import type { Answerer, OpenPart, Part, ServiceHealth } from "../parts/part.ts";
import { reportError } from "../platform/mod.ts";
import type { PlainSettings } from "./config/agent_settings.ts";
import {
  isOn,
  loadPart,
  mistakesIn,
  openPart,
  PART_NAMES,
  type PartFile,
  type PartName,
} from "./config/parts.ts";
import {
  changedSettings,
  DEFAULT_SETTINGS,
  type MergedSettings,
  type SettingName,
  settingOf,
  SETTINGS,
} from "./config/table.ts";

export type Running = OpenPart<MergedSettings>;

/** See `OpenPart.answerer`. */
export type AnswererSource = () => Answerer | Promise<Answerer>;

/** Pause before a port is tried again that the system has not freed yet, ms. */
const FREE_PAUSE_MS = 5;
/** A process that is just being started has a copy of each port for a moment. */
const FREE_TRIES_MAX = 40;

interface Slot {
  open(settings: PlainSettings): Promise<Running | undefined>;
  /** Absent while it is off, or while nobody has needed it. */
  part: Running | undefined;
  /** Those that it was opened with, or will be. */
  settings: PlainSettings;
  /** Set while it opens because somebody needs it. */
  opening?: Promise<Running> | undefined;
  /** Whether it opens on demand, and was closed when the last reload was prepared. */
  isUnprepared?: boolean;
  /** Whether the agent has ended. */
  isOver: boolean;
}

export class OpenParts {
  readonly #slots = new Map<PartName, Slot>();
  /** Fulfilled when all parts that were to be opened are open, or have failed. */
  #turn: Promise<unknown> = Promise.resolve();

  /** Lets questions open the parts that wait for them. */
  attach(agent: AgentOfParts, settings: PlainSettings): void {
    for (const name of PART_NAMES) {
      if (!isOnDemand(name)) continue;
      const open = (settings: PlainSettings) =>
        openPart(name, settings, () => openWith(name, agent, settings));
      const part = undefined;
      this.#slots.set(name, { open, part, settings, isOver: false });
    }
  }

  /**
   * Opens all parts that are on and not open yet.
   *
   * @param ends closes them
   * @throws {SettingError} for the first that cannot be opened
   */
  async openAll(
    agent: AgentOfParts,
    settings: PlainSettings,
    ends: AsyncDisposableStack,
  ): Promise<readonly Running[]> {
    const parts: Running[] = [];
    for (const name of PART_NAMES) {
      if (isOnDemand(name)) {
        if (isOn(name, settings)) await this.#need(name);
        continue;
      }
      if (this.#slots.has(name)) continue;
      const open = (_: unknown, settings: PlainSettings) =>
        openWith(name, agent, settings);
      const part = await this.open(name, settings, ends, open);
      if (part !== undefined) parts.push(part);
    }
    return parts;
  }

  /** Opens a part, if its setting is on. @param open also called by a reload */
  async open<Name extends PartName, Opened extends Running>(
    name: Name,
    settings: PlainSettings,
    ends: AsyncDisposableStack,
    open: (
      file: PartFile<Name>,
      settings: PlainSettings,
    ) => Promise<Opened | undefined>,
  ): Promise<Opened | undefined> {
    const openWith = async (settings: PlainSettings) =>
      isOn(name, settings)
        ? await openPart(name, settings, (file) => open(file, settings))
        : undefined;
    const part = await openWith(settings);
    const slot: Slot = { open: openWith, part, settings, isOver: false };
    this.#slots.set(name, slot);
    ends.defer(() => closeSlot(slot));
    return part;
  }

  /** Closes those that questions have opened. */
  async closeAsked(): Promise<void> {
    const asked = [...this.#slots].filter(([name]) => isOnDemand(name));
    await Promise.all(asked.map(([, slot]) => closeSlot(slot)));
  }

  /** @returns `undefined` for a query that no open part answers */
  sourceOf(query: string): AnswererSource | undefined {
    const name = askedBy(query);
    if (name === undefined) return undefined;
    const part = this.#slots.get(name)?.part;
    if (part === undefined && !isOnDemand(name)) return undefined;
    return async () => {
      // Queries may still wait when the agent ends.
      if (this.#slots.get(name)?.isOver) return () => {};
      const part = await this.#need(name);
      return await part.answerer?.() ?? (() => {});
    };
  }

  /** The payload of a query of our own, with the proof that other members may want. */
  prove(query: string, payload: Uint8Array, ltime: bigint): Uint8Array {
    const name = askedBy(query);
    const part = name && this.#slots.get(name)?.part;
    return part?.prove?.(payload, ltime) ?? payload;
  }

  /** `undefined` while the member has no checks. */
  get health(): ServiceHealth | undefined {
    return this.#slots.get("checks")?.part?.health;
  }

  /** What the parts do for clients. */
  get answers(): PartAnswers {
    return Object.fromEntries(PART_NAMES.flatMap((name) => {
      const { requests = {} }: Part = PARTS[name];
      return Object.keys(requests).map((request) => [
        request,
        async (args: unknown, asker: Asker) => {
          const answer = (await this.#need(name)).answers?.[request];
          if (answer !== undefined) return await answer(args, asker);
          const { label = name } = settingOf(name) ?? {};
          throw new Error(`This agent does not do that; see ${label}`);
        },
      ]);
    })) as PartAnswers;
  }

  /** Opens a part, unless it is open. */
  async #need(name: PartName): Promise<Running> {
    const slot = this.#slots.get(name);
    if (slot === undefined || slot.isOver) {
      throw new Error("The agent has shut down");
    }
    if (slot.part !== undefined) return slot.part;
    return await (slot.opening ??= this.#inTurn(() => openNow(slot)));
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const turn = this.#turn.then(work);
    this.#turn = turn.catch(() => {});
    return turn;
  }

  /**
   * Reads what a reload may change; see `Running`. The parts that it will open again are
   * checked as for a start.
   */
  async prepareReload(
    next: MergedSettings,
  ): Promise<() => readonly SettingName[]> {
    const applies: (() => readonly SettingName[])[] = [];
    for (const [name, slot] of this.#slots) {
      const isReopened = hasChanged(name, slot, next);
      // The readers of an open port would find that its address is taken.
      if ((isReopened || isOnDemand(name)) && isOn(name, next)) {
        const part = await loadPart(name);
        for await (const mistake of mistakesIn(part, next)) throw mistake;
      }
      if (isReopened) continue;
      const { part } = slot;
      const apply = await part?.prepareReload?.(next);
      applies.push(() => {
        slot.isUnprepared = isOnDemand(name) && part === undefined;
        slot.settings = next;
        return apply?.() ?? [];
      });
    }
    return () => applies.flatMap((apply) => apply());
  }

  /**
   * Closes the parts whose settings have changed.
   *
   * @param losesTokens whether the reload takes the last token away. With its old settings,
   * a part could then be open to others, so it stays closed if the new ones fail
   * @returns opens them with the new settings, and says what has failed
   */
  close(
    next: MergedSettings,
    losesTokens: boolean,
  ): () => Promise<readonly string[]> {
    const changed = [...this.#slots].filter(([name, slot]) =>
      hasChanged(name, slot, next)
    );
    for (const [, slot] of changed) {
      // Not awaited: one of its clients may wait for the result of this reload.
      Promise.resolve(slot.part?.[Symbol.asyncDispose]?.()).catch(reportError);
      slot.part = undefined;
    }
    return () =>
      this.#inTurn(async () => {
        const problems: (string | undefined)[] = [];
        for (const [name, slot] of changed) {
          problems.push(await reopen(name, slot, next, losesTokens));
        }
        for (const [name, slot] of this.#slots) {
          if (slot.isUnprepared) problems.push(await catchUp(name, slot, next));
        }
        return problems.filter((problem) => problem !== undefined);
      });
  }

  /** The settings that the parts were opened with. */
  get settings(): Partial<MergedSettings> {
    return Object.fromEntries(
      [...this.#slots].flatMap(([part, { settings }]) =>
        SETTINGS.filter(({ reopens }) => reopens === part)
          .map(({ name }) => [name, (settings as MergedSettings)[name]])
      ),
    );
  }
}

/** The part that answers a query of other members. */
function askedBy(query: string): PartName | undefined {
  return PART_NAMES.find((name) => {
    const { queries = [] }: Part = PARTS[name];
    return (queries as readonly string[]).includes(query);
  });
}

function isOnDemand(name: PartName): boolean {
  const { isOnDemand = false }: Part = PARTS[name];
  return isOnDemand;
}

async function openWith(
  name: PartName,
  agent: AgentOfParts,
  settings: PlainSettings,
): Promise<Running | undefined> {
  const { open } = await loadPart(name);
  return await open?.(agent, settings);
}

async function openNow(slot: Slot): Promise<Running> {
  try {
    // A reload may have opened it while the question waited for its turn.
    return slot.part ??= await slot.open(slot.settings) ?? {};
  } finally {
    slot.opening = undefined;
  }
}

async function closeSlot(slot: Slot): Promise<void> {
  slot.isOver = true;
  await slot.opening?.catch(() => {});
  await slot.part?.[Symbol.asyncDispose]?.();
}

/** Whether a reload closes a part and opens it again. Those on demand stay open. */
function hasChanged(
  name: PartName,
  { settings }: Slot,
  next: MergedSettings,
): boolean {
  return !isOnDemand(name) &&
    changedSettings(settings, next)
      .some((setting) => settingOf(setting)?.reopens === name);
}

/**
 * Opens a part with the new settings, or else with the old ones.
 *
 * @param losesTokens see `OpenParts.close`
 * @returns what has failed
 */
async function reopen(
  name: PartName,
  slot: Slot,
  next: MergedSettings,
  losesTokens: boolean,
): Promise<string | undefined> {
  const old = slot.settings;
  const problem = await openAgain(slot, next);
  if (problem === undefined) return undefined;
  const isBack = !losesTokens && await openAgain(slot, old) === undefined;
  if (!isBack) {
    slot.settings = { ...old, [name]: DEFAULT_SETTINGS[name as SettingName] };
  }
  const outcome = isBack ? "stays as it was" : "is off now";
  return `${problem}; '${settingOf(name)?.label}' ${outcome}`;
}

/**
 * Gives the new settings to a part on demand that a question has opened during the reload, or
 * opens it if they turn it on.
 *
 * @returns what has failed
 */
async function catchUp(
  name: PartName,
  slot: Slot,
  next: MergedSettings,
): Promise<string | undefined> {
  slot.isUnprepared = false;
  if (slot.isOver) return undefined;
  if (slot.part === undefined) {
    return isOn(name, next) ? await openAgain(slot, next) : undefined;
  }
  try {
    const apply = await slot.part.prepareReload?.(next);
    apply?.();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** @returns why it stays closed; absent if it is open, or off */
async function openAgain(
  slot: Slot,
  settings: PlainSettings,
): Promise<string | undefined> {
  for (let tries = 1;; tries++) {
    try {
      slot.part = await slot.open(settings);
      slot.settings = settings;
      if (slot.isOver) await slot.part?.[Symbol.asyncDispose]?.();
      return undefined;
    } catch (error) {
      if (tries === FREE_TRIES_MAX) return (error as Error).message;
      await pause(FREE_PAUSE_MS);
    }
  }
}
