/** Simulated clusters whose members handle queries for results. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import {
  type MemberResult,
  ResultList,
} from "../../../lib/rpc/member_results.ts";
import {
  type Outcome,
  type QueryParams,
  type SerfEngine,
} from "../../../lib/serf/engine.ts";
import type { QueryEvent } from "../../../lib/serf/event.ts";
import { Cluster, type ClusterOptions } from "../../../lib/sim/mod.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

/** What the handler of a member does. Without an outcome, it never ends. */
export interface Handler {
  readonly outcome?: Outcome;
  readonly takesMs?: number;
}

/** A text in which each chunk differs, so that a wrong order shows. */
export function outputOf(name: string, bytes: number): string {
  let text = "";
  for (let i = 0; text.length < bytes; i++) text += `${name} ${i}\n`;
  return text.slice(0, bytes);
}

export function prints(text: string, takesMs = 0): Handler {
  const outcome = {
    state: "ok",
    exitCode: 0,
    output: utf8Bytes(text),
  } as const;
  return { outcome, takesMs };
}

export class ResultCluster {
  readonly sim: Cluster;
  /** The name of a member for each run of its handler. */
  readonly runs: string[] = [];
  /** Warnings and errors of all members. */
  readonly complaints: string[] = [];
  /** `undefined` for a member whose application ignores the query. */
  handlerOf: (name: string) => Handler | undefined = () => prints("done\n");

  /**
   * The members have run for two seconds.
   *
   * @param nameOf by default, the names are `n0` and up, padded with zeros
   */
  constructor(
    size: number,
    options: ClusterOptions,
    nameOf?: (index: number) => string,
  ) {
    const settings = { swim: { logLevel: "WARN" } } as const;
    this.sim = new Cluster({ settings, ...options });
    this.sim.observers.push({
      onEvent: (node, event) => {
        if (event.type === "query") this.#handle(node, event);
      },
      onLog: (_node, _level, text) => void this.complaints.push(text),
    });
    const nodes = nameOf === undefined
      ? this.sim.addNodes(size)
      : Array.from({ length: size }, (_, i) => this.sim.addNode(nameOf(i)));
    if (options.makeEngine === undefined) this.sim.startFormed(nodes);
    else {
      for (const node of nodes) this.sim.start(node, nodes.slice(0, 1));
      const knowsAll = ({ engine }: SimNode) =>
        engine?.members().length === size;
      assert.ok(this.sim.runUntil(120_000, () => nodes.every(knowsAll)));
    }
    this.sim.runUntil(this.sim.nowMs + 2_000);
  }

  /** The first member asks, and the cluster runs until it is done. */
  ask(
    params: Partial<QueryParams> = {},
  ): { results: MemberResult[]; list: ResultList; ms: number } {
    const { sim } = this;
    const originator = sim.node(0);
    const list = new ResultList();
    const beganMs = sim.nowMs;
    let isDone = false;
    sim.observers.push({
      onReply: (_node, _operation, reply) => list.add(reply),
      onDone: (node) => void (isDone ||= node === originator),
    });
    sim.call(
      originator,
      (engine, nowMs) =>
        engine.query({ name: "job", ...params, wantsResults: true }, nowMs),
    );
    assert.ok(sim.runUntil(beganMs + 600_000, () => isDone));
    sim.observers.pop();
    assert.equal(list.waiting.size, 0);
    return { results: list.sorted(), list, ms: sim.nowMs - beganMs };
  }

  #handle(node: SimNode, query: QueryEvent): void {
    const handler = this.handlerOf(node.name);
    if (handler === undefined) return;
    const { outcome, takesMs = 0 } = handler;
    const { life } = node;
    this.runs.push(node.name);
    const report = (afterMs: number, progress: "running" | Outcome) =>
      this.sim.after(afterMs, () => {
        if (node.life !== life || !node.isUp) return;
        this.sim.call(node, (engine, nowMs) => {
          if ("report" in engine) {
            (engine as SerfEngine).report(query, progress, nowMs);
          } else if (progress !== "running" && progress.output?.length) {
            // The engine of an earlier release knows only answers.
            engine.respond(query, progress.output, nowMs);
          }
        });
      });
    report(0, "running");
    if (outcome !== undefined) report(takesMs, outcome);
  }
}
