/**
 * Decides which tags a member announces, since all of them share 512 bytes. The room goes to them
 * in this order:
 *
 * 1. the fixed tags, the drain, and what the parts cannot do without, such as a critical check
 * 2. the user's tags
 * 3. the other tags of the parts
 * 4. the reason of a rollout's drain
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import type { TagChoice } from "../../parts/part.ts";
import { DRAIN_TAG } from "../../views/member.ts";
import type { OwnDrain } from "./own_drain.ts";

type Tags = ReadonlyMap<string, string>;

export interface TagSources {
  /** They must fit together with the fixed tags and the tag of a drain. */
  readonly ofUser: Tags;
  readonly fixed: Tags;
  readonly drain: Pick<OwnDrain, "rolloutTags">;
  readonly ofParts: TagChoice;
}

/** Matches the tags that lists read. They are the last of the user's tags to be omitted. */
const SERVICE_TAG = /^(?:role|addr|port|port\..+|weight|slot|backup)$/s;

/**
 * Returns the tags to announce. If the parts need more room than is left, the user's tags are
 * omitted one by one, the longest first.
 *
 * @param fits whether a complete set of tags is within the size limit
 */
export function announcedTags(
  { ofUser, fixed, drain, ofParts }: TagSources,
  fits: (tags: Tags) => boolean,
): Tags {
  const others = new Map([
    ...ofUser,
    ...drain.rolloutTags(ofUser, () => false),
    ...fixed,
  ]);
  const fitsBeside = (more: Tags): boolean =>
    fits(new Map([...others, ...more]));
  let chosen = ofParts(fitsBeside);
  for (const name of inOrderOfOmission(ofUser)) {
    if (fitsBeside(chosen)) break;
    if (name === DRAIN_TAG || fixed.has(name)) continue;
    others.delete(name);
    chosen = ofParts(fitsBeside);
  }
  const ofRollouts = drain.rolloutTags(
    ofUser,
    (more) => fitsBeside(new Map([...chosen, ...more])),
  );
  return new Map([...others, ...ofRollouts, ...chosen]);
}

function inOrderOfOmission(tags: Tags): string[] {
  const bytesOf = (name: string): number =>
    utf8Bytes(name + tags.get(name)).length;
  return [...tags.keys()].sort((a, b) =>
    Number(SERVICE_TAG.test(a)) - Number(SERVICE_TAG.test(b)) ||
    bytesOf(b) - bytesOf(a)
  );
}
