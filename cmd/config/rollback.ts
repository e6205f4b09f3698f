/** `serf config rollback`: chooses the version and the waves, and leaves the rest to `push.ts`. */

import { RpcRefusedError } from "../../lib/api/rpc_caller.ts";
import type { RpcClient } from "../../lib/api/rpc_client.ts";
import { shellOperand } from "../../lib/kit/shell_words.ts";
import {
  fileReceivers,
  isBeingStaged,
  readEarlier,
} from "../../lib/parts/pushed_files/client/pushed_files.ts";
import { pushEventName } from "../../lib/parts/pushed_files/file_reference.ts";
import {
  type Push,
  replaces,
} from "../../lib/parts/pushed_files/pushed_table.ts";
import { ClientCluster } from "../../lib/parts/rollout/client/cluster.ts";
import { stagedConfigIn } from "../../lib/parts/rollout/staged_config.ts";
import { configVersions } from "../../lib/rpc/requests.ts";
import { pushFile } from "./push.ts";
import type { PushCall } from "./push_flags.ts";
import { timeText } from "./status.ts";

/** @param version the number of the version to go back to */
export async function rollBack(
  call: PushCall,
  client: RpcClient,
  name: string,
  version: number,
): Promise<number> {
  const [current] = await client.call(configVersions, { name });
  const [isUnderWay, hasStopped] = call.given.includes("version")
    ? []
    : await Promise.all([
      isBeingStaged(client, name),
      current && hasStoppedPush(client, name, current),
    ]);
  const further =
    "To go back to the version before the current one, add -version=2";
  if (isUnderWay) {
    const staged = shellOperand(pushEventName(name), Deno.build.os);
    return call.fail(
      "Nothing was changed: a staged push is under way, and its file is not the current version yet",
      [
        `To take that push back: serf rollout -abort ${staged}`,
        `${further} -batch=0`,
      ],
    );
  }
  const old = await readEarlier(client, name, version);
  if (hasStopped) {
    return call.fail(
      "Nothing was changed: the last push has stopped, and has undone itself",
      [further],
    );
  }
  const wanted = call.values.batch || (current?.batch ?? "0");
  const batch = wanted === "0" ? "" : wanted;
  const waves = batch === "" ? "" : `, with -batch=${batch}`;
  const time = timeText(old.pushedMs);
  call.progress(
    `Rolling back to ${old.sha256.slice(0, 12)}, pushed ${time}${waves}\n`,
  );
  const wayBack = version + 1;
  return await pushFile(call, client, name, old, { batch, wayBack });
}

/**
 * Whether a member remembers a staged push that began after the current version, and was no
 * rollback. It is false if we may not ask.
 */
async function hasStoppedPush(
  client: RpcClient,
  name: string,
  current: Push,
): Promise<boolean> {
  try {
    const targets = fileReceivers(await client.members({ status: "alive" }));
    const { answers } = await new ClientCluster(client, pushEventName(name))
      .ask({ do: "look" }, { targets, broadcast: "ifMany" });
    return answers.values().some(({ plan }) => {
      const staged = plan && !plan.isRollback && stagedConfigIn(plan);
      return staged && !replaces(current, staged.version);
    });
  } catch (error) {
    if (error instanceof RpcRefusedError) return false;
    throw error;
  }
}
