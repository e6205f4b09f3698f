/** Lets other members deploy to this one. */

import type { Part } from "../part.ts";

export const rollout = {
  stage: "agent",
  opens: "onDemand",
  queries: ["serf-rollout"],
  load: () => import("./rollout.ts"),
} as const satisfies Part;
