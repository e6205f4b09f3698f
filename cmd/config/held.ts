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
import { NO_BODIES_DIR } from "./status.ts";

export function release(call: AgentCall, isAdopted: boolean): Promise<number> {
  const verb = isAdopted ? "adopt" : "discard";
  return call.withClient(`Cannot ${verb} configs`, async (client) => {
    const stats = await client.stats();
    const known = stats.get("configs");
    if (known === undefined) return call.fail(NO_BODIES_DIR);
    const own = stats.get("agent")?.get("name");
    const { names, obstacles } = isAdopted
      ? await planAdoption(client, [...known.keys()], own)
      : { names: [...known.keys()], obstacles: [] };
    const done = await client.call(releaseConfigs, { names, isAdopted });
    const lack = obstacles.length > 0 &&
      `Not adopted: ${obstacles.join("; ")}`;
    if (lack && done.length === 0) return call.fail(lack, NEXT_STEPS);
    call.print({
      text: done.length === 0
        ? `There is nothing to ${verb}\n`
        : `${isAdopted ? "Adopted" : "Discarded"}: ${done.join(", ")}\n`,
      json: { names: [...done] },
    });
    if (!lack) return 0;
    call.terminal.err([lack, ...NEXT_STEPS, ""].join("\n"));
    return INCOMPLETE_CODE;
  });
}

const NEXT_STEPS = [
  "Run this command on that member. If it has come from another cluster, run " +
  "`serf config discard` there instead, and repeat this command here",
];

/**
 * Chooses the configs that the member `own` may adopt: it holds them, and no live member offers
 * them. An adopted version replaces those that other members hold, so it must be the newest.
 *
 * @throws {Error} if a member does not answer
 */
async function planAdoption(
  client: RpcClient,
  all: readonly string[],
  own: string | undefined,
): Promise<Record<"names" | "obstacles", string[]>> {
  const members = (await client.members()).filter(isAlive);
  const lacked = (await overviewsOf(client, all, members))
    .filter(({ newest }) => newest === undefined);
  const silent = new Set(
    lacked.flatMap(({ nodes }) => nodes)
      .filter(({ state }) => state === "silent").map(({ node }) => node),
  );
  if (silent.size > 0) {
    throw new Error(`${shortList([...silent])} did not answer. Try again`);
  }
  const newerAt = ({ nodes }: PushedOverview): string | undefined => {
    const ownMs = nodes.find(({ node }) => node === own)?.heldMs ?? Infinity;
    return nodes.find(({ heldMs = 0 }) => heldMs > ownMs)?.node;
  };
  return {
    names: lacked.filter((each) => !newerAt(each)).map(({ name }) => name),
    obstacles: lacked.filter(newerAt).map((each) =>
      `${newerAt(each)} holds a newer version of '${each.name}'`
    ),
  };
}
