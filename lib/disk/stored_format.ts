/**
 * The format version of the files that an agent stores, and what happens to a file that is:
 *
 *     older, or current   is read; a new version replaces it in one step
 *     newer               is refused, with the release that wrote it
 *     unreadable          is set aside, and the log says so
 *
 * So no file that the agent cannot read is overwritten. A newer file is set aside, too, if other
 * members have its contents, or if it stores the drain state (`drain_file.ts`). The file with a
 * handler's position in the event log is never set aside: the handler's events wait until an
 * operator has dealt with the file (`resumed_handlers.ts`).
 *
 * A file states its format in its first line, or as JSON in two fields next to each other:
 *
 *     format 1 serf 0.2.0
 *     {"revision": 3, ..., "format": 1, "serf": "0.2.0"}     a list has them in its last entry
 *
 * A file without them has format 1, which predates this rule. Additions that earlier
 * releases ignore keep the number; all other changes raise it.
 *
 * Not for: HashiCorp's formats (snapshot, keyring, tags), and files that people write.
 */

import { VERSION } from "../kit/version.ts";
import { fileErrorText, isPassingError } from "../system/system_error.ts";
import { readAgain } from "./read_again.ts";

const FORMAT = 1;
/** The fields that state the format in a JSON file. */
export const FORMAT_FIELDS = { format: FORMAT, serf: VERSION } as const;
/** The first line of a text file, which states its format. */
export const FORMAT_LINE = `format ${FORMAT} serf ${VERSION}\n`;

const IN_TEXT = /^format (\d+) serf (\S+)/;
const IN_JSON = /"format":\s*(\d+),\s*"serf":\s*"([^"]+)"/;

/** Only a newer release can read the file. The message also says what to do. */
export class NewerFileError extends Error {
  override name = "NewerFileError";

  constructor(readonly reason: string, advice: string) {
    super(`${reason}. ${advice}`);
  }
}

/**
 * Throws if the file states a newer format than this release reads.
 *
 * @param text the file, or its beginning
 * @param whole what the user must move away to start afresh, for the message
 * @throws {NewerFileError}
 */
export function refuseNewer(
  path: string,
  text: string,
  whole: "the file" | "its directory" = "the file",
): void {
  const pattern = /^\s*[[{]/.test(text) ? IN_JSON : IN_TEXT;
  const [, format = FORMAT, release] = pattern.exec(text) ?? [];
  if (Number(format) <= FORMAT) return;
  throw new NewerFileError(
    `${path} was written by Serf ${release} in format ${format}, and Serf ` +
      `${VERSION} reads format ${FORMAT}`,
    `Run Serf ${release}, or move ${whole} away to start without it`,
  );
}

/**
 * Renames an unreadable file to `PATH.aside-TIME`, so that it is not overwritten.
 *
 * @returns the new path
 * @throws {Error} the system's error; the file must then not be overwritten
 */
export async function setAside(path: string): Promise<string> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const aside = `${path}.aside-${time}`;
  await Deno.rename(path, aside);
  return aside;
}

/**
 * Reads a file whose contents are replicated on other members. If it is unreadable, it is set
 * aside, since the members can restore the contents.
 *
 * @param decode returns `undefined` for what it cannot read
 * @param warn gets a sentence about a file that was set aside
 * @param options.mayWait whether the caller tries again after an error that may pass. The file then
 *   stays, and the error is thrown
 * @param options.consequence the end of the warning, if the members cannot restore the contents
 * @returns `undefined` if there is no file, or none that can be read
 * @throws {Error} the system's error if it can neither be read nor set aside
 */
export async function readReplicated<T>(
  path: string,
  decode: (text: string) => T | undefined,
  warn: (text: string) => void,
  {
    mayWait = false,
    consequence = "Its contents will be restored from other members",
  }: { readonly mayWait?: boolean; readonly consequence?: string } = {},
): Promise<T | undefined> {
  let reason: string;
  try {
    const text = await readAgain(() => Deno.readTextFile(path));
    refuseNewer(path, text);
    const value = decode(text);
    if (value !== undefined) return value;
    reason = `${path} is damaged`;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    if (mayWait && isPassingError(error)) throw error;
    reason = error instanceof NewerFileError
      ? error.reason
      : fileErrorText("open", path, error);
  }
  const aside = await setAside(path);
  warn(
    `${reason}. It was renamed to ${aside}, and a new one begins. ${consequence}`,
  );
  return undefined;
}
