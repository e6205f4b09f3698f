/**
 * Helps a restarted member to get back into the cluster.
 *
 * A restarted process begins again with a low incarnation. Members that saw its previous process
 * die or leave consider its alive message outdated, and ignore it. A member that notices this
 * *prompts* a refutation: it sends the restarted member a suspect message with the last known
 * incarnation. The restarted member refutes with a higher incarnation, which all members accept:
 *
 *     alive(1) ──▶ we know that it left with incarnation 1 ──▶ suspect(1) to the member itself
 *     alive(2) from the member ──▶ it is back
 *
 * A prompt is one packet, and `membership.ts` limits their rate. Dead members are also prompted
 * regularly. Such a member may be running again without knowing any peer, as happens when all seeds
 * restart together. The prompt makes it start a push/pull with us.
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import type { Alive, NodeDescriptor } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import { isNewer, type KnownMember } from "../protocol/member.ts";

/**
 * Alive messages that arrive this soon after a departure were still in flight, ms. No process
 * restarts that fast.
 */
const IN_FLIGHT_MS = 100;

/** Sends a node a suspect message about itself, so that it refutes with a higher incarnation. */
export function promptRefutation(
  core: SwimCore,
  node: NodeDescriptor,
  incarnation: number,
): void {
  if (!core.members.mayPrompt(core.nowMs)) return;
  const address = formatEndpoint(formatIp(node.addr), core.portOf(node.port));
  const { name } = node;
  core.sendAlone(address, core.claim("suspect", { name, incarnation }));
}

/**
 * Sometimes prompts a random dead member. Call this once per probe interval. The probability is
 * chosen so that the whole cluster prompts each dead member about once per interval.
 */
export function promptDeadMember(core: SwimCore): void {
  const { members, random } = core;
  const { liveCount } = members;
  const departedCount = members.size - liveCount;
  if (departedCount === 0 || !random.chance(departedCount / liveCount)) return;
  const [member] = members.pick(1, ({ state }) => state === "dead");
  if (member === undefined) return;
  promptRefutation(core, member.node, member.incarnation);
}

/** Handles an outdated alive message: if the member is dead or has left, it may have restarted. */
export function promptIfDeparted(core: SwimCore, member: KnownMember): void {
  const isInFlight = core.nowMs - member.stateChangedMs < IN_FLIGHT_MS;
  if (member.isLive || isInFlight) return;
  promptRefutation(core, member.node, member.incarnation);
}

/**
 * Returns whether an alive message must be ignored because an operator has pruned the member and
 * the message is no newer than that. If so, prompts the member, in case it really is running.
 */
export function refusesPrunedMember(
  core: SwimCore,
  { node, incarnation }: Alive,
): boolean {
  const { host, members } = core;
  const known = members.forgottenIncarnation(node.name);
  if (isNewer(incarnation, known) || !host.isPruned(node.name)) return false;
  promptRefutation(core, node, known);
  return true;
}
