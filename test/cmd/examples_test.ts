/** The command lines to copy in each help text. */

import assert from "node:assert/strict";
import type { AgentCommand } from "../../cmd/cli/command.ts";
import { type HelpText, partsOfHelp } from "../../cmd/cli/help_text.ts";
import { type FlagTable, parseFlags } from "../../cmd/cli/flags.ts";
import { COMMANDS } from "../../cmd/mod.ts";
import { NOBODY, serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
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

/** The examples that first work on this machine, or ask no agent. Only the test above parses them. */
const WITHOUT_AGENT =
  /^serf (agent|completion|help|keygen|plugin (show|install)|simulate|token|version)\b/;

/** Returns the examples in all that `serf help` prints, also in the help of an action. */
async function allExamples(): Promise<Set<string>> {
  const examples = new Set<string>();
  const topics = new Set([...COMMANDS.keys(), "connection"]);
  for (const topic of topics) {
    const { stdout } = await serf(["help", ...topic.split(" ")]);
    const [, section = ""] = /^Examples:\n\n((?:.+\n)+)/m.exec(stdout) ?? [];
    for (const [example] of section.matchAll(/serf .*/g)) examples.add(example);
    const [, name, actions = ""] =
      /^Usage: serf (\S+) (\w+(?:\|\w+)+)/.exec(stdout) ?? [];
    for (const action of actions.split("|")) {
      if (action) topics.add(`${name} ${action}`);
    }
  }
  return examples;
}

Deno.test("each example for an agent passes the command's own checks, and goes on to connect", async () => {
  using folder = tempFolder();
  const file = folder.at("payload");
  Deno.writeTextFileSync(file, "text");
  const examples = await allExamples();
  assert.ok(examples.has("serf config show -version=2 app > app.conf.before"));
  // At once, because some commands wait a second for their agent.
  await Promise.all([...examples].map(async (example) => {
    if (WITHOUT_AGENT.test(example)) return;
    const words =
      example.replace(/ > .*/, "").match(/(?:[^ "']|"[^"]*"|'[^']*')+/g) ?? [];
    const args = words.slice(1)
      // The test must not connect to the example's agent.
      .filter((word) => !/^-rpc-(addr|ca)=/.test(word))
      .map((word) =>
        word.replaceAll(/["']/g, "").replace(
          /(?<=^-(?:file|nodes-from)=).*|^\.\/.*/,
          file,
        )
      );
    const { stdout, stderr } = await serf(args, { agent: NOBODY });
    assert.match(
      stdout + stderr,
      /dial tcp 127\.0\.0\.1:1:/,
      `${example}\n${stdout}${stderr}`,
    );
    assert.doesNotMatch(stderr, /^(Warning|Ignoring)/m, example);
  }));
});
