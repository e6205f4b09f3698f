/**
 * Corrects a peer that gossips an outdated accusation, by sending it the newer state directly.
 *
 * The peer has missed that state, and gossip about it may be over. We answer in two cases: the
 * accusation is about us and we have refuted it, or we have our own evidence that the suspect has
 * crashed, so that no other member would confirm the peer's suspicion any more. Any other death may
 * be false, so we do not help to spread it.
 */

import type { Dead, Suspect } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";

export interface StaleClaim {
  readonly member: SwimRecord;
  readonly claim: Suspect | Dead;
  /** Source address of the packet. */
  readonly from: string;
  /** Whether we have our own evidence that this incarnation of the member has crashed. */
  readonly hasCrashed: boolean;
}

export function answerStaleClaim(
  core: SwimCore,
  { member, claim, from, hasCrashed }: StaleClaim,
): void {
  const { name, node, state, incarnation } = member;
  const isOurs = core.isSelf(name) && !core.isLeaving;
  const isProven = claim.kind === "suspect" && state === "dead" && hasCrashed;
  if (!(isOurs || isProven) || !core.replies.admitStaleClaim(from)) return;
  const alive = { kind: "alive", incarnation, node } as const;
  core.sendAlone(from, isOurs ? alive : core.claim("dead", member));
}
