/** Turns encryption on while the cluster runs, when `serf keys -encrypt` asks for it. */

import type { Part } from "../part.ts";

export const keys = {
  stage: "agent",
  opens: "onDemand",
  queries: ["serf-encrypt"],
  load: () => import("./encryption.ts"),
} as const satisfies Part;
