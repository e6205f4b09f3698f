/**
 * Finds and reads configuration files. Each becomes a layer of settings.
 *
 * A path names a file, or a directory. Of a directory, the files ending in
 * `.json` are read, in the order of the bytes of their names; its directories
 * are skipped.
 *
 * Opening a named pipe waits for a writer, possibly forever. Only a file that the
 * command line names may be one when the agent starts, such as `<(command)`.
 *
 * Source: serf `config.go` (ReadConfigPaths).
 */

import { compareText } from "../../kit/json_writer.ts";
import { pathIn } from "../../net/disk/paths.ts";
import { readLimited } from "../../net/disk/read_saved.ts";
import { fileErrorText } from "../../net/system_error.ts";
import { ConfigError } from "../../net/start_error.ts";
import { decodeConfig, type DecodedConfig } from "./decode.ts";
import type { SettingsLayer } from "./table.ts";
import type { FolderNames } from "./unread_files.ts";

/** What Emacs and macOS leave beside a file. */
const LEFT = /^\.[#_]/;
/** Largest file that is read, bytes. */
const CONFIG_BYTES_MAX = 1 << 20;

export interface ReadOptions {
  /** Whether the agent is running and has read the files before. */
  readonly isReload?: boolean;
}

/** One file, or a path that could not be read. */
export interface ConfigFile extends Pick<DecodedConfig, "isUnreadable"> {
  readonly layer: SettingsLayer;
  readonly error?: ConfigError;
}

/** Reads all files that the paths name. Errors are part of the results. */
export async function* configFiles(
  paths: readonly string[],
  { isReload = false }: ReadOptions = {},
): AsyncGenerator<ConfigFile> {
  for (const path of paths) {
    let names: FolderNames | undefined;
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
    const { join, resolve } = await import("node:path");
    for (const name of names.read) {
      const file = await readFile(join(path, name), { mayBePipe: false });
      // A command may have removed it since the directory was listed.
      if (file.error !== undefined && await isGone(join(path, name))) continue;
      yield file;
    }
    const named = paths.map((each) => resolve(each));
    const others = names.others.filter((name) =>
      !named.includes(resolve(path, name))
    );
    yield* lostIn(path, { ...names, others });
  }
}

/** Reports settings in files that are not read, and a directory without any that is. */
async function* lostIn(
  path: string,
  { read, others }: FolderNames,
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
  const warning = `No file in ${path} ends in .json, so it gives no settings`;
  yield { layer: { origin: path, warnings: [warning] }, isUnreadable: false };
}

/** @throws {ConfigError} for the first file that has an error */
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

/** @returns `undefined` for a path that is no directory */
async function namesIn(path: string): Promise<FolderNames | undefined> {
  if (!(await Deno.stat(path)).isDirectory) return undefined;
  const read: string[] = [];
  const others: string[] = [];
  for await (
    const { name, isDirectory: isFolder, isSymlink } of Deno.readDir(path)
  ) {
    if (isFolder) continue;
    if (!name.endsWith(".json") || LEFT.test(name)) others.push(name);
    else if (!isSymlink || !await isDirectory(pathIn(path, name))) {
      read.push(name);
    }
  }
  return { read: read.sort(compareText), others };
}

/** A broken link is still there. */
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
  const { layer, problem, isUnreadable } = decodeConfig(bytes, path);
  return {
    layer: { ...layer, origin: path },
    isUnreadable,
    ...(problem !== undefined && {
      error: new ConfigError(`Error decoding '${path}': ${problem}`),
    }),
  };
}

function failure(path: string, error: unknown): ConfigFile {
  const reason = fileErrorText("open", path, error);
  return {
    layer: { origin: path },
    isUnreadable: true,
    error: new ConfigError(`Error reading '${path}': ${reason}`, {
      cause: error,
    }),
  };
}
