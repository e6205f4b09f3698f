/** Connects the plug-ins to an agent. */

import { errorDetails } from "../../kit/error_details.ts";
import type { LoadedPart } from "../part.ts";
import { AgentPlugins, type AgentPluginsOptions } from "./agent_plugins.ts";
import type { ParsedPlugins } from "./configured.ts";

export const part: LoadedPart<
  ParsedPlugins,
  AgentPluginsOptions,
  AgentPlugins
> = {
  open(agent, settings) {
    const plugins = new AgentPlugins(agent);
    return {
      service: plugins,
      // Before the join, the list of members would have only this one.
      start: () => plugins.replace(settings.plugins),
      reload: (next) => () => {
        // The reload does not wait, because a plug-in that is at work may take long to stop.
        plugins.replace(next.plugins).catch((error) =>
          agent.log(
            "ERR",
            `agent: Cannot replace plug-ins: ${errorDetails(error)}`,
          )
        );
        return [];
      },
      close: () => plugins.close(),
    };
  },
};
