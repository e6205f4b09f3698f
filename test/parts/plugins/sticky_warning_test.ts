/** A drain warns of sticky clients only for the servers of a backend that has such clients. */

import assert from "node:assert/strict";
import { viewMember } from "../../tools/fake_agent.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";
import { PluginBench } from "../../tools/plugins/harness.ts";

/** What an HAProxy with the server web1 answers to "show info" and "show servers state". */
const ANSWER = `Version: 2.6.12
Pid: 7

1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_check_state srv_port srv_agent_state
3 web 1 slot1 10.0.0.1 2 0 1 6 80 0

`;

/** Gives each client `ANSWER`, until the listener is closed. */
async function answerAll(listener: Deno.Listener): Promise<void> {
  for await (using conn of listener) {
    await conn.read(new Uint8Array(1_000));
    await conn.write(new TextEncoder().encode(ANSWER));
  }
}

/** Starts the plug-in for a backend with sticky clients, whose only member is web1. */
function startPlugin(folder: Folder): Promise<PluginBench> {
  return PluginBench.start({
    use: "haproxy",
    backend: "web",
    slots: 1,
    file: folder.write("haproxy.cfg", "backend web\nstick on src\n"),
    socket: folder.at("socket"),
    // This program accepts every file.
    haproxy: [Deno.execPath(), "eval", "0", "--"],
  }, [viewMember("web1", { port: "80" })]);
}

Deno.test(
  "a drain does not warn of the sticky clients of a backend that lacks the member",
  { ignore: Deno.build.os === "windows" },
  async () => {
    using folder = tempFolder();
    await using plugin = await startPlugin(folder);
    // The plug-in reads its file first, and then misses the socket.
    assert.match(await plugin.failure(), /^HAProxy at /);
    assert.equal(plugin.host.drainWarning(["db1"]), undefined);
  },
);

Deno.test(
  "a drain warns of sticky clients if one of its members is a server of their backend",
  {
    ignore: Deno.build.os === "windows",
  },
  async () => {
    using folder = tempFolder();
    const listener = Deno.listen({
      transport: "unix",
      path: folder.at("socket"),
    });
    const answering = answerAll(listener);
    try {
      await using plugin = await startPlugin(folder);
      await plugin.inStep();
      assert.match(
        plugin.host.drainWarning(["db1", "web1"]) ?? "",
        /sticky clients/,
      );
      assert.equal(plugin.host.drainWarning(["db1"]), undefined);
    } finally {
      listener.close();
      await answering;
    }
  },
);
