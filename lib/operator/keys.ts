/**
 * Changes the key of a running cluster, as `lib/parts/keys/rotation.ts` decides.
 *
 *     look at the keys of all members ──▶ take the next step ──▶ look again ... ──▶ done
 *
 * A request that misses a member is repeated. Keys are known here only to hand them on;
 * whatever leaves this file names them by fingerprint.
 */

import { KeyError, type RpcClient } from "../api/rpc_client.ts";
import { pause, wallMs } from "../net/clock.ts";
import { fingerprintOf } from "../parts/keys/fingerprint.ts";
import {
  type ClusterKeys,
  nextStep,
  type RotationStep,
  type SavedKeyring,
} from "../parts/keys/rotation.ts";
import {
  decodeHabits,
  encodeRecord,
  isNewer,
  type KeyHabits,
  type RotationRecord,
} from "../serf/query/key_record.ts";
import { type Absences, findAbsences } from "./away_members.ts";

/** The part of a client that is used; simulations have their own. */
export type KeyClient = Pick<
  RpcClient,
  | "installKey"
  | "keyHabits"
  | "keyRings"
  | "members"
  | "removeKey"
  | "useKey"
>;

export interface KeySurvey extends ClusterKeys, Absences {
  readonly left: Absences["left"];
  readonly files: ReadonlyMap<string, SavedKeyring>;
  /** By name of the member; HashiCorp's tell nothing. */
  readonly habits: ReadonlyMap<string, KeyHabits>;
  /** The newest record that one of them has. */
  readonly record: RotationRecord | undefined;
}

export interface RotationEnd {
  readonly keys: KeySurvey;
  /** Why it has stopped before the end, and the members that it concerns. */
  readonly stuck?: {
    readonly step: RotationStep["kind"];
    readonly why: ReadonlyMap<string, string>;
  };
  /** The change to another key for which it has stopped. */
  readonly replacedBy?: RotationRecord;
}

/** Tries of a step that brings no progress, before we give up. */
const ATTEMPTS_MAX = 8;
const RETRY_MS = 1_000;
/** How often members that have not answered are asked in one look. */
const QUESTIONS_MAX = 5;
/** Time between looks at the members while they need time, ms. */
const POLL_INTERVAL_MS = 5_000;
/** Why the keys of a member are unknown, if it has not said why itself. */
export const NO_ANSWER = "no answer";
/** Begins the complaint of a member that has a key only in memory. */
const NOT_SAVED = "Failed to write keyring file";

export class KeyOperator {
  /** Keys in base64 by fingerprint. */
  readonly #keys = new Map<string, string>();
  /** What members had against our last request; absent before the first one. */
  #errors: ReadonlyMap<string, string> | undefined;
  /** Names of the members that tell what their files have. */
  readonly #fileReporters = new Set<string>();
  /** Names of the members that tell their habits at all. */
  readonly #habitReporters = new Set<string>();
  /** What the previous look has found. */
  #left: Absences["left"] | undefined;

  /** @param clock in ms since 1970 */
  constructor(
    private readonly client: KeyClient,
    private readonly clock = { nowMs: wallMs, pause },
  ) {}

  /**
   * Makes a key known.
   *
   * @returns its fingerprint
   * @throws {SyntaxError} if it is not base64
   */
  learn(key: string): string {
    const fingerprint = fingerprintOf(Uint8Array.fromBase64(key));
    this.#keys.set(fingerprint, key);
    return fingerprint;
  }

  knows(fingerprint: string): boolean {
    return this.#keys.has(fingerprint);
  }

  /** Asks all members for their keys, and what they do with them. */
  async survey(): Promise<KeySurvey> {
    const reported = new Map<string, readonly string[]>();
    const errors = new Map<string, string>();
    await this.#askAll(async () => {
      const { rings: keyrings, messages } = await this.client.keyRings();
      for (const [name, keys] of keyrings) reported.set(name, keys);
      for (const [name, text] of messages) errors.set(name, text);
    }, (name) => reported.has(name) || errors.has(name));
    const habits = new Map<string, KeyHabits>();
    // HashiCorp's never tell their habits, so nobody waits for those of a member that has
    // told none yet.
    const members = await this.#askAll(async () => {
      for (const [name, habit] of await this.#ask()) habits.set(name, habit);
    }, (name) => habits.has(name) || !this.#habitReporters.has(name));

    const keyrings = new Map<string, readonly string[]>();
    const files = new Map<string, SavedKeyring>();
    const unknown = new Map<string, string>();
    for (const { name, status } of members) {
      if (status !== "alive") continue;
      const keys = reported.get(name);
      if (keys === undefined) {
        unknown.set(name, errors.get(name) ?? NO_ANSWER);
        continue;
      }
      try {
        const keyring = keys.map((key) => this.learn(key));
        const file = this.#fileOf(name, keyring, habits.get(name));
        keyrings.set(name, keyring);
        if (file !== undefined) files.set(name, file);
      } catch {
        unknown.set(name, "it has told keys that are not base64");
      }
    }
    const away = [...habits.values()].flatMap(({ away }) => away ?? []);
    const absences = findAbsences(
      members,
      away,
      this.clock.nowMs(),
      this.#left,
    );
    this.#left = absences.left;
    let record: RotationRecord | undefined;
    for (const habit of habits.values()) {
      if (habit.record && isNewer(habit.record, record)) record = habit.record;
    }
    return { keyrings, files, unknown, habits, record, ...absences };
  }

  /**
   * Installs every key with which a member encrypts on all members, if one lacks it.
   *
   * After changes on both sides of a network cut, HashiCorp's agents answer only with the key of
   * their side. Our agent needs that key before it can hear them.
   *
   * @returns whether a key was missing
   */
  async shareKeys({ keyrings }: ClusterKeys): Promise<boolean> {
    const all = [...keyrings.values()];
    const missing = [...new Set(all.flatMap(([primary]) => primary ?? []))]
      .filter((key) => all.some((keyring) => !keyring.includes(key)));
    for (const key of missing) await this.#request("install", key);
    return missing.length > 0;
  }

  /**
   * Asks again while live members are missing. Each answer is a single packet, so some are
   * always lost in a large cluster.
   */
  async #askAll(
    ask: () => Promise<void>,
    isKnown: (name: string) => boolean,
  ): Promise<Awaited<ReturnType<KeyClient["members"]>>> {
    for (let questions = 1;; questions++) {
      await ask();
      const members = await this.client.members();
      const isComplete = members.every(({ name, status }) =>
        status !== "alive" || isKnown(name)
      );
      if (isComplete || questions === QUESTIONS_MAX) return members;
    }
  }

  /**
   * What the keyring file of a member has, if that is not what it has in memory.
   *
   * HashiCorp's agents and those of earlier releases do not tell. But a request to install a
   * key makes them write all keys, and they complain if they cannot.
   */
  #fileOf(
    name: string,
    keyring: readonly string[],
    habit: KeyHabits | undefined,
  ): SavedKeyring | undefined {
    const file = habit?.file;
    if (file !== undefined) {
      const has = file.has.flatMap((at) => keyring[at] ?? []);
      return file.trouble === ""
        ? undefined
        : { keyring: has, why: file.trouble };
    }
    if (this.#fileReporters.has(name)) return { keyring: [], why: NO_ANSWER };
    const why = this.#errors?.get(name) ?? "";
    return this.#errors === undefined || why.startsWith(NOT_SAVED)
      ? { keyring: [], why }
      : undefined;
  }

  /** Gives the members a record. @returns whether one of them has it now */
  async note(record: RotationRecord): Promise<boolean> {
    const habits = await this.#ask(encodeRecord(record));
    return [...habits.values()].some((habit) =>
      habit.record?.revision === record.revision
    );
  }

  async #ask(record = ""): Promise<ReadonlyMap<string, KeyHabits>> {
    const habits = new Map<string, KeyHabits>();
    for (const [name, text] of await this.client.keyHabits(record)) {
      const habit = decodeHabits(text);
      if (habit === undefined) continue;
      habits.set(name, habit);
      this.#habitReporters.add(name);
      if (habit.file !== undefined) this.#fileReporters.add(name);
    }
    return habits;
  }

  /**
   * Takes all steps that are left. Stops if the members have a newer record for another key,
   * because two commands that each remove the key of the other would split the cluster.
   *
   * @param onStep called before the first try of each step
   */
  async run(
    record: RotationRecord,
    onStep: (step: RotationStep, keys: ClusterKeys) => void,
  ): Promise<RotationEnd> {
    let usedSinceMs: number | undefined;
    let attempts = 0;
    let progress = "";
    let shown = "";
    let wasKept = false;
    while (true) {
      const keys = await this.survey();
      if (keys.record !== undefined && isNewer(keys.record, record)) {
        if (keys.record.to !== record.to) {
          return { keys, replacedBy: keys.record };
        }
        record = keys.record;
      }
      const nowMs = this.clock.nowMs();
      const isUsed = [...keys.keyrings.values()]
        .every(([key]) => key === record.to);
      usedSinceMs = isUsed ? usedSinceMs ?? nowMs : undefined;
      const step = nextStep(record, keys, nowMs, usedSinceMs);
      const isWaitOver = wasKept && step.kind === "remove";
      wasKept = step.kind === "keep";
      if (isWaitOver) {
        // A member may be back at the others, and not yet in the list of our agent.
        await this.clock.pause(RETRY_MS);
        continue;
      }
      // A member that was missed once is asked again without a word.
      if (step.kind !== "ask" && step.kind !== shown) {
        shown = step.kind;
        onStep(step, keys);
      }
      if (step.kind === "done") {
        const revision = record.revision + 1;
        await this.note({ ...record, revision, isDone: true });
        return { keys };
      }
      if (step.kind === "settle" || step.kind === "keep") {
        await this.clock.pause(
          Math.min(POLL_INTERVAL_MS, step.untilMs - nowMs),
        );
        continue;
      }
      const state = JSON.stringify(step);
      attempts = state === progress ? attempts + 1 : 0;
      progress = state;
      if (attempts >= ATTEMPTS_MAX) {
        const whyOf = (name: string) =>
          keys.unknown.get(name) ?? this.#errors?.get(name) ??
            keys.files.get(name)?.why ?? NO_ANSWER;
        const why = new Map(step.members.map((name) => [name, whyOf(name)]));
        return { keys, stuck: { step: step.kind, why } };
      }
      if (attempts > 0) await this.clock.pause(RETRY_MS);
      if (step.kind === "ask") await this.shareKeys(keys);
      else {
        const key = step.kind === "remove" ? step.key : record.to;
        await this.#request(step.kind, key);
      }
    }
  }

  /** Failures only leave complaints, because the next look shows what was done. */
  async #request(
    kind: "install" | "use" | "remove",
    fingerprint: string,
  ): Promise<void> {
    const key = this.#keys.get(fingerprint);
    if (key === undefined) throw new Error(`No member has key ${fingerprint}`);
    try {
      await this.client[`${kind}Key`](key);
      this.#errors = new Map();
    } catch (error) {
      if (!(error instanceof KeyError)) throw error;
      this.#errors = error.report.messages;
    }
  }
}
