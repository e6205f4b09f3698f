/** The configuration in the variable SERF_LOCAL_CONFIG: its rank, its merging and its errors. */

import assert from "node:assert/strict";
import { checkConfiguration } from "../../../lib/agent/check.ts";
import { effectiveText } from "../../../lib/agent/config/effective.ts";
import { takeLocalConfig } from "../../../lib/agent/config/local_config.ts";
import {
  type GivenSources,
  SettingsSources,
} from "../../../lib/agent/config/settings.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import { tempFolder } from "../../tools/folder.ts";

const KEY = "c2VjcmV0IG9mIDE2IGIuLg==";
const TOKEN = "s3cret-t0ken";

function given(
  localConfig: string | undefined,
  paths: readonly string[] = [],
  flags: SettingsLayer = {},
): GivenSources {
  return {
    paths,
    localConfig,
    flags: { bind: "127.0.0.1:0", rpcAddr: "127.0.0.1:0", ...flags },
    flagErrors: [],
    world: { hostname: () => "host" },
  };
}

function configOf(origin: string): Record<string, unknown> {
  return {
    retry_join: [`${origin}:7946`],
    tags: { [origin]: "1", last: origin },
    node_name: origin,
    cluster_name: origin,
  };
}

Deno.test("the variable ranks above files and below flags, and merges like a file", async () => {
  using folder = tempFolder({
    "zz.json": JSON.stringify({ ...configOf("file"), log_level: "warn" }),
  });
  const sources = new SettingsSources(
    given(JSON.stringify(configOf("variable")), [folder.path], {
      nodeName: "flag",
      retryJoin: ["flag:7946"],
      tags: new Map([["flag", "1"]]),
    }),
  );
  const merged = await sources.merge();
  assert.deepEqual(
    [merged.logLevel, merged.clusterName, merged.nodeName],
    ["warn", "variable", "flag"],
  );
  assert.deepEqual(merged.retryJoin, [
    "file:7946",
    "variable:7946",
    "flag:7946",
  ]);
  assert.deepEqual(Object.fromEntries(merged.tags), {
    file: "1",
    variable: "1",
    flag: "1",
    last: "variable",
  });
  const sourceOf = (key: string) =>
    effectiveText(merged, sources.layers).map((line) => line.split(/ {2,}/))
      .find(([name]) => name === key)?.[2];
  const file = folder.at("zz.json");
  assert.deepEqual(
    ["log_level", "cluster_name", "node_name", "tags"].map(sourceOf),
    [
      file,
      "SERF_LOCAL_CONFIG",
      "command line",
      `${file}, SERF_LOCAL_CONFIG, command line`,
    ],
  );

  Deno.writeTextFileSync(file, '{"cluster_name": "new", "log_level": "err"}');
  const next = await sources.mergeAgain(() => Promise.resolve());
  assert.deepEqual([next.logLevel, next.clusterName], ["err", "variable"]);
});

Deno.test("an empty or blank variable counts as not set", () => {
  for (const text of [undefined, "", " \t\r\n"]) {
    assert.equal(takeLocalConfig(() => text), undefined);
  }
  assert.equal(takeLocalConfig(() => " {}\n"), " {}\n");
});

Deno.test("the variable has the errors of a file, without its secrets", async () => {
  for (
    const text of [
      `{"rpc_auth": ${TOKEN}}`,
      `{"rpc_auth": "${TOKEN}`,
      `{"rpc_auth": ["${TOKEN}"]}`,
      `{"rpcauth": "${TOKEN}"}`,
      `{"encrypt_key": "${KEY}!"}`,
      `{"encrypt_key": "${KEY}",\n "protocol": "5"}`,
      `{"node_name": "a"}, "encrypt_key": "${KEY}"}`,
      `{"tags": {"role": {"rpc_auth": "${TOKEN}", "encrypt_key": "${KEY}"}}}`,
      `{"event_handlers": [["curl", "https://me:${TOKEN}@example.com"]]}`,
      `"${TOKEN}"`,
    ]
  ) {
    using folder = tempFolder({ "a.json": text });
    const file = folder.at("a.json");
    const ofFile = await checkConfiguration(given(undefined, [file]));
    const { problems, notes } = await checkConfiguration(given(text));
    assert.deepEqual(
      problems,
      ofFile.problems.map((each) => each.replaceAll(file, "SERF_LOCAL_CONFIG")),
    );
    const output = [...problems, ...notes].join("\n");
    assert.match(problems.join(), /SERF_LOCAL_CONFIG/, text);
    assert.ok(!output.includes(TOKEN) && !output.includes(KEY), output);
    const sources = new SettingsSources(given(text));
    await assert.rejects(sources.mergeAgain(() => Promise.resolve()), {
      message: problems[0],
    });
  }
});
