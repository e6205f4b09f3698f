import assert from "node:assert/strict";
import { tablesOf } from "../../../build/markdown.ts";
import { renderTable, type Sample } from "./report.ts";

function rounds(program: string, ...times: Sample["ms"][]): Sample[] {
  const common = { balancer: "nginx", job: "join", servers: 100, program };
  return times.map((ms) => ({ ...common, ms }));
}

Deno.test("renderTable() shows medians, and lets no median hide a failure", () => {
  const samples = [
    ...rounds("a", 300, 100, 2_000),
    ...rounds("b", 100, "failed", 100),
    ...rounds("c", "failed"),
  ];
  assert.deepEqual(tablesOf(renderTable(samples)), [[
    ["Balancer", "Job", "100 servers, a", "100 servers, b", "100 servers, c"],
    ["nginx", "join", "300 ms", "failed in 1 of 3", "failed"],
  ]]);
});
