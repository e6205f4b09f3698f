/** Parses the flags of the build tasks, with the same syntax and help format as serf. */

import { renderHelp } from "../cmd/cli/help_text.ts";
import {
  FlagError,
  type FlagTable,
  type FlagValues,
  parseFlags,
} from "../cmd/cli/flags.ts";

/** @param check throws if the values make no sense */
export function taskFlags<Table extends FlagTable>(
  name: string,
  description: string,
  flags: Table,
  check?: (values: FlagValues<Table>) => unknown,
): FlagValues<Table> {
  try {
    const { values, positionals: [unknown] } = parseFlags(flags, Deno.args);
    if (unknown !== undefined) {
      throw new FlagError(`Unexpected argument: ${unknown}`);
    }
    check?.(values);
    return values;
  } catch (error) {
    const { message } = error as Error;
    if (message !== "") console.error(message);
    const help = renderHelp({
      help: `${name} [options]\n${description}`,
      flags,
    });
    console.error(help.replace("Usage: serf", "Usage: deno task"));
    Deno.exit(1);
  }
}
