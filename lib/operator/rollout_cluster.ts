/** The cluster as a rollout needs it, reached through the control port of any agent. */

import type { RpcClient } from "../api/rpc_client.ts";
import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { groupsOf } from "../kit/name_groups.ts";
import { monotonicMs, pause } from "../net/clock.ts";
import { ROLLOUT } from "../parts/questions.ts";
import type {
  RolloutAnswer,
  RolloutRequest,
} from "../parts/rollout/messages.ts";
import type { ViewMember } from "../views/member.ts";
import { type Answers, ask, type AskOptions } from "./ask.ts";
import { listMembers, unlistedMembers } from "./members.ts";

/**
 * Longest wait for answers that come immediately, ms. It doubles when some members have
 * not even received a request, up to the second number, since the machine may be busy.
 */
const ANSWER_MS_MIN = 2_000;
const ANSWER_MS_MAX = 8_000;
/** Bytes of names in a request whose answer may repeat them. */
const NAMES_BYTES = 400;

/** Without what is private, so that tests can have a cluster of their own. */
export type RolloutCluster = Pick<ClientCluster, keyof ClientCluster>;

export class ClientCluster {
  #answerMs = ANSWER_MS_MIN;
  /** Members that have left, and are not expected back. */
  readonly #longGone = new Set<string>();
  #agentReportsLeaves = true;
  readonly now = monotonicMs;
  readonly pause: (ms: number, signal?: AbortSignal) => Promise<unknown> =
    pause;

  /**
   * @param name of the rollout, for which the agent checks our rights; empty for any
   * @param able the members that tags may select; all by default
   */
  constructor(
    private readonly client: RpcClient,
    private readonly name: string,
    private readonly able?: ReadonlySet<string>,
  ) {}

  /** Names of live members, of those with matching tags if some are given. */
  async alive(
    tags?: Readonly<Record<string, string>>,
  ): Promise<readonly string[]> {
    const selection = { status: "alive", ...(tags && { tags }) };
    const names = (await this.client.members(selection))
      .map(({ name }) => name);
    const able = tags && this.able;
    return able ? names.filter((name) => able.has(name)) : names;
  }

  /** Members in any status, those with matching tags if some are given. */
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
   * Of some members that have left, those that did so lately and were not forced to. If our
   * agent does not tell, as one of an earlier release, all of them count.
   */
  async leftLately(names: readonly string[]): Promise<readonly string[]> {
    const unknown = names.filter((name) => !this.#longGone.has(name));
    if (unknown.length === 0) return [];
    const own = (await this.client.stats()).get("agent")?.get("name") ?? "";
    for (const nodes of groupsOf(unknown, NAMES_BYTES)) {
      if (!this.#agentReportsLeaves) break;
      const away = await this.ask(
        { do: "check", nodes, isDraining: false, asks: "away" },
        { of: [own] },
      ).then(
        ({ answers }) => answers.get(own)?.away,
        // A token may only allow to look at a rollout.
        () => undefined,
      );
      this.#agentReportsLeaves = away !== undefined;
      for (const name of nodes) {
        if (away?.includes(name) === false) this.#longGone.add(name);
      }
    }
    return unknown.filter((name) => !this.#longGone.has(name));
  }

  /** See `unlistedMembers`. */
  unlisted(): Promise<readonly string[]> {
    return unlistedMembers(this.client);
  }

  /** Sends a request. Waits for answers for some seconds. */
  async ask(
    request: RolloutRequest,
    options: Pick<AskOptions, "of" | "rounds" | "toAll">,
  ): Promise<Answers<RolloutAnswer>> {
    const replies = await ask(this.client, ROLLOUT, this.#named(request), {
      ...options,
      timeoutMs: this.#answerMs,
    });
    const isSlow = options.of.some((node) =>
      !replies.acks.has(node) && !replies.answers.has(node)
    );
    this.#answerMs = isSlow
      ? Math.min(this.#answerMs * 2, ANSWER_MS_MAX)
      : ANSWER_MS_MIN;
    return replies;
  }

  /** Sends a request to all that has no answer. */
  async broadcast(request: RolloutRequest): Promise<void> {
    const payload = ROLLOUT.encode(this.#named(request));
    (await this.client.query(ROLLOUT.name, { payload })).end();
  }

  /**
   * Sends an ordinary query, which the handlers of HashiCorp's members answer when they
   * have succeeded.
   *
   * @returns answers by member
   */
  async query(
    name: string,
    payload: string,
    options: { readonly of: readonly string[]; readonly timeoutMs: number },
  ): Promise<ReadonlyMap<string, string>> {
    // They send each answer only once, so others pass it on.
    const handlers = { name, encode: utf8Bytes, decode: utf8Text };
    const question = { ...handlers, relays: 2 };
    return (await ask(this.client, question, payload, options)).answers;
  }

  #named(request: RolloutRequest): RolloutRequest {
    // Its plan has the name, and little room is left beside it.
    return this.name === "" || request.do === "begin"
      ? request
      : { ...request, name: this.name };
  }
}
