/**
 * Asks one member for all its checks, including the passing checks, which no tag shows. A query
 * response is small, so a member with many checks or long outputs is asked several times.
 */

import type { BudgetRate } from "../../kit/budget.ts";
import { EMPTY_BYTES, utf8Text } from "../../kit/bytes.ts";
import type { NodeDriver } from "../../net/driver.ts";
import { monotonicMs } from "../../system/clock.ts";
import {
  decodeOutputPart,
  decodePage,
  type FailedCheck,
  mayBeCut,
  outputRequest,
  pageRequest,
} from "../../views/failed_check.ts";
import { PacedQueries } from "./paced_queries.ts";

const RATE: BudgetRate = { perSecond: 2, burst: 12 };
const TIMEOUT_MS = 2_000;
/** The maximum number of queries for one request, whatever total the member claims. */
const QUERIES_MAX = 32;
/**
 * After this time, further outputs stay cut, ms. Requests share the rate, so a client that gave up and
 * asked again would otherwise never get an answer.
 */
const OUTPUTS_MS = 12_000;

interface MemberCheck extends FailedCheck {
  /** Set if `output` may be only the beginning. */
  readonly truncated?: true;
}

/** Sends a query to the member. The response is empty if there is none. */
type Ask = (payload: Uint8Array) => Promise<Uint8Array>;

export interface MemberChecks {
  /** In the configured order. */
  readonly checks: readonly MemberCheck[];
  /** False if the member did not answer. */
  readonly complete: boolean;
}

export class AllChecks {
  readonly #stop = new AbortController();
  readonly #queries = new PacedQueries<Uint8Array>(RATE, this.#stop.signal);

  constructor(readonly driver: NodeDriver) {}

  /**
   * A member that is unknown or not alive is not asked.
   *
   * @throws {StateError} if too many other queries are waiting
   */
  async of(name: string): Promise<MemberChecks> {
    const endMs = monotonicMs() + OUTPUTS_MS;
    let queriesLeft = QUERIES_MAX;
    const ask: Ask = (payload) =>
      queriesLeft-- > 0 && this.driver.engine.member(name)?.status === "alive"
        ? this.#queries.resultFor(
          `${utf8Text(payload)} of ${name}`,
          () => this.#send(name, payload),
        )
        : Promise.resolve(EMPTY_BYTES);
    const { checks, complete } = await listChecks(ask);
    const askInTime: Ask = (payload) =>
      monotonicMs() < endMs ? ask(payload) : Promise.resolve(EMPTY_BYTES);
    const whole: MemberCheck[] = [];
    for (const [index, check] of checks.entries()) {
      whole.push(
        mayBeCut(check) ? await withOutput(check, index, askInTime) : check,
      );
    }
    return { checks: whole, complete };
  }

  close(): void {
    this.#stop.abort();
  }

  #send(name: string, payload: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve) =>
      this.driver.query({
        name: "serf-checks",
        payload,
        filterNodes: [name],
        timeoutMs: TIMEOUT_MS,
      }, {
        onReply(reply) {
          if (reply.kind !== "response" || reply.from !== name) return;
          resolve(reply.payload.slice());
        },
        onDone: () => resolve(EMPTY_BYTES),
      })
    );
  }
}

async function listChecks(ask: Ask): Promise<MemberChecks> {
  const checks: FailedCheck[] = [];
  while (true) {
    const page = decodePage(await ask(pageRequest(checks.length)));
    checks.push(...page.checks);
    const complete = page.total !== undefined && checks.length >= page.total;
    if (complete || page.total === undefined || page.checks.length === 0) {
      return { checks, complete };
    }
  }
}

/** Fetches the whole output of a check, or as much of one result as the member gives. */
async function withOutput(
  check: FailedCheck,
  index: number,
  ask: Ask,
): Promise<MemberCheck> {
  let output = "";
  let hash: number | undefined;
  while (true) {
    const part = decodeOutputPart(
      await ask(outputRequest(index, output.length)),
    );
    if (part === undefined || part.hash !== (hash ??= part.hash)) {
      return { ...check, output: output || check.output, truncated: true };
    }
    output += part.text;
    if (part.isLast) return { ...check, output };
  }
}
