/** Opens the file of `snapshot_path`. Source: serf `serf.go` (Create). */

import { checkSnapshotFile } from "../../disk/snapshot_disk.ts";
import { SnapshotStore } from "../../disk/snapshot_store.ts";
import { type LoadedPart, nothingToReload } from "../part.ts";
import type { SnapshotSettings } from "./settings.ts";
import { startText } from "../../kit/wording.ts";

export const part: LoadedPart<SnapshotSettings, unknown, SnapshotStore> = {
  failure: startText("Failed to setup snapshot: "),
  validators: {
    snapshotPath: ({ snapshotPath }) => checkSnapshotFile(snapshotPath),
  },

  async open(_, settings) {
    const store = await SnapshotStore.open(settings.snapshotPath, settings);
    return {
      service: store,
      reload: nothingToReload,
      close: () => store.close(),
    };
  },
};
