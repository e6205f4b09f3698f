/** Encodes and decodes messages that are a type byte and a struct, and remembers recent ones. */

import { copyBytes, equalBytes, hashOf } from "../kit/bytes.ts";
import { MsgpackWriter } from "./msgpack_writer.ts";
import { decode, type Type } from "./record.ts";
import { WireError } from "./wire_error.ts";

type MessageSpec<M> = readonly [
  typeByte: number,
  struct: Type<M>,
  /** The name of the message in error messages. */
  name: string,
];

export class MessageCodec<M extends { readonly kind: string }> {
  readonly #byKind: Readonly<Record<string, MessageSpec<M>>>;
  readonly #byType: (MessageSpec<M> | undefined)[] = [];

  /** @param failure the beginning of error texts, before the name of the message */
  constructor(
    readonly failure: string,
    specs: { readonly [K in M["kind"]]: MessageSpec<Extract<M, { kind: K }>> },
  ) {
    this.#byKind = specs as Readonly<Record<string, MessageSpec<M>>>;
    for (const spec of Object.values(this.#byKind)) {
      this.#byType[spec[0]] = spec;
    }
  }

  encode(message: M): Uint8Array {
    const spec = this.#byKind[message.kind] as MessageSpec<M>;
    return encodeStruct(spec[0], spec[1], message);
  }

  /**
   * Decodes a message. Bytes after its struct are ignored.
   *
   * @returns `undefined` if the type byte belongs to none of this codec's messages
   * @throws {WireError} if the bytes are empty or invalid
   */
  decode(bytes: Uint8Array): M | undefined {
    if (bytes.length === 0) {
      throw new WireError("empty", "missing message type byte");
    }
    const spec = this.#byType[bytes[0] as number];
    if (spec === undefined) return undefined;
    return decodeStruct(spec[1], bytes, `${this.failure} ${spec[2]}`);
  }
}

const writer = new MsgpackWriter();

/** Encodes a type byte and a struct, in `transient` memory. */
export function encodeStruct<T>(
  typeByte: number,
  struct: Type<T>,
  value: T,
): Uint8Array {
  struct.write(writer.begin().byte(typeByte), value);
  return writer.finish();
}

/**
 * Decodes the struct after a type byte.
 *
 * @throws {WireError} whose text begins with `context`
 */
export function decodeStruct<T>(
  struct: Type<T>,
  bytes: Uint8Array,
  context: string,
): T {
  try {
    return decode(struct, bytes, 1);
  } catch (cause) {
    throw inContext(context, cause);
  }
}

/** Puts `context` before the text of a `WireError`. Any other error is returned unchanged. */
export function inContext(context: string, cause: unknown): unknown {
  if (!(cause instanceof WireError)) return cause;
  return new WireError(cause.code, `${context}: ${cause.detail}`, { cause });
}

/**
 * A cache of decoded messages.
 *
 * Gossip delivers every claim about a member a dozen times or more, byte for byte
 * the same. A lookup costs a tenth of decoding, and returns the same strings and
 * objects, which makes later lookups by name cheaper too.
 *
 * Decoding is a pure function, so all engines of a process may share a cache. Each
 * hash value has one slot, and a newer entry replaces the older one.
 */
export class Memo<T> {
  readonly #decode: (bytes: Uint8Array) => T;
  readonly #slots: ({ bytes: Uint8Array; value: T } | undefined)[];
  readonly #bytesMax: number;

  /**
   * @param decode a pure function; its result may contain views into its argument,
   * which is a private copy
   * @param options.slots a power of two
   * @param options.bytesMax longer input is not cached
   */
  constructor(
    decode: (bytes: Uint8Array) => T,
    options: { readonly slots: number; readonly bytesMax: number },
  ) {
    this.#decode = decode;
    this.#slots = new Array(options.slots);
    this.#bytesMax = options.bytesMax;
  }

  /** Decodes `bytes`, or returns an earlier result. Throws what `decode` throws. */
  get(bytes: Uint8Array): T {
    if (bytes.length > this.#bytesMax) return this.#decode(bytes);
    const hash = hashOf(bytes);
    // Folded, so that the low bits depend on all bits.
    const slot = (hash ^ (hash >>> 15)) & (this.#slots.length - 1);
    const known = this.#slots[slot];
    if (known !== undefined && equalBytes(known.bytes, bytes)) {
      return known.value;
    }
    const copy = copyBytes(bytes);
    const value = this.#decode(copy);
    this.#slots[slot] = { bytes: copy, value };
    return value;
  }
}
