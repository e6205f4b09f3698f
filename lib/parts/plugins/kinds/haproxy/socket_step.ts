/** Says in the status what to do if the agent cannot connect to HAProxy's socket. */

import { isSystemError } from "../../../../system/system_error.ts";
import {
  GROUP,
  groupWithAccess,
  joinAdvice,
} from "../../files/access_advice.ts";
import { PluginError } from "../../plugin.ts";

/** Adds the step to an error of `queryHaproxy`, if its cause has one. */
export async function withSocketStep(
  error: PluginError,
  socket: string,
): Promise<PluginError> {
  const { message, cause } = error;
  const step = await socketStep(cause, socket);
  return step === undefined ? error : new PluginError(message, { cause, step });
}

async function socketStep(
  cause: unknown,
  socket: string,
): Promise<string | undefined> {
  if (isSystemError(cause, "ECONNREFUSED")) return "Start HAProxy";
  if (isSystemError(cause, "ENOENT")) {
    return 'Start HAProxy, or set "socket" to the path in its "stats socket" line';
  }
  if (!isSystemError(cause, "EACCES")) return undefined;
  const group = await groupWithAccess(socket, GROUP.write);
  return group === undefined
    ? 'Add "mode 660 group haproxy" to its "stats socket" line, and restart HAProxy'
    : joinAdvice([group]);
}
