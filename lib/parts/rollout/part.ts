/** Lets other members drain this one, and deploy to it. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

const SETTINGS = {
  allowDrain: {
    kind: "boolean",
    key: "allow_drain",
    effect: "Lets other members drain this one, with `serf drain NODE`",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

export type RolloutSettings = ValuesOf<typeof SETTINGS>;

export const rollout = {
  stage: "agent",
  opens: "onDemand",
  settings: SETTINGS,
  queries: ["serf-drain", "serf-drain-note", "serf-rollout"],
  load: () => import("./rollout.ts"),
} as const satisfies Part;
