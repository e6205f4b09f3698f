/**
 * Applies claims, which are the three messages that update membership: alive, suspect and dead.
 * Refutes false claims about this node.
 *
 * `precedence` in `member.ts` decides whether a claim counts. This file then changes the member
 * table, gossips the claim, starts or ends a suspicion, and notifies the layer above. Claims come
 * from packets, push/pulls, our own probes, expired suspicions and evidence of a crash.
 *
 * Source: memberlist `state.go` (aliveNode, suspectNode, deadNode, refute).
 */

import { SharedBuffer } from "../../kit/small_bytes.ts";
import { Memo } from "../../wire/message_codec.ts";
import {
  type Alive,
  type Dead,
  decodeMessage,
  encodeMessage,
  type Message,
  MessageType,
  type NodeDescriptor,
  type Suspect,
} from "../../wire/messages.ts";
import { problemOf } from "./acceptance.ts";
import { ClaimReport } from "./claim_report.ts";
import type { SwimCore } from "./core.ts";
import {
  promptIfDeparted,
  refusesPrunedMember,
} from "../refutation/restarted_members.ts";
import {
  type Descriptor,
  INCARNATION_MAX,
  isNearEnd,
  isNewer,
  isOlder,
  type KnownMember,
  Member,
  precedence,
} from "./member.ts";
import { Suspicion, suspicionTimeoutMs } from "./suspicion.ts";

/**
 * How long we must have suspected a member before we accept another member's dead message, as a
 * share of the probe timeout. A slow member may declare a healthy one dead, and its message could
 * otherwise arrive before the refutation.
 */
const REFUTATION_SHARE = 0.5;
/** From `farIncarnation` on, an incarnation may exceed the known one by this much. */
const FAR_WINDOW = 1_024;

type Claim = Alive | Suspect | Dead;

/** Caches decoded claims, because gossip repeats them. All engines of a process share the cache. */
const decodedClaims = new Memo(decodeMessage, {
  slots: 1_024,
  // Enough for the longest meta and a normal name.
  bytesMax: 768,
});

/**
 * Decodes one message of a packet. Claims come from the cache if they were decoded recently.
 *
 * @throws {WireError} if the bytes are not a valid message
 */
export function decodePart(part: Uint8Array): Message {
  const type = part[0];
  const isClaim = type === MessageType.alive || type === MessageType.suspect ||
    type === MessageType.dead;
  return isClaim ? decodedClaims.get(part) : decodeMessage(part);
}

/**
 * Caches the encoding of each claim that we gossip. The engines of one process share their decoded
 * claims, so they share this cache too.
 */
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

  /**
   * Gossips that we are alive, with our next incarnation and our current address and meta.
   *
   * @param onSpread called when the broadcast has finished
   */
  announce(onSpread?: () => void): void {
    const core = this.#core;
    core.raiseIncarnation();
    const node = core.describeSelf();
    const claim: Alive = { kind: "alive", incarnation: core.incarnation, node };
    const self = core.self ?? new Member(node);
    if (core.self === undefined) core.members.add(self);
    this.#becomeAlive(self, claim, node, onSpread);
  }

  /** Gossips that we leave. Call `SwimCore.beginLeave` first. */
  leave(onSpread: () => void): void {
    const core = this.#core;
    const { config: { name }, incarnation } = core;
    this.#becomeDead(core.claim("dead", { name, incarnation }), onSpread);
  }

  /**
   * Refutes a claim about this node by announcing a higher incarnation. Having to refute suggests
   * that we are slow, so it raises our health score (Lifeguard).
   *
   * A claim with the highest possible incarnation is forged, unless ours is close to it, and we do
   * not follow it. HashiCorp's agents that believed it keep us dead until they forget us, whatever
   * we say. All other members still know our real incarnation.
   */
  #refute(claim: Claim): void {
    const core = this.#core;
    if (core.self === undefined) return;
    this.#report.contradicted(core.self, claim);
    const claimed = claim.incarnation;
    if (claimed === INCARNATION_MAX && !isNearEnd(core.incarnation)) return;
    core.raiseIncarnation(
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
   * Returns whether an incarnation is too high to be true, and logs it if so. Callers skip this
   * check for the reply to our own push/pull, because HashiCorp's agents accept any incarnation and
   * continue from it, and we must be able to catch up with them.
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
   * Corrects a peer that gossips an outdated accusation, by sending it the newer state directly. We
   * do so in two cases: the accusation is about us and we have refuted it, or we have our own
   * evidence that the suspect has crashed, so that no other member would confirm the peer's
   * suspicion any more. Any other death may be false, so we do not help to spread it.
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

  /**
   * Applies an alive message.
   *
   * @param spread whether to gossip a new member; not needed if the whole cluster knows it
   */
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
    ) {
      promptIfDeparted(core, member);
      return;
    }
    if (isSelf && isOlder(incarnation, core.incarnation)) return;
    const problem = problemOf(node) ?? core.host.refuseMember(node) ??
      core.host.refuseCluster([node]);
    if (problem !== undefined) {
      this.#report.ignored(node.name, problem);
      return;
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
      this.#report.ignored(node.name, problem);
      return;
    }
    const record = new Member(core.describe(node));
    this.#report.alive(record, incarnation);
    record.state = "alive";
    record.incarnation = incarnation;
    const member = core.addMember(record);
    if (spread) this.#broadcastAlive(member, claim);
    core.emit({ kind: "memberJoin", member });
  }

  /**
   * Handles a known name at another address. This is a conflict, unless the member has left or has
   * been dead for `deadNodeReclaimMs`.
   */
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

  /** Refutes an alive message about this node unless it matches what we have announced. */
  #aliveAboutSelf(self: KnownMember, claim: Alive): void {
    const { node, incarnation } = claim;
    const isTrue = incarnation === this.#core.incarnation &&
      self.node.isSame(node, this.#core.portOf(node.port));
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
    const isFormNew = member.node.addr.length !== node.addr.length;
    core.members.setNode(member, node);
    member.incarnation = claim.incarnation;
    if (member.state !== "alive") {
      core.members.setState(member, "alive", core.nowMs);
    }
    this.#broadcastAlive(member, claim, onSpread);
    if (!wasLive) core.emit({ kind: "memberJoin", member });
    else if (isMetaNew) core.emit({ kind: "memberUpdate", member });
    else if (isFormNew) core.emit({ kind: "memberAddressForm", member });
  }

  #broadcastAlive(
    member: KnownMember,
    claim: Alive,
    onSpread?: () => void,
  ): void {
    const { node } = member;
    // If the claim had no port, gossip the default port that we filled in.
    const forwarded = node.port === claim.node.port
      ? claim
      : { ...claim, node };
    this.#core.broadcasts.queueNamed(
      member.name,
      encodeOnce(forwarded),
      onSpread,
    );
  }

  /** Returns the member's stored descriptor if the claim matches it, to avoid a copy. */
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
   * Gossip is not enough. If this node is cut off, it uses up its transmissions while no member
   * hears them, so the suspect never refutes. Confirmations from a later, short outage would then
   * make the old suspicion expire at once.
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

  /** Pings a suspect. `sendPing` adds the suspect message; the ack does not matter. */
  #askToRefute(member: KnownMember): void {
    const core = this.#core;
    core.sendPing(member, core.pingTo(member.name, core.acks.nextSeqNo()));
  }

  /**
   * Applies a suspect message.
   *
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

  /**
   * Sets the timer of a suspicion to its next step.
   *
   * @returns the instant of that step, ms
   */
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
   * Runs when a suspicion is about to expire, or has expired. If too few members have confirmed it,
   * we may only have missed the refutation, so we first ping the suspect a few times. A fully
   * confirmed suspicion gets no pings, because after a real failure every member would send them.
   */
  #suspicionDue(member: Member): void {
    const core = this.#core;
    const { nowMs } = core;
    const { suspicion } = member;
    if (suspicion === undefined || member.state !== "suspect") return;
    if (suspicion.deathMs <= nowMs) {
      this.#becomeDead(core.claim("dead", member));
      return;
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

  /**
   * Applies a dead message.
   *
   * @param from source address of the packet, if the claim came in one
   */
  dead(claim: Dead, from?: string): void {
    const core = this.#core;
    const member = core.members.get(claim.node);
    if (member === undefined) return;
    if (precedence(member, claim) === "ignore") {
      this.#answerStaleClaim(claim, member, from);
      return;
    }
    if (core.isSelf(claim.node) && !core.isLeaving) {
      this.#refute(claim);
      return;
    }
    const isHearsay = from !== undefined && claim.from !== claim.node;
    if (isHearsay && this.#mayRefute(member, claim)) return;
    this.#becomeDead(claim);
  }

  /**
   * Gives a member that another member calls dead a moment to refute, by suspecting it first.
   *
   * @returns whether that moment is still running; the suspicion's timer then declares the death
   */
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
    suspicion.acceptDeathAt(deathMs);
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
      // Our own departure has a separate queue, so that it does not wait behind other claims.
      core.broadcasts.withdraw(member.name);
      core.departures.queueNamed(member.name, encodeOnce(claim), onSpread);
    } else core.broadcasts.queueNamed(member.name, encodeOnce(claim), onSpread);
    member.incarnation = claim.incarnation;
    const hasLeft = claim.node === claim.from;
    core.members.setState(member, hasLeft ? "left" : "dead", core.nowMs);
    core.emit({ kind: "memberLeave", member, hasLeft });
  }
}
