/** Says in the status what to do if the agent cannot connect to HAProxy's socket. */

import { directoryOf } from "../../../../disk/paths.ts";
import {
  groupName,
  nearestVisible,
  sharingCommand,
} from "../../../../disk/denial.ts";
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
  if (group !== undefined) return joinAdvice([group]);
  const { at, info } = nearestVisible(socket) ?? {};
  if (at !== socket) {
    const command = sharingCommand(directoryOf(socket));
    return command && `To let the agent into that directory, run ${command}`;
  }
  const edit = (words: string) =>
    `Put "${words}" into its "stats socket" line, and restart HAProxy`;
  // Only an HAProxy that starts as root can give the socket to a group of the agent.
  if (info?.uid === 0) {
    const own = groupName(Deno.gid());
    return edit(`mode 660 ${own ? `group ${own}` : `gid ${Deno.gid()}`}`);
  }
  const owners = info?.gid === Deno.gid()
    ? undefined
    : groupName(info?.gid ?? null);
  return edit("mode 660") + (owners ? `. ${joinAdvice([owners])}` : "");
}
