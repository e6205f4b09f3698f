/**
 * A member in the SWIM layer, and which claims about it count.
 *
 *              alive(i+1)                    alive(i+1)
 *           +-------------+        +--------------------------+
 *           v             |        v                          |
 *     -> alive --suspect--> suspect --timeout--> dead --alive(i+1)--> alive
 *           |                  |
 *           +---- dead, from the member itself: left ----> left
 *
 * Only the member itself raises its incarnation, and a claim only counts if it is about
 * the incarnation we know or a newer one. So claims lead to the same state in whatever
 * order they arrive.
 *
 * Source: SWIM (Das et al. 2002), section 4.2; memberlist `state.go`.
 */

import { formatEndpoint, formatIp, isSameIp } from "../kit/address.ts";
import { copyBytes, equalBytes, hashOfText } from "../kit/bytes.ts";
import {
  isPacked,
  packBytes,
  SharedBuffer,
  transient,
} from "../kit/small_bytes.ts";
import { Memo } from "../wire/message_codec.ts";
import type { NodeDescriptor, NodeStateName } from "../wire/messages.ts";
import type { Suspicion } from "./suspicion.ts";

/** A member as the SWIM layer shows it to others. Its values change over time. */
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

/** Members seldom get another address, so these live about equally long. */
const addresses = new SharedBuffer(1_024);
/** There are as many different ones as releases in a cluster. */
const versions = new Memo(copyBytes, { slots: 32, bytesMax: 32 });

/** A copy of a node's description, with its address as text. */
export class Descriptor implements NodeDescriptor {
  readonly name: string;
  readonly addr: Uint8Array;
  readonly port: number;
  /** `meta` in little memory: agents keep that of every member. */
  readonly packedMeta: string;
  readonly vsn: Uint8Array;
  readonly ip: string;
  readonly address: string;
  /** Place of the name on the ring of members, see `hash_ring.ts`. */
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

  /** A copy that should not be kept for long. */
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

/**
 * Shares descriptors and rows between the engines of a process. A thousand simulated engines
 * hold a million members, but only a thousand different descriptors. The newest of each name is
 * kept.
 */
export class MemberPool {
  readonly #byName = new Map<string, Descriptor>();
  readonly #records = new Map<string, KnownMember>();

  intern(node: NodeDescriptor, port = node.port): Descriptor {
    const known = this.#byName.get(node.name);
    if (known !== undefined && known.isSame(node, port)) return known;
    const made = new Descriptor(node, port);
    this.#byName.set(node.name, made);
    return made;
  }

  /** A frozen row that says the same as that of a member which has just appeared. */
  share(record: Member): KnownMember {
    const known = this.#records.get(record.name);
    const isSame = known?.node === record.node &&
      known.incarnation === record.incarnation;
    if (isSame) return known;
    this.#records.set(record.name, Object.freeze(record));
    return record;
  }
}

/** A row that may be changed, by `Membership.change`; its state only by `Membership`. */
export class Member implements SwimMember {
  /** Tells the compiler that a `KnownMember` is none of these. */
  declare protected readonly isOwn: true;
  state: NodeStateName = "dead";
  incarnation = 0;
  /** Only matters for members that are gone. */
  stateChangedMs = Number.NEGATIVE_INFINITY;
  suspicion: Suspicion | undefined = undefined;
  /** Incarnation of which we have evidence that it crashed; 0 for none. */
  crashedIncarnation = 0;
  /** Latest round trip of a ping that we sent it, ms; 0 before the first. */
  rttMs = 0;
  /** Whether the latest ping that we sent it in a probe was not answered in time. */
  isOverdue = false;

  constructor(public node: Descriptor) {}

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

/** The same row for all who only read it. Simulated nodes share some, which are frozen. */
export type KnownMember = Readonly<Member>;

// --- Which claims count -----------------------------------------------------

/**
 * The last incarnation. It is followed by 1, because 0 means unknown. Otherwise, a member whose
 * incarnation an attacker has raised to the end could never refute or announce anything again.
 */
export const INCARNATION_MAX = 0xffff_ffff;
/** How close to the end, and how far after it, two numbers belong together. */
const WRAP_WINDOW = 1_024;

export function nextIncarnation(incarnation: number): number {
  return incarnation === INCARNATION_MAX ? 1 : incarnation + 1;
}

/** Whether an incarnation is so high that the next ones begin again at 1. */
export function isNearEnd(incarnation: number): boolean {
  return incarnation > INCARNATION_MAX - WRAP_WINDOW;
}

/**
 * Whether a claim names a newer incarnation than ours. A very high one after a low one is newer
 * too; one from before the end is too far ahead to be believed (`Claims.refusesIncarnation`).
 */
export function isNewer(claimed: number, held: number): boolean {
  const beginsAgain = isNearEnd(held) && claimed > 0 && claimed <= WRAP_WINDOW;
  return beginsAgain || claimed > held;
}

/** Whether a claim names an older incarnation than the one that we hold. */
export function isOlder(claimed: number, held: number): boolean {
  return claimed !== held && !isNewer(claimed, held);
}

/** What to do with a claim about a member other than ourselves. */
export type Verdict = "apply" | "confirm" | "ignore";

/**
 * Decides whether a claim replaces the state that we hold. The member has time to
 * refute its death before we believe it, see `claims.ts`.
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
): Verdict {
  if (isOlder(claim.incarnation, held.incarnation)) return "ignore";
  if (claim.kind === "alive") {
    return isNewer(claim.incarnation, held.incarnation) ? "apply" : "ignore";
  }
  if (held.state === "dead" || held.state === "left") return "ignore";
  const isSameSuspicion = claim.kind === "suspect" &&
    held.state === "suspect" && claim.incarnation === held.incarnation;
  return isSameSuspicion ? "confirm" : "apply";
}
