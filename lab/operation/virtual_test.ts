/**
 * A few seeds of `deno task lab operation --virtual`.
 *
 * @slow it plays whole sites of seven agents
 */

import assert from "node:assert/strict";
import { lacksAbility } from "../../test/tools/programs.ts";
import { checkCommit } from "../../test/tools/virtual/release.ts";
import { differencesOf } from "./compare.ts";
import { violationText } from "./guarantees/findings.ts";
import { judge } from "./guarantees/mod.ts";
import { parsePlan, planText } from "./plan.ts";
import { planOf } from "./random_plans.ts";
import { playVirtually, type VirtualJob } from "./virtual_run.ts";

Deno.test("random plans keep all guarantees in virtual time", async () => {
  for (const seed of [3, 11, 134]) {
    const plan = planOf(seed);
    const { history } = await playVirtually({ plan, seed });
    const { violations, tested } = judge(history);
    const replay = `--virtual --seed ${seed} --replay '${planText(plan)}'`;
    assert.deepEqual(violations.map(violationText), [], replay);
    assert.ok(tested.size > 0, replay);
  }
});

/** In its plan, a rollout is suspended for 20 s, and a second operator begins another one. */
const OVERTAKING = { seed: 7, plan: planOf(7) };
const RELEASE_0_2_14 = "9770a4cd";
const RELEASE_0_2_15 = "1f131ee6";
const lacksHistory = lacksAbility(
  "the history of the repository",
  await Promise.try(checkCommit, RELEASE_0_2_14).then(() => true, () => false),
);

Deno.test("a rollout that a second operator has overtaken stops", async () => {
  const { history } = await playVirtually(OVERTAKING);
  const { violations, tested } = judge(history);
  assert.deepEqual(violations.map(violationText), []);
  assert.ok(tested.has("older deploy went on"));
  const suspended = history.commands.find(({ isDisturbed }) => isDisturbed);
  assert.equal(suspended?.code, 1);
});

Deno.test({
  name: "the same plan finds that an overtaken rollout of 0.2.14 goes on",
  ignore: lacksHistory,
  async fn() {
    const job = { ...OVERTAKING, release: RELEASE_0_2_14 };
    const { violations } = judge((await playVirtually(job)).history);
    assert.deepEqual(violations.map(({ rule }) => rule), [
      "older deploy went on",
    ]);
  },
});

for (
  const [when, steps] of [
    ["in a minority", "22s cut db,w1 for 40s; 53s rollout w2 -batch=1 -drain"],
    ["for a while", "22s cut db,w1 for 22s; 38s rollout w2 -batch=1 -drain"],
  ]
) {
  Deno.test(`a staged push that is cut off ${when} after its last wave pushes nothing`, async () => {
    const plan = parsePlan(
      `0s push lb; 15s push db -batch=1 -settle=1s; ${steps} -settle=1s`,
    );
    const { history } = await playVirtually({ plan, seed: 3656599 });
    assert.deepEqual(judge(history).violations.map(violationText), []);
    assert.equal(history.commands.find(({ at }) => at === "db")?.code, 1);
  });
}

for (
  const [seed, errors, rule] of [
    [46, "a full disk", "event repeated"],
    [22, "shortages and failed reads", "resumed event lost"],
  ] as const
) {
  const rulesBrokenBy = async (release?: string) => {
    const { history } = await playVirtually({
      plan: planOf(seed),
      seed,
      release,
    });
    const { violations, tested } = judge(history);
    assert.ok(tested.has(rule));
    return new Set(violations.map(({ rule }) => rule));
  };

  Deno.test(`all guarantees hold with ${errors}`, async () => {
    assert.deepEqual(await rulesBrokenBy(), new Set());
  });

  Deno.test(`a plan with ${errors} finds "${rule}" in 0.2.15`, {
    ignore: lacksHistory,
  }, async () => {
    assert.ok((await rulesBrokenBy(RELEASE_0_2_15)).has(rule));
  });
}

Deno.test("a virtual run depends on its seed alone", async () => {
  const plan = parsePlan("0s push lb; 1s crash w1 for 1s; 1s rotate db");
  const play = (seed: number) => playVirtually({ plan, seed, aftermathMs: 0 });
  const [first, other] = [await play(1), await play(2)];
  assert.deepEqual(await play(1), first);
  assert.notDeepEqual(other.history, first.history);
});

Deno.test("differencesOf() lists the effects that differ, and the mixes in which they do", async () => {
  const plan = parsePlan("0s push lb");
  const quickly = { seed: 1, aftermathMs: 2_000 };
  const [plain, drained] = [
    await playVirtually({ ...quickly, plan }),
    await playVirtually({
      ...quickly,
      plan: [...plan, ...parsePlan("0s drain w2")],
    }),
  ];
  const job = { plan, seed: 1, older: "earlier" };
  assert.deepEqual(await differencesOf(job, () => Promise.resolve(plain)), []);
  const play = ({ mix }: VirtualJob) =>
    Promise.resolve(mix?.commands ? drained : plain);
  const lines = await differencesOf(job, play);
  const mix = "[new agents, old commands]";
  assert.deepEqual(lines.slice(0, 2), [
    `w2 is drained: false -> true ${mix}`,
    `traffic by dns at lb: w1 w2 w3 w4 -> w1 w3 w4 ${mix}`,
  ]);
});
