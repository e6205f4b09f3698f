/** The manual's replacement for systemd's socket, with a script in the place of `serf-root`. */

import assert from "node:assert/strict";
import {
  ROOT_SOCKET,
  runAsRoot,
} from "../../lib/parts/plugins/programs/as_root.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacks } from "../tools/programs.ts";
import { endProcess } from "../tools/process_tree.ts";
import { until } from "../tools/until.ts";

const PAGE = new URL("../../docs/reference/root-commands.md", import.meta.url);

Deno.test("socat, as the manual starts it, waits for a slow command", {
  ignore: lacks("socat"),
}, async () => {
  using folder = tempFolder({
    slow: "read line; sleep 2; printf '\\nexit 0\\n'",
  });
  const [, options = ""] = /`socat UNIX-LISTEN:.* EXEC:[^,`]*(.*)`/.exec(
    Deno.readTextFileSync(PAGE),
  ) ?? [];
  const socat = new Deno.Command("socat", {
    args: ["UNIX-LISTEN:sock", `EXEC:sh slow${options}`],
    cwd: folder.path,
  }).spawn();
  const { path } = ROOT_SOCKET;
  ROOT_SOCKET.path = folder.at("sock");
  try {
    let code: number | undefined;
    await until("socat's answer", async () => {
      ({ code } = await runAsRoot(["slow"]));
      return code !== undefined;
    });
    assert.equal(code, 0);
  } finally {
    ROOT_SOCKET.path = path;
    await endProcess(socat);
  }
});
