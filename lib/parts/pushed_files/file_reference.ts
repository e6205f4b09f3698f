/**
 * The claim: the payload of an event whose real payload, the file, is too large for
 * gossip.
 *
 *     {"claim":1,"sha256":"9f86…0a08","size":10485760,"from":["web-1","web-4"]}
 *
 * Each member fetches the file from one that has it, and then gives it to its event
 * handlers. HashiCorp's agents pass the event on like any other; their handlers get the
 * claim itself, which is why it is a text that people and scripts can read.
 *
 * Holders are names, not addresses. So nobody can make the members connect to a place
 * that is no member.
 */

import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { parseJson } from "../../kit/schema.ts";
import { FILE_BYTES_MAX } from "./limits.ts";

export interface FileReference {
  /** 64 hexadecimal digits in lower case, as `sha256sum` prints them. */
  readonly sha256: string;
  /** Bytes, at most `FILE_BYTES_MAX`. */
  readonly size: number;
  /** Names of members that had the file when the event was sent. */
  readonly holders: readonly string[];
  /** When it was pushed, ms since 1970. Only configs have it; the latest one counts. */
  readonly pushedMs?: number;
}

const PUSH_PREFIX = "config:";
/** Longest claim. Gossip allows 9 KiB at most. */
const REFERENCE_BYTES_MAX = 9_216;
const HOLDERS_MAX = 16;
/** Source: ECMAScript, "Time Values and Time Range". */
const TIME_MS_MAX = 8.64e15;
const START = utf8Bytes('{"claim":1,');
const SHA256 = /^[0-9a-f]{64}$/;
const CONFIG_NAME = /^[\w.-]{1,64}$/;

export function isSha256(value: unknown): value is string {
  return typeof value === "string" && SHA256.test(value);
}

/** Whether it is a size that a file may have. */
export function isFileSize(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 &&
    (value as number) <= FILE_BYTES_MAX;
}

/** Whether it is a time after 1970 that a `Date` can have, ms. */
export function isPushTime(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) > 0 &&
    (value as number) <= TIME_MS_MAX;
}

/** Names of configs have 1 to 64 letters, digits, `_`, `-` and `.`. */
export function isPushedName(value: unknown): value is string {
  return typeof value === "string" && CONFIG_NAME.test(value);
}

export function pushEventName(config: string): string {
  return PUSH_PREFIX + config;
}

/** The config that an event announces; `undefined` for other events. */
export function pushedNameOf(event: string): string | undefined {
  const name = event.slice(PUSH_PREFIX.length);
  return event.startsWith(PUSH_PREFIX) && isPushedName(name) ? name : undefined;
}

export function encodeFileReference(
  { sha256, size, holders, pushedMs }: FileReference,
): Uint8Array {
  return utf8Bytes(JSON.stringify({
    claim: 1,
    sha256,
    size,
    from: holders,
    ...(pushedMs !== undefined && { at: pushedMs }),
  }));
}

/** The claim in the payload of an event; `undefined` for all other payloads. */
export function decodeFileReference(
  payload: Uint8Array,
): FileReference | undefined {
  if (payload.length > REFERENCE_BYTES_MAX) return undefined;
  if (!START.every((byte, i) => payload[i] === byte)) return undefined;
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
  };
}

function isHolders(value: unknown): value is string[] {
  return Array.isArray(value) && value.length <= HOLDERS_MAX &&
    value.every((name) => typeof name === "string");
}
