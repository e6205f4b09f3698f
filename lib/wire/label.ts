/**
 * The label header, which separates clusters that share a network.
 *
 * It comes before everything else: the byte f4, a length from 1 to 255, and the
 * label. Without a label there is no header. The label is not secret, but
 * encryption authenticates it.
 *
 * Source: memberlist `label.go`.
 */

import { EMPTY_BYTES, equalBytes, utf8Text } from "../kit/bytes.ts";
import { quoteText } from "../kit/quote.ts";
import { transient } from "../kit/small_bytes.ts";
import { MessageType } from "./messages.ts";
import { WireError } from "./wire_error.ts";

const HEADER_BYTES = 2;

/** Puts the label header before `bytes`, unless the label is empty. */
export function addLabel(label: Uint8Array, bytes: Uint8Array): Uint8Array {
  if (label.length === 0) return bytes;
  const labelled = transient.take(HEADER_BYTES + label.length + bytes.length);
  labelled[0] = MessageType.label;
  labelled[1] = label.length;
  labelled.set(label, HEADER_BYTES);
  labelled.set(bytes, HEADER_BYTES + label.length);
  return labelled;
}

/**
 * Removes the label header from `bytes`. Without one, the label is empty.
 *
 * @returns `undefined` if the header is incomplete
 * @throws {WireError} if the header has an empty label
 */
export function peelLabel(
  bytes: Uint8Array,
): { readonly label: Uint8Array; readonly rest: Uint8Array } | undefined {
  if (bytes.length === 0) return undefined;
  if (bytes[0] !== MessageType.label) {
    return { label: EMPTY_BYTES, rest: bytes };
  }
  const length = bytes[1];
  if (length === undefined) return undefined;
  if (length === 0) {
    throw new WireError(
      "badLabel",
      "label header cannot be empty when present",
    );
  }
  const end = HEADER_BYTES + length;
  if (bytes.length < end) return undefined;
  return {
    label: bytes.subarray(HEADER_BYTES, end),
    rest: bytes.subarray(end),
  };
}

/**
 * Checks the label of a packet or stream.
 *
 * @throws {WireError} if it differs from ours
 */
export function checkLabel(
  label: Uint8Array,
  ours: Uint8Array,
  carrier: "packet" | "stream",
): void {
  if (equalBytes(label, ours)) return;
  const quoted = quoteText(utf8Text(label));
  throw new WireError(
    "badLabel",
    `discarding ${carrier} with unacceptable label ${quoted}:`,
  );
}
