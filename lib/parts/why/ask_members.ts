/** The queries to all members that `serf why` and `serf doctor` need, at a limited rate. */

import type { BudgetRate } from "../../kit/budget.ts";
import { utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs, wallMs } from "../../net/clock.ts";
import { KeyError, type NodeDriver } from "../../net/driver.ts";
import { WHY_QUERY } from "../../serf/query/member_queries.ts";
import type { RpcKeyReport } from "../../control/protocol.ts";
import { PacedQueries } from "./paced_queries.ts";

/** Members that carry a copy of each answer, for those that cannot reach us. */
const RELAYS = 2;
/** HashiCorp's agents never answer, so a mixed cluster takes all of it. */
const TIMEOUT_MS = 5_000;

// Together they stay well below what a member answers (`internalReplies`).
const WHY_RATE: BudgetRate = { perSecond: 2, burst: 12 };
const KEYS_RATE: BudgetRate = { perSecond: 1, burst: 4 };

/** An instant by both clocks, ms. */
interface Instant {
  readonly atMs: number;
  readonly wallMs: number;
}

interface Answer extends Instant {
  readonly from: string;
  readonly payload: Uint8Array;
}

/** What the members have said about a subject. */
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
   * Asks all members about a member, or about themselves if the name is empty.
   *
   * @throws {StateError} if too many other questions wait
   */
  about(subject: string): Promise<Survey> {
    return this.#why.resultFor(subject);
  }

  /** The keys of the members that answer. */
  keys(): Promise<RpcKeyReport> {
    return this.#keys.resultFor("");
  }

  /** Makes the questions fail that still wait for their turn. */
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
    // Some members did not answer.
    if (error instanceof KeyError) return error.report;
    throw error;
  }
}
