import assert from "node:assert/strict";
import { doctorText } from "../../cmd/doctor.ts";
import { examine } from "../../lib/parts/why/agent_doctor.ts";
import { HEALTHY } from "../parts/why/healthy.ts";

Deno.test("doctorText() has one line for a healthy agent", () => {
  assert.match(doctorText(examine(HEALTHY)), /^\d+ checks passed\n$/);
});

const NEWEST = `[ERR] ${"a long line ".repeat(10)}ends`;
const LOGGED = {
  errors: [NEWEST, "[ERR] older"],
  warnings: ["[WARN] c"],
  isSecret: false,
};

/** The first two words of each line that begins at the margin. */
function headsOf(text: string): string[] {
  return text.match(/^\S+ +\S+/gm) ?? [];
}

Deno.test("doctorText() wraps sentences, and shows the newest error whole", () => {
  const report = examine({
    ...HEALTHY,
    logged: LOGGED,
    seeds: [{ address: "x", isOwn: false, error: "gone\nFAIL  forged" }],
  });
  const text = doctorText(report, 80);
  assert.deepEqual(headsOf(text), ["WARN  seeds", "1 warning,", "NOTE  log"]);
  assert.match(text, /^1 warning, 1 note; \d+ checks passed$/m);
  const long = text.split("\n").filter(({ length }) => length > 80);
  assert.deepEqual(long.map((line) => line.trim()), [NEWEST]);
  assert.doesNotMatch(text, /older|\[WARN\]/);
});

Deno.test("doctorText() begins with the counts if there are only notes", () => {
  const text = doctorText(examine({ ...HEALTHY, logged: LOGGED }));
  assert.deepEqual(headsOf(text), ["1 note;", "NOTE  log"]);
});

Deno.test("doctorText() does not blame the one of two members that has stayed", () => {
  const members = HEALTHY.members.map((each) =>
    each.name === "b" ? { ...each, status: "failed" as const } : each
  );
  const text = doctorText(
    examine({ ...HEALTHY, members, testResults: new Map(), otherKeys: ["b"] }),
  );
  assert.match(text, /^FAIL +keys +Cannot decrypt what b sent/);
});

Deno.test("doctorText() begins with the wrong key of an agent that is alone", () => {
  const text = doctorText(examine({
    ...HEALTHY,
    members: HEALTHY.members.slice(0, 1),
    otherKeys: ["10.0.0.9"],
    logged: LOGGED,
    seeds: [{ address: "file:/x", isOwn: false, error: "gone" }],
  }));
  assert.match(
    text,
    /^FAIL +keys +This agent is alone, and has other keys than 10.0.0.9\n +Give it the cluster's/,
  );
  assert.match(text, /Repair that source of seeds/);
  assert.deepEqual(headsOf(text), [
    "FAIL  keys",
    "FAIL  members",
    "WARN  seeds",
    "2 failures,",
  ]);
});
