/** However large the tags of the user are, other members learn of each critical check. */

import assert from "node:assert/strict";
import { announcedTags } from "../../../lib/agent/tags/announced_tags.ts";
import { OwnDrain } from "../../../lib/agent/tags/own_drain.ts";
import { type FailingChecks, tagsOf } from "../../../lib/parts/checks/tags.ts";
import { META_BYTES_MAX } from "../../../lib/swim/config.ts";
import { healthOf, viewMember } from "../../../lib/views/member.ts";
import { encodeTags } from "../../../lib/wire/serf_messages.ts";
import { memberNamed } from "../../tools/views/cluster.ts";

type Tags = ReadonlyMap<string, string>;

const FIXED: Tags = new Map([["cluster", "c".repeat(64)]]);

function fits(tags: Tags): boolean {
  return encodeTags(tags, 5).length <= META_BYTES_MAX;
}

/** Adds the tags that `next` makes for as long as they fit. */
function filled(
  first: Record<string, string>,
  next: (i: number) => [string, string],
): Tags {
  let tags: Tags = new Map(Object.entries(first));
  for (let i = 0;; i++) {
    const more = new Map([...tags, next(i)]);
    if (!fits(new Map([...more, ...FIXED]))) return tags;
    tags = more;
  }
}

function announce(ofUser: Tags, failures: readonly FailingChecks[]): Tags {
  return announcedTags({
    ofUser,
    fixed: FIXED,
    drain: new OwnDrain(),
    ofParts: (fits) => tagsOf(failures, fits),
  }, fits);
}

const WEB = { role: "web", port: "80", drain: "yes" };
const ONE_LONG = filled(WEB, (i) => ["note", "x".repeat(i)]);
const MANY_SHORT = filled(WEB, (i) => [`t${i}`, ""]);
const ONLY_PORTS = filled(WEB, (i) => [`port.s${i}`, "1"]);

Deno.test("announcedTags() fits every critical check, and keeps the drain and the fixed tags", () => {
  const longName = (i: number): string => `${i}`.padEnd(32, "n");
  for (const ofUser of [ONE_LONG, MANY_SHORT, ONLY_PORTS]) {
    for (const level of ["critical", "unknown"] as const) {
      for (const count of [0, 1, 4, 5, 40]) {
        const services = Array.from({ length: count }, (_, i) => longName(i));
        const failures = (count === 0 ? [undefined] : services).map((
          service,
        ) => ({ service, level, checks: [longName(0), longName(1)] }));
        const tags = announce(ofUser, failures);
        const what = `${count} ${level}: ${[...tags.keys()]}`;
        assert.ok(fits(tags), what);
        const member = viewMember(
          memberNamed("a", "alive", Object.fromEntries(tags)),
          0,
        );
        for (const { service } of failures) {
          assert.equal(healthOf(member, service).state, "critical", what);
        }
        assert.ok(tags.has("drain") && tags.has("cluster"), what);
        if (ofUser !== ONLY_PORTS) assert.ok(tags.has("port"), what);
      }
    }
  }
});

Deno.test("announcedTags() omits no more than a critical check needs, and nothing for a warning", () => {
  const omitted = (ofUser: Tags, level: FailingChecks["level"]): string[] => {
    const tags = announce(ofUser, [{ service: "a", level, checks: ["web"] }]);
    assert.equal(tags.has("check"), false, "other services keep their traffic");
    return [...ofUser.keys()].filter((name) => !tags.has(name));
  };
  assert.deepEqual(omitted(ONE_LONG, "critical"), ["note"]);
  assert.deepEqual(omitted(ONE_LONG, "warning"), []);
  // The shortest tag of the check has 19 bytes, and each of these has 5.
  assert.ok(omitted(MANY_SHORT, "critical").length <= 4);
});
