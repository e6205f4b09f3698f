/**
 * This member's part when a running cluster turns on encryption (`serf keys -encrypt`).
 *
 *     plain ──▶ prepared ──▶ sending ──▶ encrypted        `lib/parts/keys/encryption_stages.ts`
 *
 * The command names the next stage when all members have reached the one before. The key
 * comes from the configuration, which is read again for it. So somebody who can send queries
 * to a plain cluster cannot give it a key, and nobody can read one on the way.
 *
 * A member that takes a step alone is cut off. So whoever asks for one must prove that it has
 * the key: by an HMAC of the step and of the Lamport time of the query. A recorded copy is as
 * old as that time, so members drop it like any other old query.
 *
 * A member never goes back. After a restart it is as its configuration says, which is
 * the last stage if that has only the key.
 */

import { createHmac, timingSafeEqual } from "node:crypto";
import { quoteText } from "../../kit/quote.ts";
import { type Stage, stageOf, STAGES } from "./encryption_stages.ts";
import {
  decodeStep,
  encodeStep,
  encodeStepAnswer,
  type Step,
} from "./steps.ts";
import type { QueryEvent } from "../../serf/event.ts";
import type { EncryptionRules } from "../../wire/codec_config.ts";
import type { Keyring } from "../../wire/keyring.ts";
import type { FileClaims } from "../../net/disk/file_lock.ts";
import { fingerprintOf } from "./fingerprint.ts";
import { keyringSaver, type KeySettings, openKeyring } from "./keyring.ts";
import type { Answerer, LoadedPart, OpenPart, PartAgent } from "../part.ts";

const RULES: Readonly<Record<Exclude<Stage, "plain">, EncryptionRules>> = {
  prepared: { verifyIncoming: false, verifyOutgoing: false },
  // Members without the key still understand us.
  sending: { verifyIncoming: false, verifyOutgoing: true, speaksBoth: true },
  encrypted: { verifyIncoming: true, verifyOutgoing: true },
};

export interface KeyedAgent extends Pick<PartAgent, "answer" | "log" | "node"> {
  readonly locks: FileClaims;
  /** Reads the configuration again. @throws {Error} with the reason */
  readSettings(): Promise<KeySettings>;
  /** The node has keys that it was started without. */
  keyringChanged(): void;
}

/** The configuration as some queries found it. */
interface ConfigReading {
  settings?: KeySettings;
  /** The keys in force, or else those that the configuration names. */
  keyring?: Keyring | undefined;
  /** Why there are no keys if so, for the user of the command. */
  problem?: string;
}

export const part = {
  open: (agent) => new Encryption(agent),
} satisfies LoadedPart<unknown, KeyedAgent>;

export class Encryption implements OpenPart {
  readonly #agent: KeyedAgent;
  #rules: EncryptionRules | undefined;
  #lastReading: ConfigReading = {};

  constructor(agent: KeyedAgent) {
    this.#agent = agent;
  }

  /** What a command has decided about plaintext stays, whatever a reload reads. */
  prepareReload(): Promise<() => readonly []> {
    return Promise.resolve(() => {
      if (this.#rules !== undefined) this.#setRules(this.#rules);
      return [];
    });
  }

  /** Reads the configuration, for all queries that wait. @returns answers one of them */
  async answerer(): Promise<Answerer> {
    const reading = this.#lastReading = await this.#read();
    return (query) => this.#answer(query, reading);
  }

  /**
   * Adds the proof that we have the key to a query by which a command asks for a step. The
   * command has asked all members before how far they are, this one included.
   */
  prove(payload: Uint8Array, ltime: bigint): Uint8Array {
    const step = decodeStep(payload);
    const key = this.#lastReading.keyring?.primary;
    if (step === undefined || key === undefined) return payload;
    const { stage } = step;
    return encodeStep({ stage, proof: proofOf(stage, ltime, key) });
  }

  async #read(): Promise<ConfigReading> {
    const reading: ConfigReading = {};
    try {
      const settings = reading.settings = await this.#agent.readSettings();
      reading.keyring = this.#keyring ??
        await openKeyring(settings, { log: () => {} });
      reading.problem = "its configuration has no keyring_file";
    } catch {
      // Everybody may ask, so the mistake itself stays here.
      reading.problem = UNREADABLE;
    }
    return reading;
  }

  /** Takes the step that a query asks for, and says where this member is then. */
  #answer(query: QueryEvent, reading: ConfigReading): void {
    const { settings, keyring } = reading;
    const step = decodeStep(query.payload);
    if (step === undefined) return;
    const problem = settings && keyring
      ? this.#takeStep(step, query, settings, keyring)
      : reading.problem;
    const answer = encodeStepAnswer({
      stage: this.#stage,
      key: keyring?.primary ? fingerprintOf(keyring.primary) : "",
      leftovers: settings ? leftoversIn(settings) : [],
      ...(problem !== undefined && { problem }),
    });
    this.#agent.answer(query, answer);
  }

  /** The keys in force, if there are any. */
  get #keyring(): Keyring | undefined {
    const { keyring } = this.#agent.node.engine.swim;
    return keyring !== undefined && keyring.size > 0 ? keyring : undefined;
  }

  get #stage(): Stage {
    const { verifyIncoming, verifyOutgoing } =
      this.#agent.node.engine.swim.encryptionRules;
    return stageOf(
      { isEncrypting: verifyOutgoing, acceptsPlaintext: !verifyIncoming },
      this.#keyring !== undefined,
    );
  }

  /** Takes a step if it is the next one. @returns why it cannot */
  #takeStep(
    step: Step,
    query: QueryEvent,
    settings: KeySettings,
    keyring: Keyring,
  ): string | undefined {
    const { stage } = step;
    const missing = STAGES.indexOf(stage) - STAGES.indexOf(this.#stage);
    if (missing <= 0 || stage === "plain") return undefined;
    if (missing > 1) return "it has not taken the step before";
    const from = quoteText(query.sourceNode);
    if (!isProven(step, query.ltime, keyring.keys())) {
      const { name } = this.#agent.node.engine.localMember();
      return `${from} has not proven that it has the key. Earlier releases ` +
        `cannot: update it, or run this at ${name}`;
    }
    // First, so that no packet is refused in between.
    this.#setRules(RULES[stage]);
    if (stage === "prepared") {
      const { saveKeyring } = keyringSaver(
        settings,
        keyring,
        this.#agent,
        this.#agent.locks,
      );
      this.#agent.node.provideKeyring(keyring, saveKeyring);
      this.#agent.keyringChanged();
    }
    const text = `agent: Encryption is now '${stage}', says ${from}`;
    this.#agent.log("INFO", text);
    return undefined;
  }

  #setRules(rules: EncryptionRules): void {
    this.#rules = rules;
    this.#agent.node.engine.setEncryptionRules(rules);
  }
}

/** Short, because the names of many members are in the same query. */
const PROOF_BYTES = 16;

/** @param ltime of the query that asks for the step */
export function proofOf(
  stage: Stage,
  ltime: bigint,
  key: Uint8Array,
): string {
  return macOf(stage, ltime, key).toBase64({ omitPadding: true });
}

/** Whether the proof of a step was made with one of these keys. */
export function isProven(
  { stage, proof = "" }: Step,
  ltime: bigint,
  keys: readonly Uint8Array[],
): boolean {
  let given: Uint8Array;
  try {
    given = Uint8Array.fromBase64(proof);
  } catch {
    return false;
  }
  return given.length === PROOF_BYTES &&
    keys.some((key) => timingSafeEqual(given, macOf(stage, ltime, key)));
}

function macOf(stage: Stage, ltime: bigint, key: Uint8Array): Uint8Array {
  const mac = createHmac("sha256", key)
    .update(`serf-encrypt ${stage} ${ltime}`).digest();
  return new Uint8Array(mac.subarray(0, PROOF_BYTES));
}

const UNREADABLE =
  "its configuration cannot be used: `serf agent -check` there says why";

/** Settings for a cluster that is only half encrypted. */
function leftoversIn(
  { verifyIncoming, verifyOutgoing }: KeySettings,
): readonly string[] {
  return [
    ...(verifyIncoming ? [] : ["encrypt_verify_incoming"]),
    ...(verifyOutgoing ? [] : ["encrypt_verify_outgoing"]),
  ];
}
