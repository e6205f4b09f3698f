/**
 * Encodes and decodes a member's answer to the query `serf-checks`, which has
 * the details of its failing checks. Its tags have only their names, because
 * each change of a tag is gossiped to all members.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { parseJson } from "../kit/schema.ts";
import { cutText } from "../kit/short_text.ts";

/**
 * A check that does not pass, or that flaps. Times are in the format of RFC
 * 3339.
 */
export interface FailedCheck {
  readonly name: string;
  /** The service that it checks, if the member has several. */
  readonly service?: string;
  readonly state: string;
  readonly since: string;
  /**
   * For a flapping check that passes now, until when it still counts as failed.
   */
  readonly held_until?: string;
  /** The output of the check. */
  readonly output: string;
}

/**
 * The longest answer. A query response may have at most 1 KiB, including its
 * header.
 */
const ANSWER_BYTES_MAX = 800;
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/**
 * The lengths to which outputs are cut, tried in order until the answer fits.
 */
const OUTPUT_CHARS = [600, 300, 150, 70, 30, 0];

export function encodeFailed(checks: readonly FailedCheck[]): Uint8Array {
  for (const charsMax of OUTPUT_CHARS) {
    const bytes = utf8Bytes(JSON.stringify(
      checks.map(({ name, service, state, since, held_until, output }) => ({
        name,
        service,
        state,
        since,
        held_until,
        output: cutText(output, charsMax),
      })),
    ));
    if (bytes.length <= ANSWER_BYTES_MAX) return bytes;
  }
  return encodeFailed(checks.slice(0, -1));
}

/**
 * Decodes an answer. Any member can send one, so malformed entries are dropped.
 */
export function decodeFailed(payload: Uint8Array): readonly FailedCheck[] {
  let items: unknown;
  try {
    items = parseJson(utf8Text(payload));
  } catch {
    return [];
  }
  return Array.isArray(items) ? items.filter(isFailedCheck) : [];
}

function isFailedCheck(item: unknown): item is FailedCheck {
  const { name, service = "", state, since, held_until, output } = Object(item);
  return [name, service, state, since, output]
    .every((value) => typeof value === "string") &&
    [since, held_until ?? since].every((time) => TIME.test(time));
}
