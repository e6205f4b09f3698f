/** The operator of `serf keys -rotate` with members that answer anything. */

import assert from "node:assert/strict";
import {
  type KeyClient,
  KeyRotator,
} from "../../../../lib/parts/keys/client/keys.ts";
import { NO_KEY_REPORT } from "../../../../lib/serf/query/key_manager.ts";

const KEY = new Uint8Array(16).fill(1).toBase64();

Deno.test("survey() names a member whose keys cannot be read", async () => {
  const members = ["good", "odd"].map((name) => ({
    name,
    addr: new Uint8Array(4),
    port: 1,
    tags: new Map(),
    status: "alive",
  }));
  const client = {
    members: () => Promise.resolve(members),
    keyRings: () =>
      Promise.resolve({
        ...NO_KEY_REPORT,
        rings: new Map([["good", [KEY]], ["odd", ["!"]]]),
      }),
    keyHabits: () => Promise.resolve(new Map()),
  } as unknown as KeyClient;
  const { keyrings, unknown } = await new KeyRotator(client).survey();
  assert.deepEqual([...keyrings.keys()], ["good"]);
  assert.deepEqual([...unknown], [[
    "odd",
    "it has reported keys that are not base64",
  ]]);
});
