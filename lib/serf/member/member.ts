/**
 * A member of the cluster as users see it. Decoded tags and the address as text are cached for each
 * node descriptor. In a simulation, a thousand nodes share the same thousand descriptors, so this
 * saves a million copies.
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import { META_BYTES_MAX, type SwimConfig, vsnOf } from "../../swim/config.ts";
import { Descriptor } from "../../swim/protocol/member.ts";
import { Memo } from "../../wire/message_codec.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import { announcedBalancer, decodeTags } from "../../wire/serf_messages.ts";
import type { WireError } from "../../wire/wire_error.ts";

/** Serf's names for the statuses; `none` means that a member has not joined yet. */
export type MemberStatus = "none" | "alive" | "leaving" | "left" | "failed";

/** The statuses as numbers, for the wire and log lines. */
export const STATUS_NUMBERS: Readonly<Record<MemberStatus, number>> = {
  none: 0,
  alive: 1,
  leaving: 2,
  left: 3,
  failed: 4,
};

/** A member at one moment. It never changes afterwards. */
export interface Member {
  /** Unique in the cluster. */
  readonly name: string;
  /** Raw address, 4 or 16 bytes. */
  readonly addr: Uint8Array;
  /** `addr` as text. */
  readonly ip: string;
  /** The gossip port. */
  readonly port: number;
  /** The tags that the member has announced. */
  readonly tags: ReadonlyMap<string, string>;
  /**
   * True if its agent has a plug-in that enforces drains, and false if it has no server list at all.
   * It is absent otherwise, and if the member does not say.
   *
   * @internal
   */
  readonly hasBalancer?: boolean | undefined;
  /** As this node sees it. */
  readonly status: MemberStatus;
  /** Oldest version of the gossip protocol that it understands. */
  readonly protocolMin: number;
  /** Newest version of the gossip protocol that it understands. */
  readonly protocolMax: number;
  /** Version of the gossip protocol that it speaks. */
  readonly protocolCur: number;
  /** Oldest version of the Serf protocol that it understands. */
  readonly delegateMin: number;
  /** Newest version of the Serf protocol that it understands. */
  readonly delegateMax: number;
  /** Version of the Serf protocol that it speaks. */
  readonly delegateCur: number;
}

/** Cached values derived from a node descriptor. */
export interface NodeFacts {
  readonly ip: string;
  readonly tags: ReadonlyMap<string, string>;
  /** Why some tags could not be read. */
  readonly tagsError: WireError | undefined;
  /** The last result of `memberOf`, which is reused while the status stays the same. */
  member: Member | undefined;
}

/** A cache of decoded tags, because many members have the same tags. */
const decodedTags = new Memo(decodeTags, {
  slots: 256,
  bytesMax: META_BYTES_MAX,
});
const factsByNode = new WeakMap<NodeDescriptor, NodeFacts>();

/** The derived values of a descriptor, computed at the first call and then cached. */
export function nodeFacts(node: NodeDescriptor): NodeFacts {
  const known = factsByNode.get(node);
  if (known !== undefined) return known;
  const { tags, error } = decodedTags.get(node.meta);
  const ip = node instanceof Descriptor ? node.ip : formatIp(node.addr);
  const facts = { ip, tags, tagsError: error, member: undefined };
  factsByNode.set(node, facts);
  return facts;
}

/**
 * Whether the address of a node has a valid length. A peer's state may list nodes with invalid
 * lengths.
 */
export function hasAddress({ addr }: NodeDescriptor): boolean {
  return addr.length === 4 || addr.length === 16;
}

/** `ip:port` of a node. */
export function nodeAddress(node: NodeDescriptor): string {
  if (node instanceof Descriptor) return node.address;
  return formatEndpoint(nodeFacts(node).ip, node.port);
}

/** The member for a descriptor and a status. An unchanged member gives the same object again. */
export function memberOf(node: NodeDescriptor, status: MemberStatus): Member {
  const facts = nodeFacts(node);
  if (facts.member?.status === status) return facts.member;
  const { ip, tags } = facts;
  const { vsn } = node;
  const hasBalancer = announcedBalancer(node.meta);
  return facts.member = {
    name: node.name,
    addr: node.addr,
    ip,
    port: node.port,
    tags,
    status,
    protocolMin: vsn[0] ?? 0,
    protocolMax: vsn[1] ?? 0,
    protocolCur: vsn[2] ?? 0,
    delegateMin: vsn[3] ?? 0,
    delegateMax: vsn[4] ?? 0,
    delegateCur: vsn[5] ?? 0,
    ...(hasBalancer !== undefined && { hasBalancer }),
  };
}

/** The local member while it is not in the member table, with status `none`. */
export function unknownSelf(config: SwimConfig, meta: Uint8Array): Member {
  const { name, advertiseAddr: addr, advertisePort: port } = config;
  return memberOf({ name, addr, port, meta, vsn: vsnOf(config) }, "none");
}

export function isSameTags(
  a: Member["tags"] | undefined,
  b: Member["tags"],
): boolean {
  return a?.size === b.size &&
    [...b].every(([key, value]) => a.get(key) === value);
}

/**
 * The tags of a member that a snapshot has without them, as HashiCorp's agent writes it. Compare by
 * identity: other empty tags are known to be empty.
 */
export const UNKNOWN_TAGS: ReadonlyMap<string, string> = new Map();
