/** Keeps other programs in step with the cluster. Its setting is in `lib/agent/config/rows.ts`. */

import type { Part } from "../part.ts";

export const plugins = {
  stage: "agent",
  opens: "always",
  load: () => import("./open.ts"),
} as const satisfies Part;
