/** The error when root does not write a file. A local socket stands for root's script. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { writeAll } from "../../../../lib/system/io.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import { installFile } from "../../../../lib/parts/plugins/files/install_file.ts";
import type { FilePlugin } from "../../../../lib/parts/plugins/plugin.ts";
import { ROOT_SOCKET } from "../../../../lib/parts/plugins/programs/as_root.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { rawEntry } from "../../../tools/plugins/harness.ts";

/** Installs a file that the agent may not write. Root answers with `response`. */
async function installWithResponse(response: string): Promise<void> {
  using folder = tempFolder();
  using stack = new DisposableStack();
  const usualPath = ROOT_SOCKET.path;
  stack.defer(() => ROOT_SOCKET.path = usualPath);
  ROOT_SOCKET.path = folder.at("root.sock");
  using listener = Deno.listen({ transport: "unix", path: ROOT_SOCKET.path });

  const entry = { use: "config-sync", config: "app", file: folder.at("app") };
  const [checked] = await checkEntries([rawEntry(entry)]);
  // Real permissions would not stop a test that runs as root.
  const denied = Object.assign(new Deno.errors.PermissionDenied(), {
    code: "EACCES",
  });
  const answer = async () => {
    using conn = await listener.accept();
    while (await conn.read(new Uint8Array(1024)) !== null);
    await writeAll(conn, utf8Bytes(response));
  };
  await Promise.all([
    answer(),
    installFile(checked!.plugin as FilePlugin, "new", {
      check: () => Promise.reject(denied),
      beforeChange: () => undefined,
    }),
  ]);
}

Deno.test("installFile() names an exit status only if root has run the check", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await assert.rejects(installWithResponse("Bad syntax\n\nexit 2\n"), {
    message: "Bad syntax: exit status 2",
  });
  await assert.rejects(installWithResponse("Not allowed\n\nexit refused\n"), {
    message: "Not allowed",
  });
});
