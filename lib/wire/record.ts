/**
 * Describes a struct on the wire once. Its type, its writer and its reader follow:
 *
 *     const JOIN = struct({ ltime: ["LTime", u64], node: ["Node", str] });
 *     type Join = Of<typeof JOIN>;
 *     JOIN.write(writer.begin(), { ltime: 7n, node: "web-1" });
 *     const { ltime, node }: Join = decode(JOIN, bytes);
 *
 * The fields are in the order of Go's declaration, because a peer may send a struct
 * as an array. Maps are written with their keys in byte order, as Go does.
 *
 * Reading is as tolerant as HashiCorp's decoders: a missing field or nil is the zero
 * value of its type, unknown fields are ignored, and integers may have any width.
 * Gossip and RPC differ in how they write strings and byte strings; that is the
 * writer's choice, `MsgpackWriter` or `RpcWriter`.
 *
 * A scan first finds the end of a value and enforces the limits, so the readers can
 * trust the bytes. No tree is built, no memory is allocated for an announced size,
 * and no key becomes a property name. Libraries are slower, still need the scan, and
 * cannot tell a float from an integer.
 *
 * Source: go-msgpack 0.5.5 and 2.1.5, as memberlist and Serf use them.
 */

import { EMPTY_BYTES, utf8Text } from "../kit/bytes.ts";
import {
  type IncrementalTask,
  runToCompletion,
} from "../kit/incremental_tasks.ts";
import { jsonMap } from "../kit/json_writer.ts";
import {
  boolAt,
  contentAt,
  endAt,
  floatAt,
  integerAt,
  kindAt,
  rawAt,
  sizeAt,
} from "./msgpack_reader.ts";
import {
  endOfValue,
  type ScanLimits,
  STRUCT_LIMITS,
} from "./msgpack_scanner.ts";
import { MsgpackWriter } from "./msgpack_writer.ts";
import { decodeText, escapeBytes, isUtf8, unescapeBytes } from "./text.ts";
import { msgpackError, WireError } from "./wire_error.ts";

/** How a value is written and read. */
export interface Type<T> {
  write(writer: MsgpackWriter, value: T): void;
  /**
   * Reads the value at `offset`; nil is the zero value.
   *
   * @param bytes found complete by a `MsgpackScanner`; byte strings are views into them
   * @param name of the field, for errors
   * @throws {WireError} if the value has another type
   */
  read(bytes: Uint8Array, offset: number, name: string): T;
}

/** The value that a type describes. */
export type Of<T> = T extends Type<infer Value> ? Value : never;

/**
 * Reads the value that begins at `offset`; the bytes after it are ignored.
 *
 * @throws {WireError} with go-msgpack's error messages
 */
export function decode<T>(
  type: Type<T>,
  bytes: Uint8Array,
  offset = 0,
  limits: ScanLimits = STRUCT_LIMITS,
): T {
  endOfValue(bytes, offset, limits);
  return type.read(bytes, offset, "value");
}

export function wrongType(name: string, type: string): WireError {
  return msgpackError(`${name} is not of type ${type}`);
}

const UINT64_MAX = 0xffff_ffff_ffff_ffffn;

/** An integer from 0 to `max`, which is at most 2^53 - 1. */
function uint(max: number): Type<number> {
  return {
    write: (writer, value) => writer.uint(value),
    read: (bytes, offset, name) =>
      Number(readNatural(bytes, offset, name, max)),
  };
}

export const u8: Type<number> = uint(0xff);
export const u16: Type<number> = uint(0xffff);
export const u32: Type<number> = uint(0xffff_ffff);

export const u64: Type<bigint> = {
  write: (writer, value) => writer.uint64(value),
  read: (bytes, offset, name) =>
    BigInt(readNatural(bytes, offset, name, UINT64_MAX)),
};

/** Integers beyond 2^63 - 1 wrap, as in Go. */
export const i64: Type<bigint> = {
  write: (writer, value) => writer.int64(value),
  read: (bytes, offset, name) => {
    const integer = readInteger(bytes, offset, name, "signed integer");
    return BigInt.asIntN(64, BigInt(integer));
  },
};

/** A signed integer as a number; beyond 2^53, it is rounded. */
export const int: Type<number> = {
  write: (writer, value) =>
    value >= 0 ? writer.uint(value) : writer.int64(BigInt(value)),
  read: (bytes, offset, name) => {
    const integer = readInteger(bytes, offset, name, "signed integer");
    return Number(
      typeof integer === "number" ? integer : BigInt.asIntN(64, integer),
    );
  },
};

function readNatural(
  bytes: Uint8Array,
  offset: number,
  name: string,
  max: number | bigint,
): number | bigint {
  const integer = readInteger(bytes, offset, name, "unsigned integer");
  if (integer < 0) {
    throw msgpackError(
      `assigning negative signed value: ${integer}, to unsigned type`,
    );
  }
  if (integer > max) throw msgpackError(`uint64 overflow: ${integer}`);
  return integer;
}

function readInteger(
  bytes: Uint8Array,
  offset: number,
  name: string,
  type: string,
): number | bigint {
  const kind = kindAt(bytes, offset);
  if (kind === "integer") return integerAt(bytes, offset);
  if (kind === "nil") return 0;
  throw wrongType(name, type);
}

export const f64: Type<number> = {
  write: (writer, value) => writer.float64(value),
  read: (bytes, offset, name) => {
    if (kindAt(bytes, offset) === "float") return floatAt(bytes, offset);
    return Number(readInteger(bytes, offset, name, "float"));
  },
};

export const bool: Type<boolean> = {
  write: (writer, value) => writer.bool(value),
  read: (bytes, offset, name) => {
    if (kindAt(bytes, offset) === "bool") return boolAt(bytes, offset);
    const value = readInteger(bytes, offset, name, "bool");
    if (value === 0 || value === 1) return value === 1;
    throw wrongType(name, "bool");
  },
};

export const bytes: Type<Uint8Array> = {
  write: (writer, value) => writer.bytes(value),
  read: (bytes, offset, name) => {
    switch (kindAt(bytes, offset)) {
      case "text":
      case "bin":
        return rawAt(bytes, offset);
      case "nil":
        return EMPTY_BYTES;
      case "array":
      case "map":
        return Uint8Array.from(octets.read(bytes, offset, name));
      default:
        throw wrongType(name, "bytes");
    }
  },
};

/** A value that is written as nil if it is empty, like a slice that Go never set. */
function orNil<T extends { readonly length: number }>(type: Type<T>): Type<T> {
  return {
    write: (writer, value) =>
      value.length === 0 ? writer.nil() : type.write(writer, value),
    read: type.read,
  };
}

export const bytesOrNil: Type<Uint8Array> = orNil(bytes);

/** Text that is refused if it is not UTF-8. */
export const str: Type<string> = {
  write: (writer, value) => writer.text(value),
  read: (bytes, offset, name) => {
    const text = readText(bytes, offset, name);
    if (text === undefined) throw msgpackError(`${name} is not valid UTF-8`);
    return text;
  },
};

/**
 * A string in which U+FFFD replaces invalid UTF-8. It is used for fields shown to users, so that
 * one malformed tag does not fail a whole member list.
 */
export const lossyStr: Type<string> = {
  write: str.write,
  read: (source, offset, name) =>
    readText(source, offset, name) ??
      utf8Text(bytes.read(source, offset, name)),
};

/**
 * A name, which HashiCorp's agents accept in any encoding. A name that is not UTF-8 does not fail
 * its message: `isUtf8` detects it, and it is written back unchanged.
 */
export const anyName: Type<string> = {
  write: (writer, value) =>
    isUtf8(value) ? writer.text(value) : writer.bytes(unescapeBytes(value)),
  read: (source, offset, name) =>
    readText(source, offset, name) ??
      escapeBytes(bytes.read(source, offset, name)),
};

/** @returns `undefined` if it is not UTF-8 */
function readText(
  source: Uint8Array,
  offset: number,
  name: string,
): string | undefined {
  const kind = kindAt(source, offset);
  if (kind === "map") throw wrongType(name, "string");
  if (kind !== "text" && kind !== "bin") {
    return decodeText(bytes.read(source, offset, name));
  }
  const start = contentAt(source, offset);
  return decodeText(source, start, start + sizeAt(source, offset));
}

/**
 * Like Go, it reads a map as a list of alternating keys and values. This matters for
 * empty lists, which languages with a single table type encode as an empty map.
 */
export function slice<T>(item: Type<T>): Type<readonly T[]> {
  return {
    write: (writer, values) => {
      writer.array(values.length);
      for (const value of values) item.write(writer, value);
    },
    read: (bytes, offset, name) => {
      const kind = kindAt(bytes, offset);
      const items: T[] = [];
      if (kind === "nil") return items;
      if (kind !== "array" && kind !== "map") throw wrongType(name, "array");
      const size = sizeAt(bytes, offset);
      let at = contentAt(bytes, offset);
      for (let left = kind === "map" ? 2 * size : size; left > 0; left--) {
        items.push(item.read(bytes, at, name));
        at = endAt(bytes, at);
      }
      return items;
    },
  };
}

const octets = slice(u8);

export function sliceOrNil<T>(item: Type<T>): Type<readonly T[]> {
  return orNil(slice(item));
}

/** If a key is repeated, the last one counts, as in Go. */
export function map<T>(
  key: Type<string>,
  value: Type<T>,
): Type<ReadonlyMap<string, T>> {
  return {
    write: (writer, map) => {
      writer.map(map.size);
      for (const [name, each] of map) {
        key.write(writer, name);
        value.write(writer, each);
      }
    },
    read: (...at) => runToCompletion(readMap(key, value, ...at)),
  };
}

/** Reads a map incrementally; the other arguments are those of `Type.read`. */
export function* readMap<T>(
  key: Type<string>,
  value: Type<T>,
  bytes: Uint8Array,
  offset: number,
  name: string,
): IncrementalTask<ReadonlyMap<string, T>> {
  const kind = kindAt(bytes, offset);
  const map = jsonMap<T>();
  if (kind === "nil") return map;
  if (kind !== "map") throw wrongType(name, "map");
  let at = contentAt(bytes, offset);
  for (let left = sizeAt(bytes, offset); left > 0; left--) {
    const valueAt = endAt(bytes, at);
    map.set(key.read(bytes, at, name), value.read(bytes, valueAt, name));
    const end = endAt(bytes, valueAt);
    yield end - at;
    at = end;
  }
  return map;
}

/** Any value, which stays encoded. */
export const encoded: Type<Uint8Array> = {
  write: (writer, value) => writer.append(value),
  read: (bytes, offset) => bytes.subarray(offset, endAt(bytes, offset)),
};

/** Nil stands for `undefined`, not for the zero value. */
export function nilable<T>(type: Type<T>): Type<T | undefined> {
  return {
    write: (writer, value) =>
      value === undefined ? writer.nil() : type.write(writer, value),
    read: (bytes, offset, name) =>
      kindAt(bytes, offset) === "nil"
        ? undefined
        : type.read(bytes, offset, name),
  };
}

/** A value that has another form on the wire. */
export function converted<T, Wire>(
  type: Type<Wire>,
  toWire: (value: T) => Wire,
  fromWire: (wire: Wire) => T,
): Type<T> {
  return {
    write: (writer, value) => type.write(writer, toWire(value)),
    read: (bytes, offset, name) => fromWire(type.read(bytes, offset, name)),
  };
}

/** The key of a field on the wire, its type, and when it is left out, if ever. */
type Field<T> = readonly [
  key: string,
  type: Type<T>,
  isLeftOut?: (value: unknown) => boolean,
];
// deno-lint-ignore no-explicit-any
type Fields = Readonly<Record<string, Field<any>>>;
type Values<F extends Fields> = { readonly [Name in keyof F]: Of<F[Name][1]> };
type NoFields = Record<never, never>;

/** A field that is left out if it is 0 or empty, like `omitempty` in Go. */
export function omitEmpty<T>(key: string, type: Type<T>): Field<T> {
  return [key, type, isEmpty];
}

function isEmpty(value: unknown): boolean {
  return typeof value === "number"
    ? value === 0
    : (value as string | Uint8Array).length === 0;
}

function isUndefined(value: unknown): boolean {
  return value === undefined;
}

/**
 * Describes a struct.
 *
 * @param fields in the order of Go's declaration
 * @param optional fields of our own, which are left out if they are `undefined`;
 * only maps have them
 */
export function struct<F extends Fields, O extends Fields = NoFields>(
  fields: F,
  optional?: O,
): Type<Values<F> & Partial<Values<O>>> {
  return atFirstUse(() => new Struct(undefined, fields, optional));
}

/** Describes a struct whose value has a `kind`, which is not on the wire. */
export function message<
  K extends string,
  F extends Fields,
  O extends Fields = NoFields,
>(
  kind: K,
  fields: F,
  optional?: O,
): Type<{ readonly kind: K } & Values<F> & Partial<Values<O>>> {
  return atFirstUse(() => new Struct(kind, fields, optional));
}

/** Builds a type when it is first used. A command declares a hundred types, but uses about five. */
function atFirstUse<T>(make: () => Type<T>): Type<T> {
  let made: Type<T> | undefined;
  return {
    write: (writer, value) => (made ??= make()).write(writer, value),
    read: (bytes, offset, name) => (made ??= make()).read(bytes, offset, name),
  };
}

interface StructField {
  /** Position in Go's declaration. */
  readonly index: number;
  /** The name of the property in our value; `key` is the name on the wire. */
  readonly name: string;
  readonly key: string;
  readonly encodedKey: Uint8Array;
  readonly type: Type<unknown>;
  readonly isLeftOut: ((value: unknown) => boolean) | undefined;
}

type Value = Record<string, unknown>;

/** Offset of a missing field. */
const ABSENT = -1;
/** What the reader of a missing field gets. */
const NIL = Uint8Array.of(0xc0);
const keyWriter = new MsgpackWriter();

class Struct<T> implements Type<T> {
  /** In the order of Go's declaration. */
  readonly #fields: readonly StructField[];
  /** In byte order of the keys. */
  readonly #written: readonly StructField[];
  /** How many values a struct has that is sent as an array. */
  readonly #arrayLength: number;
  readonly #kind: string | undefined;
  /** Where each field's value is in the bytes that are being read, or `ABSENT`. */
  readonly #offsets: number[];

  constructor(kind: string | undefined, fields: Fields, optional: Fields = {}) {
    this.#kind = kind;
    this.#arrayLength = Object.keys(fields).length;
    this.#fields = Object.entries({ ...fields, ...optional })
      .map(([name, [key, type, isLeftOut]], index) => ({
        index,
        name,
        key,
        encodedKey: keyWriter.begin().text(key).finish().slice(),
        type,
        isLeftOut: name in optional ? isUndefined : isLeftOut,
      }));
    this.#written = this.#fields.toSorted((a, b) => a.key < b.key ? -1 : 1);
    this.#offsets = this.#fields.map(() => ABSENT);
  }

  write(writer: MsgpackWriter, value: T): void {
    const values = value as Value;
    const fields = this.#written;
    const start = writer.length;
    writer.map(fields.length);
    let size = 0;
    for (let i = 0; i < fields.length; i++) {
      const field = fields[i] as StructField;
      const fieldValue = values[field.name];
      if (field.isLeftOut !== undefined && field.isLeftOut(fieldValue)) {
        continue;
      }
      size++;
      writer.append(field.encodedKey);
      field.type.write(writer, fieldValue);
    }
    if (size < fields.length) writer.resizeMap(start, size);
  }

  read(bytes: Uint8Array, offset: number): T {
    this.#locate(bytes, offset);
    const value: Value = {};
    if (this.#kind !== undefined) value.kind = this.#kind;
    for (let i = 0; i < this.#fields.length; i++) {
      const { name, key, type, isLeftOut } = this.#fields[i] as StructField;
      const at = this.#offsets[i] as number;
      const isNil = at === ABSENT || bytes[at] === NIL[0];
      if (!isNil) value[name] = type.read(bytes, at, key);
      else if (isLeftOut !== isUndefined) value[name] = type.read(NIL, 0, key);
    }
    return value as T;
  }

  #locate(bytes: Uint8Array, offset: number): void {
    for (let i = 0; i < this.#offsets.length; i++) this.#offsets[i] = ABSENT;
    const kind = kindAt(bytes, offset);
    if (kind === "nil") return;
    if (kind !== "map" && kind !== "array") {
      throw new WireError(
        "badValue",
        `msgpack decode error [pos ${offset}]: only encoded map or array can be decoded into a struct`,
      );
    }
    const size = sizeAt(bytes, offset);
    let at = contentAt(bytes, offset);
    if (kind === "array") {
      for (let i = 0; i < Math.min(size, this.#arrayLength); i++) {
        this.#offsets[i] = at;
        at = endAt(bytes, at);
      }
      return;
    }
    let next = 0;
    for (let left = size; left > 0; left--) {
      const position = this.#find(bytes, at, next);
      const field = this.#written[position];
      at = endAt(bytes, at);
      // If a key is repeated, the last one counts, as in Go.
      if (field !== undefined) this.#offsets[field.index] = at;
      next = position + 1;
      at = endAt(bytes, at);
    }
  }

  /**
   * Finds a key in `#written`; returns -1 if it is unknown.
   *
   * @param likely where to begin: most peers write the keys in the same order as we do
   * @throws {WireError} if the key is neither text nor bytes
   */
  #find(bytes: Uint8Array, offset: number, likely: number): number {
    const fields = this.#written;
    for (let i = 0; i < fields.length; i++) {
      const position = (likely + i) % fields.length;
      if (hasAt(bytes, offset, (fields[position] as StructField).encodedKey)) {
        return position;
      }
    }
    const kind = kindAt(bytes, offset);
    if (kind !== "text" && kind !== "bin") {
      throw msgpackError("invalid byte descriptor for decoding bytes");
    }
    // The key may be a known one in a longer encoding, so compare it as text.
    const key = decodeText(rawAt(bytes, offset));
    return fields.findIndex((field) => field.key === key);
  }
}

function hasAt(bytes: Uint8Array, offset: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i++) {
    if (bytes[offset + i] !== part[i]) return false;
  }
  return true;
}
