/** Collects metrics and sends them to statsd. Its settings are in `lib/agent/config/rows.ts`. */

import type { Part } from "../part.ts";

export const telemetry = {
  stage: "process",
  opens: "always",
  load: () => import("./open.ts"),
} as const satisfies Part;
