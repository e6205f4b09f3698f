/**
 * `serf version`: prints our version, the supported Serf protocols, and the
 * kind of executable.
 */

import { COMMIT, VERSION } from "../lib/kit/version.ts";
import { executableKind } from "../lib/platform/launcher.ts";
import type { Command } from "./cli/command.ts";
import { beforeSeparator } from "../lib/kit/shell_words.ts";
import { formatOf, print } from "./cli/format.ts";

/** Newest and oldest Serf protocol, as in `lib/serf/config.ts`. */
const PROTOCOL_MAX = 5;
const PROTOCOL_MIN = 2;

export const command: Command = {
  // As in HashiCorp's Serf, `serf version -h` prints an empty line.
  help: () => undefined,

  run(args, terminal) {
    const format = formatOf(args);
    if (format === "json") terminal.expectJson();
    if (args.length > 1 && beforeSeparator(args).includes("-v")) {
      terminal.err("With -v, each command only prints the version.\n");
    }
    const kind = executableKind();
    // Scripts read the first or the last of two lines, so the third line
    // appears only on a terminal.
    const kindLine = terminal.isTerminal ? `Executable: ${kind}\n` : "";
    const code = print(format, terminal, {
      text: renderVersion(VERSION, COMMIT) + kindLine,
      json: {
        version: VERSION,
        ...(COMMIT !== undefined && { commit: COMMIT }),
        protocol: { max: PROTOCOL_MAX, min: PROTOCOL_MIN },
        executable: kind,
      },
    });
    return Promise.resolve(code);
  },
};

/**
 * Renders the two lines of `serf version`. Scripts parse the second line. The
 * commit is in parentheses, as in HashiCorp's builds.
 */
export function renderVersion(version: string, commit?: string): string {
  return version + (commit === undefined ? "\n" : ` (${commit})\n`) +
    `Agent Protocol: ${PROTOCOL_MAX} (Understands back to: ${PROTOCOL_MIN})\n`;
}
