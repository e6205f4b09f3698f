/**
 * Sends a query that agents answer themselves (`lib/parts/questions.ts`), and collects the
 * responses of the target members.
 *
 *     names ──▶ a query to each group ──▶ answers
 *                 ▲                          │
 *                 └────── no response ◀──────┘
 *
 * The filter of a query has space for only a few names, so the names are split into groups. One
 * query to all members may then be cheaper. HashiCorp's agents and earlier releases do not know
 * these queries, and only send an ack.
 */

import { groupsOf, NAMES_BYTES } from "../kit/name_groups.ts";
import type { QueryReply } from "../serf/output.ts";
import type { Question } from "./questions.ts";

/** The options of `RpcClient.query` that `queryMembers` uses. */
export interface QuestionOptions {
  readonly payload: Uint8Array;
  readonly timeoutMs: number;
  readonly acks?: boolean;
  readonly isReliable?: true;
  readonly relayFactor?: number;
  readonly tags?: Readonly<Record<string, string>>;
  readonly nodes?: readonly string[];
}

/** Sends queries: an `RpcClient`, or the HTTP port on behalf of a client. */
export interface QuerySender {
  query(
    name: string,
    options: QuestionOptions,
  ): Promise<AsyncIterable<QueryReply>>;
}

export interface AskOptions {
  /** Names of the members that must answer. The wait ends as soon as all of them have. */
  readonly of: readonly string[];
  /** Sends one query to all members instead: always, or if the names need several groups. */
  readonly toAll?: "always" | "ifMany";
  /** The maximum number of attempts per member, to tolerate packet loss. The default is 1. */
  readonly rounds?: number;
  /** The timeout of each round, ms. The default is the agent's timeout for queries. */
  readonly timeoutMs?: number;
}

export interface Answers<Answer> {
  /** The members that have acknowledged the query. */
  readonly acks: ReadonlySet<string>;
  readonly answers: ReadonlyMap<string, Answer>;
}

/**
 * Queries the members in `of`. A member that does not respond is missing from the result.
 *
 * @param request the content of the query, which `definition` encodes
 */
export async function ask<Asked, Answer>(
  client: QuerySender,
  question: Question<Asked, Answer>,
  asked: Asked,
  { of, toAll, rounds = 1, timeoutMs = 0 }: AskOptions,
): Promise<Answers<Answer>> {
  const { name, tags, bytesMax = 0 } = question;
  const payload = question.encode(asked);
  const nameBytesMax = NAMES_BYTES - Math.max(payload.length, bytesMax);
  const acks = new Set<string>();
  const answers = new Map<string, Answer>();

  const askGroup = async (names: readonly string[], isForAll: boolean) => {
    const awaited = new Set(names);
    const replies = await client.query(name, {
      payload,
      timeoutMs,
      ...(question.acks && { acks: true }),
      ...(question.isReliable && { isReliable: true }),
      ...(question.relays && { relayFactor: question.relays }),
      ...(isForAll ? tags && { tags } : { nodes: names }),
    });
    for await (const reply of replies) {
      if (reply.kind === "ack") {
        acks.add(reply.from);
        continue;
      }
      const answer = question.decode(reply.payload);
      if (answer !== undefined) answers.set(reply.from, answer);
      awaited.delete(reply.from);
      if (awaited.size === 0) break;
    }
  };

  let silent = of;
  for (let round = 0; round < rounds; round++) {
    const groups = groupsOf(silent, nameBytesMax);
    const isForAll = toAll === "always" ||
      toAll === "ifMany" && groups.length > 1;
    await (isForAll
      ? askGroup(silent, true)
      : Promise.all(groups.map((names) => askGroup(names, false))));
    silent = of.filter((name) => !answers.has(name));
    if (silent.length === 0) break;
  }
  return { acks, answers };
}
