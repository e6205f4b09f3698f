/** Sends the payload of an event in parts, since one request has at most 1 MiB. */

import type { RpcEventPart } from "../rpc/requests.ts";

const PART_BYTES = 524_288;

/**
 * Splits a payload into parts and sends them in order. An empty payload is one part.
 *
 * @param send sends one part; its result after the last one is returned
 */
export async function sendInParts<Result>(
  event: Omit<RpcEventPart, "sha256" | "size" | "offset" | "payload">,
  payload: Uint8Array,
  send: (part: RpcEventPart) => Promise<Result>,
): Promise<Result> {
  const sha256 = await digestOf(payload);
  let result: Result;
  let offset = 0;
  do {
    const part = payload.subarray(offset, offset + PART_BYTES);
    result = await send({
      ...event,
      sha256,
      size: payload.length,
      offset,
      payload: part,
    });
    offset += part.length;
  } while (offset < payload.length);
  return result;
}

/** SHA-256, as `sha256sum` prints it. */
export async function digestOf(bytes: Uint8Array): Promise<string> {
  const digest = await crypto.subtle.digest(
    "SHA-256",
    bytes as Uint8Array<ArrayBuffer>,
  );
  return new Uint8Array(digest).toHex();
}
