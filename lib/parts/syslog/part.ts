/** Copies the log to the system's log daemon. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const syslog = {
  stage: "process",
  opens: "ifSet",
  mainSetting: "enableSyslog",
  settings: SETTINGS,
  load: () => import("./syslog.ts"),
} as const satisfies Part;
