/**
 * Generates seeded operations: two or three faults, all equally likely, each affecting one, some or
 * all servers.
 */

import { type Change, type Machine, type ServiceKind, World } from "./world.ts";

interface Occasion {
  readonly world: World;
  readonly atS: number;
  readonly forS: number;
  /** The servers that it hits. */
  readonly hit: readonly Machine[];
  /** The members of other roles. */
  readonly others: readonly Machine[];
  pick<T>(...items: T[]): T;
  /** Changes the servers for a while, all within some seconds or a minute. */
  lasting(change: Change, back: Change): void;
  /** Gives some addresses of the servers to new machines. */
  reuse(): void;
}

const TROUBLES: Readonly<Record<string, (occasion: Occasion) => void>> = {
  "terminated": ({ world, atS, hit, reuse }) => {
    world.terminate(atS, hit);
    reuse();
  },
  "shut down": ({ world, atS, hit, reuse }) => {
    world.shutDown(atS, hit);
    reuse();
  },
  "other roles terminated": ({ world, atS, others }) =>
    world.terminate(atS, others),
  "reboot": ({ world, atS, hit }) => world.reboot(atS, hit),
  "agents restart": ({ world, atS, hit }) => world.leave(atS, hit, 3),
  "agents stop": ({ world, atS, hit, forS }) => world.leave(atS, hit, forS),
  "retired, and terminated later": ({ world, atS, hit, forS }) => {
    world.leave(atS, hit);
    world.set(atS, hit, { duty: "retired" });
    world.terminate(atS + forS + 3, hit);
  },
  "agents crash": ({ lasting }) =>
    lasting({ agent: "crashed" }, { agent: "runs" }),
  "services die": ({ lasting }) =>
    lasting({ service: "dead" }, { service: "ok" }),
  "services answer with errors": ({ lasting }) =>
    lasting({ service: "sick" }, { service: "ok" }),
  "checks are wrong": ({ lasting }) =>
    lasting({ isCheckWrong: true }, { isCheckWrong: false }),
  "drained": ({ world, atS, forS, hit }) =>
    world.during(atS, forS, hit, [{ isDrained: true }, { isDrained: false }]),
  "new servers warm up": ({ world, atS, forS, hit }) =>
    world.grow(atS, hit.length + 1, Math.min(forS, 120)),
  "gossip fails": ({ world, atS, forS, hit, pick }) =>
    world.during(atS, forS, hit, [
      { cut: pick("keys", "gossip") },
      { cut: "none" },
    ]),
  "partition": ({ world, atS, forS, hit }) =>
    world.during(atS, forS, hit, [{ cut: "all" }, { cut: "none" }]),
  "balancer cut off": ({ world, atS, forS, pick }) =>
    world.cutBalancer(atS, forS, pick("keys", "gossip", "all")),
  "balancer's agent restarts": ({ world, atS, pick }) =>
    world.restartBalancer(atS, pick(3, 60)),
};

/** @returns the world, and a line for each of its troubles */
export function operationOf(
  seed: number,
  kind: ServiceKind,
): {
  readonly world: World;
  readonly story: readonly string[];
  readonly hasWrongChecks: boolean;
} {
  const world = new World(seed, kind);
  const { random } = world;
  const pick = <T>(...items: T[]): T => items[random.below(items.length)] as T;
  const servers = world.addMany("w", pick(1, 2, 2, 3, 3, 4, 6, 10, 20, 50));
  const all = servers.concat(world.addMany("b", pick(0, 0, 0, 1, 2)));
  const others = world.addMany("o", pick(0, 1, 2, 5, 10), { role: "other" });
  const story = [
    `${servers.length} servers, ${
      all.length - servers.length
    } backups, ${others.length} others`,
  ];
  let hasWrongChecks = false;
  const reused = new Set<Machine>();
  for (let count = pick(2, 3); count > 0; count--) {
    const atS = 10 + world.upTo(pick(20, 120, 400));
    const forS = pick(5, 30, 120, 900);
    const [share, first] = [pick(0, 0.3, 0.6, 0.8, 1), pick(...all)];
    const hit = pick(all, servers).filter((each) =>
      each === first || world.upTo(1) < share
    );
    const [title, trouble] = pick(...Object.entries(TROUBLES));
    hasWrongChecks ||= trouble === TROUBLES["checks are wrong"];
    story.push(
      `${atS.toFixed(0)} s, for ${forS} s: ${title}; ${
        hit.map(({ name }) => name)
      }`,
    );
    trouble({
      world,
      atS,
      forS,
      hit,
      others,
      pick,
      lasting: (change, back) =>
        world.during(atS, forS, hit, [change, back], pick(1, 10, 60)),
      reuse() {
        for (const machine of hit) {
          if (reused.has(machine) || !random.chance(0.3)) continue;
          reused.add(machine);
          const role = pick("stranger", "stranger", "api", "web");
          world.reuse(
            atS + 20 + world.upTo(400),
            machine,
            role,
            pick("ok", "dead"),
          );
        }
      },
    });
  }
  return { world, story, hasWrongChecks };
}
