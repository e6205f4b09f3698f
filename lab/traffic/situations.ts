/**
 * Situations, each with its correct server list. `docs/reference/traffic.md` names the situations
 * that the traffic policy gets wrong.
 */

import {
  type Change,
  END_S,
  type Machine,
  type ServiceKind,
  World,
} from "./world.ts";

export interface Situation {
  readonly title: string;
  /** How many servers `w1`, `w2`, ... there are at first. */
  readonly servers: number;
  /** How many members of another role there are; 1 if absent. */
  readonly others?: number;
  readonly kind?: ServiceKind;
  /** When the list is read, s. */
  readonly atS: number;
  readonly right: string;
  /** The list of the rule, if it is not the right one. */
  readonly wrong?: string;
  /** @param w returns servers by their numbers, or all of them */
  story(
    world: World,
    w: (...numbers: number[]) => Machine[],
    others: Machine[],
  ): void;
}

const SICK: Change = { service: "sick" };
const DEAD: Change = { service: "dead" };
const CRASHED: Change = { agent: "crashed" };
const CHECK_WRONG: Change = { isCheckWrong: true };
const DRAINED: Change = { isDrained: true };
const FOUR = "w1 w2 w3 w4";

function oneOfFour(title: string, story: Situation["story"]): Situation {
  return {
    title: `one of four: ${title}`,
    servers: 4,
    atS: 40,
    right: "w2 w3 w4",
    story,
  };
}

/** Six servers become two by termination, and machines of this role get their addresses. */
function sixToTwo(role: string, reusedAtS: number): Omit<Situation, "title"> {
  return {
    servers: 6,
    atS: 200,
    right: "w1 w2",
    story(world, w) {
      world.terminate(10, w(3, 4, 5, 6));
      for (const machine of w(3, 4, 5, 6)) {
        world.reuse(reusedAtS, machine, role);
      }
    },
  };
}

function scaledToZero(world: World, w: () => Machine[]): void {
  world.shutDown(10, w());
  for (const machine of w()) world.reuse(120, machine, "stranger");
}

function retiredThenChecksFail(
  world: World,
  w: (...numbers: number[]) => Machine[],
): void {
  world.leave(10, w(4));
  world.set(15, w(4), DEAD);
  world.set(130, w(1, 2, 3), CHECK_WRONG);
}

function onlyFirstRecovers(
  world: World,
  w: (...numbers: number[]) => Machine[],
): void {
  world.set(10, w(), SICK);
  world.set(100, w(1), { service: "ok" });
}

export const SITUATIONS: readonly Situation[] = [
  oneOfFour("service killed", (world, w) => world.set(10, w(1), DEAD)),
  oneOfFour("agent crashed", (world, w) => world.set(10, w(1), CRASHED)),
  oneOfFour("reboot", (world, w) => world.reboot(10, w(1))),
  oneOfFour("drain", (world, w) => world.set(10, w(1), DRAINED)),
  {
    title: "all agents restart",
    servers: 4,
    atS: 13,
    right: FOUR,
    story: (world, w) => world.leave(10, w(), 3),
  },
  {
    title: "five of six agents restart",
    servers: 6,
    atS: 13,
    right: `${FOUR} w5 w6`,
    wrong: "w1",
    story: (world, w) => world.leave(10, w(2, 3, 4, 5, 6), 3),
  },
  {
    title: "the balancer restarts with a wrong key",
    servers: 2,
    atS: 1_400,
    right: "w1 w2",
    story(world) {
      world.restartBalancer(10, 60);
      world.cutBalancer(20, END_S, "keys");
    },
  },
  {
    title: "the balancer's gossip is dropped",
    servers: 4,
    atS: 1_400,
    right: FOUR,
    story: (world) => world.cutBalancer(10, END_S, "gossip"),
  },
  {
    title: "the balancer's gossip is dropped, and the service is UDP",
    servers: 4,
    kind: "udp",
    atS: 1_400,
    right: FOUR,
    story: (world) => world.cutBalancer(10, END_S, "gossip"),
  },
  // Rule 3 retains the servers of a dedicated balancer too, so only these situations need rule 4.
  {
    title: "the balancer is a server, and its gossip is dropped",
    servers: 4,
    atS: 1_400,
    right: `lb ${FOUR}`,
    story(world) {
      world.balancer.isServer = true;
      world.cutBalancer(10, END_S, "gossip");
    },
  },
  {
    title: "the balancer is a server, and all other machines lose power",
    servers: 4,
    atS: 200,
    right: "lb",
    wrong: `lb ${FOUR}`,
    story(world, w, others) {
      world.balancer.isServer = true;
      world.terminate(10, [...w(), ...others]);
    },
  },
  {
    title: "the balancer's gossip is dropped, and then a service dies",
    servers: 4,
    atS: 400,
    right: "w2 w3 w4",
    story(world, w) {
      world.cutBalancer(10, END_S, "gossip");
      world.set(200, w(1), DEAD);
    },
  },
  {
    title: "a partition, three of four beyond",
    servers: 4,
    atS: 20,
    right: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), { cut: "all" }),
  },
  {
    title: "six to two terminated, then w1 answers with errors",
    servers: 6,
    atS: 300,
    right: "w2",
    story(world, w) {
      world.terminate(10, w(3, 4, 5, 6));
      world.set(250, w(1), SICK);
    },
  },
  {
    title: "most of another role terminated, then w1 answers with errors",
    servers: 3,
    others: 5,
    atS: 300,
    right: "w2 w3",
    story(world, w, others) {
      world.terminate(10, others);
      world.set(250, w(1), SICK);
    },
  },
  {
    title: "six to two terminated, another role takes the addresses",
    ...sixToTwo("api", 60),
  },
  {
    title: "six to two terminated, strangers take the addresses",
    ...sixToTwo("stranger", 90),
  },
  {
    title: "six to two terminated, strangers listen there within 3 s",
    ...sixToTwo("stranger", 11.5),
    wrong: `${FOUR} w5 w6`,
  },
  {
    title: "only a backup is left, and its agent restarts",
    servers: 2,
    atS: 103,
    right: "b1",
    story(world, w) {
      world.terminate(10, w());
      world.leave(100, [world.add("b1")], 4);
    },
  },
  {
    title: "only a backup is left, and its check fails",
    servers: 2,
    atS: 150,
    right: "b1",
    story(world, w) {
      world.terminate(10, w());
      world.set(100, [world.add("b1")], CHECK_WRONG);
    },
  },
  {
    title: "the servers answer with errors, and the backup's agent restarts",
    servers: 2,
    atS: 103,
    right: "b1",
    story(world, w) {
      world.set(10, w(), SICK);
      world.leave(100, [world.add("b1")], 4);
    },
  },
  {
    title: "w2 left long ago, a stranger is there, and w1 gets another role",
    servers: 2,
    atS: 800,
    right: "",
    story(world, w) {
      world.shutDown(10, w(2));
      world.reuse(90, w(2)[0] as Machine, "stranger");
      world.set(700, w(1), { role: "api" });
    },
  },
  {
    title: "w2 left a minute ago, and w1 gets another role",
    servers: 2,
    atS: 100,
    right: "",
    story(world, w) {
      world.shutDown(10, w(2));
      world.set(70, w(1), { role: "api" });
    },
  },
  {
    title: "w4 has left, and the other checks fail for good",
    servers: 4,
    atS: 1_400,
    right: "w1 w2 w3",
    story: retiredThenChecksFail,
  },
  {
    title: "w4 has left, and the other checks fail for good, without a port",
    servers: 4,
    kind: "noPort",
    atS: 200,
    right: "w1 w2 w3",
    story: retiredThenChecksFail,
  },
  {
    title: "the last server is renamed, and then drained",
    servers: 1,
    atS: 90,
    right: "",
    story(world, w) {
      world.shutDown(10, w(1));
      world.reuse(20, w(1)[0] as Machine, "web");
      world.at(50, () => world.set(50, world.machines.slice(-1), DRAINED));
    },
  },
  {
    title: "two are critical but serve, and the other two are drained",
    servers: 4,
    atS: 90,
    right: "w3 w4",
    story(world, w) {
      world.set(10, w(3, 4), CHECK_WRONG);
      world.set(60, w(1, 2), DRAINED);
    },
  },
  {
    title: "two grow to five, and the new ones warm up",
    servers: 2,
    atS: 60,
    right: "w1 w2",
    story: (world) => world.grow(10, 3, 120),
  },
  {
    title: "three of four agents crash",
    servers: 4,
    atS: 300,
    right: FOUR,
    story: (world, w) => world.set(10, w(2, 3, 4), CRASHED, 60),
  },
  {
    title: "three of four agents crash, behind a firewall",
    servers: 4,
    kind: "firewall",
    atS: 300,
    right: FOUR,
    story: (world, w) => world.set(10, w(2, 3, 4), CRASHED, 60),
  },
  {
    title: "three of four agents crash, and the service is UDP",
    servers: 4,
    kind: "udp",
    atS: 300,
    right: FOUR,
    wrong: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), CRASHED),
  },
  {
    title: "three of four agents crash for over 10 minutes",
    servers: 4,
    atS: 900,
    right: FOUR,
    wrong: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), CRASHED),
  },
  {
    title: "three of four agents crash while the balancer's agent is down",
    servers: 4,
    others: 3,
    atS: 100,
    right: FOUR,
    story(world, w) {
      world.restartBalancer(10, 20);
      world.set(15, w(2, 3, 4), CRASHED);
    },
  },
  {
    title: "three of four services die",
    servers: 4,
    atS: 30,
    right: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), DEAD),
  },
  {
    title: "three of four checks are wrong",
    servers: 4,
    atS: 100,
    right: FOUR,
    wrong: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), CHECK_WRONG),
  },
  {
    title: "three of four answer with errors",
    servers: 4,
    atS: 100,
    right: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), SICK),
  },
  {
    title:
      "all answer with errors for 11 minutes, and their checks recover one by one",
    servers: 4,
    atS: 715,
    right: FOUR,
    story(world, w) {
      world.set(10, w(), SICK);
      world.set(690, w(), { service: "ok" });
      world.during(680, 45, w(2, 3, 4), [CHECK_WRONG, { isCheckWrong: false }]);
    },
  },
  {
    title: "all answer with errors, and w1 has just recovered",
    servers: 4,
    atS: 125,
    right: "w1",
    wrong: FOUR,
    story: onlyFirstRecovers,
  },
  {
    title: "all answer with errors, and w1 has recovered a minute ago",
    servers: 4,
    atS: 160,
    right: "w1",
    story: onlyFirstRecovers,
  },
  {
    title: "three of four answer with errors for over 10 minutes",
    servers: 4,
    atS: 700,
    right: "w1",
    story: (world, w) => world.set(10, w(2, 3, 4), SICK),
  },
  {
    title: "gossip is dropped at all servers, which have no port",
    servers: 4,
    others: 2,
    kind: "noPort",
    atS: 900,
    right: FOUR,
    story: (world, w) => world.set(10, w(), { cut: "gossip" }),
  },
  {
    title: "blue has left but still runs, and later green's agent restarts",
    servers: 2,
    atS: 303,
    right: "w2",
    story(world, w) {
      world.leave(10, w(1));
      world.set(10, w(1), { duty: "retired" });
      world.leave(300, w(2), 4);
    },
  },
  {
    title: "w1 answers with errors, and w2's agent is stopped",
    servers: 2,
    atS: 900,
    right: "w2",
    story(world, w) {
      world.set(10, w(1), SICK);
      world.leave(100, w(2));
    },
  },
  {
    title: "scaled to zero, and strangers come",
    servers: 2,
    atS: 200,
    right: "",
    wrong: "w1 w2",
    story: scaledToZero,
  },
  {
    title: "scaled to zero, and strangers come; after 10 minutes",
    servers: 2,
    atS: 620,
    right: "",
    story: scaledToZero,
  },
  {
    title:
      "scaled to zero, and the balancer's agent restarts; after 10 minutes",
    servers: 2,
    atS: 620,
    right: "",
    story(world, w) {
      scaledToZero(world, w);
      world.restartBalancer(300, 3);
    },
  },
  {
    title: "the only server is terminated",
    servers: 1,
    others: 3,
    atS: 1_400,
    right: "w1",
    story: (world, w) => world.terminate(10, w()),
  },
  {
    title: "all are terminated, and one new server comes",
    servers: 3,
    atS: 120,
    right: "n1",
    story(world, w) {
      world.terminate(10, w());
      world.grow(60, 1, 5);
    },
  },
  {
    title: "all checks are wrong before the balancer first starts",
    servers: 2,
    atS: 100,
    right: "w1 w2",
    story(world, w) {
      world.restartBalancer(0, 50);
      world.set(0, w(), CHECK_WRONG);
    },
  },
  {
    title: "all checks are wrong, and the machines are replaced",
    servers: 3,
    others: 3,
    atS: 200,
    right: "n1 n2",
    story(world, w) {
      world.set(10, w(), CHECK_WRONG);
      world.at(60, () => world.addMany("n", 2, CHECK_WRONG));
      world.terminate(100, w());
    },
  },
  {
    title: "the first server of a role warms up",
    servers: 0,
    atS: 60,
    right: "",
    wrong: "n1",
    story: (world) => world.grow(10, 1, 120),
  },
  {
    title: "the first server of a role does not listen yet",
    servers: 0,
    atS: 60,
    right: "",
    story: (world) => world.at(10, () => world.add("n1", DEAD)),
  },
  {
    title: "w2 is retired but still runs, and soon w1's check is wrong",
    servers: 2,
    atS: 100,
    right: "w1",
    wrong: "w2",
    story(world, w) {
      world.leave(10, w(2));
      world.set(10, w(2), { duty: "retired" });
      world.set(15, w(1), CHECK_WRONG);
    },
  },
  {
    title:
      "three of four agents stop, and soon the fourth server answers with errors",
    servers: 4,
    atS: 100,
    right: "w2 w3 w4",
    story(world, w) {
      world.leave(10, w(2, 3, 4), 300);
      world.set(15, w(1), SICK);
    },
  },
  {
    title:
      "two agents crash, strangers get the addresses, and then w3 answers with errors",
    servers: 4,
    atS: 300,
    right: "w4",
    story(world, w) {
      world.set(10, w(1, 2), CRASHED);
      world.terminate(60, w(1, 2));
      for (const machine of w(1, 2)) world.reuse(120, machine, "stranger");
      world.set(200, w(3), SICK);
    },
  },
  {
    title: "all checks are wrong, and after 11 minutes a service dies",
    servers: 4,
    atS: 770,
    right: "w2 w3 w4",
    story(world, w) {
      world.set(10, w(), CHECK_WRONG);
      world.set(670, w(1), DEAD);
    },
  },
  {
    title:
      "most agents are lost for minutes, and a stranger gets an address between two dials",
    servers: 4,
    atS: 500,
    right: "w1 w2 w3",
    wrong: FOUR,
    story(world, w) {
      world.set(10, w(2, 3, 4), CRASHED);
      world.terminate(400, w(4));
      world.reuse(412, w(4)[0] as Machine, "stranger");
    },
  },
];

export function worldOf(
  { servers, others = 1, kind, story }: Situation,
): World {
  const world = new World(1, kind);
  const all = world.addMany("w", servers);
  const w = (...numbers: number[]) =>
    all.filter((_, i) => numbers.length === 0 || numbers.includes(i + 1));
  story(world, w, world.addMany("o", others, { role: "other" }));
  return world;
}
