/** Connects the plug-ins to an agent. */

import type { RpcHandlers } from "../../rpc/port/rpc_handlers.ts";
import { errorDetails } from "../../kit/error_details.ts";
import { directoryOf, isAbsolute } from "../../disk/paths.ts";
import { workingDirectory } from "../../process/working_directory.ts";
import type { SerfEvent } from "../../serf/event.ts";
import type { LoadedPart, PartAgent } from "../part.ts";
import { AgentPlugins, type AgentPluginsOptions } from "./agent_plugins.ts";
import type { ParsedPlugins } from "./configured.ts";
import type { ClusterFacts } from "./lists/member_store.ts";
import { addressesAnswer, MemberAddresses } from "./member_addresses.ts";
import { portWarnings } from "./port_warnings.ts";

/** The settings of other parts that name a path on disk. */
interface StatePaths {
  readonly bodiesDir: string;
  readonly eventLog: string;
  readonly snapshotPath: string;
}

type Timeouts = ReturnType<ClusterFacts["timeouts"]>;

interface HostingAgent
  extends
    Pick<PartAgent, "answer" | "log" | "metrics" | "name" | "node" | "views"> {
  readonly exchange: Pick<AgentPluginsOptions, "pushedFiles"> | undefined;
  readonly process: { readonly configPaths: readonly string[] };
  subscribeEvents(listener: (event: SerfEvent) => void): () => void;
}

export const part: LoadedPart<
  ParsedPlugins & StatePaths & Timeouts,
  HostingAgent,
  AgentPlugins
> = {
  open(agent, settings) {
    let timeouts: Timeouts = settings;
    const plugins = new AgentPlugins({
      views: agent.views,
      cluster: {
        member: (name) => agent.node.engine.metMember(name),
        departureOf: (name) => agent.node.engine.departureOf(name),
        timeouts: () => timeouts,
      },
      addresses: new MemberAddresses(agent),
      self: () => agent.node.engine.localMember(),
      metrics: agent.metrics,
      pushedFiles: agent.exchange?.pushedFiles,
      stateDirectory: stateDirectoryOf(settings),
      snapshotPath: settings.snapshotPath,
      log: (level, text) => agent.log(level, text),
    }, settings.plugins);
    const unsubscribe = agent.subscribeEvents((event) => {
      // A change of the tags is an update, unless it is coalesced with our own join.
      const isOwn = "members" in event &&
        event.members.some(({ name }) => name === agent.name);
      if (isOwn) plugins.handleOwnTags();
    });
    return {
      service: plugins,
      answers: answersOf(plugins, agent),
      answerer: () => (query) => agent.answer(query, addressesAnswer()),
      whyNotes: (subject) => plugins.findings(subject),
      // Plug-ins start after the join, because until then the member list has only the local
      // member.
      start: () => plugins.replace(settings.plugins),
      reload: (next) => () => {
        timeouts = next;
        agent.node.callEngine((engine, nowMs) =>
          engine.announceBalancer(next.hasBalancer, nowMs)
        );
        // The reload does not wait, because a busy plug-in may take long to stop.
        plugins.replace(next.plugins).catch((error) =>
          agent.log(
            "ERR",
            `agent: Cannot replace plug-ins: ${errorDetails(error)}`,
          )
        );
        return [];
      },
      changeWarnings: ({ plugins: before }, { plugins: next }) =>
        portWarnings({ before, next }, () => agent.node.engine.members()),
      close() {
        unsubscribe();
        return plugins.close();
      },
    };
  },
};

/** A function for each request about plug-ins. */
export function answersOf(
  plugins: Pick<AgentPlugins, "release" | "report" | "retry">,
  { process }: Pick<HostingAgent, "process">,
): Pick<RpcHandlers, "plugins" | "releasePlugin" | "retryPlugins"> {
  return {
    plugins(_, { permissions }) {
      const { configPaths } = process;
      const isRelative = configPaths.some((path) => !isAbsolute(path));
      const directory = isRelative ? workingDirectory() : undefined;
      const report = {
        configPaths,
        ...(directory !== undefined && { workingDirectory: directory }),
        plugins: plugins.report(permissions),
      };
      const [uid, gid] = [Deno.uid(), Deno.gid()];
      return uid === null || gid === null ? report : { ...report, uid, gid };
    },
    releasePlugin: ({ name }) => plugins.release(name),
    retryPlugins: () => plugins.retry(),
  };
}

/** A directory of the agent that survives a restart; `undefined` if it has none. */
function stateDirectoryOf(
  { bodiesDir, eventLog, snapshotPath }: StatePaths,
): string | undefined {
  if (bodiesDir !== "") return bodiesDir;
  if (eventLog !== "") return eventLog;
  return snapshotPath === "" ? undefined : directoryOf(snapshotPath);
}
