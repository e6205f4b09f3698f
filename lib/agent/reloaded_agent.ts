/** Applies a reload to the agent itself. `open_parts.ts` reloads its parts. */

import type { Agent } from "./agent.ts";
import { engineProblems, liveSettings } from "./config/engine_config.ts";
import type { MergedSettings } from "./config/table.ts";
import { refuseOtherTags } from "./tags/tags_file.ts";

/**
 * Checks new settings for the engine, the tags and the views, and changes nothing.
 *
 * @returns a function that applies the settings, except the tags
 * @throws {Error} for the first error
 */
export function prepareReload(agent: Agent, next: MergedSettings): () => void {
  const { name, node, views } = agent;
  const settings = { ...next, nodeName: name };
  const [problem] = engineProblems(settings);
  if (problem !== undefined) throw problem;
  if (next.tagsFile !== "") refuseOtherTags(next.tags);
  return () => {
    agent.setReplayOnJoin(next.replayOnJoin);
    views.setRules(settings);
    node.callEngine((engine, nowMs) =>
      engine.reconfigure(liveSettings(next), nowMs)
    );
    const { verifyIncoming, verifyOutgoing } = next;
    node.engine.setEncryptionRules({ verifyIncoming, verifyOutgoing });
  };
}
