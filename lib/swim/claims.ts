/**
 * Applies claims about members: alive, suspect and dead. Refutes them when they are about
 * ourselves.
 *
 * `precedence` in `member.ts` decides whether a claim counts. This file then changes the member
 * table, passes the claim on, starts or ends a suspicion, and tells the layer above. Claims
 * come from packets, push/pulls, our own probes, expired suspicions and evidence of a crash.
 *
 * Source: memberlist `state.go` (aliveNode, suspectNode, deadNode, refute).
 */

import { equalBytes } from "../kit/bytes.ts";
import { isPacked, SharedBuffer } from "../kit/small_bytes.ts";
import {
  type Alive,
  type Dead,
  encodeMessage,
  type NodeDescriptor,
  type Suspect,
} from "../wire/messages.ts";
import { problemOf } from "./acceptance.ts";
import { ClaimReport } from "./claim_report.ts";
import type { SwimCore } from "./core.ts";
import { promptIfDeparted, refusesPrunedMember } from "./restarted_members.ts";
import {
  type Descriptor,
  INCARNATION_MAX,
  isNearEnd,
  isNewer,
  isOlder,
  type KnownMember,
  Member,
  nextIncarnation,
  precedence,
} from "./member.ts";
import { Suspicion, suspicionTimeoutMs } from "./suspicion.ts";

/**
 * How long we must have suspected a member before we believe others who call it dead, as a
 * share of the probe timeout. Slow members do so wrongly, and that news would overtake the
 * refutation.
 */
const REFUTATION_SHARE = 0.5;
/** From `farIncarnation` on, an incarnation may exceed the known one by this much. */
const FAR_WINDOW = 1_024;

type Claim = Alive | Suspect | Dead;

/** Encodings of the claims that we pass on, shared by the engines of a process as those are. */
const encodings = new WeakMap<Claim, Uint8Array>();
const encoded = new SharedBuffer(8_192);

function encodeOnce(claim: Claim): Uint8Array {
  let bytes = encodings.get(claim);
  if (bytes === undefined) {
    bytes = encoded.copy(encodeMessage(claim));
    encodings.set(claim, bytes);
  }
  return bytes;
}

export class Claims {
  readonly #core: SwimCore;
  readonly #report: ClaimReport;

  constructor(core: SwimCore) {
    this.#core = core;
    this.#report = new ClaimReport(core);
  }

  // --- Ourselves ------------------------------------------------------------

  /** Announces our next incarnation. @param onSpread called once that was gossiped */
  announce(onSpread?: () => void): void {
    const core = this.#core;
    core.incarnation = nextIncarnation(core.incarnation);
    const node = core.describeSelf();
    const claim: Alive = { kind: "alive", incarnation: core.incarnation, node };
    const self = core.self ?? new Member(node);
    if (core.self === undefined) core.members.add(self);
    this.#becomeAlive(self, claim, node, onSpread);
  }

  /** Announces that we leave. Set `core.isLeaving` first. */
  leave(onSpread: () => void): void {
    const core = this.#core;
    const { config: { name }, incarnation } = core;
    this.#becomeDead(core.claim("dead", { name, incarnation }), onSpread);
  }

  /**
   * Announces a newer incarnation than the claim names. Having to refute is a sign that we are
   * slow (Lifeguard).
   *
   * Only a forged accusation names the last incarnation out of nowhere. Members of the original
   * that believe it call us dead until they have forgotten us. The others know ours, so we keep
   * that.
   */
  #refute(claim: Claim): void {
    const core = this.#core;
    if (core.self === undefined) return;
    this.#report.contradicted(core.self, claim);
    const claimed = claim.incarnation;
    if (claimed === INCARNATION_MAX && !isNearEnd(core.incarnation)) return;
    core.incarnation = nextIncarnation(
      isNewer(claimed, core.incarnation) ? claimed : core.incarnation,
    );
    const self = core.members.writable(core.self);
    self.incarnation = core.incarnation;
    core.awareness.apply(1);
    core.metrics.refuted.add();
    this.#broadcastAlive(self, {
      kind: "alive",
      incarnation: core.incarnation,
      node: self.node,
    });
    this.#endSuspicion(self);
    if (!self.isLive) core.members.setState(self, "alive", core.nowMs);
  }

  /**
   * Refuses an incarnation that is too high to be true. The reply to a push/pull of ours is
   * exempt: HashiCorp's members accept any incarnation and count on from it.
   */
  refusesIncarnation(name: string, incarnation: number): boolean {
    const core = this.#core;
    const { farIncarnation } = core.config.limits;
    if (incarnation < farIncarnation) return false;
    const known = core.isSelf(name)
      ? core.incarnation
      : core.members.get(name)?.incarnation ?? 0;
    if (incarnation <= known + FAR_WINDOW) return false;
    this.#report.tooFarAhead({ name, incarnation }, known);
    return true;
  }

  /**
   * Somebody passes on an outdated accusation. We send the newer news directly in two cases: we
   * have refuted it ourselves, or the suspect has crashed by our own evidence, and nobody else
   * will confirm the suspicion now. Any other death may be false and must not be helped on.
   */
  #answerStaleClaim(
    { kind }: Suspect | Dead,
    member: KnownMember,
    from: string | undefined,
  ): void {
    const core = this.#core;
    const { name, node, state, incarnation, crashedIncarnation } = member;
    const isOurs = core.isSelf(name) && !core.isLeaving;
    const isProven = kind === "suspect" && state === "dead" &&
      incarnation === crashedIncarnation;
    if (from === undefined || !(isOurs || isProven)) return;
    if (!core.replies.admitStaleClaim(from)) return;
    const alive = { kind: "alive", incarnation, node } as const;
    core.sendAlone(from, isOurs ? alive : core.claim("dead", member));
  }

  // --- Alive ----------------------------------------------------------------

  /** @param spread whether to gossip it on; not needed if the whole cluster knows */
  alive(claim: Alive, spread = true): void {
    const core = this.#core;
    const { node, incarnation } = claim;
    const member = core.members.get(node.name);
    const isSelf = core.isSelf(node.name);
    if (isSelf && core.isLeaving) return;

    const isAddressKnown = member !== undefined &&
      member.node.isAt(node.addr, core.portOf(node.port));
    // Most alive messages repeat what we know and end here.
    if (
      isAddressKnown && !isSelf && !isNewer(incarnation, member.incarnation)
    ) return promptIfDeparted(core, member);
    if (isSelf && isOlder(incarnation, core.incarnation)) return;
    const problem = problemOf(node) ?? core.host.refuseMember(node) ??
      core.host.refuseCluster([node]);
    if (problem !== undefined) {
      return this.#report.ignored(node.name, problem);
    }

    if (member === undefined) {
      this.#addMember(claim, spread);
    } else if (!isAddressKnown) {
      this.#aliveElsewhere(member, claim);
    } else if (isSelf) {
      this.#aliveAboutSelf(member, claim);
    } else {
      this.#becomeAlive(member, claim, this.#describe(member, node));
    }
  }

  #addMember(claim: Alive, spread: boolean): void {
    const core = this.#core;
    const { node, incarnation } = claim;
    // No member announces incarnation 0.
    if (incarnation === 0) return;
    if (refusesPrunedMember(core, claim)) return;
    const { membersMax } = core.config;
    if (core.members.size >= membersMax) {
      const problem = `the member table is full (${membersMax})`;
      return this.#report.ignored(node.name, problem);
    }
    const record = new Member(core.describe(node));
    this.#report.alive(record, incarnation);
    record.state = "alive";
    record.incarnation = incarnation;
    const member = core.addMember(record);
    if (spread) this.#broadcastAlive(member, claim);
    core.emit({ kind: "memberJoin", member });
  }

  /** A known name at another address either takes over a free name or conflicts. */
  #aliveElsewhere(member: KnownMember, claim: Alive): void {
    const core = this.#core;
    const { deadNodeReclaimMs } = core.config;
    const described = core.describe(claim.node);
    const isReclaimable = member.state === "left" ||
      (member.state === "dead" && deadNodeReclaimMs > 0 &&
        core.nowMs - member.stateChangedMs > deadNodeReclaimMs);
    if (isReclaimable) {
      this.#report.moved(member, described.address);
      this.#becomeAlive(member, claim, described);
    } else {
      this.#report.conflict(member, described.address);
      core.emit({ kind: "conflict", existing: member, other: described });
    }
  }

  #aliveAboutSelf(self: KnownMember, claim: Alive): void {
    const { node, incarnation } = claim;
    const isTrue = incarnation === this.#core.incarnation &&
      isPacked(self.node.packedMeta, node.meta) &&
      equalBytes(node.vsn, self.node.vsn);
    if (!isTrue) this.#refute(claim);
  }

  #becomeAlive(
    known: KnownMember,
    claim: Alive,
    node: Descriptor,
    onSpread?: () => void,
  ): void {
    const core = this.#core;
    const member = core.members.writable(known);
    this.#report.alive(member, claim.incarnation);
    this.#endSuspicion(member);
    const wasLive = member.isLive;
    const isMetaNew = member.node.packedMeta !== node.packedMeta;
    core.members.setNode(member, node);
    member.incarnation = claim.incarnation;
    if (member.state !== "alive") {
      core.members.setState(member, "alive", core.nowMs);
    }
    this.#broadcastAlive(member, claim, onSpread);
    if (!wasLive) core.emit({ kind: "memberJoin", member });
    else if (isMetaNew) core.emit({ kind: "memberUpdate", member });
  }

  #broadcastAlive(
    member: KnownMember,
    claim: Alive,
    onSpread?: () => void,
  ): void {
    const { node } = member;
    // If the claim had no port, pass on the one that we filled in.
    const forwarded = node.port === claim.node.port
      ? claim
      : { ...claim, node };
    this.#core.broadcasts.queueNamed(
      member.name,
      encodeOnce(forwarded),
      onSpread,
    );
  }

  /** Reuses our descriptor if the claim says the same. */
  #describe(member: KnownMember, node: NodeDescriptor): Descriptor {
    const core = this.#core;
    return member.node.isSame(node, core.portOf(node.port))
      ? member.node
      : core.describe(node);
  }

  // --- Suspect --------------------------------------------------------------

  /**
   * Suspects a member because of what we have seen ourselves. If that begins a suspicion, we
   * repeat it to the member once per probe timeout until the suspicion ends.
   *
   * Gossip is not enough. If we are the one who is cut off, its transmissions are used up
   * unheard, and the member never refutes. Confirmations of a later, short outage would then
   * end the old suspicion at once.
   */
  accuse(accused: Pick<KnownMember, "name" | "incarnation">): void {
    const core = this.#core;
    if (!this.suspect(core.claim("suspect", accused))) return;
    const member = core.members.get(accused.name);
    if (member?.suspicion !== undefined) this.#remind(member, member.suspicion);
  }

  #remind(member: KnownMember, suspicion: Suspicion): void {
    const { config, deadlines, nowMs } = this.#core;
    deadlines.add(nowMs + config.profile.probeTimeoutMs, () => {
      if (suspicion.timer.isClosed) return;
      this.#askToRefute(member);
      this.#remind(member, suspicion);
    });
  }

  /** Nobody awaits the ack. The ping tells the member that we suspect it. */
  #askToRefute(member: KnownMember): void {
    const core = this.#core;
    core.sendPing(member, core.pingTo(member.name, core.acks.nextSeqNo()));
  }

  /**
   * @param from source address of the packet, if the claim came in one
   * @returns whether this began the suspicion of another member
   */
  suspect(claim: Suspect, from?: string): boolean {
    const core = this.#core;
    const member = core.members.get(claim.node);
    if (member === undefined) return false;
    switch (precedence(member, claim)) {
      case "ignore":
        this.#answerStaleClaim(claim, member, from);
        return false;
      case "confirm":
        this.#confirmSuspicion(member, claim);
        return false;
      case "apply":
        if (core.isSelf(claim.node)) {
          this.#refute(claim);
          return false;
        }
        this.#becomeSuspect(member, claim);
        return true;
    }
  }

  #becomeSuspect(known: KnownMember, claim: Suspect): void {
    const core = this.#core;
    const member = core.members.writable(known);
    const { profile } = core.config;
    this.#report.accused(claim, true);
    // A suspicion of an older incarnation has been refuted.
    this.#endSuspicion(member);
    core.broadcasts.queueNamed(member.name, encodeOnce(claim));
    member.incarnation = claim.incarnation;
    core.members.setState(member, "suspect", core.nowMs);

    const others = core.members.size - 2;
    const wanted = profile.suspicionMult - 2;
    const minMs = suspicionTimeoutMs(
      profile.suspicionMult,
      core.members.size,
      profile.probeIntervalMs,
    );
    member.suspicion = new Suspicion(
      // With too few members to confirm it, start with the shortest timeout.
      others < wanted ? 0 : wanted,
      minMs,
      minMs * profile.suspicionMaxTimeoutMult,
      core.nowMs,
      claim.from,
      core.deadlines.add(Infinity, () => this.#suspicionDue(member)),
    );
    this.#planStep(member.suspicion);
  }

  /** @returns when we look at the suspicion again */
  #planStep(suspicion: Suspicion): number {
    const { config, nowMs } = this.#core;
    const { probeTimeoutMs } = config.profile;
    const atMs = suspicion.nextStepMs(probeTimeoutMs, nowMs);
    suspicion.timer.set(atMs);
    return atMs;
  }

  #confirmSuspicion(member: KnownMember, claim: Suspect): void {
    const { suspicion } = member;
    if (!suspicion?.confirm(claim.from)) return;
    this.#report.accused(claim, false);
    this.#core.broadcasts.queueNamed(member.name, encodeOnce(claim));
    this.#planStep(suspicion);
  }

  /**
   * A suspicion is about to expire, or has expired. If too few others have accused the member,
   * we may have missed its refutation, and ask it a few times. With all confirmations we do
   * not: after a real failure, every member would ask.
   */
  #suspicionDue(member: Member): void {
    const core = this.#core;
    const { nowMs } = core;
    const { suspicion } = member;
    if (suspicion === undefined || member.state !== "suspect") return;
    if (suspicion.deathMs <= nowMs) {
      return this.#becomeDead(core.claim("dead", member));
    }
    const isAsked = suspicion.takeLastChance(nowMs);
    const isOver = this.#planStep(suspicion) <= nowMs;
    if (isAsked) this.#askToRefute(member);
    else if (isOver) {
      this.#report.expired(member.name, suspicion);
      this.#becomeDead(core.claim("dead", member));
    }
  }

  #endSuspicion(member: Member): void {
    if (member.suspicion === undefined) return;
    member.suspicion.timer.close();
    member.suspicion = undefined;
  }

  // --- Dead -----------------------------------------------------------------

  /** @param from source address of the packet, if the claim came in one */
  dead(claim: Dead, from?: string): void {
    const core = this.#core;
    const member = core.members.get(claim.node);
    if (member === undefined) return;
    if (precedence(member, claim) === "ignore") {
      return this.#answerStaleClaim(claim, member, from);
    }
    if (core.isSelf(claim.node) && !core.isLeaving) {
      return this.#refute(claim);
    }
    const isHearsay = from !== undefined && claim.from !== claim.node;
    if (isHearsay && this.#mayRefute(member, claim)) return;
    this.#becomeDead(claim);
  }

  /** Suspects a member that others call dead. @returns whether it still has time to refute */
  #mayRefute(member: KnownMember, claim: Dead): boolean {
    const { config, members, nowMs } = this.#core;
    if (
      member.state !== "suspect" ||
      isNewer(claim.incarnation, member.incarnation)
    ) {
      this.#becomeSuspect(member, { ...claim, kind: "suspect" });
    }
    const suspicion = members.get(claim.node)?.suspicion;
    if (suspicion === undefined) return false;
    const deathMs = suspicion.startedMs +
      REFUTATION_SHARE * config.profile.probeTimeoutMs;
    if (deathMs <= nowMs) return false;
    suspicion.deathMs = deathMs;
    suspicion.timer.set(deathMs);
    return true;
  }

  #becomeDead(claim: Dead, onSpread?: () => void): void {
    const core = this.#core;
    const known = core.members.get(claim.node);
    if (known === undefined) return;
    const member = core.members.writable(known);
    this.#report.dead(claim);
    this.#endSuspicion(member);
    if (core.isSelf(member.name)) {
      // News of our departure must not wait behind news of others.
      core.broadcasts.withdraw(member.name);
      core.departures.queueNamed(member.name, encodeOnce(claim), onSpread);
    } else core.broadcasts.queueNamed(member.name, encodeOnce(claim), onSpread);
    member.incarnation = claim.incarnation;
    const hasLeft = claim.node === claim.from;
    core.members.setState(member, hasLeft ? "left" : "dead", core.nowMs);
    core.emit({ kind: "memberLeave", member, hasLeft });
  }
}
