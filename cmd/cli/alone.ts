/**
 * Warns that a command for the whole cluster reaches only its own agent. An agent that was
 * restarted without a snapshot or seeds takes itself for the whole cluster, so the command succeeds.
 */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import type { AgentCall } from "./command.ts";
import { liveCount } from "./progress.ts";
import type { Terminal } from "./terminal.ts";

/**
 * Warns if the agent is the only live member. The check is skipped when a token
 * is used: the token may allow only the command, and the agent would log a
 * refused request. The same can happen to an `anonymous` client, because the
 * check needs the `read` scope.
 *
 * @param consequence the end of the sentence
 */
export async function warnIfAlone(
  call: Pick<AgentCall, "terminal" | "connector">,
  client: RpcClient,
  consequence?: string,
): Promise<void> {
  if (call.connector.hasToken || await liveCount(client) !== 1) return;
  printAloneWarning(call.terminal, consequence);
}

/** @param consequence the end of the sentence */
export function printAloneWarning(
  terminal: Pick<Terminal, "err">,
  consequence: string = "this command can reach only the agent itself",
): void {
  terminal.err(
    `Warning: the agent knows no other live member, so ${consequence}.\n`,
  );
}
