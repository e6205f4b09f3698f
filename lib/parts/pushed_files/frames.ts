/**
 * What members say to each other at the port of files.
 *
 *     asker                                holder
 *       │── request ──────────────────────▶ │
 *       │ ◀────── answer: here, 10 MB ──────│
 *       │ ◀────── 64 KiB ───────────────────│
 *       │ ◀────── 64 KiB ... ───────────────│
 *
 * There is one request on each connection. Everything travels in frames: a length of 4
 * bytes, and the content. If the cluster has keys, the content is sealed with them as
 * gossip is. Then a frame counts only at its place in its own connection, because the
 * asker's random number and the place of the frame are authenticated with it.
 *
 * Without keys the frames are plain: anybody on the network can read them, ask for a
 * file, and change one. A changed file has another digest and is refused, but somebody
 * who can also send gossip can announce a file of his own.
 */

import {
  concatBytes,
  EMPTY_BYTES,
  utf8Bytes,
  utf8Text,
} from "../../kit/bytes.ts";
import type { Keyring } from "../../wire/keyring.ts";
import { sealedLength } from "../../wire/seal_size.ts";
import { WireError } from "../../wire/wire_error.ts";
import { FILE_BYTES_MAX } from "./limits.ts";

export const PART_BYTES = 65_536;
/** Largest content of a frame; the table of configs fits. */
const CONTENT_BYTES_MAX = PART_BYTES;
/** Length of the number that tells the connections apart, bytes. */
export const SESSION_BYTES = 16;
export const LENGTH_BYTES = 4;
const DIGEST_BYTES = 32;
/** Longest name of a member, bytes: 512 UTF-16 units. */
const NAME_BYTES_MAX = 1_536;

export type FileRequest =
  /** Send the file, beginning with this byte. */
  | { readonly kind: "send"; readonly sha256: string; readonly offset: number }
  /** Fetch the file from the member with this name, and say when it is done. */
  | {
    readonly kind: "take";
    readonly sha256: string;
    readonly size: number;
    readonly from: string;
  }
  | { readonly kind: "configs" };

export type FileAnswer =
  /** The rest of a file of this size follows. */
  | { readonly kind: "here"; readonly size: number }
  | { readonly kind: "taken" }
  | { readonly kind: "configs"; readonly text: string }
  /** Not here, or not now. */
  | { readonly kind: "no" };

const REQUEST_KINDS = ["send", "take", "configs"] as const;
const ANSWER_KINDS = ["here", "taken", "configs", "no"] as const;

/** kind, session, digest, offset or size */
const REQUEST_BYTES = 1 + SESSION_BYTES + DIGEST_BYTES + 4;

/** @param session 16 random bytes */
export function encodeRequest(
  request: FileRequest,
  session: Uint8Array,
): Uint8Array {
  const bytes = new Uint8Array(REQUEST_BYTES);
  bytes[0] = REQUEST_KINDS.indexOf(request.kind);
  bytes.set(session, 1);
  if (request.kind === "configs") return bytes;
  bytes.set(Uint8Array.fromHex(request.sha256), 1 + SESSION_BYTES);
  const number = request.kind === "send" ? request.offset : request.size;
  new DataView(bytes.buffer).setUint32(REQUEST_BYTES - 4, number);
  return request.kind === "take"
    ? concatBytes([bytes, utf8Bytes(request.from)])
    : bytes;
}

export function decodeRequest(
  bytes: Uint8Array,
): FileRequest & { readonly session: Uint8Array } {
  const kind = REQUEST_KINDS[bytes[0] ?? REQUEST_KINDS.length];
  if (kind === undefined) throw new WireError("badType", "no such request");
  const nameBytes = bytes.length - REQUEST_BYTES;
  if (nameBytes < 0 || nameBytes > (kind === "take" ? NAME_BYTES_MAX : 0)) {
    throw new WireError("badValue", `a request of ${bytes.length} bytes`);
  }
  const session = bytes.slice(1, 1 + SESSION_BYTES);
  if (kind === "configs") return { kind, session };
  const sha256 = bytes.subarray(1 + SESSION_BYTES, REQUEST_BYTES - 4).toHex();
  const size = sizeAt(bytes, REQUEST_BYTES - 4);
  return kind === "send" ? { kind, session, sha256, offset: size } : {
    kind,
    session,
    sha256,
    size,
    from: utf8Text(bytes.subarray(REQUEST_BYTES)),
  };
}

export function encodeAnswer(answer: FileAnswer): Uint8Array {
  const head = new Uint8Array(5);
  head[0] = ANSWER_KINDS.indexOf(answer.kind);
  if (answer.kind === "here") {
    new DataView(head.buffer).setUint32(1, answer.size);
  }
  return answer.kind === "configs"
    ? concatBytes([head, utf8Bytes(answer.text)])
    : head;
}

export function decodeAnswer(bytes: Uint8Array): FileAnswer {
  const kind = ANSWER_KINDS[bytes[0] ?? ANSWER_KINDS.length];
  if (kind === undefined || bytes.length < 5) {
    throw new WireError("badType", "no such answer");
  }
  if (kind === "here") return { kind, size: sizeAt(bytes, 1) };
  return kind === "configs"
    ? { kind, text: utf8Text(bytes.subarray(5)) }
    : { kind };
}

function sizeAt(bytes: Uint8Array, at: number): number {
  const size = new DataView(bytes.buffer, bytes.byteOffset).getUint32(at);
  if (size <= FILE_BYTES_MAX) return size;
  throw new WireError("oversized", `a body of ${size} bytes`);
}

export interface FrameSealer {
  /** Without keys in it, the frames are plain. */
  keyring: Keyring | undefined;
  /** Returns 12 bytes that it has never returned before. */
  readonly nextNonce: () => Uint8Array;
}

/** Keeps frames apart from packets and streams of gossip, which have the same keys. */
const PURPOSE = utf8Bytes("serf bodies 1");

/** Seals or opens the frames of a connection, in order, the request first. */
export class FrameCodec {
  readonly #sealer: FrameSealer;
  /** That of the request; empty for the request itself. */
  session: Uint8Array = EMPTY_BYTES;
  #frameNumber = 0;

  constructor(sealer: FrameSealer) {
    this.#sealer = sealer;
  }

  /** @returns the length and the content, to be written */
  pack(content: Uint8Array): Uint8Array {
    const { keyring, nextNonce } = this.#sealer;
    const associated = this.#nextAssociatedData();
    const packed = keyring?.size
      ? keyring.seal(content, { version: 1, nonce: nextNonce(), associated })
      : content;
    return concatBytes([bigEndian(packed.length), packed]);
  }

  /** @throws {WireError} if none of our keys opens it, or not at this place */
  open(packed: Uint8Array): Uint8Array {
    const { keyring } = this.#sealer;
    const associated = this.#nextAssociatedData();
    return keyring?.size ? keyring.open(packed, associated) : packed;
  }

  #nextAssociatedData(): Uint8Array {
    return concatBytes([PURPOSE, this.session, bigEndian(this.#frameNumber++)]);
  }
}

function bigEndian(number: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, number);
  return bytes;
}

/** @param bytes the first four @throws {WireError} if no frame is so long */
export function frameLength(bytes: Uint8Array): number {
  const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  if (length > 0 && length <= sealedLength(1, CONTENT_BYTES_MAX)) return length;
  throw new WireError("oversized", `a frame of ${length} bytes`);
}
