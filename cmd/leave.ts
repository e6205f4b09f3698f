/** `serf leave`: the agent leaves the cluster and stops. */

import { agentCommand, type Command } from "./cli/command.ts";

/** The agent waits up to 5 s for each of two announcements, and then 1 s. */
const LEAVE_MS_MAX = 11_000;

export const command: Command = agentCommand({
  help: `leave
    Makes the agent leave the cluster gracefully and stop. The other
    members then list it as left, not as failed.
    $ serf leave`,
  // Arguments are accepted so that they can be checked: `serf leave web2` must
  // not stop a different agent.
  takesArguments: true,

  async run(call) {
    const [name, ...others] = call.positionals.filter((word) => word !== "");
    const refuse = () =>
      call.failUsage(
        "This command stops the agent that it connects to, so it accepts no other member's name. " +
          "For a failed member: serf force-leave NAME",
      );
    if (others.length > 0) return refuse();
    return await call.withClient("Error leaving", async (client) => {
      if (name !== undefined) {
        const stats = await client.stats();
        if (stats.get("agent")?.get("name") !== name) return refuse();
      }
      await client.leave();
      const text = "Graceful leave complete\n";
      return call.print({ text, json: { left: true } });
    }, { wait: { what: "Telling the cluster", limitMs: LEAVE_MS_MAX } });
  },
});
