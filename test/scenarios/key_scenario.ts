/** A simulated cluster with a key, and the operator of `serf keys -rotate` at any of its nodes. */

import assert from "node:assert/strict";
import {
  type KeyClient,
  KeyRotator,
} from "../../lib/parts/keys/client/keys.ts";
import { KeyError } from "../../lib/api/rpc_client.ts";
import type { KeyReport, OperationResult } from "../../lib/serf/output.ts";
import type { KeyRequestParams } from "../../lib/serf/engine.ts";
import { Views } from "../../lib/sim/check/views.ts";
import { Cluster, type ClusterOptions } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";

export const OLD_KEY = new Uint8Array(16).fill(1);

/**
 * The virtual time after which an operator fails its test. A rotation waits a whole day for a member
 * that does not come back, and simulating that day would look like a hang.
 */
const OPERATOR_LIMIT_MS = 1_800_000;

export class KeyScenario {
  readonly cluster: Cluster;
  readonly views: Views;
  readonly #ended = new Map<string, OperationResult>();

  constructor(
    nodes: number,
    loss: number,
    options: Partial<ClusterOptions> = {},
  ) {
    this.cluster = new Cluster({
      seed: 1,
      keys: [OLD_KEY],
      link: { loss },
      ...options,
    });
    this.cluster.addNodes(nodes);
    this.views = new Views(this.cluster);
    this.cluster.observers.push({
      onDone: (node, result) =>
        this.#ended.set(
          `${node.name} ${node.life} ${result.operation}`,
          result,
        ),
    });
    this.cluster.schedule(startPlan(nodes, { overMs: nodes * 20 }));
    const isFormed = () =>
      this.cluster.nodes.every(({ isUp }) => isUp) && this.views.wrong === 0;
    assert.ok(this.cluster.runUntil(120_000, isFormed), "the cluster forms");
  }

  /** An operator at a node; its requests take virtual time only. */
  operatorAt(index: number): KeyRotator {
    const { cluster } = this;
    const node = cluster.node(index);
    const limitMs = cluster.nowMs + OPERATOR_LIMIT_MS;
    const run = (ms: number, isDone?: () => boolean): void => {
      const endMs = cluster.nowMs + ms;
      assert.ok(
        endMs <= limitMs,
        `the operator at ${node.name} does not finish`,
      );
      cluster.runUntil(endMs, isDone);
    };
    const ask = (params: KeyRequestParams): Promise<KeyReport> => {
      let key = "";
      cluster.call(node, (engine, nowMs) => {
        const operation = engine.changeKeys(params, nowMs);
        key = `${node.name} ${node.life} ${operation}`;
      });
      run(120_000, () => this.#ended.has(key));
      const { keys, error } = this.#ended.get(key) ?? {};
      assert.ok(keys !== undefined);
      return error === undefined
        ? Promise.resolve(keys)
        : Promise.reject(new KeyError(error, keys));
    };
    const details = (params: KeyRequestParams) =>
      ask(params).catch((error) => (error as KeyError).report as KeyReport);
    const change = (kind: "install" | "use" | "remove") => (key: string) =>
      ask({ kind, key: Uint8Array.fromBase64(key) });
    const client: KeyClient = {
      installKey: change("install"),
      useKey: change("use"),
      removeKey: change("remove"),
      keyRings: () => details({ kind: "list" }),
      keyHabits: async (record = "") =>
        (await details({ kind: "habits", record })).messages,
      members: () => Promise.resolve([...node.engine?.members() ?? []]),
    };
    return new KeyRotator(client, {
      nowMs: () => cluster.nowMs,
      pause: (ms) => {
        run(ms);
        return Promise.resolve(true);
      },
    });
  }

  /** The first byte of each key, by how many nodes have them in this order. */
  keyrings(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { keyring } of this.cluster.nodes) {
      const keys = (keyring?.keys() ?? []).map((key) => key[0]).join();
      counts[keys] = (counts[keys] ?? 0) + 1;
    }
    return counts;
  }
}
