/** Lets `haproxy -c` check a new version of the plug-in's file. */

import { shortText } from "../../../../kit/short_text.ts";
import { captureCommand, QUOTED_OUTPUT_MAX } from "../../programs/command.ts";
import { PluginError } from "../../plugin.ts";
import { candidateOf } from "../../files/target_file.ts";
import type { ConfigContext } from "./context.ts";

/**
 * Checks what HAProxy would read at its next reload, with the candidate in the place of the file.
 *
 * @throws {PluginError} with HAProxy's message if it refuses the configuration
 */
export async function checkConfiguration(
  candidate: string,
  configContext: ConfigContext,
): Promise<void> {
  const { program, before, after, env } = configContext.check;
  const files = [...before, candidate, ...after];
  const command = [...program, "-c", ...files.flatMap((path) => ["-f", path])];
  const { code, output, rootLine } = await captureCommand(command, env);
  if (code === 0) return;
  throw new PluginError(reasonIn(output, configContext), {
    mayQuote: true,
    rootLine,
  });
}

/**
 * The check command as it appears in the allowlist of commands that a privileged script runs as
 * root for the agent (`as_root.ts`). It depends only on the plug-in's options, so that the
 * allowlist entry keeps matching. The script cannot trust the agent, so it looks up the other files
 * and the variables itself.
 */
export function rootCheckOf(
  { haproxy, file }: {
    readonly haproxy: readonly string[];
    readonly file: string;
  },
): string[] {
  const candidate = candidateOf(file);
  // If the `haproxy` option already passes the plug-in's file with `-f`, substitute the candidate.
  const at = haproxy.indexOf(file);
  if (haproxy[at - 1] === "-f") return [...haproxy.with(at, candidate), "-c"];
  return [...haproxy, "-c", "-f", candidate];
}

/** Extracts the errors from the output of `haproxy -c`. */
export function reasonIn(output: string, { check }: ConfigContext): string {
  // Errors from the privileged script begin with "Root". They come first, because they say what to
  // do, and a long warning is cut short.
  const errors = [
    /^(Root .*)/gm,
    /^\[ALERT\]\s+\(\d+\) : (?:config : )?(.*)/gm,
  ]
    .flatMap((pattern) => [...output.matchAll(pattern)])
    .map(([, text = ""]) => text);
  const text = errors.join("; ") || output.replace(/^\[NOTICE\].*\n/gm, "");
  const reason = `HAProxy refuses the file: ${
    shortText(text, QUOTED_OUTPUT_MAX)
  }`;
  return check.missingFileNote === undefined
    ? reason
    : `${reason} (${check.missingFileNote})`;
}
