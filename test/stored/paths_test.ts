/**
 * A file is the same file however its path is typed.
 *
 * Method: an agent starts with files that do not exist yet, and everything in them is changed
 * twice. A second agent names them in the plain way, and must see that they are in use. After a
 * restart with those plain paths, everything must be there.
 */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { until } from "../tools/until.ts";

const KEYS = [1, 2, 3].map((byte) => new Uint8Array(16).fill(byte).toBase64());
const FOLDERS = ["events", "bodies"];

/** Each gives a path for `data/NAME`, to an agent that runs in `data`. */
const SPELLINGS: Readonly<
  Record<string, (folder: Folder, name: string) => string>
> = {
  "relative paths": (_, name) => name,
  "untidy paths": ({ path }, name) => `${path}//data/../data/./${name}`,
  "a link to the folder": ({ at }, name) => at(`link/${name}`),
  "links to files that do not exist yet": ({ at }, name) => {
    if (FOLDERS.includes(name)) Deno.mkdirSync(at(`data/${name}`));
    Deno.symlinkSync(`data/${name}`, at(name));
    return at(name);
  },
};

for (const [spelling, pathOf] of Object.entries(SPELLINGS)) {
  Deno.test(`an agent keeps its files with ${spelling}`, async () => {
    using folder = tempFolder({
      "data/keyring": JSON.stringify(KEYS.slice(0, 1)),
      "app.conf": "",
    });
    Deno.symlinkSync("data", folder.at("link"));
    const path = (name: string) => pathOf(folder, name);
    const plain = {
      snapshotPath: folder.at("data/snapshot"),
      tagsFile: folder.at("data/tags"),
      keyringFile: folder.at("data/keyring"),
      eventLog: folder.at("data/events"),
      bodiesDir: folder.at("data/bodies"),
      bodiesPort: freeAddress().port,
    };
    let agent = { rpcAddress: freeAddress().text };
    const call = async (...args: string[]) => {
      const { code, stdout, stderr } = await serf(args, { agent });
      assert.equal(code, 0, `${args.join(" ")}: ${stdout}${stderr}`);
      return stdout;
    };
    {
      await using first = new SerfProcess([
        ...["agent", "-node=a", "-profile=local"],
        `-bind=${freeAddress().text}`,
        `-rpc-addr=${agent.rpcAddress}`,
        `-snapshot=${path("snapshot")}`,
        `-tags-file=${path("tags")}`,
        `-keyring-file=${path("keyring")}`,
        `-event-log=${path("events")}`,
        `-bodies-dir=${path("bodies")}`,
        `-bodies-port=${freeAddress().port}`,
      ], { cwd: folder.at("data") });
      await first.says("agent running");
      Deno.removeSync(plain.keyringFile);
      for (const n of [1, 2]) {
        await call("tags", `-set=t${n}=x`);
        await call("keys", `-install=${KEYS[n]}`);
        await call("event", "-coalesce=false", `e${n}`);
        await call("config", "push", "app", folder.write("app.conf", `v${n}`));
      }
      await call("drain");
      await call("drain", "-undo");
      await call("drain", "-reason=disk");

      const { snapshotPath, tagsFile, keyringFile } = plain;
      await assert.rejects(
        TestAgent.start("b", { snapshotPath }),
        /is in use by the agent "a"/,
      );
      await using second = await TestAgent.start("b", {
        tagsFile,
        keyringFile,
      });
      assert.equal(second.lines.filter((l) => /only reads/.test(l)).length, 2);
      await until(
        "the events",
        async () => (await call("events")).includes('"e2"'),
      );
      await call("leave");
      await first.ended();
      assert.doesNotMatch(first.stdout, /is in use|Cannot lock/);
    }
    await using again = await TestAgent.start("a", plain);
    agent = again;
    const members = await call("members");
    for (const tag of ["t1=x", "t2=x", "drain.reason=disk"]) {
      assert.ok(members.includes(tag), members);
    }
    const keys = await call("keys", "-list");
    for (const key of KEYS) assert.ok(keys.includes(key), keys);
    assert.match(await call("events"), /"e1"[^]*"e2"/);
    assert.equal(await call("config", "show", "app"), "v2");
  });
}

Deno.test("an agent knows its own lock after its directory was renamed", async () => {
  using folder = tempFolder({ "one/tags": "{}" });
  Deno.symlinkSync("one", folder.at("current"));
  const tagsFile = folder.at("current/tags");
  await using agent = await TestAgent.start("a", { tagsFile });
  Deno.renameSync(folder.at("one"), folder.at("two"));
  Deno.removeSync(folder.at("current"));
  Deno.symlinkSync("two", folder.at("current"));
  const { code, stdout } = await serf(["tags", "-set=a=1"], { agent });
  assert.equal(code, 0, stdout);
  assert.deepEqual(JSON.parse(folder.read("two/tags")), { a: "1" });
});
