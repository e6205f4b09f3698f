/** The incidents that `serf why` must explain, and what it may say of each. */

import { Cluster } from "../../../lib/sim/cluster.ts";
import type { LinkProfile } from "../../../lib/sim/network.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import type { Cause } from "../../../lib/parts/why/words.ts";

/** Whom an incident hits, somebody near it, and somebody else. */
export interface Cast {
  readonly victim: SimNode;
  readonly neighbour: SimNode;
  readonly third: SimNode;
}
export type Role = keyof Cast;
export const ROLES: readonly Role[] = ["victim", "neighbour", "third"];

export interface IncidentContext extends Cast {
  readonly cluster: Cluster;
  run(forMs: number): void;
}

export interface Incident {
  /** For people. */
  readonly what: string;
  /** Makes it happen, and runs until it has had its effect. */
  begin(context: IncidentContext): void;
  /** Repairs it. */
  end(context: IncidentContext): void;
  /** What each may say of the victim while it lasts; by default, what the third may. */
  readonly says:
    & { readonly third: readonly Cause[] }
    & {
      readonly [role in Role]?: readonly Cause[];
    };
  /** What one agent may take it for as long as it asks nobody else. */
  readonly alone?: readonly Cause[];
  /** What everybody may say of everybody while it lasts. */
  readonly common?: readonly Cause[];
  /** What may be told of the victim when it is over, besides that it is healthy. */
  readonly history?: readonly Cause[];
  /** Who is at fault besides the victim. */
  readonly guilty?: readonly Role[];
  readonly link?: Partial<LinkProfile>;
}

const heal = ({ cluster }: IncidentContext) => cluster.heal();
const restart = ({ cluster, victim }: IncidentContext) =>
  cluster.restart(victim);

/** Cuts the cluster into parts by the place of a node, the victim being in the first. */
function cut(
  context: IncidentContext,
  partOf: (place: number, node: SimNode) => number,
) {
  const { cluster, victim, run } = context;
  const { length } = cluster.nodes;
  cluster.partition(
    cluster.nodes.map((node) =>
      partOf((node.index - victim.index + length) % length, node)
    ),
  );
  run(40_000);
}

/**
 * A bad network for all, long enough for what is rare.
 *
 * @param alike what it looks like in the connectivity tests of one member, which must blame nobody
 */
function noise(
  what: string,
  cause: Cause,
  link: Partial<LinkProfile>,
  ...alike: readonly Cause[]
): Incident {
  return {
    what,
    link,
    begin({ cluster, run }) {
      cluster.network.setNoise(true);
      run(120_000);
    },
    end: ({ cluster }) => cluster.network.setNoise(false),
    says: { third: [cause] },
    // It cannot tell the network from its own cable.
    alone: ["healthy"],
    common: [cause, ...alike],
    history: [cause],
  };
}

/** Starts a member with other keys than the cluster has. */
function startWith(
  { cluster, victim, run }: IncidentContext,
  keys: readonly Uint8Array[],
): void {
  victim.savedKeys = keys;
  cluster.restart(victim);
  run(60_000);
}

const OTHER_KEYS: Omit<Incident, "what" | "begin"> = {
  end({ cluster, victim, third, run }) {
    cluster.crash(victim);
    victim.savedKeys = third.keyring?.keys();
    run(1_000);
    cluster.restart(victim);
  },
  says: { third: ["keyDiffers"], victim: ["keyDiffers"] },
  history: ["restarted", "restartedBlank", "keysChanged"],
};

export const INCIDENTS = {
  killed: {
    what: "a process is killed",
    begin({ cluster, victim, run }) {
      cluster.crash(victim);
      run(20_000);
    },
    end: restart,
    says: { third: ["crashed"] },
    history: ["restarted"],
  },
  justKilled: {
    what: "a process was killed a moment ago",
    begin({ cluster, victim, run }) {
      cluster.crash(victim);
      run(500);
    },
    end: restart,
    says: { third: ["crashed"] },
    history: ["restarted"],
  },
  machineGone: {
    what: "a machine goes down",
    begin({ cluster, victim, run }) {
      cluster.crash(victim, "machineCrash");
      run(40_000);
    },
    end: restart,
    says: { third: ["silent"] },
    history: ["restarted"],
  },
  stopped: {
    what: "a process stands still",
    begin({ cluster, victim, run }) {
      cluster.pause(victim);
      run(30_000);
    },
    end: ({ cluster, victim }) => cluster.resume(victim),
    says: { third: ["hung"] },
    history: ["paused"],
  },
  stoppedBriefly: {
    what: "two processes stand still for 5 s",
    begin({ cluster, victim, neighbour, run }) {
      for (const node of [victim, neighbour]) cluster.pause(node);
      run(5_000);
    },
    end({ cluster, victim, neighbour }) {
      for (const node of [victim, neighbour]) cluster.resume(node);
    },
    says: { third: ["hung"] },
    history: ["paused"],
  },
  blank: {
    what: "a member starts again with an empty disk",
    begin({ cluster, victim, run }) {
      cluster.crash(victim);
      run(10_000);
      cluster.restart(victim, undefined, { wipes: true });
      run(10_000);
    },
    end: () => {},
    says: { third: ["restartedBlank", "healthy"] },
    history: ["restartedBlank"],
  },
  rolling: {
    what: "two members are restarted in turn",
    begin({ cluster, victim, neighbour, run }) {
      for (const node of [neighbour, victim]) {
        cluster.crash(node);
        run(3_000);
        cluster.restart(node);
        run(3_000);
      }
    },
    end: () => {},
    says: { third: ["restarted", "healthy"] },
    history: ["restarted"],
    guilty: ["neighbour"],
  },
  left: {
    what: "a member leaves",
    begin({ cluster, victim, run }) {
      cluster.leave(victim);
      run(20_000);
    },
    end: restart,
    says: { third: ["left"] },
    history: ["restarted"],
  },
  forced: {
    what: "a dead member is forced out",
    begin({ cluster, victim, third, run }) {
      cluster.crash(victim);
      run(20_000);
      cluster.perform({
        kind: "forceLeave",
        node: third.index,
        target: victim.index,
        prune: false,
      });
      run(5_000);
    },
    end: restart,
    says: { third: ["forced"], neighbour: ["forced", "left", "crashed"] },
    history: ["restarted"],
  },
  isolated: {
    what: "one member is cut off",
    begin: (context) => cut(context, (place) => Number(place === 0)),
    end: heal,
    says: { third: ["silent"], victim: ["isolated"] },
    history: ["isolated"],
  },
  halves: {
    what: "the network is cut in halves",
    begin: (context) =>
      cut(
        context,
        (place, node) =>
          Number(
            node === context.neighbour || (node !== context.third && place < 4),
          ),
      ),
    end: heal,
    says: {
      third: ["cut"],
      neighbour: ["healthy", "cut"],
      victim: ["healthy", "cut"],
    },
    common: ["cut"],
    history: ["cut"],
  },
  threeParts: {
    what: "the network is cut in three parts",
    begin: (context) =>
      cut(
        context,
        (place, node) =>
          node === context.third
            ? 2
            : node === context.neighbour
            ? 0
            : place % 3,
      ),
    end: heal,
    says: {
      third: ["cut"],
      neighbour: ["healthy", "cut"],
      victim: ["healthy", "cut"],
    },
    common: ["cut"],
    history: ["cut"],
  },
  link: {
    what: "two members do not reach each other",
    begin({ cluster, victim, neighbour, run }) {
      cluster.block(victim, neighbour);
      cluster.block(neighbour, victim);
      run(60_000);
    },
    end: heal,
    says: {
      third: ["healthy", "link"],
      neighbour: ["link"],
      victim: ["healthy", "link"],
    },
    history: ["link"],
    guilty: ["neighbour"],
  },
  oneWay: {
    what: "packets pass in one direction only",
    begin({ cluster, victim, neighbour, run }) {
      cluster.block(victim, neighbour);
      run(60_000);
    },
    end: heal,
    says: {
      third: ["healthy", "oneWay"],
      neighbour: ["oneWay"],
      victim: ["healthy", "oneWay"],
    },
    alone: ["link"],
    history: ["oneWay"],
    guilty: ["neighbour"],
  },
  refusal: {
    what: "a firewall refuses connections between two members",
    begin({ cluster, victim, neighbour, run }) {
      cluster.network.refuse({ from: neighbour.index, to: victim.index });
      run(60_000);
    },
    end: ({ cluster }) => cluster.network.accept(),
    says: {
      third: ["healthy", "refusal"],
      neighbour: ["refusal"],
      victim: ["healthy", "refusal"],
    },
    history: ["refusal"],
    guilty: ["neighbour"],
  },
  badCable: {
    what: "one member loses 20 % of its packets",
    begin({ cluster, victim, run }) {
      cluster.network.impair(victim.index, { sent: 0.2, received: 0.2 });
      run(120_000);
    },
    end: ({ cluster, victim }) =>
      cluster.network.impair(victim.index, undefined),
    says: { third: ["lossy"], victim: ["lossy"] },
    history: ["slow"],
  },
  slow: {
    what: "a member answers 2 s late",
    begin({ cluster, victim, run }) {
      cluster.slow(victim, 2_000);
      run(45_000);
    },
    end: ({ cluster, victim }) => cluster.slow(victim, 0),
    says: { third: ["slow"], victim: ["slow"] },
    history: ["slow"],
  },
  clockJump: {
    what: "a clock jumps ahead by 60 s",
    begin({ cluster, victim, run }) {
      cluster.jumpClock(victim, 60_000);
      run(10_000);
    },
    end: () => {},
    says: { third: ["clockJumped", "healthy"] },
    alone: ["paused"],
    history: ["clockJumped"],
  },
  moved: {
    what: "a member comes back at another address",
    begin({ cluster, victim, run }) {
      cluster.crash(victim);
      run(20_000);
      cluster.relocate(victim);
      run(20_000);
    },
    end: () => {},
    says: { third: ["moved", "restartedBlank", "healthy"] },
    history: ["moved", "restartedBlank"],
  },
  moving: {
    what: "a machine gets another address, and its agent does not notice",
    begin({ cluster, victim, run }) {
      cluster.changeAddress(victim);
      run(60_000);
    },
    end({ cluster, victim, run }) {
      cluster.crash(victim);
      // Nobody else may still believe in the old address.
      run(60_000);
      cluster.restart(victim);
    },
    says: { third: ["silent", "misaddressed"], victim: ["udpFiltered"] },
    history: ["moved", "restarted"],
  },
  twins: {
    what: "two nodes claim one name",
    begin({ cluster, victim, third, run }) {
      const twin = cluster.addNode(victim.name);
      cluster.start(twin, [third]);
      run(20_000);
    },
    end({ cluster, run }) {
      cluster.crash(cluster.nodes.at(-1) as SimNode, "machineCrash");
      run(60_000);
    },
    says: { third: ["claimed"], victim: ["claimed", "healthy"] },
    // The other one may not have contacted it lately.
    alone: ["healthy"],
  },
  longGone: {
    what: "a machine went down a quarter of an hour ago",
    begin({ cluster, victim, run }) {
      cluster.crash(victim, "machineCrash");
      run(15 * 60_000);
    },
    end: restart,
    says: { third: ["silent"] },
    history: ["restarted"],
  },
  wrongKey: {
    ...OTHER_KEYS,
    what: "a member has another key",
    begin(context) {
      context.cluster.crash(context.victim);
      context.run(5_000);
      startWith(context, [new Uint8Array(16).fill(2)]);
    },
  },
  rotation: {
    what: "an operator changes the keys",
    begin({ cluster, run }) {
      cluster.perform({ kind: "rotateKeys", untilMs: cluster.nowMs + 60_000 });
      run(30_000);
    },
    end: () => {},
    says: { third: ["keysChanged", "healthy"] },
    common: ["keysChanged"],
    history: ["keysChanged"],
  },
  oldKey: {
    ...OTHER_KEYS,
    what: "a member has missed a change of keys",
    begin(context) {
      const { cluster, victim, third, run } = context;
      cluster.crash(victim);
      run(5_000);
      const keys = third.keyring?.keys().map((key) => key.slice()) ?? [];
      cluster.perform({ kind: "rotateKeys", untilMs: cluster.nowMs + 60_000 });
      run(40_000);
      startWith(context, keys);
    },
    common: ["keysChanged"],
  },
  loss: noise("20 % of packets are lost", "loss", { loss: 0.2 }, "lossy"),
  duplicates: noise("10 % of packets arrive twice", "duplicates", {
    duplication: 0.1,
  }),
  reordering: noise("20 % of packets are held back", "lateness", {
    reordering: 0.2,
  }),
  lateness: noise("5 % of packets take up to 3 s", "lateness", {
    tailChance: 0.05,
    tailMs: 3_000,
  }, "lossy"),
  brokenStreams: {
    ...noise("30 % of connections break", "brokenStreams", {
      streamBreak: 0.3,
    }),
    // There are few, so a quiet minute is possible.
    says: { third: ["brokenStreams", "healthy"] },
  },
} satisfies Record<string, Incident>;

export type IncidentName = keyof typeof INCIDENTS;
export const INCIDENT_NAMES = Object.keys(INCIDENTS) as IncidentName[];
