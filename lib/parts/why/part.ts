/** Diagnostics: explains a member's state (`serf why`), and checks this agent (`serf doctor`). */

import type { Part } from "../part.ts";
import * as requests from "./requests.ts";

export const why = {
  stage: "agent",
  opens: "onDemand",
  requests,
  load: () => import("./explanations.ts"),
} as const satisfies Part;
