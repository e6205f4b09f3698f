/**
 * The line `# details: JSON` of a snapshot. It follows the line of a member, and has what
 * HashiCorp's format lacks to list that member after a restart:
 *
 *     alive: web1 10.0.0.5:7946
 *     # details: {"tags":{"role":"web"},"balancer":false}
 *     # left: web2 1767225600000
 *     # details: {"tags":{"role":"web"},"address":"10.0.0.6:7946"}
 *
 * HashiCorp's agent treats it as a comment. If it records a member
 * again, no details follow, so outdated details are never used. The tags of a member without
 * details are unknown, and details that we add to it later have no `tags`.
 */

import { UNKNOWN_TAGS } from "../member/member.ts";

export const DETAILS_PREFIX = "# details: ";

/**
 * What a snapshot stores about a member in addition to its name and address.
 *
 * @internal
 */
export interface MemberDetails {
  /** Its last tags. */
  readonly tags: ReadonlyMap<string, string>;
  /** See `Member.hasBalancer`. */
  readonly hasBalancer?: boolean | undefined;
  /** `ip:port` of a member that has left. The other lines have an address themselves. */
  readonly address?: string;
  /** When it failed, or when we first started without finding it, ms since 1970. */
  readonly failedMs?: number;
}

/** Formats the line; `undefined` if there is nothing to record. */
export function detailsLine(details: MemberDetails): string | undefined {
  const { tags, hasBalancer, address, failedMs } = details;
  const hasTags = tags !== UNKNOWN_TAGS;
  if (!hasTags && (address ?? failedMs) === undefined) return undefined;
  return DETAILS_PREFIX + JSON.stringify({
    tags: hasTags ? Object.fromEntries(tags) : undefined,
    balancer: hasBalancer,
    address,
    failed_ms: failedMs,
  });
}

/** Parses a line that begins with `DETAILS_PREFIX`; `undefined` if it is malformed. */
export function parseDetails(line: string): MemberDetails | undefined {
  let json: Record<string, unknown> | null;
  try {
    json = JSON.parse(line.slice(DETAILS_PREFIX.length));
  } catch {
    return undefined;
  }
  if (typeof json !== "object" || json === null) return undefined;
  const { tags, balancer, address, failed_ms: failedMs } = json;
  const hasTags = typeof tags === "object" && tags !== null;
  const pairs = hasTags ? Object.entries(tags) : [];
  if (pairs.some(([, value]) => typeof value !== "string")) return undefined;
  return {
    tags: hasTags ? new Map(pairs) : UNKNOWN_TAGS,
    ...(typeof balancer === "boolean" && { hasBalancer: balancer }),
    ...(typeof address === "string" && { address }),
    ...(typeof failedMs === "number" && { failedMs }),
  };
}
