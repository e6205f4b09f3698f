/** `serf info`: what an agent reports about itself. */

import { sortedEntries } from "../lib/kit/json_writer.ts";
import { oneLine } from "../lib/kit/visible.ts";
import { isTokenRefusal, type RpcStats } from "../lib/control/protocol.ts";
import { agentCommand, type Command } from "./command.ts";
import { booleanFlag } from "./flags.ts";
import { trimmed } from "./format.ts";

const COMPLAINT = "Error querying agent";

export const command: Command = agentCommand({
  help: `info [options]
    Shows the status of an agent: its node, its process, its clocks and queues,
    its tags and its event handlers.
    $ serf info
    $ serf info -ready`,
  flags: {
    "ready": booleanFlag(`
      Only say whether the agent takes commands, for health
      probes. One that wants another token does.`),
  },
  checksFormatLate: true,

  async run(call) {
    const { ready: isProbe } = call.values;
    const ready = () =>
      call.print({ text: "The agent is ready\n", json: { ready: true } });
    return await call.withClient(COMPLAINT, async (client) => {
      let stats: RpcStats;
      try {
        stats = await client.stats();
      } catch (error) {
        const { message } = error as Error;
        if (isProbe && isTokenRefusal(message)) return ready();
        throw error;
      }
      if (isProbe) return ready();
      const text = trimmed(statsText(stats, call.terminal.isTerminal));
      return call.print({ text, json: stats });
    }, {
      ...(isProbe && {
        doWithout: (reason: string) =>
          isTokenRefusal(reason)
            ? ready()
            : call.fail(`${COMPLAINT}: ${reason}`),
      }),
    });
  },
});

/**
 * Sections and their entries, both sorted; a section may be empty.
 *
 * The script of a handler may have several lines. People see them on one line, so
 * that no tag or script can pass for another entry.
 */
function statsText(stats: RpcStats, isForPeople: boolean): string {
  const shown = isForPeople ? oneLine : (text: string) => text;
  let text = "";
  for (const [section, entries] of sortedEntries(stats)) {
    text += `${shown(section)}:\n`;
    for (const [key, value] of sortedEntries(entries)) {
      text += `\t${shown(key)} = ${shown(value)}\n`;
    }
  }
  return text;
}
