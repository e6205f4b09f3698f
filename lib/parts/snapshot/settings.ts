/** The settings for the snapshot. */

import { PATH, type ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  snapshotPath: {
    kind: "text",
    key: "snapshot_path",
    flag: "snapshot=FILE",
    takes: PATH,
    effect:
      "File that stores the members and the counters of events, so that the agent rejoins after a restart",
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
