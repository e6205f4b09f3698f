/** The snapshot file, which lets an agent rejoin its cluster after a restart. */

import type { Part, RuleViolations } from "../part.ts";
import { SETTINGS, type SnapshotSettings } from "./settings.ts";

export const snapshot = {
  stage: "files",
  opens: "ifSet",
  mainSetting: "snapshotPath",
  settings: SETTINGS,
  listedAfter: "syslogFacility",
  checkRules,
  load: () => import("./snapshot_file.ts"),
} as const satisfies Part;

function checkRules(
  { rejoinAfterLeave, snapshotPath }: SnapshotSettings,
): RuleViolations {
  if (!rejoinAfterLeave || snapshotPath !== "") return {};
  return { warnings: ["'RejoinAfterLeave' enabled without snapshot file"] };
}
