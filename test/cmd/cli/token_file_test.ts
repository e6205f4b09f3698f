/** A command finds its token in a file. */

import assert from "node:assert/strict";
import { isOnThisMachine } from "../../../cmd/cli/token_file.ts";
import { COMMANDS } from "../../../cmd/mod.ts";
import { FakeRpcPort } from "../../tools/command.ts";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";

const OWN = ".config/serf/token";

function write(
  folder: Folder,
  name: string,
  text: string,
  mode = 0o600,
): string {
  const path = folder.write(name, text);
  if (Deno.build.os !== "windows") Deno.chmodSync(path, mode);
  return path;
}

/** Runs `serf members` against an agent that has this token. Returns the exit code and all output. */
async function members(
  authKey: string,
  env: Record<string, string>,
): Promise<string> {
  await using port = new FakeRpcPort(new FakeTarget(), authKey);
  const terminal = new FakeTerminal({ SERF_RPC_ADDR: port.rpcAddress, ...env });
  const code = await (await COMMANDS.get("members")?.())?.run([], terminal);
  return `${code} ${terminal.stdout}${terminal.stderr}`;
}

Deno.test("the token in the home directory goes only to an agent that has tokens", async () => {
  using home = tempFolder();
  const env = { HOME: home.path };
  assert.match(
    await members("secret", env),
    /^1 .*Authentication required.*~\/\.config\/serf\/token/s,
  );
  write(home, OWN, "\ufeffsecret\r\n");
  assert.match(await members("secret", env), /^0 /);
  // An agent without tokens refuses any token.
  assert.match(await members("", env), /^0 /);
  assert.match(
    await members("another", env),
    /^1 .*Invalid authentication token.*comes from the file .*token\.\n/s,
  );
});

Deno.test("the variable wins over the named file, and that over the home directory", async () => {
  using home = tempFolder();
  write(home, OWN, "own");
  const env = {
    HOME: home.path,
    SERF_RPC_AUTH_FILE: write(home, "x", "named"),
  };
  assert.match(await members("named", env), /^0 /);
  assert.match(await members("own", env), /^1 /);
  assert.match(await members("set", { ...env, SERF_RPC_AUTH: "set" }), /^0 /);
});

Deno.test("a file without exactly one token is refused by its name", async () => {
  using folder = tempFolder();
  for (const text of [undefined, "", "one\ntwo\n"]) {
    const path = text === undefined ? folder.at("x") : write(folder, "x", text);
    const printed = await members("one", { SERF_RPC_AUTH_FILE: path });
    assert.ok(printed.startsWith("1 ") && printed.includes(path), printed);
    assert.doesNotMatch(printed, /two|Invalid|This address/);
  }
});

Deno.test("a file that all users can read is refused, if it is needed", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using home = tempFolder();
  const path = write(home, OWN, "secret", 0o644);
  for (const env of [{ HOME: home.path }, { SERF_RPC_AUTH_FILE: path }]) {
    assert.match(await members("secret", env), /^1 .*every user.*chmod o-r /s);
  }
  assert.match(await members("", { HOME: home.path }), /^0 /);
  Deno.chmodSync(path, 0o640);
  assert.match(await members("secret", { HOME: home.path }), /^0 /);
});

Deno.test("isOnThisMachine() trusts no name but localhost", () => {
  const local = "127.0.0.2:1 [::1]:1 :1 0.0.0.0:1 tls://localhost:1 unix:///x";
  const others = "127.example.com:1 localhost.example.com:1 tls://192.0.2.77:1";
  assert.ok(local.split(" ").every(isOnThisMachine));
  assert.ok(!others.split(" ").some(isOnThisMachine));
});
