/** Runs the user's scripts for events. Its setting is in `lib/agent/config/rows.ts`. */

import type { Part } from "../part.ts";

export const handlers = {
  stage: "events",
  opens: "always",
  load: () => import("./open.ts"),
} as const satisfies Part;
