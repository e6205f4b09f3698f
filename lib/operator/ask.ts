/**
 * Asks members what they answer by themselves (`lib/parts/questions.ts`).
 *
 *     names ──▶ a query to each group ──▶ answers
 *                 ▲                          │
 *                 └────── silent ones ◀──────┘
 *
 * A query has room for some names only, so one to all members may be cheaper. Members that do
 * not know the question only confirm it: those of earlier releases, and HashiCorp's.
 */

import type { RpcClient } from "../api/rpc_client.ts";
import { groupsOf, NAMES_BYTES } from "../kit/name_groups.ts";
import type { Question } from "../parts/questions.ts";

export interface AskOptions {
  /** Names of the members that must answer. The question ends when they have. */
  readonly of: readonly string[];
  /** Whether one query asks all members, instead of several; `ifMany` saves queries. */
  readonly toAll?: "always" | "ifMany";
  /** How often members are asked that do not answer, since packets get lost; default 1. */
  readonly rounds?: number;
  /** How long each round takes at most, ms; by default as long as any query. */
  readonly timeoutMs?: number;
}

export interface Answers<Answer> {
  /** Members that have confirmed the question. */
  readonly acks: ReadonlySet<string>;
  readonly answers: ReadonlyMap<string, Answer>;
}

export async function ask<Asked, Answer>(
  client: Pick<RpcClient, "query">,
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
      ...{ payload, timeoutMs },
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
