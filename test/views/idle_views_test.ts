/** Which views stay open without subscribers. A view that was closed gets a new index. */

import assert from "node:assert/strict";
import { Metrics } from "../../lib/kit/metrics.ts";
import { monotonicMs } from "../../lib/system/clock.ts";
import { ViewDriver } from "../../lib/views/view_driver.ts";
import { until } from "../tools/until.ts";
import {
  acceptProbe,
  formed,
  memberNamed,
  memberTableOf,
  RULES,
} from "../tools/views/cluster.ts";

const NAMES = Array.from({ length: 400 }, (_, i) => `m${i}`);
const MEMBERS = NAMES.slice(0, 20).map((name) => memberNamed(name));
const HOUR_MS = 3_600_000;

class PolledViews implements AsyncDisposable {
  readonly #metrics = new Metrics();
  readonly driver: ViewDriver;

  constructor(portLingerMs: number) {
    this.driver = new ViewDriver({
      rules: RULES,
      startedMs: monotonicMs(),
      metrics: this.#metrics,
      engine: memberTableOf(() => MEMBERS),
      probe: acceptProbe,
      portLingerMs,
      log: () => {},
    });
  }

  get count(): number {
    return this.#metrics.gauge("agent.view.open").value;
  }

  /** Reads a selection for each name, and returns the indexes. */
  async poll(names: readonly string[]): Promise<string[]> {
    const indexes: string[] = [];
    for (const name of names) {
      const view = await this.driver.open({ name });
      indexes.push(view.published.index);
      view.close();
    }
    return indexes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.driver.close();
  }
}

Deno.test("256 polled selections keep their indexes, and no more views stay", async () => {
  await using views = new PolledViews(HOUR_MS);
  const names = NAMES.slice(0, 256);
  assert.deepEqual(await views.poll(names), await views.poll(names));
  await views.poll(NAMES);
  // The last view still had its subscriber when the others were counted.
  assert.equal(views.count, 256 + 1);
});

Deno.test("only 64 polled selections of all members stay", async () => {
  await using views = new PolledViews(HOUR_MS);
  await views.poll(NAMES.slice(0, 100).map((name) => `${name}|.*`));
  assert.equal(views.count, 64 + 1);
});

Deno.test("the last 64 idle views stay without polls, beside any number of lasting views", async () => {
  await using views = new PolledViews(0);
  for (const name of NAMES.slice(0, 70)) await views.driver.open({ name });
  const indexes = await views.poll(NAMES.slice(-100));
  await until("the other views are closed", () => views.count === 70 + 64);
  assert.deepEqual(await views.poll(NAMES.slice(-64)), indexes.slice(-64));
});

Deno.test("a view that opens and closes plans no probes of other members", () => {
  const cluster = formed("a b c d");
  const all = cluster.open();
  cluster.set("failed", "a");
  all.selects = (name) => assert.fail(`The probes of ${name} were planned`);
  cluster.engine.close(cluster.open({ name: "b" }), cluster.nowMs);
});
