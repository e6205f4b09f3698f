/**
 * The member that starts a suspicion resends the suspect message to the suspect, once per probe
 * timeout.
 *
 * Gossip is not enough. If the accuser is cut off, it uses up its transmissions while no member
 * receives them, so the suspect never refutes. The timeout of a suspicion counts from its start, so
 * confirmations from a later, short outage would make that old suspicion expire at once.
 */

import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";

/** Pings a suspect until its present suspicion ends. `sendPing` adds the suspect message. */
export function resendSuspicion(core: SwimCore, suspect: SwimRecord): void {
  const { name, suspicion } = suspect;
  core.deadlines.add(core.nowMs + core.config.profile.probeTimeoutMs, () => {
    if (suspicion?.isOver !== false) return;
    core.sendPing(suspect, core.pingTo(name, core.acks.nextSeqNo()));
    resendSuspicion(core, suspect);
  });
}
