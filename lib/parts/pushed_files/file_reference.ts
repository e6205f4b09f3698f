/**
 * A file reference is the small payload of a user event whose real payload, a file, is too large
 * for gossip. Its JSON begins with the `claim` field:
 *
 *     {"claim":1,"sha256":"9f86…0a08","size":10485760,"from":["web-1","web-4"]}
 *
 * Each member fetches the file from a member that has it, and then gives the file to its event
 * handlers. HashiCorp's agents forward the event like any other. Their handlers get the reference
 * itself, so it is text that people and scripts can read.
 *
 * Holders are given by name, not by address. So a forged reference cannot make members connect to a
 * host outside the cluster.
 */

import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { mayReferToFile } from "../../kit/file_payload.ts";
import { parseJson } from "../../kit/schema.ts";
import { FILE_BYTES_MAX } from "./limits.ts";

/** How a config was pushed. Earlier releases drop the traits that they do not know. */
export interface PushTraits {
  /** Set if not all users could read its source, which may be a pipe. */
  readonly isPrivate?: true;
  /** Set if its source was a file with a private mode. It then goes only where it stays secret. */
  readonly isSecret?: true;
  /** The `-batch` of its push, which a rollback takes over. */
  readonly batch?: string;
}

export interface FileReference extends PushTraits {
  /** The digest of the file: 64 hexadecimal digits in lower case, as `sha256sum` prints them. */
  readonly sha256: string;
  /** The size of the file in bytes, at most `FILE_BYTES_MAX`. */
  readonly size: number;
  /** Names of members that had the file when the event was sent. */
  readonly holders: readonly string[];
  /** When a config was pushed, ms since 1970; the latest push wins. Other files have no time. */
  readonly pushedMs?: number;
}

/** The event that announces a push is named `config:NAME`. */
const PUSH_PREFIX = "config:";
/** The longest reference, bytes. A user event can have 9 KiB at most. */
const REFERENCE_BYTES_MAX = 9_216;
const HOLDERS_MAX = 16;
/** The latest time that a `Date` can hold. Source: ECMAScript, "Time Values and Time Range". */
const TIME_MS_MAX = 8.64e15;
const SHA256 = /^[0-9a-f]{64}$/;
const CONFIG_NAME = /^[\w.-]{1,64}$/;

export function isSha256(value: unknown): value is string {
  return typeof value === "string" && SHA256.test(value);
}

/** Whether a value is a whole number of bytes from 0 to `FILE_BYTES_MAX`. */
export function isFileSize(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 &&
    (value as number) <= FILE_BYTES_MAX;
}

/** Whether a value is a time in ms after 1970 that a `Date` can hold. */
export function isPushTime(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) > 0 &&
    (value as number) <= TIME_MS_MAX;
}

/** Whether a value can name a config: 1 to 64 letters, digits, `_`, `-` and `.`. */
export function isPushedName(value: unknown): value is string {
  return typeof value === "string" && CONFIG_NAME.test(value);
}

export function pushEventName(config: string): string {
  return PUSH_PREFIX + config;
}

/** Returns the name of the config that an event announces, or `undefined` for other events. */
export function pushedNameOf(event: string): string | undefined {
  const name = event.slice(PUSH_PREFIX.length);
  return event.startsWith(PUSH_PREFIX) && isPushedName(name) ? name : undefined;
}

/** Selects the traits that are set and valid. */
export function traitsOf(
  { isPrivate, isSecret, batch }: Partial<Record<keyof PushTraits, unknown>>,
): PushTraits {
  return {
    ...isPrivate === true && { isPrivate },
    ...isSecret === true && { isPrivate: true, isSecret },
    ...typeof batch === "string" && /^[\d/]{1,19}$/.test(batch) && { batch },
  };
}

export function encodeTraits(
  { isPrivate, isSecret, batch }: PushTraits,
): object {
  return { private: isPrivate, secret: isSecret, batch };
}

export function decodeTraits(fields: Record<string, unknown>): PushTraits {
  const { private: isPrivate, secret: isSecret, batch } = fields;
  return traitsOf({ isPrivate, isSecret, batch });
}

export function encodeFileReference(
  { sha256, size, holders, pushedMs, ...traits }: FileReference,
): Uint8Array {
  return utf8Bytes(JSON.stringify({
    claim: 1,
    sha256,
    size,
    from: holders,
    ...(pushedMs !== undefined && { at: pushedMs }),
    ...encodeTraits(traits),
  }));
}

/** Reads the payload of an event. Returns `undefined` unless it is a valid file reference. */
export function decodeFileReference(
  payload: Uint8Array,
): FileReference | undefined {
  if (payload.length > REFERENCE_BYTES_MAX) return undefined;
  if (!mayReferToFile(payload)) return undefined;
  let fields: Record<string, unknown>;
  try {
    fields = parseJson(utf8Text(payload));
  } catch {
    return undefined;
  }
  const { sha256, size, from, at } = fields;
  const isValid = isSha256(sha256) && isFileSize(size) && isHolders(from) &&
    (at === undefined || isPushTime(at));
  if (!isValid) return undefined;
  return {
    sha256,
    size,
    holders: from,
    ...(at !== undefined && { pushedMs: at }),
    ...decodeTraits(fields),
  };
}

function isHolders(value: unknown): value is string[] {
  return Array.isArray(value) && value.length <= HOLDERS_MAX &&
    value.every((name) => typeof name === "string");
}
