/**
 * Decodes msgpack to a tree of plain values.
 *
 * `record.ts` describes structs: it reads known fields by type and hides how they
 * were encoded. This decoder is for clients that show records of any shape. It keeps
 * text apart from byte strings, and map keys never become property names.
 */

import { utf8Text } from "../kit/bytes.ts";
import {
  boolAt,
  contentAt,
  endAt,
  floatAt,
  integerAt,
  kindAt,
  sizeAt,
} from "./msgpack_reader.ts";
import { msgpackError } from "./wire_error.ts";

/**
 * A decoded value.
 *
 * Integers are numbers up to 2^53 and bigints beyond. Text stays as bytes, because
 * the wire does not guarantee UTF-8.
 */
export type MsgpackValue =
  | null
  | boolean
  | number
  | bigint
  | MsgpackText
  | Uint8Array
  | readonly MsgpackValue[]
  | ReadonlyMap<string, MsgpackValue>;

/** Text from the wire; `toString` replaces invalid UTF-8 by U+FFFD. */
export class MsgpackText {
  constructor(readonly bytes: Uint8Array) {}

  toString(): string {
    return utf8Text(this.bytes);
  }
}

/**
 * Decodes the value that fills `bytes`. Byte strings are views into `bytes`.
 *
 * A key that is not text becomes text: numbers in decimal, bytes as UTF-8.
 *
 * @param bytes found complete by a `MsgpackScanner`, whose limits bound the work
 * @throws {WireError} for an extension
 */
export function decodeValue(bytes: Uint8Array): MsgpackValue {
  let offset = 0;
  const next = (): MsgpackValue => {
    const start = offset;
    const kind = kindAt(bytes, start);
    switch (kind) {
      case "integer":
        offset = endAt(bytes, start);
        return plainInteger(integerAt(bytes, start));
      case "nil":
      case "bool":
        offset++;
        return kind === "nil" ? null : boolAt(bytes, start);
      case "float":
        offset = endAt(bytes, start);
        return floatAt(bytes, start);
      case "text":
      case "bin": {
        const content = contentAt(bytes, start);
        offset = content + sizeAt(bytes, start);
        const raw = bytes.subarray(content, offset);
        return kind === "bin" ? raw : new MsgpackText(raw);
      }
      case "array": {
        offset = contentAt(bytes, start);
        // Not preallocated, because the declared length is untrusted.
        const items: MsgpackValue[] = [];
        for (let left = sizeAt(bytes, start); left > 0; left--) {
          items.push(next());
        }
        return items;
      }
      case "map": {
        offset = contentAt(bytes, start);
        const map = new Map<string, MsgpackValue>();
        for (let left = sizeAt(bytes, start); left > 0; left--) {
          const key = next();
          const isBytes = key instanceof Uint8Array;
          map.set(isBytes ? utf8Text(key) : String(key), next());
        }
        return map;
      }
      case "extension": {
        const head = (bytes[start] as number).toString(16);
        throw msgpackError(`unsupported descriptor byte: ${head}`, "badType");
      }
    }
  };
  return next();
}

function plainInteger(value: number | bigint): number | bigint {
  const plain = Number(value);
  return Number.isSafeInteger(plain) ? plain : value;
}
