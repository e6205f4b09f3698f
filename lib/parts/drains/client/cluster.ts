/** Lists and asks the members of a cluster for a drain, over the RPC port of any agent. */

import type { RpcClient } from "../../../api/rpc_client.ts";
import { groupsOf } from "../../../kit/name_groups.ts";
import { schemaErrorIn } from "../../../kit/schema.ts";
import { listMembers } from "../../../operations/members.ts";
import type { ViewMember } from "../../../views/member.ts";
import { ROLLOUT } from "../../query_definitions.ts";
import {
  type MemberQueryOptions,
  type MemberResponses,
  queryMembers,
} from "../../query_members.ts";
import {
  OWN_CAPABILITY,
  type RolloutAnswer,
  type RolloutRequest,
} from "../../rollout/messages.ts";
import {
  askAway,
  askMarks,
  type CheckRequest,
  type Marks,
  type Question,
} from "../questions.ts";

/** The space for names in a request whose answer may repeat them, bytes. */
export const NAMES_BYTES = 400;
/**
 * The timeout for answers that agents give at once, ms. It doubles, up to the maximum, for a member
 * that has not answered, because its machine may be busy or far away.
 */
const ANSWER_MS_MIN = 2_000;
const ANSWER_MS_MAX = 8_000;
/** How many agents are asked what other members have announced. */
const INFORMANTS_MAX = 3;

export type Listed = readonly Pick<ViewMember, "name" | "status">[];

/** The members to ask, and the way to ask them. */
export interface BalancerQueries {
  /** Returns the members in any status. */
  members(): Promise<Listed>;
  /** Given members that have left, returns those that are expected back. */
  recentlyLeft(names: readonly string[]): Promise<readonly string[]>;
  ask(
    request: CheckRequest,
    options: MemberQueryOptions,
  ): Promise<MemberResponses<unknown>>;
}

/** Asks a question. An answer of another form counts as none. */
export async function ask<Answer>(
  cluster: Pick<BalancerQueries, "ask">,
  { request, answer }: Question<Answer>,
  options: MemberQueryOptions,
): Promise<MemberResponses<Answer>> {
  const { acks, answers } = await cluster.ask(request, options);
  const valid = [...answers]
    .filter(([, each]) => schemaErrorIn(answer.json, each) === undefined);
  return { acks, answers: new Map(valid as [string, Answer][]) };
}

/**
 * Asks a few agents what members have announced with their tags, which the RPC port does not show.
 *
 * @param informants live agents, the quickest first
 */
export async function fetchMarks(
  cluster: Pick<BalancerQueries, "ask">,
  nodes: readonly string[],
  informants: readonly string[],
  rounds = 1,
): Promise<Marks[]> {
  const targets = informants.slice(0, INFORMANTS_MAX);
  const all: Marks[] = [];
  for (const names of targets.length > 0 ? groupsOf(nodes, NAMES_BYTES) : []) {
    const { answers } = await ask(cluster, askMarks(names), {
      targets,
      rounds,
    });
    all.push(...answers.values());
  }
  return all;
}

/** Returns the names of the live members. */
export function aliveIn(members: Listed): string[] {
  return members.filter(({ status }) => status === "alive")
    .map(({ name }) => name);
}

/** Lists the members that are alive or expected back. */
export async function expectedMembers(
  cluster: Pick<DrainCluster, "members" | "recentlyLeft">,
): Promise<ViewMember[]> {
  const all = await cluster.members();
  const left = all.filter(({ status }) => status === "left")
    .map(({ name }) => name);
  const expected = new Set(await cluster.recentlyLeft(left));
  return all.filter(({ name, status }) =>
    status !== "left" || expected.has(name)
  );
}

export class DrainCluster implements BalancerQueries {
  /** The timeouts of the members that have missed one, ms. */
  readonly #answerMs = new Map<string, number>();
  /** The members that have left and are not expected back. */
  readonly #longGone = new Set<string>();
  /** Becomes false once our agent fails to report which members have left recently. */
  #agentReportsLeaves = true;

  /** @param name that of the rollout or the drain's query, by which the agent checks our scopes; empty for any */
  constructor(
    protected readonly client: RpcClient,
    protected readonly name: string,
  ) {}

  /** Returns the names of the live members. With `tags`, only matching members are returned. */
  async alive(tags?: Readonly<Record<string, string>>): Promise<string[]> {
    return aliveIn(await this.members(tags));
  }

  /** Returns the members in any status. With `tags`, only matching members are returned. */
  async members(
    tags?: Readonly<Record<string, string>>,
  ): Promise<readonly ViewMember[]> {
    const members = await listMembers(this.client, tags);
    for (const { name, status } of members) {
      if (status !== "left") this.#longGone.delete(name);
    }
    return members;
  }

  /**
   * Given members that have left, returns the members that left recently and were not force-left.
   * If our agent does not report this, it returns all of them.
   */
  async recentlyLeft(names: readonly string[]): Promise<readonly string[]> {
    const unknown = names.filter((name) => !this.#longGone.has(name));
    if (unknown.length === 0) return [];
    const own = (await this.client.stats()).get("agent")?.get("name") ?? "";
    for (const nodes of groupsOf(unknown, NAMES_BYTES)) {
      if (!this.#agentReportsLeaves) break;
      const away = await ask(this, askAway(nodes), { targets: [own] }).then(
        ({ answers }) => answers.get(own)?.away,
        // The token may only allow reading the status of a rollout.
        () => undefined,
      );
      this.#agentReportsLeaves = away !== undefined;
      for (const name of nodes) {
        if (away?.includes(name) === false) this.#longGone.add(name);
      }
    }
    return unknown.filter((name) => !this.#longGone.has(name));
  }

  /** Sends a request, and waits for the answers of the targets, by default for a few seconds. */
  async ask(
    request: RolloutRequest,
    options: MemberQueryOptions,
  ): Promise<MemberResponses<RolloutAnswer>> {
    const { targets } = options;
    const timeoutMs = options.timeoutMs ?? targets.reduce(
      (ms, node) => Math.max(ms, this.#answerMs.get(node) ?? 0),
      ANSWER_MS_MIN,
    );
    const replies = await queryMembers(
      this.client,
      ROLLOUT,
      this.named(request),
      { ...options, timeoutMs },
    );
    for (const node of targets.filter((each) => !replies.answers.has(each))) {
      const ms = this.#answerMs.get(node) ?? ANSWER_MS_MIN;
      this.#answerMs.set(node, Math.min(ms * 2, ANSWER_MS_MAX));
    }
    return replies;
  }

  protected named(request: RolloutRequest): RolloutRequest {
    // `begin` has the name in its plan, and needs all its space for the payload.
    const { name } = this;
    return request.do === "begin" ? request : {
      ...request,
      ...(name !== "" && { name }),
      capability: OWN_CAPABILITY,
    };
  }
}
