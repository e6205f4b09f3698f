import assert from "node:assert/strict";
import { doctorText } from "../../cmd/doctor.ts";
import { examine } from "../../lib/parts/why/agent_doctor.ts";
import { HEALTHY } from "../parts/why/healthy.ts";

Deno.test("doctorText() has one line for a healthy agent", () => {
  assert.match(doctorText(examine(HEALTHY)), /^\d+ checks passed\n$/);
});

Deno.test("doctorText() counts first, wraps sentences, and shows the newest error whole", () => {
  const newest = `[ERR] ${"a long line ".repeat(10)}ends`;
  const errors = [newest, "[ERR] older"];
  const report = examine({
    ...HEALTHY,
    logged: { errors, warnings: ["[WARN] c"], isSecret: false },
    otherLabels: ["10.0.0.9"],
    seeds: [{ address: "x", isOwn: false, error: "gone\nFAIL  forged" }],
  });
  const [counts = "", ...lines] = doctorText(report, 80).split("\n");
  assert.match(counts, /^1 failure, 1 warning, 1 note; \d+ checks passed$/);
  assert.deepEqual(
    lines.flatMap((line) => line.match(/^\S+ +\S+/) ?? []),
    ["FAIL  label", "WARN  seeds", "NOTE  log"],
  );
  const trimmed = (some: string[]): string[] => some.map((line) => line.trim());
  assert.deepEqual(trimmed(lines.filter(({ length }) => length > 80)), [
    newest,
  ]);
  assert.doesNotMatch(lines.join("\n"), /older|\[WARN\]/);
});
