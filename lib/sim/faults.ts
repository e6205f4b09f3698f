/**
 * The classes of faults in a simulated cluster, and counts of them.
 *
 * `fault_plan.ts` draws random plans of faults. A class that is switched off
 * never happens, and the random draws for the other classes stay the same.
 */

/** All classes of faults. */
export const FAULT_CLASSES = [
  // Faults of links, packet by packet.
  "loss",
  "duplication",
  "reordering",
  /** A packet takes much longer than the others. */
  "tail",
  "streamBreak",
  // Cuts of the network.
  /** Two parts that cannot reach each other. */
  "partition",
  /** One node that cannot reach any other. */
  "isolation",
  "threeWay",
  /** Two parts, and a node that receives from both, and may also reach both. */
  "bridge",
  /** A link that works in one direction. */
  "oneWay",
  /** A firewall or a proxy refuses connections, while packets pass. */
  "refusal",
  /** The firewall of a node rejects all inbound traffic. Idle connections stay open. */
  "firewall",
  /** A firewall ends the open connections, or silently drops all their packets. */
  "reset",
  // Faults of nodes.
  /** A process ends. Its machine then refuses connections. */
  "crash",
  /** A machine goes down with its process, so that nothing answers, and no connection closes. */
  "machineCrash",
  /** A node comes back with its keys and an empty disk. */
  "restart",
  /** A node comes back with its disk. */
  "restartWithState",
  "pause",
  /** A clock that jumps forward, as in a virtual machine after a pause. */
  "clockJump",
  /** A node that handles each message late. */
  "slow",
  /** A node comes back under the same name at another address. */
  "nameReuse",
  /** A machine is without its address for a while, and gets it or another one back. */
  "addressLoss",
  /** The address of a seed that is gone is given to a node of another cluster. */
  "addressReuse",
  /** A node starts during a partition, and sends an event before it has joined. */
  "joinDuringCut",
  /** A member is alone for minutes before another node joins. */
  "longAlone",
  // Actions of operators.
  /** A seed is withdrawn while it is dialed, and another cluster gets its address. */
  "seedWithdrawal",
  "keyRotation",
  "massLeave",
  "rollingRestart",
] as const;

/** A class of faults. */
export type FaultClass = typeof FAULT_CLASSES[number];

/** The ways to cut the network into parts. */
export type CutClass =
  | "partition"
  | "isolation"
  | "threeWay"
  | "bridge"
  | "joinDuringCut";

/** How often each fault happened: packets lost or late, restarts, steps of a rotation. */
export type FaultCounts = Record<FaultClass, number>;

/** The classes that are switched on. */
export type FaultMask = ReadonlySet<FaultClass>;

/** All classes are switched on. */
export const ALL_FAULTS: FaultMask = new Set(FAULT_CLASSES);
/** All classes are switched off. */
export const NO_FAULTS: FaultMask = new Set();

export function noFaultCounts(): FaultCounts {
  const counts = FAULT_CLASSES.map((fault) => [fault, 0]);
  return Object.fromEntries(counts);
}
