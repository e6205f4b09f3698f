/**
 * Generates random fault plans and random cluster configurations from a seed.
 *
 * Every fault is drawn, whether or not its class is switched on; the classes
 * that are off are removed afterwards. So a failing seed can be reduced by
 * switching off one class after another, and the remaining faults stay the
 * same. The idea is from TigerBeetle: docs/internals/vopr.md in its repository.
 */

import { Random } from "../../kit/random.ts";
import { CLUSTER_TAG } from "../../serf/member/cluster_name.ts";
import type { Action, Plan, Step, StrangerKind } from "../actions.ts";
import type { ClusterOptions, SimSettings } from "../cluster_options.ts";
import type { FaultClass, FaultMask } from "../faults.ts";
import { deriveSeed } from "../fingerprint.ts";
import type { LinkProfile } from "../network.ts";

/** What a random plan depends on. */
export interface FaultPlanOptions {
  readonly seed: number;
  readonly nodes: number;
  /** When faults begin, ms. The cluster should have formed by then. */
  readonly fromMs: number;
  /** When all faults have ended, ms: partitions heal, paused nodes resume. */
  readonly toMs: number;
  readonly mask: FaultMask;
  /**
   * Average time between two faults in a small cluster, ms.
   *
   * @default {8000}
   */
  readonly everyMs?: number;
}

/** Shortest and longest duration of a fault, ms. */
const FAULT_MIN_MS = 500;
const FAULT_MAX_MS = 25_000;
const FAULT_EVERY_MS = 8_000;
/** A larger cluster has one fault in that time for this many nodes. */
const NODES_PER_FAULT = 20;
/** Pauses last longer than other faults by this factor, to outlast any suspicion. */
const PAUSE_FACTOR = 3;
/** Share of the crashed nodes that do not join after their restart, but wait for a reconnect. */
const FOUND_SHARE = 0.25;
const ADDRESS_LOSS_MAX_MS = 60_000;
const JUMP_MAX_MS = 300_000;
/** Longest delay of a message in a slow node, ms. */
const SLOW_MAX_MS = 4_000;
/** Time that a graceful leave takes with few exceptions, ms. */
const LEAVE_MS = 8_000;
/** How long a proxy refuses all connections while it starts again, ms. */
const PROXY_MS = 2_000;
/** Time between two nodes of a rolling restart, ms, and the maximum number of nodes restarted. */
const ROLL_EVERY_MS = 6_000;
const ROLLED_MAX = 8;
/** Factor for the wait before a name is reused: sometimes the death is known by then. */
const REUSE_FACTOR = 2;

/** Possible faults and actions. Some are listed twice, to be more frequent. */
const CHOICES = [
  "partition",
  "isolation",
  "threeWay",
  "bridge",
  "oneWay",
  "crash",
  "crash",
  "machineCrash",
  "pause",
  "pause",
  "clockJump",
  "slow",
  "slow",
  "nameReuse",
  "massLeave",
  "rollingRestart",
  "userEvent",
  "userEvent",
  "setTags",
  "leave",
] as const;

const FOREIGN_KINDS = ["unnamed", "named", "namesake"] as const;

type Add = (atMs: number, action: Action) => void;

/**
 * Draws a random plan with all classes of faults, and with user events, changes
 * of tags and leaves in between.
 *
 * Node 0 never crashes, leaves or pauses, so that other nodes can always join
 * through it. At the end of the plan, nothing is cut, paused or slow any more.
 */
export function drawFaultPlan(options: FaultPlanOptions): Plan {
  const { nodes, fromMs, toMs, mask } = options;
  const steps: Step[] = [];
  const add: Add = (atMs, action) =>
    steps.push({ atMs: Math.min(atMs, toMs), action });
  for (const draw of drawAll(options)) addFault(draw, options, add);
  const keys = new Random(deriveSeed(options.seed, 0x4b45_59));
  const rotateMs = fromMs + keys.fraction() * (toMs - fromMs) / 2;
  if (mask.has("keyRotation")) {
    add(rotateMs, { kind: "rotateKeys", untilMs: toMs });
  }
  if (mask.has("refusal")) addRefusals(options, add);
  if (mask.has("firewall")) addFirewall(options, add);
  if (mask.has("reset")) addResets(options, add);
  addForeignClusters(options, add);
  if (mask.has("addressLoss")) addAddressLosses(options, add);
  for (let node = 0; node < nodes; node++) {
    add(toMs, { kind: "slow", node, byMs: 0 });
    if (node > 0) add(toMs, { kind: "resume", node });
  }
  add(fromMs, { kind: "noise", isOn: true });
  add(toMs, { kind: "noise", isOn: false });
  add(toMs, { kind: "heal" });
  return steps.sort((a, b) => a.atMs - b.atMs);
}

/**
 * A proxy on all machines briefly refuses connections. Later, a firewall refuses them on one link
 * for longer.
 */
function addRefusals(
  { seed, nodes, fromMs, toMs }: FaultPlanOptions,
  add: Add,
): void {
  const random = new Random(deriveSeed(seed, 0x5245_46));
  const halfMs = (toMs - fromMs) / 2;
  const proxyMs = fromMs + random.fraction() * halfMs;
  add(proxyMs, { kind: "refuse" });
  add(proxyMs + PROXY_MS, { kind: "accept" });
  const firewallMs = fromMs + halfMs + random.fraction() * halfMs;
  const from = random.below(nodes);
  const to = (from + 1 + random.below(nodes - 1)) % nodes;
  add(firewallMs, { kind: "refuse", link: { from, to } });
  add(firewallMs + FAULT_MAX_MS, { kind: "accept" });
}

/** The firewall of one node rejects everything, mostly for a few seconds. */
function addFirewall(
  { seed, nodes, fromMs, toMs }: FaultPlanOptions,
  add: Add,
): void {
  const random = new Random(deriveSeed(seed, 0x4657_4c));
  const node = random.below(nodes);
  const startMs = fromMs + random.fraction() * (toMs - fromMs);
  const lastingMs = FAULT_MIN_MS + random.fraction() ** 3 * FAULT_MAX_MS;
  add(startMs, { kind: "firewall", node, isOn: true });
  add(startMs + lastingMs, { kind: "firewall", node, isOn: false });
}

/** A firewall resets all open streams twice. The third time, it silently drops their packets. */
function addResets(
  { seed, fromMs, toMs }: FaultPlanOptions,
  add: Add,
): void {
  const random = new Random(deriveSeed(seed, 0x5253_54));
  const thirdMs = (toMs - fromMs) / 3;
  for (const [i, isSilent] of [false, false, true].entries()) {
    const atMs = fromMs + (i + random.fraction()) * thirdMs;
    add(atMs, { kind: "reset", isSilent });
  }
}

/**
 * Adds faults that involve foreign clusters. A seed is withdrawn at the start. In half of the
 * runs, a member becomes the seed of all nodes, stops, and returns at another address. Foreign
 * clusters take over the abandoned addresses.
 */
function addForeignClusters(
  { seed, nodes, fromMs, toMs, mask }: FaultPlanOptions,
  add: Add,
): void {
  const random = new Random(deriveSeed(seed, 0x5354_52));
  const seeker = random.below(nodes);
  if (mask.has("seedWithdrawal")) {
    add(fromMs, { kind: "withdrawSeed", node: seeker });
  }
  const fault = "addressReuse";
  if (!random.chance(0.5) || !mask.has(fault)) return;
  const node = 1 + random.below(nodes - 1);
  const goneMs = fromMs + (1 + random.fraction()) * (toMs - fromMs) / 8;
  const isGraceful = random.chance(0.3);
  const reusedMs = goneMs + (isGraceful ? LEAVE_MS : FAULT_MIN_MS);
  const by = FOREIGN_KINDS[random.below(FOREIGN_KINDS.length)] as StrangerKind;
  add(goneMs, { kind: "makeSeed", node });
  add(goneMs, { kind: isGraceful ? "leave" : "crash", node, fault });
  add(reusedMs, { kind: "reuseAddress", node, by });
  add(reusedMs, { kind: "userEvent", node: 0, name: "ours-only" });
  add(toMs, { kind: "restart", node, wipes: true, fault });
}

/** A machine is without its address in each half of the plan, from a moment to a minute. */
function addAddressLosses(
  { seed, nodes, fromMs, toMs }: FaultPlanOptions,
  add: Add,
): void {
  const random = new Random(deriveSeed(seed, 0x4144_52));
  const halfMs = (toMs - fromMs) / 2;
  for (const beginMs of [fromMs, fromMs + halfMs]) {
    const node = 1 + random.below(nodes - 1);
    const lastingMs = random.fraction() ** 2 *
      Math.min(halfMs, ADDRESS_LOSS_MAX_MS);
    const lostMs = beginMs + random.fraction() * (halfMs - lastingMs);
    const isNew = random.chance(0.5);
    add(lostMs, { kind: "loseAddress", node });
    add(lostMs + lastingMs, { kind: "regainAddress", node, isNew });
  }
}

/** Makes the draws for every possible choice, whether or not it is on. */
function drawAll(options: FaultPlanOptions) {
  const { seed, nodes, fromMs, toMs, everyMs = FAULT_EVERY_MS } = options;
  const random = new Random(deriveSeed(seed, 0x504c_414e));
  const rate = Math.max(1, nodes / NODES_PER_FAULT) / everyMs;
  const count = Math.ceil((toMs - fromMs) * rate);
  return Array.from({ length: count }, (_, i) => {
    const startMs = fromMs + random.fraction() * (toMs - fromMs);
    const lastingMs = FAULT_MIN_MS +
      random.fraction() ** 2 * (FAULT_MAX_MS - FAULT_MIN_MS);
    return {
      i,
      startMs,
      /** The drawn duration, which `endMs` cuts off at the end of the plan. */
      lastingMs,
      endMs: Math.min(startMs + lastingMs, toMs),
      choice: CHOICES[random.below(CHOICES.length)] as typeof CHOICES[number],
      /** Any node but node 0. */
      victim: 1 + random.below(nodes - 1),
      other: random.below(nodes),
      comesBack: random.chance(0.75),
      keepsDisk: random.chance(0.5),
      isGraceful: random.chance(0.5),
      /** A draw in [0, 1), which each kind of fault uses in its own way. */
      fraction: random.fraction(),
      halves: Array.from({ length: nodes }, () => random.below(2)),
      thirds: Array.from({ length: nodes }, () => random.below(3)),
    };
  });
}

/** Adds the steps of a fault if its class is switched on. */
function addFault(
  draw: ReturnType<typeof drawAll>[number],
  { nodes, toMs, mask }: FaultPlanOptions,
  add: Add,
): void {
  const { i, choice, startMs, endMs, lastingMs, fraction } = draw;
  const { victim, other, comesBack, keepsDisk, isGraceful } = draw;
  const isUserAction = choice === "userEvent" || choice === "setTags" ||
    choice === "leave";
  if (!isUserAction && !mask.has(choice)) return;
  /** When a paused or slow node recovers. */
  const recoveredMs = startMs + PAUSE_FACTOR * lastingMs;
  const comeBack = (atMs: number, node: number, isFound = false) => {
    const fault: FaultClass = keepsDisk ? "restartWithState" : "restart";
    if (!comesBack || !mask.has(fault)) return;
    const alone = isFound && "ifSought";
    add(atMs, { kind: "restart", node, wipes: !keepsDisk, alone });
    // The machine announces itself before it has joined.
    if (isGraceful) add(atMs, { kind: "userEvent", node, name: `boot-${i}` });
  };
  switch (choice) {
    case "partition":
    case "isolation":
    case "threeWay":
    case "bridge": {
      const { halves, thirds } = draw;
      const alone = halves.map((_, node) => Number(node === other));
      const groups = {
        partition: halves,
        bridge: halves,
        threeWay: thirds,
        isolation: alone,
      }[choice];
      const bridge = { node: other, isHeard: isGraceful };
      add(startMs, {
        kind: "partition",
        groups,
        fault: choice,
        ...(choice === "bridge" && { bridge }),
      });
      add(endMs, { kind: "heal" });
      break;
    }
    case "oneWay":
      if (other === victim) break;
      add(startMs, { kind: "block", from: victim, to: other });
      add(endMs, { kind: "heal" });
      break;
    case "crash":
    case "machineCrash":
      add(startMs, { kind: "crash", node: victim, fault: choice });
      comeBack(endMs, victim, fraction < FOUND_SHARE);
      break;
    case "pause":
      add(startMs, { kind: "pause", node: victim });
      add(recoveredMs, { kind: "resume", node: victim });
      break;
    case "clockJump": {
      const byMs = 1 + Math.floor(fraction ** 2 * JUMP_MAX_MS);
      add(startMs, { kind: "jumpClock", node: other, byMs });
      break;
    }
    case "slow":
      add(startMs, { kind: "slow", node: other, byMs: fraction * SLOW_MAX_MS });
      add(recoveredMs, { kind: "slow", node: other, byMs: 0 });
      break;
    case "nameReuse": {
      const kind = isGraceful ? "leave" : "crash";
      add(startMs, { kind, node: victim, fault: choice });
      const backMs = startMs + REUSE_FACTOR * lastingMs +
        (isGraceful ? LEAVE_MS : 0);
      add(backMs, { kind: "relocate", node: victim });
      // It may have lost the vote about its name, so the operator starts it again.
      add(toMs, { kind: "restart", node: victim, wipes: true, fault: choice });
      break;
    }
    case "massLeave": {
      const leavers = 2 + Math.floor(fraction * (nodes - 1) / 2);
      for (const node of nodesFrom(victim, leavers, nodes)) {
        add(startMs, { kind: "leave", node, fault: choice });
        if (!comesBack) continue;
        const backMs = startMs + LEAVE_MS + lastingMs;
        const wipes = !keepsDisk;
        add(backMs, { kind: "restart", node, wipes, fault: choice });
      }
      break;
    }
    case "rollingRestart": {
      const rolled = Math.min(nodes - 1, ROLLED_MAX);
      for (const [k, node] of nodesFrom(victim, rolled, nodes).entries()) {
        const atMs = startMs + k * ROLL_EVERY_MS;
        if (atMs >= toMs) break;
        const wipes = !keepsDisk;
        const kind = isGraceful ? "leave" : "crash";
        add(atMs, { kind, node, fault: choice });
        const backMs = atMs + (isGraceful ? LEAVE_MS : ROLL_EVERY_MS / 2);
        add(backMs, { kind: "restart", node, wipes, fault: choice });
      }
      break;
    }
    case "userEvent":
      // Two in a row, because their order matters.
      for (const name of [`open-${i}`, `shut-${i}`]) {
        add(startMs, { kind: "userEvent", node: other, name });
      }
      break;
    case "setTags": {
      const tags = new Map([["round", String(i)]]);
      add(startMs, { kind: "setTags", node: other, tags });
      break;
    }
    case "leave":
      add(startMs, { kind: "leave", node: victim });
      comeBack(endMs, victim);
      break;
  }
}

/** Returns the indexes of consecutive nodes, wrapping around and skipping node 0. */
function nodesFrom(first: number, count: number, nodes: number): number[] {
  const others = nodes - 1;
  return Array.from(
    { length: Math.min(count, others) },
    (_, k) => 1 + (first - 1 + k) % others,
  );
}

/** Draws a random level of noise for all links. */
export function drawNoise(
  seed: number,
): Pick<
  LinkProfile,
  | "loss"
  | "duplication"
  | "reordering"
  | "streamBreak"
  | "tailChance"
  | "tailMs"
> {
  const random = new Random(deriveSeed(seed, 0x4e4f_4953));
  return {
    loss: random.fraction() * 0.25,
    duplication: random.fraction() * 0.1,
    reordering: random.fraction() * 0.2,
    streamBreak: random.fraction() * 0.3,
    tailChance: random.fraction() * 0.05,
    tailMs: random.fraction() ** 2 * 5_000,
  };
}

/** AES-128, the fastest. */
const KEY_BYTES = 16;
/** In some runs, a member's name can be reused after it has been dead for this long, ms. */
const RECLAIM_MS = 1_000;

/** Draws a random cluster configuration: snapshots, keys and settings. */
export function drawCircumstances(
  seed: number,
): Pick<ClusterOptions, "snapshots" | "keys"> & {
  readonly settings: SimSettings;
} {
  const random = new Random(deriveSeed(seed, 0x5345_54));
  const rejoinAfterLeave = random.chance(0.5);
  const isEncrypted = random.chance(0.5);
  const deadNodeReclaimMs = random.chance(0.5) ? RECLAIM_MS : 0;
  return {
    snapshots: { rejoinAfterLeave },
    ...(isEncrypted && { keys: [new Uint8Array(KEY_BYTES).fill(1)] }),
    settings: { swim: { deadNodeReclaimMs } },
  };
}

/** Gives half of the clusters a name, as `cluster_name` does. */
export function drawClusterName(seed: number): SimSettings {
  const clusterName = "ours";
  return new Random(deriveSeed(seed, 0x4e41_4d)).chance(0.5)
    ? { clusterName, tags: new Map([[CLUSTER_TAG, clusterName]]) }
    : {};
}
