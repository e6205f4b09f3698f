/** Explains why a member is as it is, and what is wrong with this one. */

import type { Part } from "../part.ts";
import * as requests from "./requests.ts";

export const why = {
  stage: "agent",
  opens: "onDemand",
  requests,
  load: () => import("./explanations.ts"),
} as const satisfies Part;
