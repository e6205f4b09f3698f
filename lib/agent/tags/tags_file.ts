/**
 * Reads and writes the tags file, which keeps the tags between runs.
 *
 * It is a JSON object of strings. The first change creates it, readable only by its
 * owner. An existing file keeps its permissions.
 *
 * Source: serf `agent.go` (loadTagsFile, writeTagsFile).
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import {
  isMap,
  type JsonDocument,
  jsonErrorAt,
  readJson,
  wrongTypeText,
} from "../../kit/json_reader.ts";
import { renderJson } from "../../kit/json_writer.ts";
import { quoteText } from "../../kit/quote.ts";
import { TextSyntaxError } from "../../kit/text_file.ts";
import { replaceFile } from "../../disk/atomic_file.ts";
import { inheritOwner, statIfThere } from "../../disk/path_info.ts";
import { readUserFile } from "../../disk/read_user_file.ts";
import { SettingError } from "../../system/start_error.ts";
import { fileErrorText } from "../../system/system_error.ts";

/** Only the owner can read a new file, because tags may be confidential. */
const NEW_FILE_MODE = 0o600;
/**
 * The maximum size of the file. The encoded tags themselves have at most 512
 * bytes.
 */
const FILE_BYTES_MAX = 1_048_576;

/**
 * Checks that the settings have no tags when a tags file is configured.
 *
 * @throws {SettingError} if they have, since it is unclear which should win
 */
export function refuseOtherTags(tags: ReadonlyMap<string, string>): void {
  if (tags.size === 0) return;
  throw new SettingError("Tags config not allowed while using tag files", {
    setting: "tags",
    remedy:
      'conflicts with "tags_file"; move these tags into that file, or remove "tags_file"',
  });
}

/**
 * Reads the tags from the file.
 *
 * @param warn is called for each duplicate key, whose first value is ignored
 * @returns `undefined` if there is no file
 * @throws {Error} `Failed to read tags file: ...`, `Failed to decode tags file:
 *   ...`
 */
export async function readTagsFile(
  path: string,
  warn: (text: string) => void = () => {},
): Promise<Map<string, string> | undefined> {
  try {
    const text = await readUserFile(path, { bytesMax: FILE_BYTES_MAX });
    const document = readJson(text);
    const tags = tagsIn(document);
    for (const { key, ignored, last } of document.repeats) {
      warn(
        `${path}, line ${last.line}: the tag ${
          quoteText(key)
        } appears twice; ` +
          `the first one, in line ${ignored.line}, is ignored`,
      );
    }
    return tags;
  } catch (cause) {
    if (cause instanceof TextSyntaxError) {
      throw new Error(`Failed to decode tags file: ${cause.textIn(path)}`, {
        cause,
      });
    }
    const { message, cause: reason } = cause as Error;
    if (reason instanceof Deno.errors.NotFound) return undefined;
    throw new Error(`Failed to read tags file: ${message}`, { cause });
  }
}

/**
 * Replaces the file atomically.
 *
 * @throws {Error} `Failed to write tags file: ...`; the old file is then
 *   unchanged
 */
export async function writeTagsFile(
  path: string,
  tags: ReadonlyMap<string, string>,
): Promise<void> {
  try {
    const mode = ((await statIfThere(path))?.mode ?? NEW_FILE_MODE) & 0o777;
    await replaceFile(path, utf8Bytes(renderJson(tags)), {
      mode,
      prepare: (temporary) => inheritOwner(path, temporary),
    });
  } catch (cause) {
    const reason = fileErrorText("open", path, cause);
    throw new Error(`Failed to write tags file: ${reason}`, { cause });
  }
}

/**
 * Decodes the text of a tags file.
 *
 * @throws {TextSyntaxError} with Go's error message
 */
export function decodeTagsFile(text: string): Map<string, string> {
  return tagsIn(readJson(text));
}

const FORM = 'tags are strings in double quotes: {"role": "web"}';

function tagsIn(document: JsonDocument): Map<string, string> {
  const { value: root } = document;
  const tags = new Map<string, string>();
  if (root === null) return tags;
  if (!isMap(root)) {
    const reason = wrongTypeText(root, "map[string]string");
    throw jsonErrorAt(document, [], reason, FORM);
  }
  for (const [name, value] of root) {
    if (typeof value !== "string" && value !== null) {
      throw jsonErrorAt(document, [name], wrongTypeText(value, "string"), FORM);
    }
    tags.set(name, value ?? "");
  }
  return tags;
}
