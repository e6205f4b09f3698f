/**
 * Binds or tests an agent's ports before the agent writes its files.
 *
 * The gossip sockets are bound at once. The ports for clients can open only when the agent is
 * running, so they are tested here. Otherwise a start could fail after it has recorded a run in the
 * event log and rewritten the snapshot.
 */

import { BindError, bindSockets, type SocketPair } from "../net/bind.ts";
import { checkUdp } from "../platform/mod.ts";
import { checkFree } from "../net/listen_check.ts";
import { resolveEndpoint } from "../net/listener.ts";
import { checkRpcPortFree } from "../rpc/rpc_port.ts";
import { AgentStartError, runStartupStep } from "../system/start_error.ts";
import type { AgentSettings, PlainSettings } from "./config/agent_settings.ts";
import {
  declarationOf,
  isOn,
  loadPart,
  PART_NAMES,
  validationErrorsOf,
} from "./config/parts.ts";
import type { FileLocks } from "./file_locks.ts";
import { bindText } from "../kit/wording.ts";

const HTTP_SCHEME = /^https?:\/\//;
/** `deno install -g` ignores the project's `deno.json`, which enables UDP. */
const WITHOUT_UDP =
  "Deno has no UDP without Serf's deno.json; in the checkout, run: " +
  "deno install -g -f -A -c deno.json -n serf main.ts";

/**
 * Binds the gossip sockets. If the agent has files to protect, this also tests the other ports.
 *
 * @param cleanup closes the sockets if the start fails
 * @throws {SettingError} if a port is taken. If another agent holds our files, the message names
 * it, since it probably has the port too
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
      // A node that has failed to start has already closed the socket.
    }
  }
}

/** @throws {AgentStartError} if the address cannot be bound */
async function bindNode(
  { bind }: Pick<AgentSettings, "bind">,
): Promise<SocketPair> {
  try {
    checkUdp();
  } catch (cause) {
    throw new AgentStartError(WITHOUT_UDP, { cause });
  }
  try {
    return await bindSockets(bind);
  } catch (cause) {
    if (!(cause instanceof BindError)) throw cause;
    const text = bindText(cause.message);
    throw new AgentStartError(text, { cause, setting: "bind" });
  }
}

/**
 * Tests the RPC port and the ports of the parts.
 *
 * @throws {SettingError} the error that opening the first unusable port would throw
 */
async function checkPortsFree(settings: PlainSettings): Promise<void> {
  await checkRpcPortFree(settings.rpcAddr);
  for (const name of PART_NAMES.filter((name) => isOn(name, settings))) {
    const part = await loadPart(name);
    if (part.port === undefined) continue;
    for await (const error of validationErrorsOf(part, settings)) throw error;
    const { address } = await part.port(settings, "");
    const at = await resolveEndpoint(address.replace(HTTP_SCHEME, ""))
      .catch(() => undefined);
    if (at === undefined) continue;
    const { mainSetting = name } = declarationOf(name);
    await runStartupStep(mainSetting, part.failure ?? "", () => checkFree(at));
  }
}
