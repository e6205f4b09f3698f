import assert from "node:assert/strict";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import {
  removeTarget,
  runExclusive,
  writeTarget,
} from "../../../../lib/parts/plugins/files/target_file.ts";
import { concatBytes, utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { lacks, lacksAbility } from "../../../tools/programs.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { PluginBench, rawEntry } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { run } from "../../../tools/run.ts";
import { until } from "../../../tools/until.ts";

Deno.test("several files can be the first ones of a new directory", async () => {
  const folder = `${await Deno.makeTempDir()}/a/b`;
  const names = Array.from({ length: 20 }, (_, i) => `${folder}/${i}`);
  await Promise.all(names.map((name) => writeTarget(name, name, {})));
  for (const name of names) assert.equal(await Deno.readTextFile(name), name);
});

Deno.test("a link stays a link, also while its file does not exist", async () => {
  using folder = tempFolder();
  const link = folder.at("link");
  Deno.symlinkSync("data/file", link);
  for (const text of ["one", "two"]) {
    await writeTarget(link, text, {});
    assert.equal(folder.read("data/file"), text);
  }
  await removeTarget(link);
  assert.deepEqual([...Deno.readDirSync(folder.at("data"))], []);
  assert.ok(Deno.lstatSync(link).isSymlink);
});

Deno.test("plug-ins that name one file in two ways take turns, and may not share a block", async () => {
  using folder = tempFolder({ "hosts": "" });
  const paths = [folder.at("hosts"), folder.at("link")] as const;
  Deno.symlinkSync(...paths);
  await Promise.all(paths.map((path) =>
    runExclusive(path, async () => {
      await writeTarget(path, `${await Deno.readTextFile(path)}x`, {});
    })
  ));
  assert.equal(folder.read("hosts"), "xx");
  const entries = paths.map((file, n) =>
    rawEntry({ use: "hosts", name: `h${n}`, file })
  );
  await assert.rejects(checkEntries(entries), /h1: h0 writes block members/);
});

Deno.test("the lines of others stay as they are, in whatever encoding", async () => {
  const file = `${await Deno.makeTempDir()}/hosts`;
  // A byte-order mark, CRLF, and "\u00e9" in ISO 8859-1.
  const others = Uint8Array.of(
    ...utf8Bytes("\ufeff127.0.0.1 localhost # caf"),
    ...[0xe9, 0x0d, 0x0a],
    ...utf8Bytes("10.0.0.9 db # \u00e9\n"),
  );
  await Deno.writeFile(file, others);
  await using plugin = await PluginBench.start({ use: "hosts", file }, [
    viewMember("web1", {}, { ip: "10.0.0.1" }),
  ]);
  await plugin.inStep();
  const block = "# BEGIN serf members\n10.0.0.1 web1\n# END serf members\n";
  assert.deepEqual(
    await Deno.readFile(file),
    concatBytes([others, utf8Bytes(block)]),
  );
});

Deno.test("what somebody has written before is kept, once", async () => {
  const folder = await Deno.makeTempDir();
  const file = `${folder}/servers.yaml`;
  const kept = `${folder}/.servers.yaml.serf.old`;
  await Deno.writeTextFile(file, "mine: true\n", { mode: 0o600 });
  await using plugin = await PluginBench.start(
    { use: "servers-file", format: "yaml", file },
    [viewMember("web1", { port: "80" })],
  );
  await plugin.inStep();
  assert.match(await Deno.readTextFile(file), /web1/);
  assert.equal(await Deno.readTextFile(kept), "mine: true\n");
  assert.equal(((await Deno.stat(kept)).mode ?? 0) & 0o777, 0o600);
  plugin.set([]);
  await until("no members", () => Deno.readTextFileSync(file) === "[]\n");
  assert.equal(await Deno.readTextFile(kept), "mine: true\n");
});

Deno.test("a file of the agent's own is not kept", async () => {
  const folder = await Deno.makeTempDir();
  const file = `${folder}/web.servers`;
  const template = `${folder}/web.liquid`;
  await Deno.writeTextFile(template, "# Written by serf\n{{ members.size }}\n");
  await Deno.writeTextFile(file, "# Written by serf\n7\n");
  await using plugin = await PluginBench.start(
    { use: "template", template, file },
    [viewMember("a")],
  );
  await plugin.inStep();
  assert.equal(await Deno.readTextFile(file), "# Written by serf\n1\n");
  const names = [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
  assert.deepEqual(names, ["web.liquid", "web.servers"]);
});

Deno.test("a template is not replaced by its own result", async () => {
  const folder = await Deno.makeTempDir();
  const template = `${folder}/web.liquid`;
  await Deno.writeTextFile(template, "{{ members.size }}\n");
  await Deno.symlink(template, `${folder}/link`);
  await assert.rejects(
    PluginBench.start({ use: "template", template, file: `${folder}/link` }),
    /"file" must not be the template itself/,
  );
});

Deno.test("a file in UTF-16 is refused, since no other program reads it", async () => {
  const file = `${await Deno.makeTempDir()}/hosts`;
  await Deno.writeFile(file, Uint8Array.of(0xff, 0xfe, 0x23, 0));
  await using plugin = await PluginBench.start({ use: "hosts", file });
  assert.match(await plugin.failure(), /hosts is in UTF-16, .* save the file/);
});

Deno.test("a public file keeps its group if it cannot keep its owner", {
  ignore: lacks("setpriv") ||
    lacksAbility("the right to give files away", Deno.uid() === 0),
}, async () => {
  const file = `${await Deno.makeTempDir()}/zone`;
  await Deno.writeTextFile(file, "old");
  await Deno.chmod(file, 0o664);
  const [owner, group] = [1, 2];
  await Deno.chown(file, owner, group);
  const module = import.meta.resolve(
    "../../../../lib/parts/plugins/files/target_file.ts",
  );
  const script = `import { writeTarget } from "${module}";
      await writeTarget("${file}", "new", {});`;
  // Root without its permissions, but in the group of the file. It may still read the checkout,
  // which can belong to another user.
  const { code, stderr } = await run([
    ...["setpriv", "--bounding-set=-all,+dac_read_search", "--inh-caps=-all"],
    ...[`--groups=0,${group}`, Deno.execPath(), "eval", "--no-check", script],
  ]);
  assert.equal(code, 0, stderr);
  assert.equal(await Deno.readTextFile(file), "new");
  const { uid, gid, mode } = await Deno.stat(file);
  assert.deepEqual([uid, gid, (mode ?? 0) & 0o777], [0, group, 0o664]);
});

Deno.test(
  "a replaced file keeps its ACL",
  {
    ignore: lacks("setfacl"),
  },
  async () => {
    using folder = tempFolder({ file: "by hand\n" });
    const file = folder.at("file");
    Deno.chmodSync(file, 0o600);
    await run(["setfacl", "-m", "u:nobody:r", file]);
    const aclOf = async (path: string) =>
      (await run(["getfacl", "-cp", path])).stdout;
    const before = await aclOf(file);
    assert.match(before, /^group::---$/m);
    await writeTarget(file, "generated\n", {});
    assert.equal(await aclOf(file), before);
  },
);
