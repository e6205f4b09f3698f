/** Which member gets the ring probe, and in which probe intervals. */

import assert from "node:assert/strict";
import { Deadlines } from "../../../lib/kit/deadlines.ts";
import { PLAIN_SWIM } from "../../../lib/swim/protocol/hooks.ts";
import type { SwimRecord } from "../../../lib/swim/protocol/member.ts";
import { Suspicion } from "../../../lib/swim/protocol/suspicion.ts";
import { HashRing } from "../../../lib/swim/ring/hash_ring.ts";
import { RingProbes } from "../../../lib/swim/ring/ring_probes.ts";
import { aliveOf, coreOf } from "../arena.ts";

/** A node and its member table. Members are known by their position on the ring; the node has 0. */
class Prober {
  readonly #core = coreOf("n0").core;
  readonly #probes: RingProbes;
  readonly #names: readonly string[];

  constructor(size: number) {
    const core = this.#core;
    const ring = new HashRing();
    core.hooks = { ...PLAIN_SWIM, onLiveChange: ring.update.bind(ring) };
    const nodes = Array.from(
      { length: size },
      (_, i) => core.describe(aliveOf(`n${i}`, 1, [10, 0, 0, i]).node),
    );
    for (const node of nodes) core.members.add(node, 1);
    const names = nodes.toSorted((a, b) => a.nameHash - b.nameHash)
      .map(({ name }) => name);
    const own = names.indexOf("n0");
    this.#names = [...names.slice(own), ...names.slice(0, own)];
    this.#probes = new RingProbes(core, ring);
  }

  mark(state: SwimRecord["state"], ...positions: readonly number[]): void {
    for (const position of positions) {
      const suspicion = state === "suspect" ? anySuspicion() : undefined;
      const name = this.#names[position] as string;
      this.#core.members.update(name, { state, suspicion });
    }
  }

  /** The targets of the next probe intervals, with `-` for a probe that stays random. */
  targets(intervals: number): string {
    return Array.from({ length: intervals }, () => this.#probes.nextTarget())
      .map((target) => target ? this.#names.indexOf(target.name) : "-")
      .join(" ");
  }
}

function anySuspicion(): Suspicion {
  const timer = new Deadlines<() => void>().add(1, () => {});
  return new Suspicion(0, 1, 1, 0, "n0", timer);
}

Deno.test("the successor gets every second probe", () => {
  assert.equal(new Prober(5).targets(6), "1 - 1 - 1 -");
});

Deno.test("with exactly one suspect, the successor gets every fourth probe", () => {
  const prober = new Prober(5);
  prober.mark("suspect", 3);
  assert.equal(prober.targets(9), "1 - - - 1 - - - 1");
  prober.mark("suspect", 4);
  assert.equal(prober.targets(4), "- 1 - 1");
});

Deno.test("suspects are skipped until they refute", () => {
  const prober = new Prober(5);
  assert.equal(prober.targets(1), "1");
  prober.mark("suspect", 1);
  assert.equal(prober.targets(5), "2 - - - 2");
  prober.mark("suspect", 2, 3);
  assert.equal(prober.targets(3), "4 - 4");
  prober.mark("alive", 2);
  assert.equal(prober.targets(3), "2 - 2");
});

Deno.test("a new successor is probed in the next interval", () => {
  const prober = new Prober(5);
  assert.equal(prober.targets(1), "1");
  prober.mark("dead", 1);
  assert.equal(prober.targets(3), "2 - 2");
});

Deno.test("a node never probes itself", () => {
  assert.equal(new Prober(1).targets(3), "- - -");
  const prober = new Prober(3);
  prober.mark("suspect", 1, 2);
  assert.equal(prober.targets(3), "- - -");
});

Deno.test("after a leave, the search ends although all members on the ring are suspects", () => {
  const prober = new Prober(3);
  prober.mark("left", 0);
  assert.equal(prober.targets(1), "1");
  prober.mark("suspect", 1, 2);
  assert.equal(prober.targets(3), "- - -");
});
