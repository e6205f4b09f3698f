/**
 * Runs a simulated site, and compares the balancer's server list with the ground truth at each
 * moment.
 */

import { Balancer, type Views } from "./balancer.ts";
import { Gossip } from "./gossip.ts";
import { END_S, type World } from "./world.ts";

/**
 * Harm in seconds of the whole traffic: a list in which one of four servers is dead
 * for 8 s has 2 s of `dead`. Only `wrong` counts while no server works.
 */
export interface Harm {
  /** Requests that nothing answers. */
  dead: number;
  /** Requests that reach another service, or a retired server. */
  wrong: number;
  /** Requests that get an error from a sick server. */
  sick: number;
  /** Seconds in which less than half of the working capacity is listed. */
  short: number;
  /** Seconds in which no working server is listed. */
  none: number;
}

export interface Result extends Harm {
  /** The names in the list at the end, sorted. */
  readonly list: string;
  readonly dials: number;
  /** See `Balancer.emptyInRowMax`. */
  readonly emptyInRowMax: number;
}

/** @param serversPath a file that the run may write */
export async function play(
  world: World,
  views: Views,
  { serversPath, endS = END_S }: {
    readonly serversPath: string;
    readonly endS?: number;
  },
): Promise<Result> {
  const gossip = new Gossip(world);
  const balancer = new Balancer(views, world, gossip, serversPath);
  const harm: Harm = { dead: 0, wrong: 0, sick: 0, short: 0, none: 0 };
  const endMs = endS * 1_000;
  for (let nowMs = 0; nowMs < endMs;) {
    const hasUpdate = nowMs === 0 ||
      nowMs >= Math.min(world.nextMs, gossip.nextMs);
    if (hasUpdate) world.advanceTo(nowMs);
    if (balancer.isOutOfStep) await balancer.startOrStop(nowMs);
    balancer.step(hasUpdate ? gossip.observe(nowMs) : [], nowMs);
    const nextMs = Math.max(
      nowMs + 1,
      Math.min(world.nextMs, gossip.nextMs, balancer.nextMs, endMs),
    );
    addHarm(
      harm,
      world,
      balancer.servers.map(({ ip }) => ip),
      (nextMs - nowMs) / 1_000,
    );
    nowMs = nextMs;
  }
  const list = balancer.servers.map(({ name }) => name).sort().join(" ");
  const { dialCount: dials, emptyInRowMax } = balancer;
  return { ...harm, list, dials, emptyInRowMax };
}

function addHarm(
  harm: Harm,
  world: World,
  listed: readonly string[],
  seconds: number,
): void {
  const { capacity } = world;
  const outcomes = listed.map((ip) => world.outcomeAt(ip));
  for (const outcome of outcomes) {
    const counts = capacity.length > 0 || outcome === "wrong";
    if (outcome !== "works" && counts) harm[outcome] += seconds / listed.length;
  }
  const listedCapacity = capacity.filter((ip) => listed.includes(ip));
  if (2 * listedCapacity.length < capacity.length) harm.short += seconds;
  if (capacity.length > 0 && !outcomes.includes("works")) harm.none += seconds;
}
