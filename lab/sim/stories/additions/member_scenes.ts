/** Scenarios in which members fail, only appear to fail, or come back. Each returns its samples. */

import type { SimNode } from "../../../../lib/sim/node.ts";
import { SilenceRun } from "../silence.ts";
import {
  optionsWithout,
  Scene,
  type SceneOptions,
  type Take,
} from "./scene.ts";

function hasFailedEverywhere({ members }: Scene, victim: SimNode): boolean {
  return members.every(({ engine }) =>
    !engine || engine.swim.member(victim.name)?.state === "dead"
  );
}

/** From the crash of a process until all members call it failed, ms. */
export function crashTime(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  const victim = scene.pick();
  scene.cluster.crash(victim);
  return [scene.timeUntil(() => hasFailedEverywhere(scene, victim))];
}

/** From the silence of some machines until all of them are out of traffic everywhere, ms. */
export function silenceTime(take: Take, nodes: number, silent = 1): number[] {
  const run = new SilenceRun({
    ...optionsWithout(take),
    nodes,
    isFormed: true,
  });
  return [run.silence(run.pick(silent)).outMs];
}

/**
 * Counts how often one of our members calls another member failed.
 *
 * @param excused a member that is out of reach for so long that failures of it and at it are right
 */
function falseFailures(
  scene: Scene,
  play: () => void,
  excused?: SimNode,
): number[] {
  let count = 0;
  scene.cluster.observers.push({
    onEvent(node, event) {
      if (
        event.type !== "member-failed" || node === excused ||
        !scene.ours.includes(node)
      ) return;
      count += event.members.filter(({ name }) =>
        name !== excused?.name
      ).length;
    },
  });
  play();
  return [count];
}

/** Members are cut off for 3 s, one after the other, twelve times. */
export function failuresInShortCuts(
  take: Take,
  options: SceneOptions,
): number[] {
  const scene = new Scene(take, options);
  return falseFailures(scene, () => {
    for (let cut = 0; cut < 12; cut++) {
      scene.cutOff(scene.pick(), 3_000);
      scene.wait(3_000 + scene.random.below(8_000));
    }
  });
}

/** Two minutes on the network of the options. */
export function failuresWithLoss(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  return falseFailures(scene, () => scene.wait(120_000));
}

/** The second member is cut off until it has declared others dead, and is then heard again. */
export function failuresAfterLongCut(
  take: Take,
  options: SceneOptions,
): number[] {
  const scene = new Scene(take, options);
  const alone = scene.members[1] as SimNode;
  return falseFailures(scene, () => {
    scene.cutOff(alone, 26_000 + scene.random.below(8_000));
    scene.wait(40_000);
  }, alone);
}

/** A member leaves, restarts, and joins through a newcomer. Until all list it as alive, ms. */
export function returnThroughNewcomer(take: Take): number[] {
  const scene = new Scene(take, { nodes: 8, spare: 1 });
  const { cluster, spares, members } = scene;
  const node = scene.pick();
  cluster.leave(node);
  scene.timeUntil(() => !node.isUp);
  cluster.start(spares[0] as SimNode, [scene.pick(node)]);
  scene.wait(1_000);
  cluster.restart(node, spares);
  return [scene.timeUntil(() => scene.agree([...members, ...spares]))];
}

/** A member restarts at once, without a seed or a snapshot. Until it knows all members again, ms. */
export function restartWithoutSeeds(take: Take): number[] {
  const scene = new Scene(take, { nodes: 8 });
  const node = scene.pick();
  scene.cluster.crash(node);
  scene.cluster.restart(node, []);
  return [scene.timeUntil(() => scene.agree(scene.members))];
}

/** One member of a cluster of three joins a cluster of forty. Until all know all, ms. */
export function groupsMeet(take: Take): number[] {
  const scene = new Scene(take, { nodes: 40, spare: 3 });
  const { cluster, members, spares } = scene;
  const [first] = spares as [SimNode];
  for (const node of spares) cluster.start(node, node === first ? [] : [first]);
  scene.wait(5_000);
  const targets = [{ address: scene.pick().address }];
  cluster.call(
    first,
    (engine, nowMs) => engine.join(targets, { ignoreOld: true }, nowMs),
  );
  return [scene.timeUntil(() => scene.agree([...spares, ...members]))];
}

/** A member has just failed, and starts at another address. Until all list it there, ms. */
export function restartElsewhere(take: Take): number[] {
  const scene = new Scene(take, {
    nodes: 8,
    settings: { enableNameConflictResolution: false },
  });
  const node = scene.pick();
  scene.cluster.crash(node);
  scene.timeUntil(() => hasFailedEverywhere(scene, node));
  scene.cluster.relocate(node);
  return [scene.timeUntil(() => scene.agree(scene.members))];
}
