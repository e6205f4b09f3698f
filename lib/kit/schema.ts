/**
 * Schemas of JSON that others send: clients, members and files. One schema gives the type of a
 * value, its validation, and the description in `/openapi.json`.
 *
 *     const BODY = object({ name: text("Name of the event") });
 *     type Body = ValueOf<typeof BODY>; // { readonly name: string }
 *     const body = decodeJson(BODY, payload);
 *
 * A schema is plain JSON Schema, restricted to the keywords of `JsonSchema`, so nothing
 * has to be translated. A library such as valibot would cost little, but needs a second one
 * for that translation.
 *
 * Source: JSON Schema 2020-12.
 */

import { utf8Text } from "./bytes.ts";
import { nearest } from "./nearest.ts";

type JsonType =
  | "string"
  | "number"
  | "integer"
  | "boolean"
  | "array"
  | "object";

export interface JsonSchema {
  readonly type: JsonType | readonly [JsonType, "null"];
  readonly description?: string;
  readonly enum?: readonly string[];
  readonly minLength?: number;
  readonly maxLength?: number;
  /** A regular expression that the text must match. */
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly items?: JsonSchema;
  readonly maxItems?: number;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  /** The schema of all other properties; `false` for none, absent for any. */
  readonly additionalProperties?: JsonSchema | false;
}

/** @typeParam T the type of a valid value */
export interface Schema<T> {
  readonly json: JsonSchema;
  readonly isOptional?: boolean;
  /** Never set; carries the type. */
  readonly value?: T;
}

export interface OptionalSchema<T> extends Schema<T> {
  readonly isOptional: true;
}

export type ValueOf<S> = S extends Schema<infer T> ? T : never;

/** Schemas by the name of a property or parameter. */
export type Fields = Readonly<Record<string, Schema<unknown>>>;

type OptionalKeys<F extends Fields> = {
  [K in keyof F]: F[K] extends OptionalSchema<unknown> ? K : never;
}[keyof F];

export type FieldValues<F extends Fields> =
  & { readonly [K in Exclude<keyof F, OptionalKeys<F>>]: ValueOf<F[K]> }
  & { readonly [K in OptionalKeys<F>]?: ValueOf<F[K]> };

/**
 * The schema of a string.
 *
 * @param about what the value means, without a period at the end
 */
export function text(
  about: string,
  options: Pick<JsonSchema, "minLength" | "maxLength" | "pattern"> = {},
): Schema<string> {
  return { json: { type: "string", description: about, ...options } };
}

export function oneOf<const T extends string>(
  values: readonly T[],
  about: string,
): Schema<T> {
  return { json: { type: "string", description: about, enum: values } };
}

export function integer(
  about: string,
  options: Pick<JsonSchema, "minimum" | "maximum"> = {},
): Schema<number> {
  return { json: { type: "integer", description: about, ...options } };
}

export function number(about: string): Schema<number> {
  return { json: { type: "number", description: about } };
}

/** A number that is not negative, and may have a fraction. */
export function amount(about: string): Schema<number> {
  return { json: { type: "number", description: about, minimum: 0 } };
}

export function flag(about: string): Schema<boolean> {
  return { json: { type: "boolean", description: about } };
}

export function list<T>(
  items: Schema<T>,
  about: string,
  options: Pick<JsonSchema, "maxItems"> = {},
): Schema<readonly T[]> {
  const { json } = items;
  return {
    json: { type: "array", description: about, items: json, ...options },
  };
}

/** An object with arbitrary keys, whose values all have one schema. */
export function record<T>(
  values: Schema<T>,
  about: string,
): Schema<Readonly<Record<string, T>>> {
  return {
    json: {
      type: "object",
      description: about,
      additionalProperties: values.json,
    },
  };
}

export function object<F extends Fields>(
  fields: F,
  about?: string,
): Schema<FieldValues<F>> {
  const entries = Object.entries(fields);
  return {
    json: {
      type: "object",
      ...(about !== undefined && { description: about }),
      properties: Object.fromEntries(
        entries.map(([name, { json }]) => [name, json]),
      ),
      required: entries.filter(([, { isOptional }]) => !isOptional)
        .map(([name]) => name),
      additionalProperties: false,
    },
  };
}

/** An object that may have further fields, as members of later releases may send them. */
export function openObject<F extends Fields>(
  fields: F,
): Schema<FieldValues<F>> {
  const { additionalProperties: _, ...json } = object(fields).json;
  return { json };
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  const { type, ...rest } = schema.json;
  return {
    json: {
      type: [typeof type === "string" ? type : type[0], "null"],
      ...rest,
    },
  };
}

export function optional<T>(schema: Schema<T>): OptionalSchema<T> {
  return { json: schema.json, isOptional: true };
}

/** A surrogate pair, a lone surrogate, which is captured, or any other escape. */
const ESCAPE =
  /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|(\\u[dD][89a-fA-F][\da-fA-F]{2})|\\./g;
const SURROGATE = /\\ud[89a-f]/i;

/**
 * As `JSON.parse`, but each escaped lone surrogate becomes U+FFFD, also in keys. Gossip and files
 * replace lone surrogates too, so a string that kept one would differ from its own copy there.
 *
 * @throws {SyntaxError} if the text is not valid JSON
 */
export function parseJson(text: string): ReturnType<typeof JSON.parse> {
  if (!SURROGATE.test(text)) return JSON.parse(text);
  return JSON.parse(
    text.replace(ESCAPE, (whole, lone) => lone ? "\\ufffd" : whole),
  );
}

/**
 * Parses and validates JSON from another program.
 *
 * @returns `undefined` if it is not JSON, or does not fit the schema
 */
export function decodeJson<T>(
  { json }: Schema<T>,
  source: Uint8Array | string,
): T | undefined {
  try {
    const written = typeof source === "string" ? source : utf8Text(source);
    const value = parseJson(written);
    return schemaErrorIn(json, value) === undefined ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Validates a value, and returns the first validation error as a sentence for the user.
 *
 * @param where the path of the value, such as `tags.role`; empty for the root
 * @returns `undefined` if the value is valid
 */
export function schemaErrorIn(
  schema: JsonSchema,
  value: unknown,
  where = "",
): string | undefined {
  const type = typeOf(value);
  const allowed = [schema.type].flat();
  const isValid = allowed.includes(type) ||
    (type === "integer" && allowed.includes("number"));
  if (!isValid) {
    const subject = where === "" ? "The body" : where;
    const wanted = allowed.map((each) => TYPE_TEXTS[each]).join(" or ");
    return `${subject} must be ${wanted}, not ${TYPE_TEXTS[type]}`;
  }
  if (value === null) return undefined;
  if (typeof value === "string") return stringErrorIn(schema, value, where);
  if (typeof value === "number") {
    const { minimum = -Infinity, maximum = Infinity } = schema;
    return value >= minimum && value <= maximum
      ? undefined
      : `${where} must be ${rangeText(minimum, maximum)}`;
  }
  if (Array.isArray(value)) {
    const { maxItems = Infinity } = schema;
    if (value.length > maxItems) {
      return `${where} has more than ${maxItems} items`;
    }
    for (const [index, item] of value.entries()) {
      const itemPath = `${where}[${index}]`;
      const error = schemaErrorIn(schema.items as JsonSchema, item, itemPath);
      if (error !== undefined) return error;
    }
    return undefined;
  }
  return typeof value === "object"
    ? objectErrorIn(schema, value as object, where)
    : undefined;
}

function stringErrorIn(
  schema: JsonSchema,
  value: string,
  where: string,
): string | undefined {
  const { minLength = 0, maxLength = Infinity, pattern } = schema;
  if (value.length < minLength) return `${where} is empty`;
  if (value.length > maxLength) {
    return `${where} has more than ${maxLength} characters`;
  }
  if (pattern !== undefined && !new RegExp(pattern, "u").test(value)) {
    return `${where} does not match ${pattern}`;
  }
  return schema.enum === undefined || schema.enum.includes(value)
    ? undefined
    : `${where} must be ${orList(schema.enum)}`;
}

function objectErrorIn(
  schema: JsonSchema,
  value: object,
  where: string,
): string | undefined {
  const { properties = {}, required = [], additionalProperties } = schema;
  const prefix = where === "" ? "" : `${where}.`;
  for (const name of required) {
    if (!Object.hasOwn(value, name)) return `${prefix}${name} is missing`;
  }
  for (const [name, item] of Object.entries(value)) {
    const known = Object.hasOwn(properties, name)
      ? properties[name]
      : additionalProperties;
    if (known === undefined) continue;
    if (!known) {
      const there = Object.keys(properties);
      return `${prefix}${name} is unknown; ${suggestion(name, there)}`;
    }
    const error = schemaErrorIn(known, item, `${prefix}${name}`);
    if (error !== undefined) return error;
  }
  return undefined;
}

/** The end of an error message about an unknown name: the closest match, or all known names. */
export function suggestion(name: string, known: readonly string[]): string {
  const closest = nearest(name, known);
  if (closest !== undefined) return `did you mean ${closest}?`;
  return known.length === 0
    ? "none is needed"
    : `known names are ${known.join(", ")}`;
}

const TYPE_TEXTS = {
  string: "a string",
  number: "a number",
  integer: "a whole number",
  boolean: "true or false",
  array: "a list",
  object: "an object",
  null: "null",
} as const;

function typeOf(value: unknown): keyof typeof TYPE_TEXTS {
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  if (typeof value === "number") {
    return Number.isInteger(value) ? "integer" : "number";
  }
  return typeof value as "string" | "boolean" | "object";
}

function rangeText(minimum: number, maximum: number): string {
  if (maximum === Infinity) return `at least ${minimum}`;
  return minimum === -Infinity
    ? `at most ${maximum}`
    : `from ${minimum} to ${maximum}`;
}

function orList(values: readonly string[]): string {
  return values.length < 2
    ? values.join()
    : `${values.slice(0, -1).join(", ")} or ${values.at(-1)}`;
}
