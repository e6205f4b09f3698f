import assert from "node:assert/strict";
import {
  decodeTagsFile,
  readTagsFile,
  writeTagsFile,
} from "../../../lib/agent/tags/tags_file.ts";
import { serf } from "../../tools/command.ts";
import { TestAgent } from "../test_agent.ts";
import { run } from "../../tools/run.ts";
import { tempFolder } from "../../tools/folder.ts";

Deno.test("writeTagsFile() writes the same bytes as HashiCorp's Serf, readable only by the owner", async () => {
  using folder = tempFolder();
  const path = folder.at("tags");
  const modeOf = () => (Deno.statSync(path).mode ?? 0) & 0o777;
  const tags = new Map([["role", "web"], ["n", "1"]]);
  await writeTagsFile(path, tags);
  assert.equal(folder.read("tags"), '{\n  "n": "1",\n  "role": "web"\n}');
  assert.equal(modeOf(), 0o600);
  assert.deepEqual(await readTagsFile(path), new Map([...tags].reverse()));
  // A file keeps the permissions that it has.
  await Deno.chmod(path, 0o640);
  await writeTagsFile(path, new Map());
  assert.equal(folder.read("tags"), "{}");
  assert.equal(modeOf(), 0o640);
});

Deno.test("readTagsFile() distinguishes a missing file from an unreadable one", async () => {
  using folder = tempFolder({ huge: "" });
  assert.equal(await readTagsFile(folder.at("none")), undefined);
  await Deno.truncate(folder.at("huge"), 1_048_577);
  await Deno.writeFile(
    folder.at("latin1"),
    Uint8Array.of(0x7b, 0x22, 0xe4, 0x22),
  );
  const reasons: Record<string, RegExp> = {
    latin1:
      /^Failed to decode tags file: text that is not UTF-8\n {4}\S+latin1, in another encoding: save /,
    "": /^Failed to read tags file: read \S+: is a directory$/,
    huge: /^Failed to read tags file: .* longer than 1048576 bytes$/,
  };
  if (Deno.build.os !== "windows") {
    await run(["mkfifo", folder.at("pipe")]);
    reasons.pipe = /^Failed to read tags file: open .*: not a regular file$/;
  }
  for (const [name, message] of Object.entries(reasons)) {
    await assert.rejects(readTagsFile(folder.at(name)), { message });
  }
});

Deno.test("decodeTagsFile() accepts the same objects as Go", () => {
  assert.deepEqual(
    decodeTagsFile('{"a":"1","b":null,"a":"2","__proto__":"x"}'),
    new Map([["a", "2"], ["b", ""], ["__proto__", "x"]]),
  );
  assert.deepEqual(decodeTagsFile("null"), new Map());
  const wrong = (value: string, type: string) =>
    `json: cannot unmarshal ${value} into Go value of type ${type}`;
  const cases = {
    '["a"]': wrong("array", "map[string]string"),
    "true": wrong("bool", "map[string]string"),
    '{"a":1}': wrong("number", "string"),
    '{"a":{}}': wrong("object", "string"),
    "nope": "invalid character 'o' in literal null (expecting 'u')",
  };
  for (const [text, message] of Object.entries(cases)) {
    assert.throws(() => decodeTagsFile(text), { message });
  }
});

Deno.test("the name of the cluster is a fixed tag, also beside a tags file", async () => {
  using folder = tempFolder({ "serf.json": '{"cluster_name": "shop"}' });
  for (const tagsFile of ["", folder.at("tags")]) {
    const layer = { clusterName: "shop", tagsFile };
    await using agent = await TestAgent.start("a", layer);
    const tags = () => agent.agent.node.engine.localMember().tags;
    assert.equal(tags().get("cluster"), "shop");
    const change = (...flags: string[]) => serf(["tags", ...flags], { agent });
    assert.equal((await change("-set=a=1", "-delete=cluster")).code, 0);
    const { code, stdout } = await change("-set=cluster=other");
    assert.equal(code, 1);
    assert.match(stdout, /The tag "cluster" is derived from the settings/);
    await agent.reload(layer);
    await agent.agent.tags.reload(new Map());
    assert.deepEqual(Object.fromEntries(tags()), { a: "1", cluster: "shop" });
  }
  assert.deepEqual(JSON.parse(folder.read("tags")), { a: "1" });
  const { code, stdout } = await serf([
    ...["agent", "-check", "-bind=127.0.0.1"],
    `-config-file=${folder.at("serf.json")}`,
    `-tags-file=${folder.at("tags")}`,
  ]);
  assert.equal(code, 0, stdout);
});
