/** The setting `snapshot_path`. Source: serf `serf.go` (Create). */

import { checkSnapshotFile } from "../../net/disk/snapshot_disk.ts";
import { SnapshotStore } from "../../net/disk/snapshot_store.ts";
import type { LoadedPart } from "../part.ts";
import type { SnapshotSettings } from "./part.ts";
import { startText } from "../../net/start_error.ts";

export const part: LoadedPart<SnapshotSettings> = {
  failure: startText("Failed to setup snapshot: "),
  readers: {
    snapshotPath: ({ snapshotPath }) => checkSnapshotFile(snapshotPath),
  },
};

export { SnapshotStore };
