/** When the agent asks root to write a file, and its errors. A local socket stands for root's script. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { writeAll } from "../../../../lib/system/io.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import {
  AccessError,
  installFile,
  type InstallOptions,
} from "../../../../lib/parts/plugins/files/install_file.ts";
import { ReadersError } from "../../../../lib/parts/plugins/files/target_file.ts";
import {
  type FilePlugin,
  PluginError,
} from "../../../../lib/parts/plugins/plugin.ts";
import { ROOT_SOCKET } from "../../../../lib/parts/plugins/programs/as_root.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { type EntryJson, rawEntry } from "../../../tools/plugins/harness.ts";

const WRITTEN = "\nexit 0\n";
const REFUSED = "\nexit refused\n";
/** Real permissions would not stop a test that runs as root. */
const DENIED: Error = Object.assign(new Deno.errors.PermissionDenied(), {
  code: "EACCES",
});

/**
 * Installs a file, by default one that the agent may not write. Root answers each request with
 * `response`, and the agent cannot read root's list.
 */
async function installWithResponse(
  response: string,
  options: Partial<InstallOptions> = {},
  entry: EntryJson = { use: "config-sync", config: "app" },
): Promise<void> {
  using folder = tempFolder();
  await using stack = new AsyncDisposableStack();
  const usual = { ...ROOT_SOCKET };
  stack.defer(() => void Object.assign(ROOT_SOCKET, usual));
  ROOT_SOCKET.path = folder.at("root.sock");
  ROOT_SOCKET.list = folder.path;
  const listener = Deno.listen({ transport: "unix", path: ROOT_SOCKET.path });
  const answering = answerAll(listener, response);
  stack.defer(() => {
    listener.close();
    return answering;
  });

  const file = folder.at("app");
  const [checked] = await checkEntries([rawEntry({ ...entry, file })]);
  await installFile(checked!.plugin as FilePlugin, "new", {
    check: () => Promise.reject(DENIED),
    beforeChange: () => undefined,
    ...options,
  });
}

async function answerAll(
  listener: Deno.UnixListener,
  response: string,
): Promise<void> {
  for await (using conn of listener) {
    let hasRequest = false;
    while (await conn.read(new Uint8Array(1024)) !== null) hasRequest = true;
    if (hasRequest) await writeAll(conn, utf8Bytes(response));
  }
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

Deno.test("installFile() asks root only if the agent lacks permission", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await installWithResponse(WRITTEN);
  const refusal = new PluginError("Bad syntax");
  await assert.rejects(
    installWithResponse(WRITTEN, { check: () => Promise.reject(refusal) }),
    refusal,
  );
});

Deno.test("installFile() fails if the step before the change fails", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const failure = new PluginError("No backup");
  const beforeChange = (): Promise<void> => Promise.reject(failure);
  // The agent writes the file in the first case, and root in the second.
  for (
    const options of [{ beforeChange, check: undefined }, { beforeChange }]
  ) {
    await assert.rejects(installWithResponse(WRITTEN, options), failure);
  }
});

Deno.test("installFile() marks an error that may quote the file", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await assert.rejects(installWithResponse("Bad line 'secret'\n\nexit 1\n"), {
    mayQuote: true,
  });
  await assert.rejects(installWithResponse("\nexit 1\n"), { mayQuote: false });
});

Deno.test("installFile() reports the reason from root's check of HAProxy", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const output = "[NOTICE] (1) : haproxy version is 2.6\n" +
    "[ALERT] (1) : config : unknown keyword 'blance'\n";
  const entry = { use: "haproxy", backend: "web" };
  await assert.rejects(
    installWithResponse(`${output}\nexit 1\n`, {}, entry),
    ({ message }: Error) => /blance/.test(message) && !/NOTICE/.test(message),
  );
});

Deno.test("installFile() gives advice if root refuses without a reason", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const messageOf = async (
    options: Partial<InstallOptions>,
    entry?: EntryJson,
  ): Promise<string> => {
    const error: unknown = await installWithResponse(REFUSED, options, entry)
      .catch((error: unknown) => error);
    assert.ok(error instanceof AccessError, String(error));
    return error.message;
  };
  assert.match(await messageOf({}, { use: "nginx" }), /To let root write it/);
  // A line with any-content is equivalent to root access.
  assert.doesNotMatch(await messageOf({}), /any-content/);
  // This error has its own advice.
  const readers = new ReadersError("Give write access", { cause: DENIED });
  const check = (): Promise<void> => Promise.reject(readers);
  assert.equal(await messageOf({ check }), readers.message);
});
