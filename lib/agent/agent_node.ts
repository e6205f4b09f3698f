/** Starts the node of an agent, which gossips with the agent's settings, keys and files. */

import { FactKind } from "../facts/kinds.ts";
import { BindError } from "../net/bind.ts";
import { monotonicMs } from "../system/clock.ts";
import { NodeDriver } from "../net/driver.ts";
import type { DriverOptions } from "../net/driver_options.ts";
import { interfaceAddresses } from "../net/interfaces.ts";
import type { AgentLog } from "../log/log.ts";
import { AgentStartError } from "../system/start_error.ts";
import { RuntimeWatch } from "./runtime_metrics.ts";
import type { AgentFiles } from "./agent_files.ts";
import type { AgentSettings } from "./config/agent_settings.ts";
import { engineConfig } from "./config/engine_config.ts";
import { interfaceChoices } from "./config/interface_address.ts";
import type { OwnDescriptors } from "./own_descriptors.ts";
import { bindText, startText } from "../kit/wording.ts";

/** The dependencies of the node, which the agent provides. */
interface NodeHooks extends Pick<DriverOptions, "onEvent" | "onNameLost"> {
  readonly log: AgentLog;
  readonly descriptors: OwnDescriptors | undefined;
  readonly firstHost: string | undefined;
  readonly freeMemory: () => void;
  /** See `Agent.loopCount`. */
  loopCount(): number;
}

/**
 * Creates the node on the sockets that are already bound.
 *
 * @throws {AgentStartError} if it has no address to advertise, or the engine refuses a setting
 */
export function startNode(
  settings: AgentSettings,
  files: AgentFiles,
  { log, descriptors, firstHost, freeMemory, loopCount, ...listeners }:
    NodeHooks,
): NodeDriver {
  const { exchange, metrics, snapshot, sockets } = files;
  const { saveKeyring } = files.keyringSaver;
  /**
   * Counts the packets that the kernel has dropped since the last call, and records a loss for
   * `serf why`.
   */
  const takeMissed = () => {
    const missed = descriptors?.takeDropped() ?? 0;
    const { facts } = node.engine;
    if (missed > 0) {
      facts?.add(FactKind.missed, monotonicMs(), settings.nodeName);
    }
    return missed;
  };
  const runtime = new RuntimeWatch(
    metrics,
    loopCount,
    takeMissed,
    freeMemory,
  );
  const { interfaceName: name, interfaceWildcard: wildcard } = settings;
  let node: NodeDriver;
  try {
    node = new NodeDriver({
      sockets,
      firstHost,
      ...(settings.advertise && { advertise: settings.advertise }),
      ...(wildcard !== undefined && {
        interfaceChoices: () =>
          interfaceChoices(name, interfaceAddresses(name) ?? [], wildcard),
        onRebound: (host: string) => {
          descriptors?.setPort(node.bound.port);
          exchange?.rebind(host);
        },
      }),
      ...(snapshot && { snapshot }),
      metrics,
      config: engineConfig(settings, files),
      ...(saveKeyring && { saveKeyring }),
      beforeSavingKeys: () => exchange?.pushedFiles.keyMarkSaved,
      onTimer: (lateMs, nowMs) => runtime.timerFired(lateMs, nowMs),
      onLog: (level, text) => log.log(level, text),
      ...listeners,
    });
  } catch (cause) {
    if (cause instanceof BindError) {
      // The sockets are bound, but the machine has no address to announce.
      const text = bindText(cause.message);
      throw new AgentStartError(text, { cause, setting: "bind" });
    }
    if (!(cause instanceof RangeError)) throw cause;
    throw new AgentStartError(startText(cause.message), { cause });
  }
  return node;
}
