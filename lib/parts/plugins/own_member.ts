/**
 * Applies `where` to the agent's own member. A plug-in for a pushed file has no list of members, so
 * its `where` says whether this member installs the file.
 *
 * The member always counts as alive, healthy and not drained. Otherwise a file that breaks a health
 * check would keep its own correction away, and a drained member would miss its wave of a staged
 * push.
 */

import { DRAIN_REASON_TAG } from "../../kit/drain_tags.ts";
import {
  type Condition,
  type Selectable,
  type Selector,
  tagOf,
} from "../../selection/selection.ts";
import { DRAIN_TAG, isCheckTag } from "../../views/member.ts";

export type OwnMember = Omit<Selectable, "status">;

export function selectsOwnMember(
  selector: Selector,
  { name, tags = new Map() }: OwnMember,
): boolean {
  const lasting = new Map([...tags].filter(([tag]) => !isStateTag(tag)));
  return selector.hasStatus("alive") &&
    selector.hasNameAndTags({ name, tags: lasting });
}

/** Describes a condition that cannot work on the own member; `undefined` if there is none. */
export function stateConditionError(
  conditions: readonly Condition[],
  selector: Selector,
): string | undefined {
  const key = selector.hasStatus("alive")
    ? conditions.find(({ key }) => isStateTag(tagOf(key) ?? ""))?.key
    : "status";
  return key &&
    `remove "${key}" from "where": for a pushed file, a member always counts as alive, ` +
      "healthy and not drained";
}

/** Whether a tag reports health checks or a drain. */
function isStateTag(tag: string): boolean {
  return isCheckTag(tag) || tag === DRAIN_TAG || tag === DRAIN_REASON_TAG;
}
