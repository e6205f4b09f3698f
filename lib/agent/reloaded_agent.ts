/** What a reload changes in an agent itself; its optional parts follow in `open_parts.ts`. */

import { errorDetails } from "../kit/error_details.ts";
import { parseHandler } from "../parts/handlers/spec.ts";
import type { Agent } from "./agent.ts";
import { engineProblems, liveSettings } from "./config/engine_config.ts";
import { readPlugins } from "./config/settings.ts";
import type { MergedSettings, SettingName } from "./config/table.ts";
import { refuseOtherTags } from "./tags/tags_file.ts";

/** Reads what a reload may change; see `OpenPart`. */
export async function prepareReload(
  agent: Agent,
  next: MergedSettings,
): Promise<() => readonly SettingName[]> {
  const { access, handlers, name, node, plugins, views } = agent;
  const eventHandlers = next.eventHandlers.map(parseHandler);
  const entries = await readPlugins(next.plugins);
  const settings = { ...next, nodeName: name };
  const [problem] = engineProblems(settings);
  if (problem !== undefined) throw problem;
  if (next.tagsFile !== "") refuseOtherTags(next.tags);
  const replaceTokens = await access.read(next);
  return () => {
    // Takes effect with the next event. Running scripts continue.
    handlers.replace(eventHandlers);
    // Not awaited: a plug-in that is in progress may take long.
    plugins.replace(entries).catch((error) =>
      agent.log("ERR", `agent: Cannot replace plug-ins: ${errorDetails(error)}`)
    );
    agent.replaysOnJoin = next.replayOnJoin;
    views.setRules(settings);
    node.callEngine((engine, nowMs) =>
      engine.reconfigure(liveSettings(next), nowMs)
    );
    const { verifyIncoming, verifyOutgoing } = next;
    node.engine.setEncryptionRules({ verifyIncoming, verifyOutgoing });
    return replaceTokens() ? ["tokensFile"] : [];
  };
}
