/** Runs `serf agent -check` in tests, and reads what it prints. */

import { serf } from "../../tools/command.ts";
import { tempFolder } from "../../tools/folder.ts";
import type { Outcome } from "../../tools/run.ts";

export const KEY = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";

/**
 * Runs the check in a directory with files. DIR stands for its path.
 *
 * @param mode permissions of the files
 */
export async function check(
  args: readonly string[],
  files: Record<string, unknown> = {},
  mode = 0o600,
): Promise<Outcome> {
  using folder = tempFolder();
  const put = (text: string) => text.replaceAll("DIR", folder.path);
  for (const [name, content] of Object.entries(files)) {
    const text = typeof content === "string"
      ? content
      : JSON.stringify(content, undefined, 1);
    const path = folder.write(name, put(text));
    if (Deno.build.os !== "windows") Deno.chmodSync(path, mode);
  }
  const printed = await serf(["agent", "-check", ...args.map(put)]);
  const take = (text: string) => text.replaceAll(folder.path, "DIR");
  return {
    code: printed.code,
    stdout: take(printed.stdout),
    stderr: take(printed.stderr),
  };
}

/** The messages, without the table of settings. */
export function messages({ stdout }: Outcome): string[] {
  return stdout.trimEnd().replace("==> ", "").split("\n==> ");
}

/** The table of settings: value and source by key. */
export function rowsOf({ stdout }: Outcome): Map<string, [string, string]> {
  const [settings = ""] = stdout.split("==> Security\n");
  const rows = settings.split("\n").filter((line) => line.startsWith("    "))
    .map((line) => line.trim().split(/ {2,}/) as [string, string, string]);
  return new Map(rows.map(([key, value, source]) => [key, [value, source]]));
}
