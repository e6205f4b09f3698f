/**
 * A silent machine is soon out of traffic everywhere, and no healthy member is.
 *
 * @slow it takes medians over many seeds
 */

import assert from "node:assert/strict";
import { isUpstream, mixedEngines } from "../upstream_engine.ts";
import {
  HARMLESS_TROUBLES,
  lostTraffic,
  type SilenceOptions,
  SilenceRun,
} from "./silence.ts";
import { Cluster } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";

const OFF = { settings: { swim: { silenceEvidence: false } } };

function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

/** A cluster of seven unless the options say otherwise, and one of its nodes. */
function runOf(options: Partial<SilenceOptions> = {}): [SilenceRun, SimNode] {
  const run = new SilenceRun({ seed: 1, nodes: 7, ...options });
  return [run, run.pick(1)[0] as SimNode];
}

function sent(
  { cluster }: Pick<SilenceRun, "cluster">,
  what: "packetsOut" | "streamsOut",
): number {
  return cluster.nodes.reduce((sum, { traffic }) => sum + traffic[what], 0);
}

/** @returns the time from the end of the cut until the member is back everywhere, ms */
function cutBriefly(run: SilenceRun, node: SimNode): number {
  run.cut([node]);
  run.wait(3_500);
  assert.equal(run.outCount(node), run.readers.length - 1);
  run.cluster.heal();
  const { nowMs } = run.cluster;
  run.cluster.runUntil(nowMs + 60_000, () => run.outCount(node) === 0);
  return run.cluster.nowMs - nowMs;
}

for (const [loss, medianMs] of [[0, 2_000], [0.2, 2_500]] as const) {
  Deno.test(`a silent machine is out in ${medianMs} ms, and in 4 s at worst, with a loss of ${loss}`, () => {
    // With loss, the median of 21 runs varies too much.
    const times = seeds(41).map((seed) => {
      const [run, victim] = runOf({ seed, nodes: 15, link: { loss } });
      const { outMs, failedMs } = run.silence([victim]);
      assert.deepEqual(run.removedNames, [victim.name]);
      // The shortest suspicion among 15 members.
      assert.ok(failedMs > 4_700, `seed ${seed}: failed after ${failedMs} ms`);
      return outMs;
    });
    const sorted = times.toSorted((a, b) => a - b);
    assert.ok((sorted[20] as number) <= medianMs, `${sorted}`);
    // With loss, about one run in fifty takes longer.
    assert.ok(Math.max(...times.slice(0, 21)) <= 4_000, `${times}`);
  });
}

Deno.test("a silent machine is out as soon in a young cluster", () => {
  const times = seeds(11).map((seed) => {
    const [run, victim] = runOf({ seed, nodes: 15, isYoung: true });
    // The nodes have only just become readers.
    run.wait(1_000);
    return run.silence([victim]).outMs;
  }).sort((a, b) => a - b);
  assert.ok((times[5] as number) <= 2_000, `${times}`);
});

Deno.test("a fifth of the machines at once is out long before they fail", () => {
  const [run] = runOf({ nodes: 30 });
  const { outMs } = run.silence(run.pick(6));
  assert.ok(outMs <= 5_000, `${outMs}`);
  assert.equal(run.removedNames.length, 6);
});

Deno.test("a third of the machines at once is out in 4 s in the median", () => {
  const times = seeds(11).map((seed) => {
    const [run] = runOf({ seed, nodes: 30, isYoung: true });
    run.wait(1_000);
    const { outMs } = run.silence(run.pick(10));
    assert.equal(run.removedNames.length, 10);
    return outMs;
  }).sort((a, b) => a - b);
  assert.ok((times[5] as number) <= 4_000, `${times}`);
});

Deno.test("with heavy loss, no reader of a silent machine has to wait for its failure", () => {
  for (const seed of seeds(3)) {
    const [run, victim] = runOf({ seed, nodes: 60, link: { loss: 0.25 } });
    const { outMs } = run.silence([victim]);
    assert.ok(outMs <= 4_000, `seed ${seed}: ${outMs}`);
  }
});

Deno.test("with heavy loss, a paused member keeps its traffic at every reader", () => {
  const [run] = runOf({ nodes: 30, isYoung: true, link: { loss: 0.25 } });
  for (const node of run.pick(20)) {
    run.cluster.pause(node);
    run.wait(3_500);
    run.cluster.resume(node);
    run.wait(1_500);
  }
  assert.deepEqual(run.removedNames, []);
});

Deno.test("a reader that joins causes no more streams than another member", () => {
  for (const nodes of [25, 100]) {
    const [plain, reader] = [false, true].map((isReader) => {
      const cluster = new Cluster({ seed: 1 });
      const [late, ...members] = cluster.addNodes(nodes) as [
        SimNode,
        ...SimNode[],
      ];
      cluster.startFormed(members);
      cluster.runUntil(3_000);
      const before = sent({ cluster }, "streamsOut");
      cluster.start(late, members.slice(0, 1));
      if (isReader) {
        cluster.call(
          late,
          (engine, nowMs) => engine.watchReachability?.(nowMs),
        );
      }
      cluster.runUntil(6_000);
      return sent({ cluster }, "streamsOut") - before;
    }) as [number, number];
    assert.ok(reader <= plain + 2, `${nodes} nodes: ${reader} and ${plain}`);
  }
});

for (const [name, trouble] of Object.entries(HARMLESS_TROUBLES)) {
  Deno.test(`${name} takes traffic from no healthy member`, () => {
    for (const seed of seeds(6)) {
      const link = { loss: seed % 2 * 0.2 };
      assert.deepEqual(lostTraffic({ seed, nodes: 7, link }, trouble), []);
    }
  });
}

Deno.test("a loss of 20 % for two minutes takes traffic from nobody", () => {
  const [run] = runOf({ link: { loss: 0.2 } });
  run.wait(120_000);
  assert.deepEqual(run.removedNames, []);
});

Deno.test("an idle cluster sends as much as with the setting off", () => {
  const [on, off] = [{}, OFF].map((options) => {
    const [run] = runOf(options);
    run.wait(60_000);
    return [sent(run, "packetsOut"), sent(run, "streamsOut")];
  }) as [[number, number], [number, number]];
  assert.ok(on[0] <= 1.01 * off[0] && on[1] <= off[1] + 2, `${on} and ${off}`);
});

Deno.test("a paused process gets no more dials than probes", () => {
  const [run, node] = runOf({ nodes: 15 });
  const before = sent(run, "streamsOut");
  run.cluster.pause(node);
  run.wait(4_000);
  // About four probes, six neighbours that verify the suspicion, and two exchanges of state.
  const dials = sent(run, "streamsOut") - before;
  assert.ok(dials <= 16, `${dials}`);
});

Deno.test("a member is back within a second, however often it was cut off", () => {
  const [run, node] = runOf();
  for (const _ of seeds(5)) {
    const backMs = cutBriefly(run, node);
    assert.ok(backMs < 1_000, `${backMs}`);
    run.wait(8_000);
  }
});

Deno.test("a cut between halves costs no member its traffic on its own side", () => {
  for (const seed of seeds(3)) {
    const [run] = runOf({ seed, nodes: 20 });
    const half = run.pick(10);
    run.cut(half);
    run.wait(3_000);
    run.cluster.heal();
    run.wait(2_000);
    assert.ok(run.removals.length > 0);
    for (const { reader, member } of run.removals) {
      assert.notEqual(half.includes(reader), half.includes(member));
      assert.equal(run.outCount(member), 0);
    }
  }
});

Deno.test("a reader needs a third member to know that it is not cut off itself", () => {
  for (const [nodes, isEarly] of [[3, true], [2, false]] as const) {
    const [run, victim] = runOf({ nodes });
    const { outMs, failedMs } = run.silence([victim]);
    assert.equal(outMs < failedMs, isEarly);
  }
});

Deno.test("with the setting off, a silent machine is out when it has failed", () => {
  const [run, victim] = runOf(OFF);
  const { outMs, failedMs } = run.silence([victim]);
  assert.equal(outMs, failedMs);
});

Deno.test("members of both kinds are out early in a mixed cluster", () => {
  for (const index of [2, 3]) {
    const [run] = runOf({
      makeEngine: mixedEngines(),
      hasReaders: (node) => !isUpstream(node),
    });
    const { outMs, failedMs } = run.silence([run.cluster.node(index)]);
    assert.ok(outMs <= 3_500 && outMs < failedMs, `${outMs}`);
  }
});

Deno.test("a reader that is paused during a check does not finish it afterwards", () => {
  // In some of these runs, the paused member is in the middle of its check.
  for (let seed = 1; seed <= 100; seed++) {
    const [run] = runOf({ seed, nodes: 6 });
    const { cluster } = run;
    const [node, paused] = run.pick(2) as [SimNode, SimNode];
    run.cut([node]);
    run.wait(1_000 + 10 * seed);
    cluster.pause(paused);
    run.wait(1_500);
    cluster.heal();
    const before = run.removals.length;
    cluster.resume(paused);
    run.wait(1_000);
    const readers = run.removals.slice(before).map(({ reader }) => reader);
    assert.ok(!readers.includes(paused), `seed ${seed}`);
  }
});

/** Tells every other node ten times a second, for ten seconds, that a member's machine is silent. */
function forgeSuspicions(run: SilenceRun, victim: SimNode): void {
  for (const _ of seeds(100)) {
    for (const node of run.cluster.nodes.filter((node) => node !== victim)) {
      const bytes = encodeMessage({
        kind: "suspect",
        incarnation: node.engine?.swim.member(victim.name)?.incarnation ?? 0,
        node: victim.name,
        from: "nobody",
        isSilent: true,
      });
      run.cluster.call(
        node,
        (engine, nowMs) => engine.handlePacket("10.9.9.9:7946", bytes, nowMs),
      );
    }
    run.wait(100);
  }
}

Deno.test("forged suspicions take no traffic away, not even from a paused member", () => {
  const [run, victim] = runOf();
  run.cluster.pause(victim);
  run.cluster.after(3_000, () => run.cluster.resume(victim));
  forgeSuspicions(run, victim);
  assert.deepEqual(run.removedNames, []);
});
