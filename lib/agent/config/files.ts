/**
 * Finds and reads configuration files. Each file becomes a layer of settings.
 *
 * A path names a file or a directory. In a directory, the files ending in
 * `.json` are read, sorted by the bytes of their names. Subdirectories are
 * skipped, with a warning if their name ends in `.json`.
 *
 * Opening a named pipe waits for a writer, possibly forever. So a pipe, such as
 * `<(command)`, is allowed only at the start, and only if the command line
 * names it directly.
 *
 * The text of `SERF_LOCAL_CONFIG` counts as one more file, after all others.
 *
 * Source: serf `config.go` (ReadConfigPaths).
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { compareText } from "../../kit/json_writer.ts";
import { pathWithoutLinks } from "../../disk/path_info.ts";
import { pathIn } from "../../disk/paths.ts";
import { readLimited } from "../../disk/read_user_file.ts";
import { fileErrorText } from "../../system/system_error.ts";
import { ConfigError } from "../../system/start_error.ts";
import { decodeConfig, type DecodedConfig } from "./decode.ts";
import { LOCAL_CONFIG } from "./local_config.ts";
import type { SettingsLayer } from "./table.ts";
import type { DirectoryListing } from "./unread_files.ts";
import { decodingErrorText } from "../../kit/wording.ts";
import { withDenial } from "../../disk/denial.ts";

/**
 * Matches the lock files of Emacs (`.#x`) and the metadata files of macOS
 * (`._x`).
 */
const SYSTEM_FILE = /^\.[#_]/;
/** The maximum size of a configuration file. */
const CONFIG_BYTES_MAX = 1 << 20;

export interface ReadOptions {
  /** Whether the agent is running and has read the files before. */
  readonly isReload?: boolean;
  /** The text of `SERF_LOCAL_CONFIG`, if it is set. */
  readonly localConfig?: string | undefined;
}

/** One file, or a path that could not be read. */
export interface ConfigFile extends Pick<DecodedConfig, "isUnreadable"> {
  readonly layer: SettingsLayer;
  readonly error?: ConfigError;
}

interface Listing extends DirectoryListing {
  /** The subdirectories whose names end in `.json`. */
  readonly directories: readonly string[];
}

/** Reads all files that the paths name. Errors are part of the results. */
export async function* configFiles(
  paths: readonly string[],
  { isReload = false, localConfig }: ReadOptions = {},
): AsyncGenerator<ConfigFile> {
  for (const path of paths) {
    let names: Listing | undefined;
    try {
      names = await namesIn(path);
    } catch (error) {
      yield failure(path, error);
      continue;
    }
    if (names === undefined) {
      yield await readFile(path, { mayBePipe: !isReload });
      continue;
    }
    // Loaded only here, since most agents have no directory of files.
    const { join } = await import("node:path");
    for (const name of names.read) {
      const file = await readFile(join(path, name), { mayBePipe: false });
      // A command may have removed it since the directory was listed.
      if (file.error !== undefined && await isGone(join(path, name))) continue;
      yield file;
    }
    const named = await Promise.all(paths.map(pathWithoutLinks));
    const others: string[] = [];
    for (const name of names.others) {
      const real = await pathWithoutLinks(join(path, name));
      if (!named.includes(real)) others.push(name);
    }
    yield* reportUnread(path, { ...names, others });
    for (const name of names.directories) {
      const origin = join(path, name);
      if (named.includes(await pathWithoutLinks(origin))) continue;
      const warning = `${origin} is a directory, so no settings are read ` +
        "from it. Docker creates one if the file to mount is missing";
      yield { layer: { origin, warnings: [warning] }, isUnreadable: false };
    }
  }
  if (localConfig !== undefined) {
    yield decoded(utf8Bytes(localConfig), LOCAL_CONFIG);
  }
}

/**
 * Reports settings in the files of a directory that are not read, or a
 * directory without any `.json` file.
 */
async function* reportUnread(
  path: string,
  { read, others }: DirectoryListing,
): AsyncGenerator<ConfigFile> {
  if (others.length > 0) {
    const { unreadFiles } = await import("./unread_files.ts");
    const unread = await unreadFiles(path, { read, others });
    if (unread.length > 0) {
      yield { layer: { origin: path, unread }, isUnreadable: false };
      return;
    }
  }
  if (read.length > 0) return;
  const warning =
    `No file in ${path} ends in .json, so no settings are read from it`;
  yield { layer: { origin: path, warnings: [warning] }, isUnreadable: false };
}

/**
 * Reads all files that the paths name, and returns their layers in order.
 *
 * @throws {ConfigError} for the first file that has an error
 */
export async function readConfigPaths(
  paths: readonly string[],
  options: ReadOptions = {},
): Promise<SettingsLayer[]> {
  const layers: SettingsLayer[] = [];
  for await (const { layer, error } of configFiles(paths, options)) {
    if (error !== undefined) throw error;
    layers.push(layer);
  }
  return layers;
}

/**
 * Lists the files of a directory. Returns `undefined` if the path is not a
 * directory.
 */
export async function namesIn(
  path: string,
): Promise<Listing | undefined> {
  if (!(await Deno.stat(path)).isDirectory) return undefined;
  const read: string[] = [];
  const others: string[] = [];
  const directories: string[] = [];
  for await (
    const { name, isDirectory: isSubdirectory, isSymlink } of Deno.readDir(path)
  ) {
    if (!name.endsWith(".json") || SYSTEM_FILE.test(name)) {
      if (!isSubdirectory) others.push(name);
    } else if (
      isSubdirectory || isSymlink && await isDirectory(pathIn(path, name))
    ) directories.push(name);
    else read.push(name);
  }
  return { read: read.sort(compareText), others, directories };
}

/** Whether nothing exists at the path. A broken link counts as existing. */
function isGone(path: string): Promise<boolean> {
  return Deno.lstat(path)
    .then(() => false, (error) => error instanceof Deno.errors.NotFound);
}

/** A broken link is not a directory; reading it reports the error. */
function isDirectory(path: string): Promise<boolean> {
  return Deno.stat(path).then((found) => found.isDirectory, () => false);
}

async function readFile(
  path: string,
  { mayBePipe }: { readonly mayBePipe: boolean },
): Promise<ConfigFile> {
  let bytes: Uint8Array;
  try {
    bytes = await readLimited(path, { bytesMax: CONFIG_BYTES_MAX, mayBePipe });
  } catch (error) {
    return failure(path, error);
  }
  return decoded(bytes, path);
}

function decoded(bytes: Uint8Array, origin: string): ConfigFile {
  const { layer, problem, isUnreadable } = decodeConfig(bytes, origin);
  return {
    layer: { ...layer, origin },
    isUnreadable,
    ...(problem !== undefined && {
      error: new ConfigError(decodingErrorText(origin, problem)),
    }),
  };
}

function failure(path: string, error: unknown): ConfigFile {
  const reason = fileErrorText("open", path, error);
  return {
    layer: { origin: path },
    isUnreadable: true,
    error: new ConfigError(
      `Error reading '${path}': ${withDenial(reason, path, error)}`,
      { cause: error },
    ),
  };
}
