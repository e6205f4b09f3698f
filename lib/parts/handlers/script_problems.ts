/**
 * Says why the script of a handler cannot run, before or after it has been tried.
 *
 * A script is a command line for a shell. Only its first word is judged, and only if that
 * is the whole path of a file: anything else depends on the shell.
 */

import { parseEventFilters } from "../../control/event_filter.ts";
import { type HandlerEntry, handlerObject } from "./spec.ts";

/** A path without anything that a shell would replace, alone or in quotes. */
const FIRST_PATH =
  /^\s*(?:"(\/[^"$`\\]+)"|'(\/[^']+)'|(\/[\w@%+=:,./-]+))(?=[\s;&|<>]|$)/;
/** More than the first line of a script, bytes. Linux reads 256 of it. */
const HEAD_BYTES = 512;
const BYTE_ORDER_MARK = "\ufeff";

/** What will go wrong with handlers, each a sentence without its period. */
export async function handlerWarnings(
  entries: readonly HandlerEntry[],
): Promise<string[]> {
  const warnings = new Set<string>();
  // Many handlers may have the same one.
  const scripts = new Set<string>();
  for (const entry of entries) {
    const { filter = "", script } = handlerObject(entry);
    if (entry === script && isFilter(script)) {
      warnings.add(
        `The event handler '${script}' has no '=' between the events and the script, ` +
          "so it is a command that runs on every event",
      );
      continue;
    }
    if (script.trim() === "") {
      warnings.add(`The event handler '${entry}' has no script`);
    }
    scripts.add(script);
    for (const { type, name } of parseEventFilters(filter) ?? []) {
      if (!name.includes("*")) continue;
      warnings.add(
        `The event handler '${type}:${name}' takes only events with exactly this name, ` +
          `* included; '${type}' takes all`,
      );
    }
  }
  for (const script of scripts) {
    const problem = await scriptProblem(script);
    if (problem !== undefined) {
      warnings.add(`An event handler cannot run: ${problem}`);
    }
  }
  return [...warnings];
}

/** Whether a command begins as only a filter does: `user:deploy:/etc/x.sh`. */
function isFilter(script: string): boolean {
  return /^(user:|query:|member-)/.test(script) &&
    parseEventFilters(script.split(/[\s:,]/, 1)[0] as string) !== undefined;
}

/** @returns `undefined` if nothing is certain */
export async function scriptProblem(
  script: string,
): Promise<string | undefined> {
  const path = FIRST_PATH.exec(script)?.slice(1).find((each) => each);
  if (path === undefined || Deno.build.os === "windows") return undefined;
  try {
    const { isDirectory, isFile, mode } = await Deno.stat(path);
    if (isDirectory) return `${path} is a folder`;
    if (!isFile) return undefined;
    if (((mode ?? 0) & 0o111) === 0) {
      return `${path} is not executable; chmod +x makes it so`;
    }
    // A program need not be readable, if it may be executed.
    const isProgram = ((mode ?? 0) & 0o001) !== 0;
    return await shebangProblem(path).catch((error) => {
      if (isProgram) return undefined;
      throw error;
    });
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return `${path} does not exist`;
    if (error instanceof Deno.errors.PermissionDenied) {
      return `this user may not run ${path}`;
    }
    // The agent has given up the right to read files.
    return undefined;
  }
}

/** What is wrong with the line that names the interpreter. */
async function shebangProblem(path: string): Promise<string | undefined> {
  const bytes = new Uint8Array(HEAD_BYTES);
  const file = await Deno.open(path);
  const length = await file.read(bytes).finally(() => file.close()) ?? 0;
  const text = new TextDecoder("utf-8", { ignoreBOM: true })
    .decode(bytes.subarray(0, length));
  if (text.startsWith(`${BYTE_ORDER_MARK}#!`)) {
    return `${path} begins with a byte-order mark; save it as UTF-8 without one`;
  }
  const [, interpreter, remainder = ""] =
    /^#![ \t]*(\/\S+)([^\n]*)\n/.exec(text) ??
      [];
  if (interpreter === undefined) return undefined;
  if (remainder.endsWith("\r")) {
    return `${path} has the line ends of Windows; save it with those of Unix`;
  }
  try {
    await Deno.stat(interpreter);
    return undefined;
  } catch (error) {
    return error instanceof Deno.errors.NotFound
      ? `${path} needs ${interpreter}, which does not exist`
      : undefined;
  }
}
