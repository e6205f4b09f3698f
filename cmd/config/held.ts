/** `serf config adopt` and `discard`: decide about the pushed files that an agent holds back. */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import { shortList } from "../../lib/kit/visible.ts";
import {
  isAlive,
  overviewsOf,
  type PushedOverview,
} from "../../lib/parts/pushed_files/client/pushed_files.ts";
import { releaseConfigs } from "../../lib/rpc/requests.ts";
import { type AgentCall, INCOMPLETE_CODE } from "../cli/command.ts";
import { expectedBack } from "./push.ts";
import { NO_BODIES_DIR } from "./status.ts";

export function discard(call: AgentCall): Promise<number> {
  return call.withClient("Nothing was discarded", async (client) => {
    const known = (await client.stats()).get("configs");
    if (known === undefined) return call.fail(NO_BODIES_DIR);
    const wanted = { names: [...known.keys()], isAdopted: false };
    const names = [...await client.call(releaseConfigs, wanted)];
    const text = names.length === 0
      ? "This agent holds no file back\n"
      : `Discarded: ${names.join(", ")}\n`;
    return call.print({ text, json: { names } });
  });
}

/** An adopted version replaces those that other members hold, so it must be the newest of them. */
export function adopt(call: AgentCall): Promise<number> {
  return call.withClient("Nothing was adopted", async (client) => {
    const stats = await client.stats();
    const known = stats.get("configs");
    if (known === undefined) return call.fail(NO_BODIES_DIR);
    const own = stats.get("agent")?.get("name");
    const newerAt = ({ nodes }: PushedOverview): string | undefined => {
      const ownMs = nodes.find(({ node }) => node === own)?.heldMs ?? 0;
      return nodes.find(({ heldMs = 0 }) => heldMs > ownMs)?.node;
    };
    const lacked = await lackedOf(client, [...known.keys()]);
    const wanted = lacked.filter((each) => !newerAt(each));
    const names = [
      ...await client.call(releaseConfigs, {
        names: wanted.map(({ name }) => name),
        isAdopted: true,
      }),
    ];
    const obstacles = lacked.filter(newerAt).map((each) =>
      `${newerAt(each)} holds a newer version of '${each.name}'`
    );
    const lack = obstacles.length === 0
      ? undefined
      : `${
        obstacles.join("; ")
      }. Run this command there. If that machine has come from another cluster, ` +
        "run `serf config discard` there instead, and repeat this command here";
    if (names.length === 0) {
      throw new Error(
        lack ?? "this agent holds no file that the cluster lacks. " +
            "Run this command on a member whose `serf doctor` advises it",
      );
    }
    const text = `Adopted: ${names.join(", ")}\n${lack ? `${lack}\n` : ""}`;
    return call.conclude({ text, json: { names } }, lack, INCOMPLETE_CODE);
  });
}

/**
 * Selects the configs that no member offers.
 *
 * @throws {Error} if a member that may have one cannot be asked
 */
async function lackedOf(
  client: RpcClient,
  names: readonly string[],
): Promise<readonly PushedOverview[]> {
  const members = (await client.members()).filter(isAlive);
  const lacked = (await overviewsOf(client, names, members))
    .filter(({ newest }) => newest === undefined);
  if (lacked[0] === undefined) return [];
  const missing = new Set([
    ...await expectedBack(client, lacked[0].name),
    ...lacked.flatMap(({ nodes }) => nodes)
      .filter(({ state }) => state === "silent").map(({ node }) => node),
  ]);
  if (missing.size === 0) return lacked;
  throw new Error(
    `${shortList([...missing])} did not answer, and may have newer versions. ` +
      "Start all members, or run `serf force-leave` for those that are gone for good",
  );
}
