/** Read-only checks of other programs, whose results `serf plugin install` shows. */

import { readForeignFile } from "../../../disk/read_user_file.ts";
import { pathIn } from "../../../disk/paths.ts";
import { captureCommand } from "./command.ts";
import { reasonOf } from "../findings.ts";
import type { InspectionFinding, PluginError } from "../plugin.ts";

/**
 * Checks that a program is installed.
 *
 * @param command makes the program print its version
 * @param debian the Debian package to recommend if it is missing
 */
export async function programFinding(
  command: readonly string[],
  debian: string,
): Promise<InspectionFinding> {
  const [program = ""] = command;
  try {
    const { output } = await captureCommand(command);
    const [line = ""] = output.split("\n");
    return { isGood: true, text: line === "" ? program : line };
  } catch (error) {
    const advice = `Install it; Debian has it in ${debian}`;
    const { message: text, step } = error as PluginError;
    return { isGood: false, text: reasonOf({ text, step }), advice };
  }
}

/**
 * Checks that the other program's configuration contains a string outside of comments.
 *
 * @param locations its files, and directories with such files
 */
export async function settingFinding(
  setting: string,
  locations: readonly string[],
): Promise<InspectionFinding> {
  for (const location of locations) {
    for (const path of await filesAt(location)) {
      const content = await readForeignFile(path).catch(() => "");
      const isThere = content.split("\n").some((line) =>
        line.includes(setting) && !/^\s*[#;]/.test(line)
      );
      if (isThere) return { isGood: true, text: `${path} has ${setting}` };
    }
  }
  const text = `${setting} is not in ${locations.join(" or ")} yet`;
  return { isGood: false, text };
}

/** Reads a property of a systemd unit. It is empty if there is no such unit, or no systemd. */
export async function unitProperty(
  unit: string,
  name: string,
): Promise<string> {
  const show = ["systemctl", "show", "--value", `--property=${name}`, unit];
  const end = await captureCommand(show).catch(() => undefined);
  return end?.code === 0 ? end.output : "";
}

/** The files in a directory, or the file itself; none if that fails. */
export async function filesAt(location: string): Promise<string[]> {
  try {
    if (!(await Deno.stat(location)).isDirectory) return [location];
    const entries = await Array.fromAsync(Deno.readDir(location));
    // Links count as files, because Debian enables sites by links.
    return entries.filter(({ isDirectory }) => !isDirectory)
      .map(({ name }) => pathIn(location, name));
  } catch {
    return [];
  }
}
