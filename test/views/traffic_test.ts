/** The one rule for who gets traffic, as a table. */

import assert from "node:assert/strict";
import { type ViewMember, viewMember } from "../../lib/views/member.ts";
import {
  servicePortAt,
  trafficByRole,
  type TrafficDecision,
  trafficOf,
} from "../../lib/views/traffic.ts";
import type { MemberStatus } from "../../lib/serf/member/member.ts";
import { memberNamed, RULES } from "../tools/views/cluster.ts";

/**
 * Members in few words, with commas between them: `a left @5 port=80` has left, and stopped
 * working at 5 s. Its port answers, unless it is `silent`. `overdue` is after `views.hold`.
 */
function membersOf(text: string, rules = RULES): ViewMember[] {
  return text.split(", ").map((each) => {
    const [name = "", ...words] = each.split(" ");
    const status = words.find((word) => /^(failed|leaving|left)$/.test(word));
    const stopped = words.find((word) => word.startsWith("@"));
    const tags = Object.fromEntries(
      words.filter((word) => word.includes("=")).map((tag) => tag.split("=")),
    );
    return {
      ...viewMember(memberNamed(name, status as MemberStatus, tags), 0),
      ...(stopped &&
        {
          outage: {
            atMs: 1_000 * Number(stopped.slice(1)),
            isExpired: words.includes("overdue"),
            port: words.includes("silent") ? "silent" : "answers",
            rules,
          } as const,
        }),
    };
  });
}

/** Those that are not out; backups that stand by are in brackets. */
function listed(traffic: readonly TrafficDecision[]): string {
  return traffic.filter(({ state }) => state !== "out")
    .map(({ member: { name }, state }) =>
      state === "standby" ? `(${name})` : name
    ).join(" ");
}

function check(cases: readonly (readonly [string, string])[], port = ""): void {
  for (const [members, wanted] of cases) {
    const traffic = trafficOf(membersOf(members), servicePortAt(port));
    assert.equal(listed(traffic), wanted, members);
  }
}

const UNHEALTHY = "check=critical:web";

Deno.test("trafficOf() names the first obstacle of each member", () => {
  const members = membersOf(
    `a port=1, b left drain=yes, c drain=yes ${UNHEALTHY}, d ${UNHEALTHY}, e weight=0, ` +
      "f port=1 weight=0, g port=1 check=warning:disk",
  );
  assert.deepEqual(
    trafficOf(members, servicePortAt("")).map(({ obstacle }) => obstacle),
    [undefined, "gone", "drain", "check", "port", "weight", undefined],
  );
});

Deno.test("a missing port counts only for readers of ports, and if others have one", () => {
  check([["a, b", "a b"], ["a port=1, b", "a"]]);
  check([["a port=1, b", "a b"]], "8080");
  assert.equal(listed(trafficOf(membersOf("a port=1, b"))), "a b");
  check([
    ["a port.admin=1, b port=1", "a"],
    ["a port.admin=1, b port.admin=1 check.admin=critical:x", "a"],
  ], "admin");
});

Deno.test("a backup stands by while a regular member gets traffic", () => {
  check([
    ["a, b backup=yes", "a (b)"],
    ["a left @1, b backup=yes", "b"],
    ["a weight=0, b backup=yes", "b"],
    ["a, b port=1 backup=yes", "b"],
  ]);
});

Deno.test("a server list takes the next priority tier while it has fewer than half of the servers that have a tier", () => {
  check([
    ["a, b, c failed @1, d failed @1", "a b"],
    ["a, b failed @1, c failed @1", "a b c"],
    [`a, b failed @1, c ${UNHEALTHY} @1, d ${UNHEALTHY} @1`, "a b"],
    [`a, b failed @1, c ${UNHEALTHY} @1`, "a b"],
    [`a failed @1, b ${UNHEALTHY} @1, c ${UNHEALTHY} @1`, "a b c"],
    [`a failed @1, b failed ${UNHEALTHY} @1`, "a"],
    ["a, b failed @1, c failed @1 silent", "a"],
    [`a, b ${UNHEALTHY} @1, c ${UNHEALTHY}`, "a"],
    ["a, b left @1, c left @1", "a"],
  ]);
});

Deno.test("while a server is healthy, a server with a critical check gets no traffic", () => {
  check([
    [`a, b ${UNHEALTHY} @1, c ${UNHEALTHY} @1`, "a"],
    [`a, b failed ${UNHEALTHY} @1, c failed ${UNHEALTHY} @1`, "a"],
    [`a backup=yes, b ${UNHEALTHY} @1, c ${UNHEALTHY} @1`, "a"],
  ]);
});

Deno.test("shrink_percent is the share that a list may leave out", () => {
  const listAt = (viewShrinkPercent: number, text: string) =>
    listed(trafficOf(membersOf(text, { ...RULES, viewShrinkPercent })));
  assert.equal(listAt(100, "a, b failed @1, c failed @1"), "a");
  assert.equal(
    listAt(100, `a failed @1, b ${UNHEALTHY} @1, c ${UNHEALTHY} @1`),
    "a",
  );
  assert.equal(listAt(25, "a, b, c, d failed @1"), "a b c");
  assert.equal(listAt(24, "a, b, c, d failed @1"), "a b c d");
});

Deno.test("backups serve only if one has a better priority tier than every regular server", () => {
  check([
    ["a failed @1, b failed @1, c backup=yes", "c"],
    ["a, b failed @1, c failed @1, d backup=yes", "a b c (d)"],
    ["a failed @1, b failed @1 backup=yes", "a"],
    [`a ${UNHEALTHY} @1, b left @2 backup=yes`, "b"],
    [`a failed @1 silent, b ${UNHEALTHY} @2 backup=yes`, "b"],
  ]);
});

Deno.test("B and C end in time, but time stands still while no server is healthy", () => {
  check([
    ["a, b failed @1 overdue, c failed @1 overdue", "a"],
    ["a failed @1 overdue, b failed @601 overdue", "a b"],
    ["a failed @1 overdue, b failed @602", "b"],
    ["a left @1 overdue, b left @31 overdue", "a b"],
    ["a left @1, b left @32", "b"],
  ]);
});

Deno.test("without priority tiers, live servers that answer serve, or else the last-known-good servers", () => {
  check([
    [`a ${UNHEALTHY} @1 overdue, b failed @700 silent`, "a"],
    [
      `a ${UNHEALTHY} @1 silent, b failed @2 silent, c left @31 silent`,
      "a b c",
    ],
    ["a failed @1 silent, b failed @32 silent", "b"],
    ["a failed @1 silent overdue, b left @1 silent overdue", "a"],
    ["a failed @1 silent, b failed @2 silent backup=yes", "a"],
    ["a failed @1 silent port=1, b failed @99 silent", "a"],
  ]);
});

Deno.test("the traffic policy neither overrules an operator nor adds unknown servers", () => {
  check([
    ["a drain=yes @1, b left drain=yes @1, c left weight=0 @1", ""],
    ["a drain=yes @2, b left @1", "b"],
    ["a drain=yes @32, b left @1", ""],
    [`a ${UNHEALTHY}, b failed`, ""],
  ]);
});

Deno.test("the result says of each member why it is listed, or why not", () => {
  const reasons = (text: string) =>
    trafficOf(membersOf(text)).map(({ state, obstacle, need }) =>
      [state, obstacle, need].filter(Boolean).join(" ")
    );
  assert.deepEqual(
    reasons(
      `a, b failed @1, c failed @1, d ${UNHEALTHY} @1, e failed @1 silent, f backup=yes`,
    ),
    [
      "active",
      "active gone tooFewHealthy",
      "active gone tooFewHealthy",
      "out check",
      "out gone",
      "standby",
    ],
  );
  assert.deepEqual(reasons(`a ${UNHEALTHY} @1`), [
    "active check noneHealthy",
  ]);
  assert.deepEqual(reasons("a failed @1 silent"), ["active gone lastServer"]);
});

Deno.test("trafficByRole() judges each role by itself", () => {
  const members = membersOf(
    "a role=web port=1, b role=web, c role=db left @1, d role=mq backup=yes, e, f left @1",
  );
  assert.equal(listed(trafficByRole(members)), "a c d e");
});
