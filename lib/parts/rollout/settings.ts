/** The settings for drains and rollouts. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  allowDrain: {
    kind: "boolean",
    key: "allow_drain",
    effect: "Lets other members drain this one, with `serf drain NODE`",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

export type RolloutSettings = ValuesOf<typeof SETTINGS>;
