/**
 * Sends a query that agents answer themselves (`lib/parts/query_definitions.ts`), and collects the
 * responses of the target members.
 *
 *     names ──▶ a query to each group ──▶ answers
 *                 ▲                          │
 *                 └────── no response ◀──────┘
 *
 * The filter of a query has space for only a few names, so the names are split into groups. One
 * query to all members may then be cheaper. A member sees only the size of its own group, and
 * replies at once, so many groups are sent over the time that their replies need. HashiCorp's
 * agents do not know these queries, and only send an ack.
 */

import { withInternal } from "../kit/internal_options.ts";
import { groupsOf, NAMES_BYTES } from "../kit/name_groups.ts";
import { pause } from "../system/clock.ts";
import type { QueryReply } from "../serf/output.ts";
import { windowMs } from "../serf/query/reply_spreader.ts";
import type { QueryDefinition } from "./query_definitions.ts";

/** The assumed length of a reply. Most are shorter. */
const REPLY_BYTES = 256;

/** The options of `RpcClient.query` that `queryMembers` uses. */
export interface QuerySendOptions {
  readonly payload: Uint8Array;
  readonly timeoutMs: number;
  readonly acks?: boolean;
  readonly relayFactor?: number;
  readonly tags?: Readonly<Record<string, string>>;
  readonly nodes?: readonly string[];
}

/** Sends queries: an `RpcClient`, or the HTTP port on behalf of a client. */
export interface QuerySender {
  query(
    name: string,
    options: QuerySendOptions,
  ): Promise<AsyncIterable<QueryReply>>;
}

export interface MemberQueryOptions {
  /** Names of the members that must answer. The wait ends as soon as all of them have. */
  readonly targets: readonly string[];
  /** Sends one query to all members instead: always, or if the names need several groups. */
  readonly broadcast?: "always" | "ifMany";
  /** The maximum number of attempts per member, to tolerate packet loss. The default is 1. */
  readonly rounds?: number;
  /** The timeout of each round, ms. The default is the agent's timeout for queries. */
  readonly timeoutMs?: number;
}

export interface MemberResponses<Answer> {
  /** The members that have acknowledged the query. */
  readonly acks: ReadonlySet<string>;
  readonly answers: ReadonlyMap<string, Answer>;
}

/**
 * Queries the members in `targets`. A member that does not respond is missing from the result.
 *
 * @param request the content of the query, which `definition` encodes
 */
export async function queryMembers<Payload, Answer>(
  client: QuerySender,
  definition: QueryDefinition<Payload, Answer>,
  request: Payload,
  { targets, broadcast, rounds = 1, timeoutMs = 0 }: MemberQueryOptions,
): Promise<MemberResponses<Answer>> {
  const { name, tags, isReliable, bytesMax = 0 } = definition;
  const payload = definition.encode(request);
  const nameBytesMax = NAMES_BYTES - Math.max(payload.length, bytesMax);
  const acks = new Set<string>();
  const answers = new Map<string, Answer>();

  const queryGroup = async (names: readonly string[], isForAll: boolean) => {
    const awaited = new Set(names);
    const options: QuerySendOptions = {
      payload,
      timeoutMs,
      ...(definition.acks && { acks: true }),
      ...(definition.relays && { relayFactor: definition.relays }),
      ...(isForAll ? tags && { tags } : { nodes: names }),
    };
    const replies = await client.query(
      name,
      withInternal(options, { isReliable }),
    );
    for await (const reply of replies) {
      if (reply.kind === "ack") {
        acks.add(reply.from);
        continue;
      }
      const answer = definition.decode(reply.payload);
      if (answer !== undefined) answers.set(reply.from, answer);
      awaited.delete(reply.from);
      if (awaited.size === 0) break;
    }
  };

  const queryGroups = (groups: readonly (readonly string[])[]) => {
    const packetsEach = (definition.acks ? 2 : 1) *
      (1 + (definition.relays ?? 0));
    let packets = 0;
    return Promise.all(groups.map(async (names) => {
      const waitMs = windowMs(packets, REPLY_BYTES);
      packets += names.length * packetsEach;
      if (waitMs > 0) await pause(waitMs);
      await queryGroup(names, false);
    }));
  };

  let silent = targets;
  for (let round = 0; round < rounds; round++) {
    const groups = groupsOf(silent, nameBytesMax);
    const isForAll = broadcast === "always" ||
      broadcast === "ifMany" && groups.length > 1;
    await (isForAll ? queryGroup(silent, true) : queryGroups(groups));
    silent = targets.filter((name) => !answers.has(name));
    if (silent.length === 0) break;
  }
  return { acks, answers };
}
