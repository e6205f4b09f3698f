/**
 * The key rotation state that all members store, so that any member can finish a rotation.
 *
 * The keyrings do not show the direction: while half of the members use one key and half
 * another, either could be the new one. So `serf keys -rotate` first gives every member a
 * record. It names keys by fingerprint, never by value. Of two records, the one with the higher
 * revision wins.
 *
 * The query `_serf_key-habits` carries the record. This file also encodes the response, a member's
 * key capabilities: a status report on how it stores and uses its keys. The query name and the
 * field names are part of the wire format. The `away` field lists temporarily absent members, which
 * have failed, or have left recently and so may return.
 *
 * `lib/parts/keys/rotation.ts` decides which step of a rotation comes next.
 */

import {
  flag,
  integer,
  list,
  openObject,
  optional,
  parseJson,
  type Schema,
  schemaErrorIn,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";

/**
 * The longest text in `KeyFile.trouble`, characters, so that a response fits with the longest
 * record.
 */
const TROUBLE_LENGTH_MAX = 128;

/** Longest record, bytes. A keyring has few keys. */
export const RECORD_BYTES_MAX = 640;
/** Maximum number of keys that a record names; a keyring with more must be cleaned up first. */
export const OLD_KEYS_MAX = 16;

const FINGERPRINT = { pattern: "^[0-9a-f]{16}$" };
const COUNT = { minimum: 0, maximum: Number.MAX_SAFE_INTEGER };

/**
 * The state of one key rotation.
 *
 * @internal
 */
export interface RotationRecord {
  /** Grows with each new record. The record with the higher revision wins. */
  readonly revision: number;
  /** The fingerprint of the new key. */
  readonly to: string;
  /** The fingerprints of the keys to remove, the former primary first. */
  readonly from: readonly string[];
  /** When the rotation began, ms since 1970, by the clock of the operator. */
  readonly startedMs: number;
  /** How long after the start old keys stay installed for temporarily absent members, ms. */
  readonly keepOldMs: number;
  /**
   * How long after its leave a member counts as temporarily absent, ms; `RECENTLY_LEFT_MS` if absent.
   */
  readonly keepLeftMs?: number;
  readonly isDone: boolean;
}

const RECORD: Schema<RotationRecord> = openObject({
  revision: integer("Revision", COUNT),
  to: text("Fingerprint", FINGERPRINT),
  from: list(text("Fingerprint", FINGERPRINT), "Fingerprints", {
    maxItems: OLD_KEYS_MAX,
  }),
  startedMs: integer("Start", COUNT),
  keepOldMs: integer("Wait", COUNT),
  keepLeftMs: optional(integer("Wait after a leave", COUNT)),
  isDone: flag("Whether it has ended"),
});

/**
 * Compares a member's keyring file with the keyring that it uses. `has` lists the keys that are in
 * both, as indexes into the keyring in use. `trouble` says why the two differ.
 */
const KEY_FILE = openObject({
  has: list(integer("Place in the keyring in use", COUNT), "The primary first"),
  trouble: text("Why it is not the same as that keyring; empty if it is"),
});

export type KeyFile = ValueOf<typeof KEY_FILE>;

/** The failed and left members that a member knows, as many as fit into its response. */
const ABSENT_MEMBERS = openObject({
  failed: list(text("Name"), "Members that have failed"),
  left: list(
    openObject({
      name: text("Name"),
      ageMs: integer("Time since its leave", COUNT),
    }),
    "Members that have left and were not forced to, the latest first",
  ),
});

export type AbsentMemberList = ValueOf<typeof ABSENT_MEMBERS>;

/** A member's response to `_serf_key-habits`: how it stores and uses its keys. */
export interface KeyCapabilities {
  /** Whether it saves changed keys, so that they survive a restart. */
  readonly savesKeys: boolean;
  /** Whether it encrypts what it sends. */
  readonly isEncrypting: boolean;
  /** Whether it accepts messages that are not encrypted. */
  readonly acceptsPlaintext: boolean;
  /** Whether it can turn on encryption step by step while it runs (`serf keys -encrypt`). */
  readonly takesSteps: boolean;
  readonly record: RotationRecord | undefined;
  /** Absent if it has no keyring file. */
  readonly file: KeyFile | undefined;
  /** Absent if not even one name fits into the response. */
  readonly away?: AbsentMemberList;
}

/**
 * A record whose revision is more than this ahead of the local revision is ignored. Otherwise a
 * single record with the highest possible revision would block all later rotations.
 */
const REVISION_STEP_MAX = 1_000_000;

export function encodeRecord(record: RotationRecord): string {
  return JSON.stringify(normalized(record));
}

/** @returns `undefined` if the text is not a valid record */
export function decodeRecord(text: string): RotationRecord | undefined {
  return text.length > RECORD_BYTES_MAX ? undefined : recordIn(parsed(text));
}

/**
 * Whether a record replaces a known one. Between equal revisions, the greater encoded text wins, so
 * that all members choose the same record.
 */
export function isNewer(
  record: RotationRecord,
  known: RotationRecord | undefined,
): boolean {
  const revision = known?.revision ?? 0;
  if (record.revision > revision + REVISION_STEP_MAX) return false;
  if (known === undefined) return true;
  if (record.revision !== revision) return record.revision > revision;
  return encodeRecord(record) > encodeRecord(known);
}

export function encodeKeyCapabilities(
  { file, ...capabilities }: KeyCapabilities,
): string {
  const trouble = file && cutText(file.trouble, TROUBLE_LENGTH_MAX);
  return JSON.stringify({
    ...capabilities,
    file: file && { ...file, trouble },
  });
}

/** @returns `undefined` if the text is not a JSON object */
export function decodeKeyCapabilities(
  text: string,
): KeyCapabilities | undefined {
  const value = parsed(text);
  if (typeof value !== "object" || value === null) return undefined;
  const fields = value as Readonly<Record<string, unknown>>;
  const away = valueFor(ABSENT_MEMBERS, fields.away);
  return {
    savesKeys: fields.savesKeys === true,
    isEncrypting: fields.isEncrypting === true,
    acceptsPlaintext: fields.acceptsPlaintext === true,
    takesSteps: fields.takesSteps === true,
    record: recordIn(fields.record),
    file: valueFor(KEY_FILE, fields.file),
    ...(away && { away }),
  };
}

function recordIn(value: unknown): RotationRecord | undefined {
  const record = valueFor(RECORD, value);
  return record && normalized(record);
}

/**
 * Drops unknown fields and fixes the order of the others, because members compare records as text.
 * In this order, a record with `keepLeftMs` sorts after a stored copy without it.
 */
function normalized(record: RotationRecord): RotationRecord {
  const { revision, to, from, startedMs, keepOldMs, keepLeftMs } = record;
  return {
    revision,
    to,
    from,
    startedMs,
    keepOldMs,
    ...(keepLeftMs !== undefined && { keepLeftMs }),
    isDone: record.isDone,
  };
}

function valueFor<T>({ json }: Schema<T>, value: unknown): T | undefined {
  return value !== undefined && schemaErrorIn(json, value) === undefined
    ? value as T
    : undefined;
}

function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}
