/** `serf drain`: tells load balancers to send a member no new traffic. */

import { checkDrainReason } from "../lib/kit/drain_tags.ts";
import {
  drain,
  DRAIN_MS_MAX,
  outcomeText,
} from "../lib/parts/drain_request.ts";
import { agentCommand, type Command } from "./command.ts";
import { booleanFlag, textFlag } from "./flags.ts";

export const command: Command = agentCommand({
  help: `drain [options] [node]
    Takes a member out of the load balancers, for example before maintenance:
    its tag drain=yes tells the programs that follow the cluster to send it no
    new traffic. A cache pool keeps it until a successor takes its slot. If its
    agent has a snapshot, the drain survives restarts until -undo. The default
    node is the agent itself. Any other node must allow this with
    "allow_drain": true in its configuration.
    $ serf drain -reason="new disk" web3
    $ serf drain -undo web3`,
  flags: {
    "reason": textFlag(`reason=TEXT
      Why, in at most 100 bytes. 'serf members' and 'serf why'
      show it.`),
    "undo": booleanFlag(`
      End the drain, so that the member gets traffic again.
      This also ends the drain after a failed rollout.`),
  },
  takesArguments: true,

  async run(call) {
    const [node, ...others] = call.positionals;
    if (others.length > 0) {
      return call.failUsage("Too many command line arguments.");
    }
    const { reason, undo } = call.values;
    if (undo && reason !== "") {
      return call.failUsage("-reason is for a drain, not for -undo.");
    }
    try {
      checkDrainReason(reason);
    } catch (error) {
      return call.fail(`Error: ${(error as Error).message}`);
    }
    return await call.withClient("Error draining", async (client) => {
      const outcome = await drain(client, { node, isDraining: !undo, reason });
      for (const warning of outcome.warnings) {
        call.terminal.err(`Warning: ${warning}.\n`);
      }
      return call.print({
        text: `${outcomeText(outcome, !undo)}\n`,
        json: {
          node: outcome.node,
          draining: !undo || outcome.isHeldByRollout,
          ...(outcome.warnings.length > 0 && { warnings: outcome.warnings }),
        },
      });
    }, { wait: { what: "Telling the cluster", limitMs: DRAIN_MS_MAX } });
  },
});
