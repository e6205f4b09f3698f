/**
 * The SWIM layer's record of one member, and the rules for which claims (alive, suspect and dead
 * messages) change it.
 *
 *     alive ──suspect──▶ suspect ──timeout──▶ dead
 *
 *     alive, suspect ──dead, from another member──▶ dead
 *     alive, suspect ──dead, from the member itself──▶ left
 *     any state ──alive, with a higher incarnation──▶ alive
 *
 * Only the member itself raises its incarnation, and a claim only counts if it is about the
 * incarnation that we know or a newer one. So a live member always has the last word: its newest
 * alive message beats every accusation, in whatever order they arrive.
 *
 * Source: SWIM (Das et al. 2002), section 4.2; memberlist `state.go`.
 */

import { formatEndpoint, formatIp, isSameIp } from "../../kit/address.ts";
import { copyBytes, equalBytes, hashOfText } from "../../kit/bytes.ts";
import {
  isPacked,
  packBytes,
  SharedBuffer,
  transient,
} from "../../kit/small_bytes.ts";
import { Memo } from "../../wire/message_codec.ts";
import type { NodeDescriptor, NodeStateName } from "../../wire/messages.ts";
import type { Suspicion } from "./suspicion.ts";

/**
 * A member as the SWIM layer shows it to others. Its values change over time.
 *
 * @internal
 */
export interface SwimMember {
  readonly name: string;
  readonly node: NodeDescriptor;
  /** `node.addr` as text. */
  readonly ip: string;
  /** `ip:port` for packets and streams. */
  readonly address: string;
  readonly state: NodeStateName;
  readonly incarnation: number;
}

/** The fields of a member's record that change. */
export interface MemberFields {
  readonly node: Descriptor;
  readonly state: NodeStateName;
  readonly incarnation: number;
  /** When the state last changed, ms. It is only used for members that are dead or have left. */
  readonly stateChangedMs: number;
  /** Present exactly while the state is `suspect`. */
  readonly suspicion: Suspicion | undefined;
}

/**
 * The record of a member. Only `Membership.update` changes it, and may replace it in doing so. Code
 * that follows a member over time therefore keeps its name, and looks the record up again.
 */
export class SwimRecord implements SwimMember, MemberFields {
  readonly state: NodeStateName = "alive";
  readonly stateChangedMs: number = Number.NEGATIVE_INFINITY;
  readonly suspicion: Suspicion | undefined = undefined;

  constructor(readonly node: Descriptor, readonly incarnation: number) {}

  get name(): string {
    return this.node.name;
  }

  get ip(): string {
    return this.node.ip;
  }

  get address(): string {
    return this.node.address;
  }

  /** Newest protocol version that the member understands; 0 if unknown. */
  get protocolMax(): number {
    return this.node.vsn[1] ?? 0;
  }

  /** Alive or suspect; the layer above does not distinguish these. */
  get isLive(): boolean {
    return this.state === "alive" || this.state === "suspect";
  }
}

// --- Which claims count -----------------------------------------------------

/**
 * The highest incarnation. It wraps around to 1, because 0 means unknown. Without the wrap, a
 * member whose incarnation an attacker has raised this far could never refute or announce again.
 */
export const INCARNATION_MAX = 0xffff_ffff;
/** An incarnation up to this value counts as newer than one within this distance of the maximum. */
const WRAP_WINDOW = 1_024;

export function nextIncarnation(incarnation: number): number {
  return incarnation === INCARNATION_MAX ? 1 : incarnation + 1;
}

/** Whether an incarnation is so high that the next ones begin again at 1. */
export function isNearEnd(incarnation: number): boolean {
  return incarnation > INCARNATION_MAX - WRAP_WINDOW;
}

/**
 * Whether a claimed incarnation is newer than the one that we hold, allowing for the wrap-around. A
 * very high number always counts as newer than a low one here, even if it is a late message from
 * before the wrap; `Claims.refusesIncarnation` filters those out first.
 */
export function isNewer(claimed: number, held: number): boolean {
  const beginsAgain = isNearEnd(held) && claimed > 0 && claimed <= WRAP_WINDOW;
  return beginsAgain || claimed > held;
}

/** Whether a claim names an older incarnation than the one that we hold. */
export function isOlder(claimed: number, held: number): boolean {
  return claimed !== held && !isNewer(claimed, held);
}

/** What to do with a claim: apply it, count it as a confirmation of a suspicion, or ignore it. */
export type ClaimDecision = "apply" | "confirm" | "ignore";

/**
 * Decides whether a claim replaces the state that we hold. `Claims.alive` applies the first column
 * itself, because it also looks at the address: a name that is free may start anew elsewhere.
 *
 * | we hold        | alive  | suspect | dead   | claim's incarnation     |
 * |----------------|--------|---------|--------|-------------------------|
 * | anything       | ignore | ignore  | ignore | older than ours         |
 * | alive          | ignore | apply   | apply  | ours                    |
 * | suspect        | ignore | confirm | apply  | ours                    |
 * | dead, left     | ignore | ignore  | ignore | ours                    |
 * | alive          | apply  | apply   | apply  | newer                   |
 * | suspect        | apply  | apply   | apply  | newer                   |
 * | dead, left     | apply  | ignore  | ignore | newer                   |
 */
export function precedence(
  held: { readonly state: NodeStateName; readonly incarnation: number },
  claim: {
    readonly kind: "alive" | "suspect" | "dead";
    readonly incarnation: number;
  },
): ClaimDecision {
  if (isOlder(claim.incarnation, held.incarnation)) return "ignore";
  if (claim.kind === "alive") {
    return isNewer(claim.incarnation, held.incarnation) ? "apply" : "ignore";
  }
  if (held.state === "dead" || held.state === "left") return "ignore";
  const isSameSuspicion = claim.kind === "suspect" &&
    held.state === "suspect" && claim.incarnation === held.incarnation;
  return isSameSuspicion ? "confirm" : "apply";
}

// --- What a node announces ----------------------------------------------------

/**
 * Packs the address bytes of many members into shared blocks. Addresses rarely change, so few
 * blocks are kept alive by a single survivor.
 */
const addresses = new SharedBuffer(1_024);
/** Shares the version bytes, which are the same for all members that run one release. */
const versions = new Memo(copyBytes, { slots: 32, bytesMax: 32 });

/** An immutable copy of what a node announces about itself, with its address also as text. */
export class Descriptor implements NodeDescriptor {
  readonly name: string;
  readonly addr: Uint8Array;
  readonly port: number;
  /** `meta` packed into a string, which takes less memory than an array for each member. */
  readonly packedMeta: string;
  readonly vsn: Uint8Array;
  readonly ip: string;
  readonly address: string;
  /** A hash of the name, by which all members can sort each other in the same order. */
  readonly nameHash: number;

  /** Copies the bytes, which may be views into a packet. */
  constructor(node: NodeDescriptor, port = node.port) {
    this.name = node.name;
    this.addr = addresses.copy(node.addr);
    this.port = port;
    this.packedMeta = packBytes(node.meta);
    this.vsn = versions.get(node.vsn);
    this.ip = formatIp(this.addr);
    this.address = formatEndpoint(this.ip, this.port);
    this.nameHash = hashOfText(this.name);
  }

  /** Unpacks the meta into a shared temporary buffer. Copy the result if you keep it. */
  get meta(): Uint8Array {
    return transient.unpack(this.packedMeta);
  }

  /** Whether a claim names the same address; the same IPv4 address may come in 4 or in 16 bytes. */
  isAt(addr: Uint8Array, port: number): boolean {
    if (this.port !== port) return false;
    return equalBytes(this.addr, addr) ||
      (this.addr.length !== addr.length && isSameIp(this.addr, addr));
  }

  isSame(other: NodeDescriptor, port = other.port): boolean {
    return this.port === port && this.name === other.name &&
      equalBytes(this.addr, other.addr) &&
      isPacked(this.packedMeta, other.meta) &&
      equalBytes(this.vsn, other.vsn);
  }
}
