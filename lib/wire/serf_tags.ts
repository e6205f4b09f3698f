/**
 * Encodes tags as the meta of a node, and the filters of a query.
 *
 * Since protocol 3, meta is the byte ff and a map from text to text. In protocol 2,
 * which has only the tag `role`, meta is its value. The first byte tells them apart.
 *
 * After the map, our agents append up to three marks, in this order: whether the agent has a load
 * balancer, the cluster mark, and *ring forwarding*, which sends each new broadcast at once to the
 * neighbours on the hash ring (`lib/swim/ring/hash_ring.ts`). HashiCorp's Serf ignores what follows
 * the map.
 *
 * Source: serf `serf.go` (`encodeTags`, `decodeTags`) and `query.go`.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { jsonMap } from "../kit/json_writer.ts";
import { decodeStruct, encodeStruct } from "./message_codec.ts";
import { contentAt, kindAt, sizeAt } from "./msgpack_reader.ts";
import { endOfValue } from "./msgpack_scanner.ts";
import { MsgpackWriter } from "./msgpack_writer.ts";
import { decodeText, isUtf8 } from "./text.ts";
import { anyName, type Of, slice, str, struct, wrongType } from "./record.ts";
import { msgpackError, WireError } from "./wire_error.ts";

/** First byte of a meta that contains a map. */
const TAGS_MAGIC = 0xff;
/** First protocol version with tags other than `role`. */
const TAGS_PROTOCOL = 3;
const ROLE = "role";
/** Last byte of the meta with ring forwarding. It occurs neither in UTF-8 nor in msgpack. */
const RING_FORWARDING_MARK = 0xc1;
/** Follows the map, before that byte, if the node marks its packets (`cluster_mark.ts`). */
const MARKS_PACKETS = [0xc1, 0x6e] as const;

/**
 * Follows the map directly: 0xc1, and then one of these bytes. See `Member.hasBalancer`. A node that
 * is embedded in a program has no agent, and so no load balancer.
 */
const BALANCER_MARK = { with: 0x62, without: 0x70, embedded: 0x65 } as const;

const FilterType = { node: 0, tag: 1 } as const;
const NODE_FILTER = slice(anyName);
const TAG_FILTER = struct({
  tag: ["Tag", str],
  /** RE2 expression that the value of the tag must match. */
  expr: ["Expr", str],
});

const writer = new MsgpackWriter();

/**
 * Encodes tags as meta. The caller checks the length.
 *
 * @param protocolVersion Serf's; below 3, only `role` is encoded
 */
export function encodeTags(
  tags: ReadonlyMap<string, string>,
  protocolVersion: number,
): Uint8Array {
  if (protocolVersion < TAGS_PROTOCOL) return utf8Bytes(tags.get(ROLE) ?? "");
  writer.begin().byte(TAGS_MAGIC).map(tags.size);
  for (const [name, value] of tags) writer.text(name).text(value);
  return writer.finish();
}

/**
 * Decodes meta to tags.
 *
 * If the map is broken, returns the tags before the error together with the error,
 * as Serf does. A tag that is not UTF-8 is left out, with an error, and the others
 * stay. An empty meta is an empty `role`.
 */
export function decodeTags(
  meta: Uint8Array,
): { tags: Map<string, string>; error?: WireError } {
  const tags = jsonMap<string>();
  if (meta[0] !== TAGS_MAGIC) {
    return { tags: tags.set(ROLE, decodeText(meta) ?? utf8Text(meta)) };
  }
  try {
    readTags(meta, tags);
    return { tags };
  } catch (cause) {
    if (!(cause instanceof WireError)) throw cause;
    const detail = `Failed to decode tags: ${cause.detail}`;
    return { tags, error: new WireError(cause.code, detail, { cause }) };
  }
}

/** Reads the map after the first byte, and enters each tag as soon as it is read. */
function readTags(meta: Uint8Array, tags: Map<string, string>): void {
  if (meta.length === 1) throw new WireError("truncated", "EOF");
  const kind = kindAt(meta, 1);
  if (kind === "nil") return;
  if (kind !== "map") throw wrongType("value", "map");
  let offset = contentAt(meta, 1);
  if (offset > meta.length) throw new WireError("truncated", "EOF");
  let unreadable: string | undefined;
  for (let left = sizeAt(meta, 1); left > 0; left--) {
    const valueAt = endOfValue(meta, offset);
    const end = endOfValue(meta, valueAt);
    const name = anyName.read(meta, offset, "key");
    const value = anyName.read(meta, valueAt, name);
    if (isUtf8(name) && isUtf8(value)) tags.set(name, value);
    else unreadable ??= name.toWellFormed();
    offset = end;
  }
  if (unreadable === undefined) return;
  throw msgpackError(`${unreadable} is not valid UTF-8`);
}

/**
 * Announces whether the agent has a load balancer, if the meta has room for all marks. Call it
 * first.
 */
export function announceBalancer(
  meta: Uint8Array,
  kind: keyof typeof BALANCER_MARK,
  bytesMax: number,
): Uint8Array {
  const mark = [0xc1, BALANCER_MARK[kind]];
  const hasRoom = meta[0] === TAGS_MAGIC &&
    meta.length + mark.length + MARKS_PACKETS.length < bytesMax;
  return hasRoom ? Uint8Array.of(...meta, ...mark) : meta;
}

/** What `announceBalancer` has put into a meta; `undefined` if nothing. */
export function announcedBalancer(meta: Uint8Array): boolean | undefined {
  const mark = balancerMarkIn(meta);
  return mark === undefined ? undefined : mark === BALANCER_MARK.with;
}

/**
 * Whether a meta shows that its node is none of our agents: it is an embedded node's, or it has room
 * for a mark and has none, as with HashiCorp's agent.
 */
export function showsForeignNode(meta: Uint8Array, bytesMax: number): boolean {
  const mark = balancerMarkIn(meta);
  return mark === undefined
    ? meta[0] === TAGS_MAGIC && meta.length < bytesMax &&
      !hasRingForwarding(meta)
    : mark === BALANCER_MARK.embedded;
}

function balancerMarkIn(meta: Uint8Array): number | undefined {
  const end = meta.length - Number(hasRingForwarding(meta)) -
    (marksPackets(meta) ? MARKS_PACKETS.length : 0);
  return meta[0] === TAGS_MAGIC && meta[end - 2] === 0xc1
    ? Object.values(BALANCER_MARK).find((mark) => mark === meta[end - 1])
    : undefined;
}

/** Appends the mark that announces ring forwarding, if the meta has room for it. */
export function announceRingForwarding(
  meta: Uint8Array,
  bytesMax: number,
): Uint8Array {
  const hasRoom = meta[0] === TAGS_MAGIC && meta.length < bytesMax;
  return hasRoom ? Uint8Array.of(...meta, RING_FORWARDING_MARK) : meta;
}

/** Whether the node with this meta forwards new broadcasts to its neighbours on the hash ring. */
export function hasRingForwarding(meta: Uint8Array): boolean {
  return meta[0] === TAGS_MAGIC && meta.at(-1) === RING_FORWARDING_MARK;
}

/**
 * Announces that the node marks its packets, if the meta has room. Call it before
 * `announceRingForwarding`.
 */
export function announceMarks(meta: Uint8Array, bytesMax: number): Uint8Array {
  const hasRoom = meta[0] === TAGS_MAGIC &&
    meta.length + MARKS_PACKETS.length < bytesMax;
  return hasRoom ? Uint8Array.of(...meta, ...MARKS_PACKETS) : meta;
}

/** Whether the node with that meta marks its packets with the name of its cluster. */
export function marksPackets(meta: Uint8Array): boolean {
  const start = meta.length - MARKS_PACKETS.length -
    Number(hasRingForwarding(meta));
  return meta[0] === TAGS_MAGIC &&
    MARKS_PACKETS.every((byte, i) => meta[start + i] === byte);
}

/** Selects the members that should answer a query. */
export type Filter =
  | {
    readonly kind: "node";
    /** Only these members match. */
    readonly nodes: readonly string[];
  }
  | { readonly kind: "tag" } & Of<typeof TAG_FILTER>;

export function encodeFilter(filter: Filter): Uint8Array {
  return filter.kind === "node"
    ? encodeStruct(FilterType.node, NODE_FILTER, filter.nodes)
    : encodeStruct(FilterType.tag, TAG_FILTER, filter);
}

/**
 * Decodes a filter.
 *
 * @throws {WireError} with the texts of Serf's log; such a filter matches no member
 */
export function decodeFilter(bytes: Uint8Array): Filter {
  const type = bytes[0];
  switch (type) {
    case FilterType.node: {
      const context = "failed to decode filterNodeType";
      return { kind: "node", nodes: decodeStruct(NODE_FILTER, bytes, context) };
    }
    case FilterType.tag: {
      const context = "failed to decode filterTagType";
      return { kind: "tag", ...decodeStruct(TAG_FILTER, bytes, context) };
    }
    case undefined:
      throw new WireError("empty", "query has an empty filter");
    default: {
      throw new WireError(
        "badType",
        `query has unrecognized filter type: ${type}`,
      );
    }
  }
}
