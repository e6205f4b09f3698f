/** Lets other members drain this one, and deploy to it. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const rollout = {
  stage: "agent",
  opens: "onDemand",
  settings: SETTINGS,
  queries: ["serf-drain", "serf-drain-note", "serf-rollout"],
  load: () => import("./rollout.ts"),
} as const satisfies Part;
