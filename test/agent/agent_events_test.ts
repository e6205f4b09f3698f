/** Queries of other members, which parts of the agent answer. */

import assert from "node:assert/strict";
import { AgentEvents, WAITING_MAX } from "../../lib/agent/agent_events.ts";
import type { Answerer } from "../../lib/parts/part.ts";
import { Journal } from "../../lib/parts/journal/journal.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { SERF_METRICS } from "../../lib/serf/metrics.ts";
import { HeldClock } from "../net/held_clock.ts";
import { queryEvent } from "../tools/fake_agent.ts";

/** An agent whose answers to `serf-encrypt` wait for a slow disk. */
class SlowAgent {
  readonly #metrics = new Metrics();
  readonly dropped = this.#metrics.of(SERF_METRICS).queriesDropped;
  /** What scripts get. */
  readonly handled: SerfEvent[] = [];
  /** Numbers of the answered queries, by reading. */
  readonly readings: number[][] = [];
  #endReading = () => {};
  readonly #events = new AgentEvents(
    {
      log() {},
      exchange: undefined,
      journal: new Journal({ now: Date.now }),
      metrics: this.#metrics,
      handlers: { handle: (event) => void this.handled.push(event) },
    },
    {
      answererFor: (name) =>
        name === "serf-encrypt" ? () => this.#read() : undefined,
    },
  );

  ask(name: string, id = 0): void {
    const deadlineMs = performance.now() + 1_000;
    this.#events.handle(queryEvent({ name, id, deadlineMs }));
  }

  /** Lets the disk answer. */
  async endReading(): Promise<void> {
    this.#endReading();
    for (let i = 0; i < 1_000; i++) await Promise.resolve();
  }

  #read(): Promise<Answerer> {
    const answered: number[] = [];
    this.readings.push(answered);
    return new Promise((resolve) => {
      this.#endReading = () => resolve(({ id }) => void answered.push(id));
    });
  }
}

Deno.test("AgentEvents reads once for all queries of members that wait", async () => {
  using _clock = new HeldClock();
  const agent = new SlowAgent();
  for (const id of [1, 2, 3]) agent.ask("serf-encrypt", id);
  await agent.endReading();
  await agent.endReading();
  assert.deepEqual(agent.readings, [[1], [2, 3]]);
  agent.ask("serf-encrypt", 4);
  await agent.endReading();
  assert.deepEqual(agent.readings, [[1], [2, 3], [4]]);
});

Deno.test("AgentEvents has few places for queries of members, and none for late ones", async () => {
  using clock = new HeldClock();
  const agent = new SlowAgent();
  for (let id = 0; id < 10_000; id++) agent.ask("serf-encrypt", id);
  assert.equal(agent.dropped.value, 10_000 - WAITING_MAX - 1);
  await agent.endReading();
  clock.pass(1_001);
  await agent.endReading();
  assert.deepEqual(agent.readings, [[0], []], "the askers have given up");
  assert.equal(agent.dropped.value, 10_000 - 1);
});

Deno.test("AgentEvents leaves other queries to the handlers", () => {
  const agent = new SlowAgent();
  agent.ask("serf-encrypt");
  agent.ask("load");
  assert.deepEqual(
    agent.handled.map((event) => event.type === "query" && event.name),
    ["load"],
  );
});

Deno.test("a part that fails to answer a query loses only that query", async () => {
  const errors: string[] = [];
  const answered = Promise.withResolvers<number>();
  const answer: Answerer = ({ id }) => {
    if (id === 1) throw new Error("a bug");
    answered.resolve(id);
  };
  const events = new AgentEvents(
    {
      log: (level, text) => void (level === "ERR" && errors.push(text)),
      exchange: undefined,
      journal: new Journal({ now: Date.now }),
      metrics: new Metrics(),
      handlers: { handle() {} },
    },
    { answererFor: () => () => answer },
  );
  for (const id of [1, 2]) {
    events.handle(
      queryEvent({ name: "serf-encrypt", id, deadlineMs: Infinity }),
    );
  }
  assert.equal(await answered.promise, 2);
  assert.match(
    errors.join(),
    /^agent: Failed to answer query 'serf-encrypt': Error: a bug/,
  );
});
