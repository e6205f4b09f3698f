/** `serf query -results -output-dir`: writes the standard output of each member to a file. */

import { pathIn } from "../../lib/disk/paths.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { uuidOfName } from "../../lib/system/name_uuid.ts";
import type { MemberResult } from "../../lib/rpc/member_results.ts";
import { fileErrorText, isSystemError } from "../../lib/system/system_error.ts";
import { FlagError } from "../cli/flags.ts";

/** Characters that some system reads as a part of a path, or refuses in a file's name. */
const UNSAFE =
  /[\p{Cc}%/\\:*?"<>|]|^[.-]|[. ]$|^(?=(con|prn|aux|nul|com\d|lpt\d)(\.|$))./giu;
const FILE_NAME_BYTES_MAX = 255;
/** So many characters of up to four bytes leave room for a digest. */
const SHORTENED_LENGTH = 50;

/** The name of a member's file. Members choose their own names, so it must never be a path. */
export function outputNameOf(node: string): string {
  const name = node.replace(
    UNSAFE,
    (char) =>
      `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
  if (name !== "" && utf8Bytes(name).length <= FILE_NAME_BYTES_MAX) return name;
  return `${[...name].slice(0, SHORTENED_LENGTH).join("")}%%${
    uuidOfName(node)
  }`;
}

/**
 * Creates the directory, and tests it, so that no job runs whose output cannot be kept.
 *
 * @throws {FlagError} if no file can be written there
 */
export function prepareOutputDir(dir: string): void {
  try {
    Deno.mkdirSync(dir, { recursive: true });
    Deno.removeSync(Deno.makeTempFileSync({ dir }));
  } catch (cause) {
    const problem = fileErrorText("write to", dir, cause);
    throw new FlagError(problem, "No query was sent.", { cause });
  }
}

/**
 * Writes a file for each result. A member without output gets an empty file, so that the output of
 * an earlier query is not mistaken for its result.
 *
 * @param away the members that were not asked. Their files are removed, for the same reason
 * @returns the paths by member, and the first error
 */
export function writeOutputs(
  dir: string,
  results: readonly MemberResult[],
  away: readonly string[],
): { paths: ReadonlyMap<string, string>; error: string | undefined } {
  const paths = new Map<string, string>();
  let error: string | undefined;
  for (const { node, outputBytes } of results) {
    const path = pathIn(dir, outputNameOf(node));
    try {
      // Writing to an existing link would change a file outside the directory.
      const mode = removeIfPresent(path);
      const options = { createNew: true, ...(mode !== undefined && { mode }) };
      Deno.writeFileSync(path, outputBytes, options);
      paths.set(node, path);
    } catch (cause) {
      error ??= fileErrorText("write", path, cause);
    }
  }
  for (const node of away) {
    const path = pathIn(dir, outputNameOf(node));
    try {
      removeIfPresent(path);
    } catch (cause) {
      error ??= fileErrorText("remove", path, cause);
    }
  }
  return { paths, error };
}

/** @returns the permissions, if it was a regular file */
function removeIfPresent(path: string): number | undefined {
  try {
    const { isFile, mode } = Deno.lstatSync(path);
    Deno.removeSync(path);
    return isFile && mode !== null ? mode & 0o777 : undefined;
  } catch (error) {
    if (!isSystemError(error, "ENOENT")) throw error;
    return undefined;
  }
}
