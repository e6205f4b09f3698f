/**
 * Lets imitated members take part in rollouts, each with the agent's real state machine.
 *
 * Their gossip is ideal: a query that reaches one member has reached all. Their handlers succeed at
 * once, and they have no health checks and no plug-ins.
 */

import { putNewest } from "../../../lib/kit/bounded_map.ts";
import { ROLLOUT } from "../../../lib/parts/query_definitions.ts";
import {
  checkAnswer,
  decodeRequest,
  encodeAnswer,
  GET_NOTES,
  RENEW_LEASE,
  type RolloutAnswer,
  type RolloutRequest,
} from "../../../lib/parts/rollout/messages.ts";
import {
  type MemberTask,
  RolloutStateMachine,
} from "../../../lib/parts/rollout/state_machine.ts";
import {
  decodeRetransmissionRequest,
  encodeReport,
} from "../../../lib/wire/query_results.ts";
import {
  decodeFilter,
  decodeSerfMessage,
  QueryFlag,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../../lib/wire/serf_messages.ts";

/** So many members answer in each step, which does not overflow the socket of an agent. */
const ANSWERS_PER_STEP = 40;
const STEP_MS = 10;
/** Beyond this, the oldest query is forgotten. */
const QUERIES_MAX = 4_096;
/** The duration that a member reports for its handlers, ms. */
const REPORTED_MS = 1_234;

/** What rollouts need of the members. */
export interface DeployedMembers {
  names(): readonly string[];
  isDrained(name: string): boolean;
  setDrained(name: string, isDrained: boolean): void;
  /** Sends a response to the originator of a query. */
  respond(query: QueryMessage, response: QueryResponse): void;
}

interface KnownQuery {
  readonly query: QueryMessage;
  readonly request: RolloutRequest;
  /** The members that have the query, and have not answered yet. */
  readonly waiting: Set<string>;
}

export class FakeRollouts implements Disposable {
  /** The members whose handlers have run, once for each run, by the payload of the rollout. */
  readonly deployed = new Map<string, string[]>();
  readonly #members: DeployedMembers;
  readonly #machines = new Map<string, RolloutStateMachine>();
  readonly #queries = new Map<string, KnownQuery>();
  readonly #dueAnswers: (() => void)[] = [];
  readonly #stepTimer = setInterval(() => this.#step(), STEP_MS);
  readonly #handlerTimers = new Map<string, ReturnType<typeof setTimeout>>();

  constructor(members: DeployedMembers) {
    this.#members = members;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#stepTimer);
    for (const timer of this.#handlerTimers.values()) clearTimeout(timer);
  }

  /** Handles a query that has arrived at a member. Queries of other features are ignored. */
  handleQuery(query: QueryMessage, recipient: string): void {
    if ((query.flags & QueryFlag.retransmissionRequest) === 0) {
      return this.#spread(query);
    }
    const asked = decodeRetransmissionRequest(query.payload);
    if (asked.query.length > 0) {
      const repeated = decodeSerfMessage(asked.query);
      if (repeated.kind === "query") this.#spread(repeated);
    }
    const known = this.#queries.get(keyOf(asked));
    if (known !== undefined) this.#answer(recipient, known);
  }

  /** Brings a new query to all members that it is for. */
  #spread(query: QueryMessage): void {
    if (query.name !== ROLLOUT.name || this.#queries.has(keyOf(query))) return;
    const request = decodeRequest(query.payload);
    if (request === undefined) throw new Error("A rollout sent a bad request");
    const all = this.#members.names();
    const named = query.filters.map(decodeFilter)
      .find((filter) => filter.kind === "node")?.nodes;
    const waiting = new Set(named?.filter((name) => all.includes(name)) ?? all);
    if (request.do === RENEW_LEASE) {
      for (const name of waiting) this.#decide(name, request);
      waiting.clear();
    }
    const known = { query, request, waiting };
    putNewest(this.#queries, keyOf(query), known, QUERIES_MAX);
    for (const name of waiting) {
      this.#dueAnswers.push(() => {
        if (waiting.has(name)) this.#answer(name, known);
      });
    }
  }

  #step(): void {
    for (const answer of this.#dueAnswers.splice(0, ANSWERS_PER_STEP)) answer();
  }

  #answer(name: string, { query, request, waiting }: KnownQuery): void {
    waiting.delete(name);
    const chunk = encodeAnswer(this.#decide(name, request));
    const head = {
      state: "ok",
      error: "",
      isTruncated: false,
      outputBytes: chunk.length,
      stderrBytes: 0,
    } as const;
    this.#members.respond(query, {
      kind: "queryResponse",
      ltime: query.ltime,
      id: query.id,
      from: name,
      flags: ResponseFlag.report,
      payload: encodeReport({ index: 0, chunk, head }),
    });
  }

  /** Source: `#answer` in `lib/parts/rollout/rollout.ts`. */
  #decide(name: string, request: RolloutRequest): RolloutAnswer {
    if (request.do === "check") {
      return checkAnswer({ plugins: "none", hasLists: false, balancers: 0 });
    }
    const { answer, task } = this.#machineOf(name)
      .handle(request, performance.now(), Date.now());
    if (task !== undefined) this.#perform(name, task);
    if (request.do !== "run" && request.do !== GET_NOTES) return answer;
    const isDrained = this.#members.isDrained(name);
    return { ...answer, isDrained, isHealthy: true };
  }

  #machineOf(name: string): RolloutStateMachine {
    const machine = this.#machines.get(name) ?? new RolloutStateMachine({
      inability: () => undefined,
      isStagedPush: () => false,
    });
    this.#machines.set(name, machine);
    return machine;
  }

  #perform(name: string, { do: what, rollout }: MemberTask): void {
    const { drainMs, payload } = rollout.plan;
    if (what === "drain") this.#members.setDrained(name, true);
    if (what === "endDrain") {
      clearTimeout(this.#handlerTimers.get(name));
      this.#members.setDrained(name, false);
    }
    if (what !== "run") return;
    const runHandlers = () => {
      const deployed = this.deployed.get(payload) ?? [];
      deployed.push(name);
      this.deployed.set(payload, deployed);
      rollout.ended(true, "", REPORTED_MS);
      if (drainMs !== undefined) this.#members.setDrained(name, false);
    };
    this.#handlerTimers.set(name, setTimeout(runHandlers, drainMs ?? 0));
  }
}

function keyOf({ ltime, id }: Pick<QueryMessage, "ltime" | "id">): string {
  return `${ltime} ${id}`;
}
