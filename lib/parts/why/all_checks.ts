/**
 * Asks one member for all its checks, including the passing checks, which no tag shows. A query
 * response is small, so a member with many checks is asked several times.
 */

import type { BudgetRate } from "../../kit/budget.ts";
import type { NodeDriver } from "../../net/driver.ts";
import {
  type ChecksPage,
  decodePage,
  type FailedCheck,
  pageRequest,
} from "../../views/failed_check.ts";
import { PacedQueries } from "./paced_queries.ts";

const RATE: BudgetRate = { perSecond: 2, burst: 12 };
const TIMEOUT_MS = 2_000;
/** The maximum number of queries for one request, whatever total the member claims. */
const PAGES_MAX = 32;

export interface MemberChecks {
  /** In the configured order. */
  readonly checks: readonly FailedCheck[];
  /** False if the member did not answer, or its release reports only failing checks. */
  readonly complete: boolean;
}

export class AllChecks {
  readonly #stop = new AbortController();
  readonly #pages = new PacedQueries<ChecksPage>(RATE, this.#stop.signal);

  constructor(readonly driver: NodeDriver) {}

  /**
   * A member that is unknown or not alive is not asked.
   *
   * @throws {StateError} if too many other queries are waiting
   */
  async of(name: string): Promise<MemberChecks> {
    const checks: FailedCheck[] = [];
    for (let count = 0; count < PAGES_MAX; count++) {
      if (this.driver.engine.member(name)?.status !== "alive") break;
      const start = checks.length;
      const page = await this.#pages.resultFor(
        `${start} ${name}`,
        () => this.#ask(name, start),
      );
      checks.push(...page.checks);
      if (page.total === undefined) break;
      if (checks.length >= page.total) return { checks, complete: true };
      if (page.checks.length === 0) break;
    }
    return { checks, complete: false };
  }

  close(): void {
    this.#stop.abort();
  }

  #ask(name: string, start: number): Promise<ChecksPage> {
    return new Promise((resolve) =>
      this.driver.query({
        name: "serf-checks",
        payload: pageRequest(start),
        filterNodes: [name],
        timeoutMs: TIMEOUT_MS,
      }, {
        onReply(reply) {
          if (reply.kind !== "response" || reply.from !== name) return;
          resolve(decodePage(reply.payload));
        },
        onDone: () => resolve({ checks: [] }),
      })
    );
  }
}
