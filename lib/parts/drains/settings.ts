/** The settings for drains. */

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

export type DrainSettings = ValuesOf<typeof SETTINGS>;
