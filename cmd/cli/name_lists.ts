/**
 * Lists of member names for `serf query` and `serf rollout`: `-where name=a|b`, and `-nodes-from`.
 *
 * Scripts build such lists from files and from earlier results. If a name were read as a regular
 * expression, or had a stray character, its member would be skipped with the exit code 0.
 */

import { formatIp, parseIp } from "../../lib/kit/address.ts";
import { decodeTextFile, TextSyntaxError } from "../../lib/kit/text_file.ts";
import { quoteText } from "../../lib/kit/quote.ts";
import { shortList } from "../../lib/kit/visible.ts";
import type { RpcMember } from "../../lib/rpc/protocol.ts";
import { literalExpression } from "../../lib/selection/expression.ts";
import { namesIn } from "../../lib/selection/selection.ts";
import { FlagError } from "./flags.ts";
import { readSource } from "./source.ts";

const NAME_PREFIX = "name=";
const LIST_BYTES_MAX = 16 * 1_048_576;

/** Whether a value of `-where` needs `withExactNames`. */
export function selectsByName(text: string): boolean {
  return text.startsWith(NAME_PREFIX);
}

/**
 * Rewrites a value of `-where`, so that each part of `name=a|b` that is a member's name selects
 * only that member. Other parts, and other conditions, stay as they are.
 */
export function withExactNames(
  text: string,
  known: ReadonlySet<string>,
): string {
  if (!selectsByName(text)) return text;
  const whole = text.slice(NAME_PREFIX.length);
  const { list, enclose } = unwrapped(whole, known);
  const parts = partsOf(list, known)
    .map((part) => known.has(part) ? exactExpression(part, known) : part);
  return NAME_PREFIX + enclose(parts.join("|"));
}

/** The parts of `name=a|b` that are plain names, and select no member. */
export function unknownNamesIn(
  text: string,
  known: ReadonlySet<string>,
): string[] {
  if (!selectsByName(text)) return [];
  const { list } = unwrapped(text.slice(NAME_PREFIX.length), known);
  return partsOf(list, known).flatMap((expression) => {
    if (known.has(expression)) return [];
    const names = namesIn({ key: "name", expression, isNegated: false }) ?? [];
    const isWild = !expression.includes("\\") && names.length === 1 &&
      expression === names[0] && dotsMatchOther(expression, known);
    return isWild ? [] : names.filter((name) => !known.has(name));
  });
}

/** The value of `-where` that selects just these names. */
export function conditionForNames(
  names: readonly string[],
  known: ReadonlySet<string>,
): string {
  return NAME_PREFIX +
    names.map((name) => exactExpression(name, known)).join("|");
}

/** @throws {FlagError} unless the list is empty */
export function refuseUnknownNames(
  unknown: readonly string[],
  nothingDone: string,
): void {
  if (unknown.length === 0) return;
  const hasSeparator = (name: string) => /[\s,\ufeff]/.test(name);
  const shown = [...new Set(unknown)]
    .map((name) => hasSeparator(name) ? quoteText(name) : name);
  throw new FlagError(
    `There is no member ${shortList(shown)}`,
    unknown.some(hasSeparator)
      ? `${nothingDone} Separate names with | in -where, or give ` +
        "-nodes-from a file with one name on each line."
      : nothingDone,
  );
}

/**
 * Reads the lines of the files of `-nodes-from`.
 *
 * @returns `undefined` if there is no file
 * @throws {FlagError} if a file cannot be read, or is not text
 */
export async function readNameLines(
  paths: readonly string[],
): Promise<string[] | undefined> {
  if (paths.length === 0) return undefined;
  const texts: string[] = [];
  for (const path of new Set(paths)) {
    if (path === "") {
      throw new FlagError("-nodes-from has no value", "Nothing was done.");
    }
    try {
      texts.push(decodeTextFile(await readSource(path, LIST_BYTES_MAX)));
    } catch (cause) {
      const { message } = cause as Error;
      const problem = cause instanceof TextSyntaxError
        ? `${path} is ${cause.position}`
        : message;
      throw new FlagError(problem, "Nothing was done.", { cause });
    }
  }
  // Files that were joined with `cat` have a byte-order mark in the middle, which `trim` removes.
  return texts.flatMap((text) => text.split(/[\r\n]/));
}

/**
 * Returns the names in the lines of `-nodes-from`. Spaces around a name, empty lines and comments
 * are dropped, unless the whole line is a member's name. As in pssh's lists, a line that is no name
 * may begin with `user@`, and may be a member's IP address.
 *
 * @throws {FlagError} if no name remains, because an empty list must not mean all members, or if
 *   several members have a listed address
 */
export function namesInLines(
  lines: readonly string[],
  members: readonly Pick<RpcMember, "name" | "addr">[],
): string[] {
  const known = new Set(members.map(({ name }) => name));
  const byIp = Map.groupBy(members, ({ addr }) => formatIp(addr));
  const nameOf = (text: string): string => {
    const host = known.has(text) ? text : text.replace(/^[^@\s]+@/, "");
    if (known.has(host)) return host;
    const ip = parseIp(host);
    const names = (ip && byIp.get(formatIp(ip)))?.map(({ name }) => name) ?? [];
    if (names.length < 2) return names[0] ?? text;
    throw new FlagError(
      `Several members have the address ${host}: ${shortList(names)}`,
      "Nothing was done. List the member by its name.",
    );
  };
  const names = lines.map((line) =>
    known.has(line) ? line : nameOf(line.replace(/(^|\s)#.*/s, "").trim())
  ).filter((name) => name !== "");
  if (names.length > 0) return [...new Set(names)];
  throw new FlagError("-nodes-from lists no member", "Nothing was done.");
}

/** Takes a list out of the parentheses of `(a|b)`, and returns a function that restores them. */
function unwrapped(
  whole: string,
  known: ReadonlySet<string>,
): { list: string; enclose(list: string): string } {
  const [, inner] = /^\((?!\?)([^()]*)\)$/.exec(whole) ?? [];
  return inner === undefined || known.has(whole)
    ? { list: whole, enclose: (list) => list }
    : { list: inner, enclose: (list) => `(${list})` };
}

/** Splits a list at each `|` that is not inside a pattern, as the one in `web-(eu|us)` is. */
function partsOf(list: string, known: ReadonlySet<string>): string[] {
  if (known.has(list)) return [list];
  const parts: string[] = [];
  let open: string | undefined;
  for (const piece of list.split("|")) {
    const part = open === undefined ? piece : `${open}|${piece}`;
    open = known.has(part) || isClosed(part) ? undefined : part;
    if (open === undefined) parts.push(part);
  }
  return open === undefined ? parts : [...parts, open];
}

/** Whether an expression ends outside groups, classes and escapes. Flags last until the end. */
function isClosed(expression: string): boolean {
  const bare = expression.replace(/\\.|\[\^?\]?(\\.|[^\]\\])*\]/gs, "");
  return !/[[\\]|\(\?[a-zA-Z-]+\)/.test(bare) &&
    bare.split("(").length <= bare.split(")").length;
}

/** Dots are escaped only if that matters, because the plan of a rollout must fit into a query. */
function exactExpression(name: string, known: ReadonlySet<string>): string {
  const dotless = name.replaceAll(".", "");
  const isExact = literalExpression(dotless) === dotless &&
    !dotsMatchOther(name, known);
  return isExact ? name : literalExpression(name);
}

/** The results of `wildNames`, by the members' names and the shape. Many names share a shape. */
const wildNamesCache = new WeakMap<
  ReadonlySet<string>,
  Map<string, ReadonlySet<string>>
>();

/** Whether a name, whose only special characters are dots, matches another as an expression. */
function dotsMatchOther(name: string, known: ReadonlySet<string>): boolean {
  if (!name.includes(".")) return false;
  const shape = name.replace(/[^.]/gu, "x");
  return wildNamesCache.getOrInsertComputed(known, () => new Map())
    .getOrInsertComputed(shape, () => wildNames(shape, known))
    .has(name);
}

/**
 * Returns all names of one shape that match another name as expressions.
 *
 * @param shape has the length and the dots of these names, such as `xxx.xx` for `web.eu`
 */
function wildNames(shape: string, known: ReadonlySet<string>): Set<string> {
  const parts = shape.split(".").map(({ length }) => `(.{${length}})`);
  const pattern = new RegExp(`^${parts.join(".")}$`, "u");
  const names = new Set<string>();
  for (const other of known) {
    const dotted = pattern.exec(other)?.slice(1).join(".") ?? other;
    if (dotted !== other) names.add(dotted);
  }
  return names;
}
