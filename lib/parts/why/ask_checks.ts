/**
 * Asks members what their failing checks say. All members carry each query, so only those are
 * asked whose tags tell of one, once for everybody who wants to know, and a few groups at a time.
 */

import { groupsOf } from "../../kit/name_groups.ts";
import { monotonicMs } from "../../net/clock.ts";
import type { NodeDriver } from "../../net/driver.ts";
import { reportError } from "../../platform/mod.ts";
import { decodeFailed, type FailedCheck } from "../../views/failed_check.ts";
import { isCheckTag } from "../../views/member.ts";

/** How long an answer is used for everybody who asks, ms. */
const CACHE_MS = 5_000;
/** Members that one request can ask about; the others have no texts. */
const MEMBERS_MAX = 200;
/** Queries that run at a time. */
const QUERIES_MAX = 4;
const TIMEOUT_MS = 2_000;

/** By the name of the member; members that do not answer are missing. */
export type FailedByMember = ReadonlyMap<string, readonly FailedCheck[]>;

interface CachedAnswer {
  readonly answer: Promise<FailedByMember>;
  /** From when on it is asked again; `Infinity` until the answer is here. */
  expiresMs: number;
}

export class FailedChecks {
  readonly #cache = new Map<string, CachedAnswer>();
  /** The last query of each line. The next one in it waits for that. */
  readonly #queues: Promise<unknown>[] = Array(QUERIES_MAX).fill(undefined);
  #queryCount = 0;

  constructor(readonly driver: NodeDriver) {}

  /** @param names of members; only those that are alive have an answer */
  async of(names: readonly string[]): Promise<FailedByMember> {
    const nowMs = monotonicMs();
    for (const [name, { expiresMs }] of this.#cache) {
      if (nowMs >= expiresMs) this.#cache.delete(name);
    }
    const { engine } = this.driver;
    const members = [...new Set(names)].flatMap((name) => {
      const member = engine.member(name);
      return member?.status === "alive" ? [member] : [];
    }).slice(0, MEMBERS_MAX);
    const unasked = members.filter(({ name, tags }) =>
      !this.#cache.has(name) && [...tags.keys()].some(isCheckTag)
    );
    for (const group of groupsOf(unasked.map(({ name }) => name))) {
      this.#askInTurn(group);
    }
    const found = await Promise.all(members.map(async ({ name }) => {
      const asked = this.#cache.get(name);
      const checks = asked === undefined ? [] : (await asked.answer).get(name);
      return checks === undefined ? [] : [[name, checks] as const];
    }));
    return new Map(found.flat());
  }

  #askInTurn(names: readonly string[]): void {
    const queueIndex = this.#queryCount++ % QUERIES_MAX;
    const answer = Promise.resolve(this.#queues[queueIndex])
      .then(() => this.#ask(names))
      // Without a free place for a query, the texts are missing for a while.
      .catch((): FailedByMember => new Map());
    this.#queues[queueIndex] = answer;
    const asked: CachedAnswer = { answer, expiresMs: Infinity };
    answer.then(() => asked.expiresMs = monotonicMs() + CACHE_MS).catch(
      reportError,
    );
    for (const name of names) this.#cache.set(name, asked);
  }

  #ask(names: readonly string[]): Promise<FailedByMember> {
    const found = new Map<string, readonly FailedCheck[]>();
    return new Promise((resolve) =>
      this.driver.query({
        name: "serf-checks",
        filterNodes: names,
        timeoutMs: TIMEOUT_MS,
      }, {
        onReply(reply) {
          if (reply.kind !== "response") return;
          found.set(reply.from, decodeFailed(reply.payload));
        },
        onDone: () => resolve(found),
      })
    );
  }
}
