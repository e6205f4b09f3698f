/** The command lines to copy in each help text. */

import assert from "node:assert/strict";
import type { AgentCommand } from "../../cmd/cli/command.ts";
import { type HelpText, partsOfHelp } from "../../cmd/cli/help_text.ts";
import { type FlagTable, parseFlags } from "../../cmd/cli/flags.ts";
import { COMMANDS } from "../../cmd/mod.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

/** The help with what the command says about its arguments. */
type Help = HelpText & Partial<AgentCommand<FlagTable>>;

Deno.test("each help has one or two examples, which the command understands", async () => {
  for (const name of COMMANDS.keys()) {
    // As in HashiCorp's Serf, it has no help of its own.
    if (name === "version") continue;
    const command = await COMMANDS.get(name)?.();
    const help: Help | undefined = command?.help(new FakeTerminal());
    assert.ok(help !== undefined);
    const { examples, usage } = partsOfHelp(help);
    const { flags = {} } = help;
    // After the action of a command such as `serf config push`, or after all arguments.
    const mayFollow = help.takesFlagsAnywhere || !/^\S+ \[opt/.test(usage);
    assert.ok(examples.length === 1 || examples.length === 2, name);
    for (const example of examples) {
      const [program, shown, ...args] = example.split(" ");
      assert.deepEqual([program, shown], ["serf", name]);
      const { positionals } = parseFlags(
        flags,
        args,
        mayFollow ? "all" : "none",
      );
      assert.ok(positionals.every((word) => !word.startsWith("-")), example);
      const takesArguments = /[a-zA-Z|]/.test(
        usage.replace(name, "").replaceAll("[options]", ""),
      );
      if (!takesArguments) assert.deepEqual(positionals, [], example);
    }
  }
});
