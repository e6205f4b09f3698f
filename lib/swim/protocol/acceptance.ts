/**
 * Validates what peers send us: the description of one member, and the full state in a push/pull.
 *
 * Source: memberlist `state.go` (aliveNode), `memberlist.go` (verifyProtocol).
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import type {
  NodeDescriptor,
  NodeState,
  PushPull,
} from "../../wire/messages.ts";
import { isUtf8 } from "../../wire/text.ts";
import { META_BYTES_MAX, NAME_LENGTH_MAX } from "../config.ts";
import type { SwimCore } from "./core.ts";

/** Length of the version field: minimum, maximum and current, for SWIM and for the layer above. */
const VSN_BYTES = 6;

/** Returns why the description of a node is invalid, or `undefined` if it is valid. */
export function problemOf(node: NodeDescriptor): string | undefined {
  const { vsn } = node;
  if (node.name.length > NAME_LENGTH_MAX) {
    return `the name has ${node.name.length} characters, at most ${NAME_LENGTH_MAX} are allowed`;
  }
  if (node.addr.length !== 4 && node.addr.length !== 16) {
    return `IP byte length is invalid: ${node.addr.length} bytes is not either 4 or 16`;
  }
  if (!isUtf8(node.name)) {
    const address = formatEndpoint(formatIp(node.addr), node.port);
    return `the name of the member at ${address} is not UTF-8; give it another name`;
  }
  if (node.meta.length > META_BYTES_MAX) {
    return `meta has ${node.meta.length} bytes, at most ${META_BYTES_MAX} are allowed`;
  }
  if (vsn.length < VSN_BYTES) return "Vsn is not present";
  const min = vsn[0] as number;
  const max = vsn[1] as number;
  if (min === 0 || max === 0 || min > max) {
    const current = vsn[2];
    return `protocol version(s) are wrong: ${min} <= ${current} <= ${max} should be >0`;
  }
  return undefined;
}

/** Returns why the state of a peer must not be merged, or `undefined` if it may be. */
export function stateProblem(
  core: SwimCore,
  remote: PushPull,
): string | undefined {
  const problem = protocolProblem(core, remote.states);
  if (problem !== undefined || !remote.join) return problem;
  // The layer above may refuse a join because of a single member.
  for (const { node } of remote.states) {
    const problem = core.host.refuseMember(node);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** Offsets of the two version triples in the six version bytes. */
const PROTOCOL = 0;
const DELEGATE = 3;

/**
 * Checks that all members would still understand each other: each of them must speak a
 * version that all live members understand.
 */
function protocolProblem(
  core: SwimCore,
  states: readonly NodeState[],
): string | undefined {
  const groups = [states, core.members.all()];
  const protocol = commonRange(groups, PROTOCOL);
  const delegate = commonRange(groups, DELEGATE);
  for (const group of groups) {
    for (const { node: { name, vsn } } of group) {
      const spoken = vsn[PROTOCOL + 2] ?? 0;
      const spokenAbove = vsn[DELEGATE + 2] ?? 0;
      if (spoken < protocol.min || spoken > protocol.max) {
        return `Node '${name}' protocol version (${spoken}) is incompatible: [${protocol.min}, ${protocol.max}]`;
      }
      if (spokenAbove < delegate.min || spokenAbove > delegate.max) {
        return `Node '${name}' delegate protocol version (${spokenAbove}) is incompatible: [${delegate.min}, ${delegate.max}]`;
      }
    }
  }
  return undefined;
}

/** Returns the range of versions that all alive members understand. */
function commonRange(
  groups: readonly (readonly NodeState[])[],
  offset: number,
): { min: number; max: number } {
  let min = 0;
  let max = 255;
  for (const group of groups) {
    for (const { state, node: { vsn } } of group) {
      if (state !== "alive" || vsn.length !== 6) continue;
      min = Math.max(min, vsn[offset] as number);
      max = Math.min(max, vsn[offset + 1] as number);
    }
  }
  return { min, max };
}
