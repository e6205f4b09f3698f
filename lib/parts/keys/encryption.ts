/**
 * The agent's side of `serf keys -encrypt`, which turns on encryption in a running cluster.
 *
 *     plain ──▶ prepared ──▶ sending ──▶ encrypted        `lib/parts/keys/encryption_stages.ts`
 *
 * The command asks for the next stage when all members have reached the previous one. Each member
 * rereads its own configuration to get the key. So the key never crosses the network, and an
 * attacker who can send queries to a plaintext cluster cannot give it a key.
 *
 * A member that takes a step alone is cut off. So the sender of a step must prove that it has the
 * key, with an HMAC of the stage and the Lamport time of the query. A replayed query has an old
 * Lamport time, so members drop it like any other old query.
 *
 * A running member never goes back to an earlier stage. After a restart its configuration decides,
 * and a key without further settings means the last stage.
 */

import { createHmac, timingSafeEqual } from "node:crypto";
import { quoteText } from "../../kit/quote.ts";
import { type EncryptionStage, stageOf, STAGES } from "./encryption_stages.ts";
import {
  decodeStep,
  encodeStep,
  encodeStepAnswer,
  type StepRequest,
} from "./steps.ts";
import type { QueryEvent } from "../../serf/event.ts";
import type { EncryptionRules } from "../../wire/codec_config.ts";
import type { Keyring } from "../../wire/keyring.ts";
import type { FileClaims } from "../../disk/file_lock.ts";
import { fingerprintOf } from "../../system/key_fingerprint.ts";
import {
  type KeyringSaver,
  keyringSaver,
  type KeySettings,
  openKeyring,
} from "../../access/keyring.ts";
import type {
  Answerer,
  ApplyReload,
  LoadedPart,
  OpenPart,
  PartAgent,
} from "../part.ts";

const RULES: Readonly<
  Record<Exclude<EncryptionStage, "plain">, EncryptionRules>
> = {
  prepared: { verifyIncoming: false, verifyOutgoing: false },
  // With `speaksBoth`, members that do not have the key yet still understand us.
  sending: { verifyIncoming: false, verifyOutgoing: true, speaksBoth: true },
  encrypted: { verifyIncoming: true, verifyOutgoing: true },
};

export interface KeyedAgent extends Pick<PartAgent, "answer" | "log" | "node"> {
  readonly locks: FileClaims;
  /**
   * Reads the configuration again.
   *
   * @throws {Error} with the reason if the configuration is invalid
   */
  readSettings(): Promise<KeySettings>;
  /** Notifies the agent that its node now has keys, although it started without any. */
  keyringChanged(saver: KeyringSaver): void;
}

/** The result of reading the configuration once. Queries that arrive together share it. */
interface ConfigReading {
  settings?: KeySettings;
  /** The keys in use, or else the keys that the configuration names. */
  keyring?: Keyring | undefined;
  /** The message for the user of the command. It applies only if there is no keyring. */
  problem?: string;
}

export const part = {
  open: (agent) => new Encryption(agent),
} satisfies LoadedPart<unknown, KeyedAgent>;

export class Encryption implements OpenPart {
  readonly #agent: KeyedAgent;
  /** The rules that a step has set. Undefined until this member takes its first step. */
  #rules: EncryptionRules | undefined;
  #lastReading: ConfigReading = {};

  constructor(agent: KeyedAgent) {
    this.#agent = agent;
  }

  /** Keeps the rules that a step has set, even if the reloaded settings allow plaintext. */
  reload(): ApplyReload {
    return () => {
      if (this.#rules !== undefined) this.#setRules(this.#rules);
      return [];
    };
  }

  /** It has no timer, socket or open file. */
  close(): void {}

  /** Reads the configuration once, and returns a function that answers each waiting query. */
  async answerer(): Promise<Answerer> {
    const reading = this.#lastReading = await this.#read();
    return (query) => this.#answer(query, reading);
  }

  /**
   * Adds our proof to the payload of a step that this agent is about to send. The key comes from
   * the last read of the configuration, which is fresh because the command first asks all members
   * for their stage.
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
      // Anybody can send this query, so the answer must not reveal the configuration.
      reading.problem = UNREADABLE;
    }
    return reading;
  }

  /** Takes the step that a query asks for, and answers with the stage of this member. */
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

  get #engine(): KeyedAgent["node"]["engine"] {
    return this.#agent.node.engine;
  }

  /** The keys in use, if there are any. */
  get #keyring(): Keyring | undefined {
    const { keyring } = this.#engine.swim;
    return keyring !== undefined && keyring.size > 0 ? keyring : undefined;
  }

  get #stage(): EncryptionStage {
    const { verifyIncoming, verifyOutgoing } =
      this.#engine.swim.encryptionRules;
    return stageOf(
      { isEncrypting: verifyOutgoing, acceptsPlaintext: !verifyIncoming },
      this.#keyring !== undefined,
    );
  }

  /**
   * Moves to the requested stage if it is the next one, and the sender has proven the key.
   *
   * @returns why the step is refused; `undefined` if this member has now reached the stage
   */
  #takeStep(
    step: StepRequest,
    query: QueryEvent,
    settings: KeySettings,
    keyring: Keyring,
  ): string | undefined {
    const { stage } = step;
    const missing = STAGES.indexOf(stage) - STAGES.indexOf(this.#stage);
    if (missing <= 0 || stage === "plain") return undefined;
    if (missing > 1) return "it has not reached the previous stage";
    const from = quoteText(query.sourceNode);
    if (!isProven(step, query.ltime, keyring.keys())) {
      return `${from} has not proven that it has the key`;
    }
    // Set the rules before the keys, so that plaintext is never refused in between.
    this.#setRules(RULES[stage]);
    if (stage === "prepared") {
      const saver = keyringSaver(
        settings,
        keyring,
        this.#agent,
        this.#agent.locks,
      );
      this.#agent.node.provideKeyring(keyring, saver.saveKeyring);
      this.#agent.keyringChanged(saver);
    }
    this.#agent.log(
      "INFO",
      `agent: Encryption is now '${stage}', as requested by ${from}`,
    );
    return undefined;
  }

  #setRules(rules: EncryptionRules): void {
    this.#rules = rules;
    this.#engine.setEncryptionRules(rules);
  }
}

/** The HMAC is truncated to this size, because the query also carries the names of many members. */
const PROOF_BYTES = 16;

/**
 * Returns the proof of a step in base64.
 *
 * @param ltime the Lamport time of the query that asks for the step
 */
export function proofOf(
  stage: EncryptionStage,
  ltime: bigint,
  key: Uint8Array,
): string {
  return macOf(stage, ltime, key).toBase64({ omitPadding: true });
}

/** Whether the proof of a step was made with one of these keys. */
export function isProven(
  { stage, proof = "" }: StepRequest,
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

function macOf(
  stage: EncryptionStage,
  ltime: bigint,
  key: Uint8Array,
): Uint8Array {
  const mac = createHmac("sha256", key)
    .update(`serf-encrypt ${stage} ${ltime}`).digest();
  return new Uint8Array(mac.subarray(0, PROOF_BYTES));
}

const UNREADABLE =
  "its configuration cannot be used: `serf agent -check` there, with the agent's flags and as its user, says why";

/** Names the settings that would make the agent accept or send plaintext after its next start. */
function leftoversIn(
  { verifyIncoming, verifyOutgoing }: KeySettings,
): readonly string[] {
  return [
    ...(verifyIncoming ? [] : ["encrypt_verify_incoming"]),
    ...(verifyOutgoing ? [] : ["encrypt_verify_outgoing"]),
  ];
}
