/**
 * Payloads of events and queries in JSON. A payload may be any bytes, but most are text. So it
 * travels as `payload` if it is valid UTF-8, and otherwise as `payload_base64`.
 */

import { payloadBytes, type PayloadJson } from "../journal/journal.ts";
import { HttpProblem } from "./problem.ts";
import { optional, text } from "../../kit/schema.ts";

/** The two fields, to be spread into the schema of a body. */
export const PAYLOAD = {
  payload: optional(text("The payload, if it is text")),
  payload_base64: optional(text("The payload in base64, if it is not text")),
};

/**
 * Returns the bytes of a payload.
 *
 * @throws {HttpProblem} 400 if both fields are given, or if the base64 is invalid
 */
export function payloadOf(json: PayloadJson): Uint8Array {
  if (json.payload !== undefined && json.payload_base64 !== undefined) {
    throw new HttpProblem(400, "Send payload or payload_base64, not both");
  }
  try {
    return payloadBytes(json);
  } catch {
    throw new HttpProblem(400, "payload_base64 is not valid base64");
  }
}
