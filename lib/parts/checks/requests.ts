/** What clients can ask about checks, and report for them. */

import { slice, str, struct } from "../../wire/record.ts";
import { json, only } from "../../control/records.ts";
import { request } from "../../control/request.ts";
import type { CheckReport } from "./report.ts";

/** Who may set the tag that tells others of checks may also say how they are. */
const CHECK_SCOPE = "tags:check";

const checkReports = only("Checks", slice(json<CheckReport>()));

export const checks = request("checks", {
  answer: checkReports,
  scope: "read",
});

/** Runs a check now, or all if the name is empty. Answers with those that have run. */
export const runChecks = request("run-checks", {
  args: struct({ name: ["Name", str] }),
  answer: checkReports,
  scope: CHECK_SCOPE,
});

/** What an application says of itself, every few seconds: no change to record. */
export const reportCheck = request("report-check", {
  args: struct({
    name: ["Name", str],
    state: ["State", str],
    output: ["Output", str],
  }),
  scope: CHECK_SCOPE,
});
