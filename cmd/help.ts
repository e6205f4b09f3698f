/**
 * `serf help`: prints the overview of commands, or the help of one.
 *
 * It prints on standard output and succeeds, so that a pager can show the help. An
 * unknown name is reported like an unknown command.
 */

import type { Command, CommandLoaders } from "./cli/command.ts";
import { CONNECTION } from "./cli/connection.ts";
import { renderHelp } from "./cli/help_text.ts";
import { OVERVIEW, synopses, unknownCommandText } from "./cli/overview.ts";

export const helpOf = (commands: CommandLoaders): Command => ({
  help: () => ({
    help: `help [command]
      Shows an overview of all commands, or the help of one. 'connection' explains
      the options that say where the agent is.
      $ serf help members
      $ serf help connection`,
  }),

  async run([name, ...args], terminal) {
    if (name === undefined) {
      terminal.out(OVERVIEW);
      return 0;
    }
    const described = name === "connection"
      ? { help: () => CONNECTION }
      : await commands.get(name)?.();
    if (described === undefined) {
      terminal.err(unknownCommandText(name));
      return 127;
    }
    const help = described.help(terminal, args) ?? {
      help: `${name}
        ${synopses()[name]}.
        $ serf ${name}`,
    };
    terminal.out(`${renderHelp(help)}\n`);
    return 0;
  },
});
