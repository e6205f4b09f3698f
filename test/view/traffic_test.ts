/** The one rule for who gets traffic, as a table. */

import assert from "node:assert/strict";
import { type ViewMember, viewMember } from "../../lib/views/member.ts";
import {
  LAST_WAVE_MS,
  offerAt,
  type Traffic,
  trafficByRole,
  trafficOf,
} from "../../lib/views/traffic.ts";
import type { MemberStatus } from "../../lib/serf/member/member.ts";
import { memberNamed } from "../tools/view/cluster.ts";

/**
 * Members in few words, with commas between them: `a left @5 port=80` has left, and stopped
 * working at 5 ms. `held` marks a loss that is held back.
 */
function membersOf(text: string): ViewMember[] {
  return text.split(", ").map((each) => {
    const [name = "", ...words] = each.split(" ");
    const status = words.find((word) => /^(failed|leaving|left)$/.test(word));
    const stopped = words.find((word) => word.startsWith("@"));
    const tags = Object.fromEntries(
      words.filter((word) => word.includes("=")).map((tag) => tag.split("=")),
    );
    return {
      ...viewMember(memberNamed(name, status as MemberStatus, tags), 0),
      ...(stopped && { stoppedMs: Number(stopped.slice(1)) }),
      ...(words.includes("held") && { isHeld: true }),
    };
  });
}

/** Those that are not out; backups that stand by are in brackets. */
function listed(traffic: readonly Traffic[]): string {
  return traffic.filter(({ state }) => state !== "out")
    .map(({ member: { name }, state }) =>
      state === "standby" ? `(${name})` : name
    ).join(" ");
}

function check(cases: readonly (readonly [string, string])[], port = ""): void {
  for (const [members, wanted] of cases) {
    const traffic = trafficOf(membersOf(members), offerAt(port));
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
    trafficOf(members, offerAt("")).map(({ obstacle }) => obstacle),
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

Deno.test("a backup that works replaces members that are only held", () => {
  check([
    ["a failed @1, b held, c backup=yes", "c"],
    ["a, b held, c backup=yes", "a b (c)"],
    ["a held, b held backup=yes", "a (b)"],
  ]);
});

Deno.test("the floor keeps the members that stopped last", () => {
  check([
    ["a left @1, b", "b"],
    ["a left @1, b leaving @2, c failed @3", "a b c"],
    [`a left @0, b left @1, c left @${LAST_WAVE_MS + 1}`, "b c"],
    [`a ${UNHEALTHY} @1, b ${UNHEALTHY} @2`, "a b"],
    [`a ${UNHEALTHY} @1, b left @2, c left ${UNHEALTHY} @1`, "b"],
    ["a left @1, b left @1 backup=yes", "a (b)"],
    ["a held, b left @1", "a b"],
    [`a held, b ${UNHEALTHY} @1`, "a"],
  ]);
});

Deno.test("the floor neither overrules an operator nor adds strangers", () => {
  check([
    ["a drain=yes @1, b left drain=yes @1, c left weight=0 @1", ""],
    ["a drain=yes @2, b left @1", "b"],
    [`a drain=yes @${LAST_WAVE_MS + 1}, b left @0`, ""],
    [`a ${UNHEALTHY}, b failed`, ""],
  ]);
});

Deno.test("trafficByRole() judges each role by itself", () => {
  const members = membersOf(
    "a role=web port=1, b role=web, c role=db left @1, d role=mq backup=yes, e, f left @1",
  );
  assert.equal(listed(trafficByRole(members)), "a c d e");
});
