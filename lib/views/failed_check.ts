/**
 * Encodes and decodes a member's response to the `serf-checks` query, which has the details of its
 * failing checks. Its tags have only their names, because each change of a tag is gossiped to all
 * members.
 *
 * With the payload `all N`, the query asks for all checks, beginning at index N. The response is a
 * `ChecksPage`, which has only the beginning of each output. With `output N OFFSET`, it asks for an
 * `OutputPart` of check N. A member that does not know a payload ignores it.
 */

import { hashOfText, utf8Bytes, utf8Text } from "../kit/bytes.ts";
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

/** The maximum payload size. A query response may have at most 1 KiB, including its header. */
const ANSWER_BYTES_MAX = 800;
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** The lengths to which outputs are cut, tried in order until the response fits. */
const OUTPUT_CHARS = [600, 300, 150, 70, 30, 0];
const PAGE_OUTPUT_CHARS = 80;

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

/** As many of a member's checks as fit into one response. */
export interface ChecksPage {
  readonly checks: readonly FailedCheck[];
  /** How many checks the member has; absent if it has sent only the failing ones. */
  readonly total?: number;
}

/** The payload of a query for all checks, beginning at this index. */
export function pageRequest(start: number): Uint8Array {
  return utf8Bytes(`all ${start}`);
}

/** @returns `undefined` if the query asks only for the failing checks */
export function pageStartOf(payload: Uint8Array): number | undefined {
  const text = String.fromCharCode(...payload.subarray(0, 8));
  const [, start] = /^all (\d{1,3})$/.exec(text) ?? [];
  return start === undefined ? undefined : Number(start);
}

/** Encodes the checks from index `start`. */
export function encodePage(
  all: readonly FailedCheck[],
  start: number,
): Uint8Array {
  const checks = all.slice(start).map((
    { name, service, state, since, held_until, output },
  ) => ({
    name,
    service,
    state,
    since,
    held_until,
    output: cutText(sharedOutput({ state, output }), PAGE_OUTPUT_CHARS),
  }));
  for (;; checks.pop()) {
    const bytes = utf8Bytes(JSON.stringify({ total: all.length, checks }));
    if (bytes.length <= ANSWER_BYTES_MAX) return bytes;
  }
}

/** Decodes the response to `pageRequest`. Any other payload has no `total`. */
export function decodePage(payload: Uint8Array): ChecksPage {
  const { total, checks } = Object(jsonIn(payload));
  return Number.isInteger(total) && Array.isArray(checks)
    ? { total, checks: checks.filter(isFailedCheck) }
    : { checks: [] };
}

/** Whether the output of a check in a page may have been cut. */
export function mayBeCut({ output }: FailedCheck): boolean {
  // A cut never divides a surrogate pair.
  return output.length >= PAGE_OUTPUT_CHARS - 1;
}

/** As much of the output of one check as fits into a response. */
export interface OutputPart {
  readonly text: string;
  readonly isLast: boolean;
  /** Of the whole output, which may change between two queries. */
  readonly hash: number;
}

/** The payload of a query for the output of the check with this index, from `offset` on. */
export function outputRequest(index: number, offset: number): Uint8Array {
  return utf8Bytes(`output ${index} ${offset}`);
}

/** @returns `undefined` if the payload asks for something else */
export function encodeOutputPart(
  all: readonly FailedCheck[],
  payload: Uint8Array,
): Uint8Array | undefined {
  const request = String.fromCharCode(...payload.subarray(0, 20));
  const [, index, offset] = /^output (\d{1,3}) (\d{1,5})$/.exec(request) ?? [];
  const check = all[Number(index)];
  if (check === undefined) return undefined;
  const output = sharedOutput(check);
  const rest = output.slice(Number(offset));
  const hash = hashOfText(output);
  for (let charsMax = ANSWER_BYTES_MAX;; charsMax -= 50) {
    const text = cutText(rest, charsMax);
    const part: OutputPart = { text, isLast: text === rest, hash };
    const bytes = utf8Bytes(JSON.stringify(part));
    if (bytes.length <= ANSWER_BYTES_MAX) return bytes;
  }
}

/** @returns `undefined` if the member has sent something else */
export function decodeOutputPart(payload: Uint8Array): OutputPart | undefined {
  const { text, isLast, hash } = Object(jsonIn(payload));
  return typeof text === "string" && typeof hash === "number"
    ? { text, isLast: isLast === true, hash }
    : undefined;
}

/** The output of a passing check is not sent. */
function sharedOutput(
  { state, output }: Pick<FailedCheck, "state" | "output">,
): string {
  return state === "passing" ? "" : output;
}

/** Decodes a response. Any member can send one, so malformed entries are dropped. */
export function decodeFailed(payload: Uint8Array): readonly FailedCheck[] {
  const items = jsonIn(payload);
  return Array.isArray(items) ? items.filter(isFailedCheck) : [];
}

function jsonIn(payload: Uint8Array): unknown {
  try {
    return parseJson(utf8Text(payload));
  } catch {
    return undefined;
  }
}

function isFailedCheck(item: unknown): item is FailedCheck {
  const { name, service = "", state, since, held_until, output } = Object(item);
  return [name, service, state, since, output]
    .every((value) => typeof value === "string") &&
    [since, held_until ?? since].every((time) => TIME.test(time));
}
