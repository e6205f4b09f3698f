/** An agent that root has started once must not lock the usual user out of its files. */

import assert from "node:assert/strict";
import { writeKeyringFile } from "../../lib/access/keyring_file.ts";
import { writeTagsFile } from "../../lib/agent/tags/tags_file.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacksAbility } from "../tools/programs.ts";

Deno.test("the tags file and the keyring file keep their owner and group", {
  ignore: lacksAbility("root on Linux", Deno.uid() === 0),
}, async () => {
  using folder = tempFolder({ tags: "{}", keyring: "[]" });
  const paths = [folder.at("tags"), folder.at("keyring")] as const;
  for (const path of paths) await Deno.chown(path, 1_000, 2_000);
  await writeTagsFile(paths[0], new Map([["role", "web"]]));
  await writeKeyringFile(paths[1], [new Uint8Array(16)]);
  for (const path of paths) {
    const { uid, gid } = await Deno.stat(path);
    assert.deepEqual([uid, gid], [1_000, 2_000], path);
  }
});
