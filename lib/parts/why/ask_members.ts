/**
 * Sends the cluster-wide queries of `serf why` and `serf doctor`, at a limited
 * rate.
 */

import type { BudgetRate } from "../../kit/budget.ts";
import { utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs, wallMs } from "../../net/clock.ts";
import { KeyError, type NodeDriver } from "../../net/driver.ts";
import { WHY_QUERY } from "../../serf/query/member_queries.ts";
import type { RpcKeyReport } from "../../control/protocol.ts";
import { PacedQueries } from "./paced_queries.ts";

/**
 * How many members relay a copy of each answer, in case its sender cannot reach
 * us directly.
 */
const RELAYS = 2;
/**
 * HashiCorp's agents never answer, so in a mixed cluster every survey takes
 * this long.
 */
const TIMEOUT_MS = 5_000;

// Together, these rates stay well below the rate at which a member answers
// internal queries (`internalReplies`).
const WHY_RATE: BudgetRate = { perSecond: 2, burst: 12 };
const KEYS_RATE: BudgetRate = { perSecond: 1, burst: 4 };

/** One instant on the monotonic clock and on the wall clock. */
interface Instant {
  readonly atMs: number;
  readonly wallMs: number;
}

interface Answer extends Instant {
  readonly from: string;
  readonly payload: Uint8Array;
}

/** The answers of all members to one query about a subject. */
export interface Survey {
  readonly asked: Instant;
  readonly answers: readonly Answer[];
}

export class MemberSurveys {
  readonly #stop = new AbortController();
  readonly #why: PacedQueries<Survey>;
  readonly #keys: PacedQueries<RpcKeyReport>;

  constructor(driver: NodeDriver) {
    const { signal } = this.#stop;
    this.#why = new PacedQueries(
      (subject) => askWhy(driver, subject),
      WHY_RATE,
      signal,
    );
    this.#keys = new PacedQueries(() => listKeys(driver), KEYS_RATE, signal);
  }

  /**
   * Asks all members about one member, or about themselves if `subject` is
   * empty.
   *
   * @throws {StateError} if too many other queries are waiting
   */
  about(subject: string): Promise<Survey> {
    return this.#why.resultFor(subject);
  }

  /** Lists the keys of the members that answer. */
  keys(): Promise<RpcKeyReport> {
    return this.#keys.resultFor("");
  }

  /** Makes the queries fail that have not been sent yet. */
  close(): void {
    this.#stop.abort();
  }
}

function now(): Instant {
  return { atMs: monotonicMs(), wallMs: wallMs() };
}

function askWhy(driver: NodeDriver, subject: string): Promise<Survey> {
  const asked = now();
  const answers: Answer[] = [];
  return new Promise((resolve) =>
    driver.query({
      name: WHY_QUERY,
      payload: utf8Bytes(subject),
      relayFactor: RELAYS,
      timeoutMs: TIMEOUT_MS,
    }, {
      onReply(reply) {
        if (reply.kind !== "response") return;
        answers.push({ from: reply.from, payload: reply.payload, ...now() });
      },
      onDone: () => resolve({ asked, answers }),
    })
  );
}

async function listKeys(driver: NodeDriver): Promise<RpcKeyReport> {
  try {
    return await driver.changeKeys({ kind: "list" });
  } catch (error) {
    // Some members did not answer. The report still has the others.
    if (error instanceof KeyError) return error.report;
    throw error;
  }
}
