/** An agent with a relative `-config-dir`, and commands that are typed in other directories. */

import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { READY, SerfProcess } from "../tools/process.ts";

Deno.test("checks and plug-ins are added and removed where the agent reads", async () => {
  using folder = tempFolder({
    "agent/conf/a.json": "{}",
    "other/conf/a.json": "{}",
  });
  const rpcAddress = freeAddress().text;
  await using agent = new SerfProcess([
    ...["agent", "-node=a", "-config-dir=conf"],
    ...[`-bind=${freeAddress().text}`, `-rpc-addr=${rpcAddress}`],
  ], { cwd: folder.at("agent") });
  await agent.says(READY);
  const typeIn = async (
    directory: string,
    ...args: string[]
  ): Promise<string> => {
    const { code, stdout, stderr } = await run([...SERF, ...args], {
      cwd: folder.at(directory),
      env: { SERF_RPC_ADDR: rpcAddress },
    });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const filesOf = (directory: string): string[] =>
    [...Deno.readDirSync(folder.at(`${directory}/conf`))]
      .map(({ name }) => name).filter((name) => name.endsWith(".json")).sort();

  await typeIn("other", "check", "add", "app", "-ttl=1m");
  await typeIn(
    ".",
    "plugin",
    "install",
    "hosts",
    `-set=file=${folder.at("hosts")}`,
  );
  assert.deepEqual(filesOf("agent"), [
    "a.json",
    "check-app.json",
    "plugin-hosts.json",
  ]);
  assert.deepEqual(filesOf("other"), ["a.json"]);
  assert.match(
    await typeIn("other", "plugin", "render", "hosts"),
    /127\.0\.0\.1/,
  );
  await typeIn("other", "plugin", "remove", "hosts");
  assert.match(
    await typeIn("agent", "check", "remove", "app"),
    /^Removed conf.check-app/,
  );
  assert.deepEqual(filesOf("agent"), ["a.json"]);
});
