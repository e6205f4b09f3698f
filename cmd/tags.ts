/** `serf tags`: changes the tags of an agent. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { quoteText } from "../lib/kit/quote.ts";
import { isYes, serviceTagWarnings } from "../lib/kit/service_tags.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { listFlag, pairFlag, parsePairs } from "./cli/flags.ts";
import { formatFlag } from "./cli/format.ts";
import { ownMember } from "./cli/progress.ts";

/** The longest time that the agent waits for the change to be broadcast. */
const CHANGE_MS_MAX = 5_000;

const LOST_AT_RESTART =
  'this change is lost when the agent stops, as at a reboot. Make the same change in "tags" of its settings';

export const command: Command = agentCommand({
  help: `tags [options] ...
    Changes the tags of a running agent and tells the cluster. At least one
    tag to set or to delete must be given. Without a tags file, the change
    lasts until the agent stops. A planned restart keeps it.
    $ serf tags -set role=web -set port=8080
    $ serf tags -delete drain`,
  waitsForStart: true,
  flags: {
    "delete": listFlag(`delete <key>
      Tag to delete. A tag that the agent does not have is
      ignored. May be given several times.`),
    "set": pairFlag(`set <key>=<value>
      Tag to set, after all deletions. May be given several
      times.`),
    "format": formatFlag("Either 'text', or 'json' to list what was changed."),
  },
  advice: "For a tag: -set KEY=VALUE",

  async run(call) {
    const { set: given, delete: deleted } = call.values;
    if (given.length === 0 && deleted.length === 0) return call.showHelp();
    return await call.withClient("Error setting tags", async (client) => {
      const set = parsePairs(given);
      const isDraining = isYes(set.get("drain"));
      // Loaded on demand, because most tag changes do not concern a drain.
      const drain = isDraining || deleted.includes("drain")
        ? await import("../lib/parts/drains/client/drain_request.ts")
        : undefined;
      const self = deleted.length > 0 || isDraining
        ? await ownMember(client)
        : undefined;
      const missing = deleted.filter((key) => self && !self.tags?.has(key));
      const lastServer = self && isDraining
        ? await drain?.lastServerWarningByTags(client, self.name)
        : undefined;
      await client.changeTags({ set, delete: deleted });
      const warnings = lastServer === undefined ? [] : [lastServer];
      for (const key of missing) {
        const more = key.includes(",")
          ? "; for several tags, repeat -delete"
          : "";
        call.terminal.err(`The agent had no tag ${quoteText(key)}${more}.\n`);
      }
      for (const warning of serviceTagWarnings(set)) {
        call.terminal.err(`${warning}.\n`);
      }
      if (drain !== undefined) {
        // A token that may change tags may lack the `read` scope.
        const report = await drain.ownDrainReport(client).catch(() =>
          undefined
        );
        if (report) warnings.push(...drain.drainWarnings(report, isDraining));
      }
      const changed = [...set.keys(), ...deleted];
      if (call.terminal.isTerminal && await areLostAtRestart(client, changed)) {
        warnings.push(LOST_AT_RESTART);
      }
      for (const warning of warnings) {
        call.terminal.err(`Warning: ${warning}.\n`);
      }
      return call.print({
        text: "Successfully updated agent tags\n",
        json: {
          set,
          // Deletions are applied first, so a tag that is in both lists ends up
          // set.
          deleted: [...new Set(deleted)].filter((key) => !set.has(key)),
          ...(warnings.length > 0 && { warnings }),
        },
      });
    }, { wait: { what: "Telling the cluster", limitMs: CHANGE_MS_MAX } });
  },
});

/**
 * Whether the agent reports that a stop would undo a change to these tags. HashiCorp's
 * agent does not report this.
 */
async function areLostAtRestart(
  client: RpcClient,
  keys: readonly string[],
): Promise<boolean> {
  // A token that may change tags may lack the `read` scope.
  const stats = await client.stats().catch(() => undefined);
  return keys.some((key) => stats?.get("unsaved_tags")?.has(key));
}
