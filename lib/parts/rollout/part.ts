/** Lets other members deploy to this one, and lets it catch up with deploys that it has missed. */

import { COMPARING_REASON } from "../../kit/drain_tags.ts";
import { quoteText } from "../../kit/quote.ts";
import { ConfigError } from "../../system/start_error.ts";
import type { Part, RuleViolations } from "../part.ts";
import {
  type CatchUpSettings,
  isRecordable,
  NAME_LENGTH_MAX,
  SETTINGS,
} from "./settings.ts";

export const rollout = {
  stage: "agent",
  opens: "onDemand",
  mainSetting: "catchUp",
  settings: SETTINGS,
  queries: ["serf-rollout"],
  checkRules,
  holdAtStart: COMPARING_REASON,
  load: () => import("./rollout.ts"),
} as const satisfies Part;

function checkRules(
  { catchUp, bodiesDir, snapshotPath }: CatchUpSettings,
): RuleViolations {
  const setting = "catchUp";
  const errors = catchUp.filter((name) => !isRecordable(name)).map((item) =>
    new ConfigError(
      `'catch_up' has the name ${quoteText(item)}, but a name has 1 to ` +
        `${NAME_LENGTH_MAX} letters, digits, '_', '-' and '.'`,
      { setting, item },
    )
  );
  const missing = [
    ...bodiesDir === "" ? ["'bodies_dir'"] : [],
    ...snapshotPath === "" ? ["'snapshot_path'"] : [],
  ].join(" and ");
  if (catchUp.length > 0 && missing !== "") {
    const remedy = `needs ${missing}, to remember the releases`;
    errors.push(
      new ConfigError(`'catch_up' is set without ${missing}`, {
        setting,
        remedy,
      }),
    );
  }
  return { errors };
}
