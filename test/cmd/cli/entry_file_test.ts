/** The files that commands write for an agent: who may read them, and when they change. */

import assert from "node:assert/strict";
import {
  addEntry,
  CHECK_ENTRY,
  writeEntry,
} from "../../../cmd/cli/entry_file.ts";
import { configFiles } from "../../../lib/agent/config/files.ts";
import type { RpcClient } from "../../../lib/api/rpc_client.ts";
import { serf } from "../../tools/command.ts";
import { FakeTarget, member } from "../../tools/fake_agent.ts";
import { tempFolder } from "../../tools/folder.ts";

/** The user of an agent, and its group. */
const AGENT = { uid: 65_534, gid: 65_533 };
const IS_ROOT = Deno.build.os !== "windows" && Deno.uid() === 0;

function entry(name: string): Parameters<typeof addEntry>[1] {
  return { kind: CHECK_ENTRY, name, text: "{}" };
}

async function permissionsOf(path: string) {
  const { mode, uid, gid } = await Deno.stat(path);
  return { mode: (mode ?? 0) & 0o777, uid, gid };
}

Deno.test("of a new file, only its owner and the agent know the passwords", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using temporary = tempFolder();
  const folder = temporary.path;
  const [uid, gid] = [Deno.uid() ?? 0, Deno.gid() ?? 0];
  const client = (agent: Partial<typeof AGENT>) => ({
    plugins: () =>
      Promise.resolve({ configPaths: [folder], plugins: [], ...agent }),
    reload: () => Promise.resolve(),
  } as unknown as RpcClient);
  const own = await addEntry(client({ uid, gid }), entry("own"));
  assert.deepEqual(await permissionsOf(own.path), { mode: 0o600, uid, gid });
  const other = await addEntry(client(AGENT), entry("other"));
  assert.deepEqual(
    await permissionsOf(other.path),
    IS_ROOT ? { mode: 0o640, uid, gid: AGENT.gid } : { mode: 0o600, uid, gid },
  );
  // Agents of earlier releases do not say who they are, and -dir asks none.
  const earlier = await addEntry(client({}), entry("earlier"));
  const unasked = await writeEntry(folder, entry("unasked"));
  for (const path of [earlier.path, unasked]) {
    assert.equal((await permissionsOf(path)).mode & 0o007, 0);
  }
});

Deno.test("a file that the agent refuses is gone, and one that it refuses to lose returns", async () => {
  using folder = tempFolder();
  const configPaths = [folder.path];
  const agent = new FakeTarget({
    plugins: { configPaths, plugins: [] },
    reload: () => Promise.reject(new Error("no")),
  });
  const add = ["check", "add", "web", "-ttl=5s"];
  const added = await serf(add, { agent });
  assert.deepEqual([added.code, added.stdout], [1, "Error adding: no\n"]);
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
  const kept = await serf([...add, `-dir=${folder.path}`]);
  assert.equal(kept.code, 0);
  const removed = await serf(["check", "remove", "web"], { agent });
  assert.deepEqual([removed.code, removed.stdout], [1, "Error removing: no\n"]);
  const names = [...Deno.readDirSync(folder.path)].map(({ name }) => name);
  assert.deepEqual(names, ["check-web.json"]);
});

Deno.test("serf plugin install warns of a mistyped exclusion", async () => {
  using folder = tempFolder();
  const agent = new FakeTarget({
    plugins: { configPaths: [folder.path], plugins: [] },
    members: () => [member("web1")],
    reload: () => Promise.reject(new Error("no")),
  });
  const { stdout, stderr } = await serf([
    ...[
      "plugin",
      "install",
      "prometheus",
      `-set=file=${folder.at("out.json")}`,
    ],
    "-where=name!=web1,web2",
  ], { agent });
  assert.match(stderr, /write 'name!=web1\|web2'/, stdout);
});

function namesIn(folder: string): string[] {
  return [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
}

Deno.test("commands take turns, and the agent reads its files again after an undo", async () => {
  using folder = tempFolder();
  const seen: string[] = [];
  const client = {
    plugins: () => Promise.resolve({ configPaths: [folder.path], plugins: [] }),
    reload() {
      const files = namesIn(folder.path).filter((name) =>
        name.endsWith("json")
      );
      seen.push(files.join());
      return files.length > 0
        ? Promise.reject(new Error("no"))
        : Promise.resolve();
    },
  } as unknown as RpcClient;
  const names = ["a", "b", "c"];
  const files = names.map((name) => `check-${name}.json`);
  await Promise.all(
    names.map((name) => assert.rejects(addEntry(client, entry(name)), /no/)),
  );
  assert.deepEqual(seen.filter((_, i) => i % 2 === 0).sort(), files);
  assert.deepEqual(seen.filter((_, i) => i % 2 === 1), ["", "", ""]);
  assert.deepEqual(namesIn(folder.path), []);
});

Deno.test("with -dir, nothing is written that makes the agent refuse the directory", async (t) => {
  const checks = Array.from({ length: 64 }, (_, i) => ({
    name: `c${i}`,
    ttl: "1h",
  }));
  using target = tempFolder();
  const file = target.at("targets.json");
  const install = ["plugin", "install", "prometheus", "-name=new"];
  const cases = [
    ["a 65th check", { checks }, ["check", "add", "new", "-ttl=1h"], /64/],
    [
      "a name twice",
      { checks: checks.slice(0, 1) },
      ["check", "add", "c0", "-ttl=1h"],
      /c0/,
    ],
    [
      "a second plug-in for one file",
      { plugins: [{ use: "prometheus", file }] },
      [...install, `-set=file=${file}`],
      /prometheus writes .*, too/,
    ],
    [
      "a plug-in for the snapshot",
      { snapshot_path: file },
      [...install, `-set=file=${file}`],
      /belongs to 'snapshot_path'/,
    ],
  ] as const;
  for (const [name, settings, args, message] of cases) {
    await t.step(name, async () => {
      using folder = tempFolder({ "a.json": JSON.stringify(settings) });
      const { code, stdout, stderr } = await serf([
        ...args,
        `-dir=${folder.path}`,
      ]);
      assert.equal(code, 1);
      assert.match(stdout + stderr, message);
      assert.deepEqual(namesIn(folder.path), ["a.json"]);
    });
  }
});

Deno.test("with -dir, errors of other files do not keep a file from being written", async () => {
  using folder = tempFolder({ "a.json": "{", "b.json": '{"checks":[{}]}' });
  const args = ["check", "add", "web", "-ttl=1h", `-dir=${folder.path}`];
  assert.equal((await serf(args)).code, 0);
  assert.deepEqual(namesIn(folder.path), [
    "a.json",
    "b.json",
    "check-web.json",
  ]);
});

Deno.test("a file that is removed while its directory is read is left out", async () => {
  using folder = tempFolder({ "a.json": "{}", "b.json": "{}" });
  const origins: unknown[] = [];
  for await (const { layer, error } of configFiles([folder.path])) {
    if (origins.push(error ?? layer.origin) > 1) continue;
    await Deno.remove(folder.at("b.json"));
  }
  assert.deepEqual(origins, [folder.at("a.json")]);
});

Deno.test("serf plugin render refuses what is too large for the file", async () => {
  const tags = { note: "x".repeat(1_048_576) };
  const members = Array.from({ length: 17 }, (_, i) => ({
    name: `n${i}`,
    addr: `10.0.0.${i + 1}`,
    tags: { ...tags, port: "80" },
  }));
  using folder = tempFolder({ members: JSON.stringify({ members }) });
  const { code, stdout, stderr } = await serf([
    "plugin",
    "render",
    "prometheus",
    `-set=file=${folder.at("targets.json")}`,
    `-members=${folder.at("members")}`,
  ]);
  assert.equal(code, 1);
  assert.match(stdout + stderr, /targets.json: larger than 16777216 bytes/);
});
