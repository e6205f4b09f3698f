/** The pure parts of the dashboard: its address, its ages, its header and the targets of a query. */

import assert from "node:assert/strict";
import { choiceOf, hashOf } from "../../../../lib/parts/http/ui/address.js";
import { Ages } from "../../../../lib/parts/http/ui/ages.js";
import { overallStatusOf } from "../../../../lib/parts/http/ui/overall_status.js";
import { conditionOf, wordsOf } from "../../../../lib/parts/http/ui/where.js";

function member(
  name: string,
  kind = "alive",
  tags: Record<string, string> = {},
) {
  return {
    name,
    kind,
    tags,
    status: "alive",
    sinceMs: 1_000,
    addr: "",
    port: 1,
    traffic: "",
  };
}

function mapOf(...members: ReturnType<typeof member>[]) {
  return new Map(members.map((each) => [each.name, each]));
}

Deno.test("the address keeps any role, filter and member", () => {
  for (const role of [undefined, "", "a&b=#c d"]) {
    const choice = {
      role,
      filter: "dc=eu %",
      selected: "wéb+1",
      hidden: new Set(["left"]),
    };
    assert.deepEqual(choiceOf(hashOf(choice)), choice);
  }
  assert.equal(hashOf(choiceOf("")), "");
});

Deno.test("an age belongs to the state beside it, or is absent", () => {
  const ages = new Ages();
  const see = (event: string, ms: number, name: string, tags: object) =>
    ages.seeEvent({
      event,
      id: "",
      data: { at: new Date(ms).toISOString(), members: [{ name, tags }] },
    });
  see("member-join", 1_000, "a", {});
  see("member-update", 5_000, "a", { check: "critical:http" });
  see("member-update", 7_000, "a", { check: "critical:http", release: "2" });
  assert.equal(ages.sinceMsOf(member("a", "critical")), 5_000);
  see("member-update", 9_000, "a", {});
  assert.equal(ages.sinceMsOf(member("a")), 9_000);
  see("member-update", 9_000, "b", { drain: "yes" });
  assert.equal(ages.sinceMsOf(member("b", "drained")), undefined);
  assert.equal(ages.sinceMsOf(member("a", "unreachable")), undefined);
  ages.seeMembers(
    mapOf(member("a")),
    mapOf(member("a", "unreachable")),
    "a",
    12_000,
  );
  assert.equal(ages.sinceMsOf(member("a", "unreachable")), 12_000);
});

Deno.test("the members that the agent found when it joined have no age", () => {
  const members = [0, 5_000, 5_100, 60_000].map((ms, i) => (
    { ...member(`n${i}`), sinceMs: 1_000 + ms }
  ));
  const ages = new Ages();
  ages.seeMembers(undefined, mapOf(...members), "n0", 0);
  assert.deepEqual(
    members.map((each) => ages.sinceMsOf(each)),
    [1_000, undefined, undefined, 61_000],
  );
});

Deno.test("the header is green only if the page knows that all is well", () => {
  const report = { level: "ok", text: "", roles: [], plugins: [] } as const;
  const well = {
    report,
    held: undefined,
    checks: [],
    members: mapOf(member("a"), member("b")),
  };
  const levels = [
    {},
    { report: undefined },
    { report: { ...report, doubt: "This agent has not met the cluster" } },
    { checks: [{ name: "alone", ok: false, text: "Is alone" }] },
    { members: mapOf(member("a")) },
  ].map((change) => overallStatusOf({ ...well, ...change }, false).level);
  assert.deepEqual(levels, ["ok", "unknown", "warn", "warn", "unknown"]);
  assert.equal(overallStatusOf(well, true).level, "unknown");
});

Deno.test("the header shows failed members before the report has them", () => {
  const textWith = (...members: ReturnType<typeof member>[]) =>
    overallStatusOf({
      report: { level: "ok", text: "", roles: [], plugins: [] },
      held: undefined,
      checks: [],
      members: mapOf(...members),
    }, false).text;
  assert.equal(
    textWith(member("a"), member("b", "failed"), member("c", "critical")),
    "2 members with a fault",
  );
  assert.equal(
    textWith(member("a"), member("b", "failed", { drain: "yes" })),
    "All is well: 2 members",
  );
});

Deno.test("an agent gives no verdict on others while it is alone", () => {
  const role = { role: "web", level: "fail", text: "b has failed" } as const;
  const counts = { servers: 1, healthy: 0, details: [], members: [] };
  const roles = [{ ...role, ...counts }];
  const textWith = (other: ReturnType<typeof member>) =>
    overallStatusOf({
      report: { level: "fail", text: "", doubt: "Why", roles, plugins: [] },
      held: undefined,
      checks: [],
      members: mapOf(member("a"), other),
    }, false).text;
  assert.equal(textWith(member("b", "unreachable")), "This agent is alone");
  assert.equal(textWith(member("b")), "2 problems");
});

Deno.test("wordsOf() keeps a quoted value together", () => {
  assert.deepEqual(
    wordsOf(` dc="New York" 'a=b c' x!=“d e” by=o'brien it's "f g" y="open`),
    ["dc=New York", "a=b c", "x!=d e", "by=o'brien", "it's", "f g", 'y="open'],
  );
  const condition = conditionOf("role", '"a"');
  assert.deepEqual(wordsOf(condition), [condition]);
});

Deno.test("conditionOf() selects exactly one value", () => {
  assert.equal(conditionOf("role", ""), "role=^$");
  assert.equal(conditionOf("name", "w. 1"), "name=w\\.\\x{20}1");
});
