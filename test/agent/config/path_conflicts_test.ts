import assert from "node:assert/strict";
import type { AgentSettings } from "../../../lib/agent/config/agent_settings.ts";
import { SettingsSources } from "../../../lib/agent/config/settings.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import { rawEntry } from "../../tools/plugins/harness.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";

const WORLD = { hostname: () => "a" };

/** As a start does; the configuration is in the directory `etc`. */
async function resolveIn(
  folder: Folder,
  flags: SettingsLayer,
): Promise<AgentSettings> {
  const sources = new SettingsSources({
    paths: [folder.at("etc")],
    flags,
    flagErrors: [],
    world: WORLD,
  });
  return await sources.resolve(await sources.merge());
}

Deno.test("no file serves two settings if the agent writes it", async () => {
  using folder = tempFolder({ "etc/serf.json": "{}", keys: "[]" });
  const resolve = (flags: SettingsLayer) => resolveIn(folder, flags);
  const config = folder.at("etc/serf.json");
  const added = folder.at("etc/new.json");
  const keys = folder.at("keys");
  const link = folder.at("link");
  Deno.symlinkSync(keys, link);
  const plugin = (file: string) => ({
    plugins: [rawEntry({ use: "servers-file", file })],
  });
  const refused: [SettingsLayer, string][] = [
    [
      { keyringFile: keys, snapshotPath: link },
      `${link} belongs to 'keyring_file', so 'snapshot_path' cannot use it`,
    ],
    [
      { tlsKeyFile: keys, tagsFile: keys },
      `${keys} belongs to 'tags_file', so 'tls_key_file' cannot use it`,
    ],
    [
      { tagsFile: config },
      `${config} belongs to the configuration, so 'tags_file' cannot use it`,
    ],
    [
      { keyringFile: keys, ...plugin(keys) },
      `${keys} belongs to 'keyring_file', so the plug-in servers-file cannot use it`,
    ],
    [
      plugin(added),
      `${added} belongs to the configuration, so the plug-in ` +
      "servers-file cannot use it",
    ],
  ];
  for (const [flags, message] of refused) {
    await assert.rejects(resolve(flags), { name: "ConfigError", message });
  }
  await resolve({ tlsKeyFile: keys, tlsCertFile: keys });
  await resolve(plugin(folder.at("etc/servers.txt")));
});

Deno.test("files that do not exist yet are compared by where they will be", async () => {
  using folder = tempFolder({ "etc/serf.json": "{}" });
  const { at, path } = folder;
  Deno.symlinkSync("new/tags", at("link"));
  Deno.symlinkSync("../elsewhere", at("etc/tags.json"));
  Deno.writeTextFileSync(at("elsewhere"), "{}");
  for (
    const flags of [
      { tagsFile: at("new/tags"), snapshotPath: at("link") },
      { tagsFile: at("new/tags"), snapshotPath: `${path}/etc/../new/./tags` },
      { tagsFile: at("new"), bodiesDir: `${path}/new/` },
      { tagsFile: at("etc/tags.json") },
    ]
  ) await assert.rejects(resolveIn(folder, flags), /belongs to/);
});
