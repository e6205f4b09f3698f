/**
 * Makes sure of an agent's ports before the agent writes its files.
 *
 * The sockets of gossip are bound at once. The ports for clients open only when the agent runs,
 * because they need it to answer, so they are tried here. A start that failed only then would
 * have begun a run in the event log, and written the snapshot.
 */

import { BindError, bindSockets, type SocketPair } from "../net/bind.ts";
import { checkFree } from "../net/listen_check.ts";
import { resolveEndpoint } from "../net/listener.ts";
import { checkControlPortFree } from "../control/control_port.ts";
import { AgentStartError, bindText, starting } from "../net/start_error.ts";
import type { AgentSettings, PlainSettings } from "./config/agent_settings.ts";
import {
  declarationOf,
  isOn,
  loadPart,
  mistakesIn,
  PART_NAMES,
} from "./config/parts.ts";
import type { FileLocks } from "./file_locks.ts";

const HTTP_SCHEME = /^https?:\/\//;

/**
 * Binds the sockets of gossip. If there are files to protect, it also tries the other ports.
 *
 * @param cleanup closes the sockets if the start fails
 * @throws {SettingError} which names the agent that has our files, since it may have the port
 */
export async function takePorts(
  settings: AgentSettings,
  locks: FileLocks,
  cleanup: AsyncDisposableStack,
): Promise<SocketPair> {
  try {
    const sockets = await bindNode(settings);
    cleanup.defer(() => closeSockets(sockets));
    if (locks.areNeeded) await checkPortsFree(settings);
    return sockets;
  } catch (cause) {
    if (!(cause instanceof AgentStartError)) throw cause;
    const otherOwner = await locks.findOtherOwner();
    if (otherOwner === undefined) throw cause;
    throw new AgentStartError(`${cause.message}\n    ${otherOwner}`, { cause });
  }
}

function closeSockets({ listener, udp }: SocketPair): void {
  for (const socket of [listener, udp]) {
    try {
      socket.close();
    } catch {
      // A node that could not start has closed it.
    }
  }
}

/** @throws {AgentStartError} */
async function bindNode(
  { bind }: Pick<AgentSettings, "bind">,
): Promise<SocketPair> {
  try {
    return await bindSockets(bind);
  } catch (cause) {
    if (!(cause instanceof BindError)) throw cause;
    const text = bindText(cause.message);
    throw new AgentStartError(text, { cause, setting: "bind" });
  }
}

/** @throws {SettingError} as opening the first of them would */
async function checkPortsFree(settings: PlainSettings): Promise<void> {
  await checkControlPortFree(settings.rpcAddr);
  for (const name of PART_NAMES.filter((name) => isOn(name, settings))) {
    const part = await loadPart(name);
    if (part.port === undefined) continue;
    for await (const mistake of mistakesIn(part, settings)) throw mistake;
    const { address } = await part.port(settings, "");
    const at = await resolveEndpoint(address.replace(HTTP_SCHEME, ""))
      .catch(() => undefined);
    if (at === undefined) continue;
    const { mainSetting = name } = declarationOf(name);
    await starting(mainSetting, part.failure ?? "", () => checkFree(at));
  }
}
