import assert from "node:assert/strict";
import { settingFinding } from "../../../lib/parts/plugins/programs/inspect.ts";
import { pluginWarnings } from "../../../lib/parts/plugins/configured.ts";
import { checkEntries } from "../../../lib/parts/plugins/entry.ts";
import { type EntryJson, rawEntry } from "../../tools/plugins/harness.ts";

Deno.test("a port is a number or the name of a tag", async () => {
  const portOf = async (port: unknown) => {
    const [checked] = await checkEntries([rawEntry({ use: "nginx", port })]);
    return checked?.options["port"];
  };
  assert.equal(await portOf(8080), "8080");
  assert.equal(await portOf("8080"), "8080");
  assert.equal(await portOf("admin"), "admin");
  for (const wrong of [0, 65_536, 1.5, "0", "65536", true, ["80"]]) {
    await assert.rejects(portOf(wrong), /"port" must be a number from 1 to/);
  }
});

Deno.test("settingFinding() reads enabled sites, which are links", async () => {
  const folder = await Deno.makeTempDir();
  await Deno.mkdir(`${folder}/enabled`);
  await Deno.writeTextFile(`${folder}/site`, "# include /a\n  include /b;\n");
  await Deno.symlink(`${folder}/site`, `${folder}/enabled/site`);
  const find = (setting: string) =>
    settingFinding(setting, [`${folder}/none`, `${folder}/enabled`]);
  assert.equal((await find("include /b")).isGood, true);
  assert.equal((await find("include /a")).isGood, false);
});

Deno.test("a condition that selects more than it seems to gets a warning", async () => {
  const warningsOf = async (where: Record<string, string>) => {
    const [checked] = await checkEntries([rawEntry({ use: "nginx", where })]);
    return checked?.whereWarnings.join() ?? "";
  };
  assert.match(await warningsOf({ role: "web|" }), /empty alternative/);
  for (const key of ["name", "status", "name!", "role!"]) {
    assert.match(await warningsOf({ [key]: "" }), /has no value/);
  }
  assert.match(await warningsOf({ "status!": "faild" }), /no status 'faild'/);
  assert.equal(await warningsOf({ role: "", "status!": "left" }), "");
});

Deno.test("an option that a kind would ignore is a likely error", async () => {
  const errorsOf = async (entry: EntryJson) => {
    const [checked] = await checkEntries([rawEntry(entry)]);
    return checked?.likelyErrors.join() ?? "";
  };
  const file = `${Deno.cwd()}/file`;
  const sync = { use: "config-sync", config: "app", file };
  const list = { use: "servers-file", file, signal: "SIGUSR1" };
  const pool = { use: "twemproxy", pool: "cache", file };
  const wrong = [
    [{ use: "dns-forward", where: { role: "web" } }, /remove "where"/],
    [{ ...sync, where: { status: "failed" } }, /remove "status"/],
    [{ ...sync, where: { "tag.drain!": "yes" } }, /remove "tag\.drain"/],
    [{ ...sync, where: { "tag.check.db": "" } }, /remove "tag\.check\.db"/],
    [list, /"signal" needs "pid_file"/],
    [{ ...pool, restart: ["true"], pid_file: file }, /remove "pid_file"/],
  ] as const;
  for (const [entry, error] of wrong) {
    assert.match(await errorsOf(entry), error);
  }
  const right = [
    { use: "dns-forward" },
    { ...sync, where: { role: "web", status: "alive" } },
    { ...list, pid_file: file, where: { "tag.drain!": "yes" } },
    { ...pool, restart: ["true"] },
    { ...pool, pid_file: file },
  ];
  for (const entry of right) assert.equal(await errorsOf(entry), "");
});

Deno.test({
  name: "only a member that installs a pushed file must be able to write it",
  ignore: Deno.build.os === "windows",
  async fn() {
    // A directory cannot be written as a file.
    const file = await Deno.makeTempDir();
    const where = { role: "web" };
    const plugins = [
      rawEntry({ use: "config-sync", config: "a", file, where }),
    ];
    const warningsOf = (role: string) =>
      pluginWarnings({
        plugins,
        nodeName: "a",
        tags: new Map([["role", role]]),
      });
    assert.match((await warningsOf("web")).join(), /cannot write/);
    assert.deepEqual(await warningsOf("db"), []);
  },
});
