/** Finds out at the start, at a reload and for `-check` whether a plug-in's file can be written. */

import { isOnlyWritable } from "../../../disk/atomic_file.ts";
import { checkReplaceable } from "../../../disk/usable.ts";
import { writeAdvice } from "./access_advice.ts";
import type { Plugin } from "../plugin.ts";
import { cannotWriteText } from "../findings.ts";
import { pathErrorText } from "../../../disk/denial.ts";
import { targetDirectory } from "./target_file.ts";

/** Returns a warning if neither the agent nor root would write the file. */
export async function writeWarning(
  name: string,
  plugin: Plugin,
): Promise<string | undefined> {
  if (plugin.mode === "noFile") return undefined;
  try {
    // A plug-in validates its new file next to the old one, so it must be able to write the
    // directory.
    await checkReplaceable(plugin.file, { needsDirectory: true });
    return undefined;
  } catch (error) {
    // The directory may be created later.
    if (error instanceof Deno.errors.NotFound) return undefined;
    const text = `${cannotWriteText(name)}${plugin.file}: ` +
      pathErrorText(await targetDirectory(plugin.file), error);
    if (!isOnlyWritable(error)) return text;
    const advice = await writeAdvice(plugin, error);
    return advice && `${text}. ${advice}`;
  }
}
