/** A directory for one test, which goes away with it. */

import { dirname, join } from "node:path";
import { untilTrue } from "./until.ts";

export interface Folder extends Disposable {
  /** With links resolved, as the program reports it. On macOS, `/tmp` and `/var` are links. */
  readonly path: string;
  /** The whole path of a file in it, which need not exist. */
  at(name: string): string;
  read(name: string): string;
  /** Writes a text file, with its directories, and returns its whole path. */
  write(name: string, text: string): string;
}

/** A directory that every user can enter. On macOS, that rules out the usual temporary directory. */
export function publicFolder(): Folder {
  const folder = tempFolder({}, { dir: "/tmp" });
  Deno.chmodSync(folder.path, 0o755);
  return folder;
}

/** @param files text files, by their paths in the directory */
export function tempFolder(
  files: Readonly<Record<string, string>> = {},
  options: Pick<Deno.MakeTempOptions, "dir"> = {},
): Folder {
  const path = Deno.realPathSync(
    Deno.makeTempDirSync({ prefix: "serf_test_", ...options }),
  );
  const folder: Folder = {
    path,
    at: (name) => join(path, name),
    read: (name) => Deno.readTextFileSync(join(path, name)),
    write(name, text) {
      const file = join(path, name);
      Deno.mkdirSync(dirname(file), { recursive: true });
      Deno.writeTextFileSync(file, text);
      return file;
    },
    [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }),
  };
  for (const [name, text] of Object.entries(files)) folder.write(name, text);
  return folder;
}

/** Removes a directory in which an agent, or a program that it has started, may still write a file. */
export function removeBusyFolder(path: string): Promise<void> {
  return untilTrue(`${path} is removed`, async () => {
    await Deno.remove(path, { recursive: true });
    return true;
  });
}
