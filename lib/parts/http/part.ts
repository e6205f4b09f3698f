/** The HTTP port of an agent: its API, streams, metrics, and the dashboard. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const http = {
  stage: "ports",
  opens: "ifSet",
  mainSetting: "httpAddr",
  settings: SETTINGS,
  outerKeys: { http: '{"max_streams": 1000}' },
  load: () => import("./http_port.ts"),
} as const satisfies Part;
