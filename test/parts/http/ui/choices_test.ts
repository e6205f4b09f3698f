/** The pure parts of the dashboard: its address, its ages, its header and the targets of a query. */

import assert from "node:assert/strict";
import { choiceOf, hashOf } from "../../../../lib/parts/http/ui/address.js";
import { Ages } from "../../../../lib/parts/http/ui/ages.js";
import {
  overallStatusOf,
  problemsOf,
} from "../../../../lib/parts/http/ui/overall_status.js";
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
    self: "a",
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
      self: "a",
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

/** The state of the agent `a`, which has a doubt, and whose role fails because of `broken`. */
function stateInDoubt(
  other: ReturnType<typeof member>,
  ...broken: ("a" | "b")[]
) {
  const details = broken.map((name) =>
    name === "a" ? "a fails its check web" : "b is unreachable"
  );
  const members = broken.map((name) => {
    const state = name === "a" ? "critical" : "unreachable";
    return { name, state, gets_traffic: true } as const;
  });
  const role = { role: "web", level: "fail", text: "0 healthy" } as const;
  const roles = [{ ...role, servers: 2, healthy: 0, details, members }];
  return {
    report: { level: "fail", text: "", doubt: "Why", roles, plugins: [] },
    self: "a",
    held: undefined,
    checks: [],
    members: mapOf(member("a"), other),
  } as const;
}

Deno.test("an agent gives no verdict on others while it is alone", () => {
  const textWith = (other: ReturnType<typeof member>) =>
    overallStatusOf(stateInDoubt(other, "b"), false).text;
  assert.equal(textWith(member("b", "unreachable")), "This agent is alone");
  assert.equal(textWith(member("b")), "2 problems");
});

Deno.test("an agent that is alone shows its own failing check", () => {
  for (const broken of [["a"], ["b", "a"]] as const) {
    const state = stateInDoubt(member("b", "unreachable"), ...broken);
    assert.equal(overallStatusOf(state, false).level, "fail");
    const problems = JSON.stringify(problemsOf(state));
    assert.match(problems, /a fails its check web/);
    assert.doesNotMatch(problems, /unreachable/);
  }
});

Deno.test("an agent that is alone shows its own load balancer's failure", () => {
  const alone = stateInDoubt(member("b", "unreachable"), "b");
  const plugin = {
    name: "haproxy",
    level: "fail",
    text: "no server is up",
    caused_by_role: "web",
  } as const;
  const state = { ...alone, report: { ...alone.report, plugins: [plugin] } };
  assert.equal(overallStatusOf(state, false).level, "fail");
  assert.match(JSON.stringify(problemsOf(state)), /no server is up/);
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
