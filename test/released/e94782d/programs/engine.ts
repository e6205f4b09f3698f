/** Reads the owner of a snapshot, which this release added. */

import assert from "node:assert/strict";
import { readSnapshot } from "@serf/serf/engine";

const text = '# owner: "a"\nalive: b 10.0.0.2:7946\n';
const snapshot = readSnapshot(new TextEncoder().encode(text), {
  rejoinAfterLeave: false,
});
assert.equal(snapshot.owner, "a");
assert.deepEqual([...snapshot.members.keys()], ["b"]);
