/**
 * Tells members of their earlier lives, so that others believe that they are back.
 *
 * A member that starts again begins with a low incarnation, which is old to those who know that
 * its earlier life has ended. Whoever notices this accuses the member itself, naming the last
 * incarnation. If it lives, it refutes with a higher one, and that counts everywhere:
 *
 *     alive(1) ──▶ we know that it left with incarnation 1 ──▶ suspect(1) to the member itself
 *     alive(2) from the member ──▶ it is back
 *
 * The accusation is one packet, and `membership.ts` limits their rate. Now and then, somebody
 * asks a dead member, too. It may live and know nobody, as seeds that restart together, and
 * then asks for our state.
 */

import { formatEndpoint, formatIp } from "../kit/address.ts";
import type { Alive, NodeDescriptor } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import { isNewer, type KnownMember } from "./member.ts";

/** For so long after a departure, ms, older news of it arrives. No process starts sooner. */
const IN_FLIGHT_MS = 100;

/** Tells a member of an incarnation that others know. */
export function promptRefutation(
  core: SwimCore,
  node: NodeDescriptor,
  incarnation: number,
): void {
  if (!core.members.forgotten.mayPrompt(core.nowMs)) return;
  const address = formatEndpoint(formatIp(node.addr), core.portOf(node.port));
  const { name } = node;
  core.sendAlone(address, core.claim("suspect", { name, incarnation }));
}

/**
 * Asks one of the dead members whether it lives again. Call it once per probe interval: all
 * together then ask each of them about once in that time.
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

/** Others say with an old incarnation that a member is alive. Asks it if it was gone. */
export function promptIfDeparted(core: SwimCore, member: KnownMember): void {
  const isInFlight = core.nowMs - member.stateChangedMs < IN_FLIGHT_MS;
  if (member.isLive || isInFlight) return;
  promptRefutation(core, member.node, member.incarnation);
}

/** Whether a claim is older than the removal of its member on request. If so, asks it. */
export function refusesPrunedMember(
  core: SwimCore,
  { node, incarnation }: Alive,
): boolean {
  const { host, members: { forgotten } } = core;
  const known = forgotten.incarnationOf(node.name);
  if (isNewer(incarnation, known) || !host.isPruned(node.name)) return false;
  promptRefutation(core, node, known);
  return true;
}
