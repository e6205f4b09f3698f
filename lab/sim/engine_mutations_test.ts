/**
 * Proves that every checker can fail: the intended rule must catch a mutation
 * of the engines within a few seeds. The wrapper alone, without a
 * mutation, must break no rule under any of the settings.
 *
 * @slow it sweeps over seeds for each mutation
 */

import assert from "node:assert/strict";
import { NO_SWIM_LIMITS } from "../../test/tools/swim/no_limits.ts";
import type { Output } from "../../lib/serf/output.ts";
import { simulate } from "../../lib/sim/runs/simulate.ts";
import { encodeCompound } from "../../lib/wire/compound.ts";
import { PacketCodec } from "../../lib/wire/packet.ts";
import { codecConfig } from "../../test/tools/wire/vectors.ts";
import { isUpstream, mixedEngines } from "./upstream_engine.ts";
import {
  faultRun,
  lossScenario,
  nodesOfSeed,
  type ScenarioReport,
} from "./scenarios/scenarios.ts";
import {
  dialRateWhenAccused,
  failuresInBriefOutage,
} from "./scenarios/crash.ts";
import { packetsAfterEvents } from "./scenarios/event_latency.ts";
import { MIXED, reversedPairs, SAME_LENGTH } from "./scenarios/order.ts";
import { restartsByEvent } from "./scenarios/restarts.ts";
import { type EngineMutation, mutantEngines } from "./mutant_engine.ts";
import { MUTATION_CASES, type MutationCase } from "./engine_mutations.ts";

const SEEDS_MAX = 30;
/** How many runs show that the wrapper is innocent. */
const INNOCENT_SEEDS = 5;

/**
 * Rules that a mutation breaks, over as many seeds as it takes to break the
 * given one.
 */
function brokenRules(
  { make, settings, isMixed }: Pick<
    MutationCase,
    "make" | "settings" | "isMixed"
  >,
  wanted?: string,
  seedsMax = SEEDS_MAX,
): Set<string> {
  const rules = new Set<string>();
  const makeEngine = mutantEngines(make);
  for (let seed = 1; seed <= seedsMax; seed++) {
    const run = faultRun({
      seed,
      nodes: nodesOfSeed(seed),
      minutes: 2,
      makeEngine: isMixed ? mixedEngines(makeEngine) : makeEngine,
      ...(settings && { settings }),
    });
    const { keys: _, ...unencrypted } = run;
    const report = simulate(
      isMixed ? { ...unencrypted, isForeign: isUpstream } : run,
    );
    for (const { rule } of report.violations) rules.add(rule);
    if (wanted !== undefined && rules.has(wanted)) break;
  }
  return rules;
}

/** Live, reachable nodes that were called failed. */
function deaths({ chapters }: ScenarioReport): number {
  return chapters.reduce((sum, { falseFailures }) => sum + falseFailures, 0);
}

Deno.test("the wrapper itself breaks no rule", () => {
  const make = () => ({});
  const [settings = {}] = MUTATION_CASES.flatMap((each) => each.settings ?? []);
  for (const innocent of [{ make, settings }, { make, isMixed: true }]) {
    const rules = brokenRules(innocent, undefined, INNOCENT_SEEDS);
    assert.deepEqual(rules, new Set());
  }
});

for (const mutation of MUTATION_CASES) {
  const { what, rule } = mutation;
  Deno.test(`an engine that ${what} is caught by "${rule}"`, () => {
    const rules = brokenRules(mutation, rule);
    assert.ok(rules.has(rule), `only ${[...rules].join()}`);
  });
}

Deno.test("an engine that does not refute is caught: live nodes are called dead on a bad network", () => {
  const mutation: EngineMutation = {
    message: (message, self) =>
      (message.kind === "suspect" || message.kind === "dead") &&
        message.node === self
        ? undefined
        : message,
    pushPull: (exchange, self) => ({
      ...exchange,
      states: exchange.states.filter(({ node }) => node.name !== self),
    }),
  };
  const options = { seed: 1, nodes: 40, loss: 0.2, minutes: 3 };
  assert.equal(deaths(lossScenario(options)), 0);
  assert.ok(
    deaths(
      lossScenario({ ...options, makeEngine: mutantEngines(() => mutation) }),
    ) > 10,
  );
});

Deno.test("an engine that takes silence for evidence is caught: members that are cut off for 3 s die", () => {
  const options = { seed: 1, nodes: 30 };
  assert.equal(failuresInBriefOutage(options), 0);
  const makeEngine = mutantEngines(() => ({
    dialTimeoutMs: 50,
    // Otherwise a neighbour whose line is still open would save the member.
    message: (message) =>
      message.kind === "indirectPing" && message.watched ? undefined : message,
  }));
  const deaths = failuresInBriefOutage({ ...options, makeEngine });
  assert.ok(deaths > 10, `${deaths}`);
});

Deno.test("an engine that verifies without limits is caught: forged suspicions make it knock", () => {
  const options = { seed: 1, nodes: 20 };
  const usual = dialRateWhenAccused(options);
  assert.ok(usual > 0 && usual < 5, `${usual} a second`);
  const settings = { swim: { limits: NO_SWIM_LIMITS } };
  const unlimited = dialRateWhenAccused({ ...options, settings });
  assert.ok(unlimited > 3 * usual, `${unlimited} instead of ${usual} a second`);
});

Deno.test("an engine that forwards updates forever, or back to their sender, is caught: its cluster never becomes quiet", () => {
  const options = { seed: 1, nodes: 3 };
  // A ping and an ack per second.
  const usual = packetsAfterEvents(options);
  assert.ok(usual < 3, `${usual} packets per second`);
  const mutations: EngineMutation[] = [
    {
      config: (config) => {
        const profile = { ...config.swim.profile, retransmitMult: Infinity };
        return { ...config, swim: { ...config.swim, profile } };
      },
    },
    { echoes: true },
  ];
  for (const mutation of mutations) {
    const packets = packetsAfterEvents({
      ...options,
      makeEngine: mutantEngines(() => mutation),
    });
    assert.ok(packets > 4 * usual, `${packets} packets per second`);
  }
});

Deno.test("an engine that gossips events in the wrong order is caught: HashiCorp's agents reverse pairs", () => {
  const options = { kinds: MIXED, names: SAME_LENGTH, loss: 0 };
  assert.equal(reversedPairs(options).theirs, 0);
  const codec = new PacketCodec(codecConfig());
  const mutation: EngineMutation = {
    output: (output) => {
      if (output.kind !== "packet") return [output];
      const { parts } = codec.open(output.bytes);
      return [{ ...output, bytes: encodeCompound(parts.toReversed()) }];
    },
  };
  const makeOurs = mutantEngines(() => mutation);
  const { theirs } = reversedPairs({ ...options, makeOurs });
  assert.ok(theirs > 0.1, `${theirs}`);
});

Deno.test("an engine that notes an event after it has told it is caught: the event ends the agent again and again", () => {
  assert.equal(restartsByEvent({ seed: 1 }), 1);
  const makeEngine = mutantEngines(() => {
    let notes: Output[] = [];
    return {
      output: (output) => {
        if (output.kind === "persist") notes.push(output);
        if (output.kind === "persist") return [];
        const late = notes;
        notes = [];
        return [output, ...late];
      },
    };
  });
  const restarts = restartsByEvent({ seed: 1, makeEngine });
  assert.ok(restarts > 10, `${restarts}`);
});
