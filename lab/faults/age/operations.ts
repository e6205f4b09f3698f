/** The operations that an agent sees again and again in a long life. */

import { RpcClient } from "../../../lib/api/rpc_client.ts";
import { pause, untilTrue } from "../../../test/tools/until.ts";
import type { FakeMembers } from "../../bench/crowd/members.ts";
import { type AgingAgent, SMALL_FILE_BYTES } from "./agent.ts";

/** The imitated members that are alive at a time. */
export const CROWD_SIZE = 40;
const LOOKS_PER_CORRECTION = 20;

export interface Site {
  /** The measured agent. */
  readonly agent: AgingAgent;
  readonly peer: AgingAgent;
  /** It has joined only if the operation `hasCrowd`. */
  readonly crowd: FakeMembers;
}

export interface Operation {
  readonly name: string;
  /** N. It is above the limits of the tables that the operation fills. */
  readonly count: number;
  /** How often one call of `perform` does it. */
  readonly batch: number;
  readonly hasCrowd?: true;
  /** Whether the agent has plug-ins for nginx, Nagios and twemproxy. */
  readonly hasServers?: true;
  /** Whether the agent begins with a full `bodies_dir`, which would take long to fill by pushes. */
  readonly hasFullStore?: true;
  /** @param first how often it was done before */
  perform(site: Site, first: number): Promise<void>;
}

export const OPERATIONS: readonly Operation[] = [
  {
    name: "members come and go",
    count: 10_000,
    batch: CROWD_SIZE / 2,
    hasCrowd: true,
    perform: (site) => replaceMembers(site, 100),
  },
  {
    name: "servers of nginx, Nagios and twemproxy come and go",
    count: 2_000,
    batch: CROWD_SIZE / 2,
    hasCrowd: true,
    hasServers: true,
    perform: (site) => replaceMembers(site, 1_000),
  },
  repeated("events", 2_000, async (site, i) => {
    await senderOf(site, i).userEvent(`event-${i}`, `${i}`);
  }),
  repeated("queries", 1_200, async (site, i) => {
    const options = { timeoutMs: 50, acks: true };
    await (await senderOf(site, i).query(`query-${i}`, options)).collect();
  }),
  {
    ...repeated("pushes of a small file", 1_200, async (site, i) => {
      const content = String(i).padStart(SMALL_FILE_BYTES);
      await senderOf(site, i).pushConfig("app", content);
    }),
    hasFullStore: true,
  },
  repeated("reloads", 500, ({ agent }) => agent.rpc.reload()),
  repeated("clients that vanish", 2_000, async ({ agent }) => {
    const client = await RpcClient.connect({ address: agent.rpcAddress });
    await client.stream("*", () => {});
    client.close();
    await (await fetch(`${agent.url}/v1/events`)).body?.cancel();
  }),
];

/** An operation whose batches are small enough for the gossip queues. */
function repeated(
  name: string,
  count: number,
  once: (site: Site, index: number) => Promise<void>,
): Operation {
  const batch = 20;
  const perform = async (site: Site, first: number): Promise<void> => {
    for (let i = first; i < first + batch; i++) await once(site, i);
    await site.agent.sendsAll();
    await site.peer.sendsAll();
  };
  return { name, count, batch, perform };
}

function senderOf({ agent, peer }: Site, index: number): RpcClient {
  return (index % 2 === 0 ? agent : peer).rpc;
}

/** @param stayMs how long the new members stay at least, so that plug-ins get them */
async function replaceMembers(site: Site, stayMs: number): Promise<void> {
  await site.crowd.obey({ do: "replace", count: CROWD_SIZE / 2 });
  await pause(stayMs);
  await seeCrowd(site);
}

/**
 * Waits until both agents list the current members of the crowd as alive, and no earlier ones. An
 * overloaded machine loses packets and suspects members, so the crowd corrects what stays wrong.
 */
export async function seeCrowd({ agent, peer, crowd }: Site): Promise<void> {
  const expected = new Set(crowd.names);
  for (const { name, rpc } of [agent, peer]) {
    let looks = 0;
    await untilTrue(`${name} lists the crowd`, async () => {
      const alive = await rpc.members({ status: "alive", name: "member-.*" });
      const listed = new Set(alive.map((member) => member.name));
      const names = [...listed.symmetricDifference(expected)];
      if (++looks % LOOKS_PER_CORRECTION === 0) {
        await crowd.obey({ do: "correct", names });
      }
      return names.length === 0 || names;
    }, { everyMs: 50 });
  }
}
