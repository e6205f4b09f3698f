/** Checks whether the services of this member are healthy, and publishes failures as tags. */

import type { Part } from "../part.ts";
import * as requests from "./requests.ts";
import { SETTINGS } from "./settings.ts";

export const checks = {
  stage: "agent",
  opens: "onDemand",
  mainSetting: "checks",
  settings: SETTINGS,
  queries: ["serf-checks"],
  requests,
  endpoints: () => import("./endpoints.ts"),
  isValidatedFirst: true,
  publishesTags: true,
  load: () => import("./member_checks.ts"),
} as const satisfies Part;
