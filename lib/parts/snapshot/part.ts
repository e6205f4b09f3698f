/** The snapshot file, which lets an agent rejoin its cluster after a restart. */

import { PATH, type ValuesOf } from "../../kit/setting.ts";
import type { Part, RuleViolations } from "../part.ts";

const SETTINGS = {
  snapshotPath: {
    kind: "text",
    key: "snapshot_path",
    flag: "snapshot=FILE",
    takes: PATH,
    effect:
      "File that stores members and clocks, so that the agent rejoins after a restart",
    needs: ["read", "write"],
    lock: { kind: "file" },
    appliedBy: "restart",
  },
  rejoinAfterLeave: {
    kind: "boolean",
    key: "rejoin_after_leave",
    flag: "rejoin",
    effect:
      "Joins the members of the snapshot even if this member had left the cluster",
    appliedBy: "restart",
  },
} satisfies Part["settings"];

export type SnapshotSettings = ValuesOf<typeof SETTINGS>;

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
