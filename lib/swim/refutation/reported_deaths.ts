/**
 * Treats a gossiped dead message as a suspicion first, so that the member has a moment to refute.
 *
 * A member that was slow or cut off may have declared healthy members dead. When it recovers,
 * its dead messages would arrive everywhere just before the refutations. A real death is delayed
 * only where no suspicion has preceded it.
 */

import type { Dead } from "../../wire/messages.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import { isNewer, type SwimRecord } from "../protocol/member.ts";
import type { Suspicion } from "../protocol/suspicion.ts";

/** How long we must have suspected a member before we accept its death, in probe timeouts. */
const REFUTATION_SHARE = 0.5;

export class ReportedDeaths {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  /** The suspicions whose death we have postponed. */
  readonly #postponed = new WeakSet<Suspicion>();

  constructor(core: SwimCore, claims: Claims) {
    this.#core = core;
    this.#claims = claims;
  }

  /** Returns whether the member still has time to refute. If it does not, we apply the claim then. */
  postpones(member: SwimRecord, claim: Dead): boolean {
    const core = this.#core;
    const { node: name, incarnation } = claim;
    const hasLeft = name === claim.from;
    if (hasLeft || core.isSelf(name)) return false;
    if (
      member.state !== "suspect" || isNewer(incarnation, member.incarnation)
    ) {
      this.#claims.suspect({ ...claim, kind: "suspect" });
    }
    const suspicion = core.members.get(name)?.suspicion as Suspicion;
    const deathMs = suspicion.startedMs +
      REFUTATION_SHARE * core.config.profile.probeTimeoutMs;
    if (deathMs <= core.nowMs) return false;
    if (this.#postponed.has(suspicion)) return true;
    this.#postponed.add(suspicion);
    core.deadlines.add(deathMs, () => {
      if (suspicion.isOver) return;
      this.#claims.dead(core.claim("dead", { name, incarnation }));
    });
    return true;
  }
}
