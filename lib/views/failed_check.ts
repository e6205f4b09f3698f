/**
 * What a member says of its failing checks when it is asked with the query `serf-checks`. Its
 * tags have only their names, because each change of them goes to everybody.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { parseJson } from "../kit/schema.ts";
import { cutText } from "../kit/short_text.ts";

/** A check that does not pass, or that keeps failing. Times are as in RFC 3339. */
export interface FailedCheck {
  readonly name: string;
  /** The service that it is about, if the member has several. */
  readonly service?: string;
  readonly state: string;
  readonly since: string;
  /** Until when it counts as failed although it passes. */
  readonly held_until?: string;
  /** What the service has said. */
  readonly output: string;
}

/** Longest answer, bytes. Answers to queries have at most 1 KiB with their heads. */
const ANSWER_BYTES_MAX = 800;
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** What is left of each output if they are too long together, characters. */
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

/** @returns those of the right form; any member can answer */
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
